"""Listens to a run, and stores what a bug report needs if the run turns out to be invalid."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Any, Final

from labrys.control.base.node_names import role_of
from labrys.control.base.secrets import requests
from labrys.control.base.secrets.variables import learn_named
from labrys.control.base.transcript.probes import sets_up
from labrys.control.base.transcript.socket_tap import tapped
from labrys.control.base.transcript.traffic import Traffic
from labrys.control.environments.backends import backend_of
from labrys.control.run.diagnostics.tested import learn_named_by_files
from labrys.control.run.stage import Stage
from labrys.control.spec.spec import Spec
from labrys.control.store.files import originals
from labrys.control.store.files.transcript import Action, Node, Transcript
from labrys.control.systems.base import KeepsData
from labrys.control.systems.roles.stack import Stack, parts_of
from labrys.control.systems.user_code.file_names import is_file
from labrys.control.systems.user_code.reading import actions_noted

_RATE_MAX: Final = 1_000
"""Above this many operations per second, the requests of real clients are not recorded."""
_STARTS_MAX: Final = 100
_CONFIGURATION: Final = (".conf", ".cnf", ".cfg", ".json", ".yaml", ".yml")
_FILE_BYTES_MAX: Final = 2_000
_UPLOAD_BYTES_MAX: Final = 1 << 20
"""A larger upload is not made up by the system, but read from a file, which is searched too."""


class Transcriber:
    """The notes of one deployment. A snapshot of the deployment includes them."""

    def __init__(self, stage: Stage, spec: Spec, run_dir: Path) -> None:
        self._stage = stage
        self._spec = spec
        self._world = getattr(stage, "world", None)
        self._traffic: Traffic = self._world.traffic if self._world else Traffic(stage.clock_ns)
        self._found = originals.found(run_dir)
        self._traffic.on_data = lambda data: requests.watch(data, self._found)
        self._examined: set[tuple[str, ...]] = set()
        self._actions: list[Action] = []
        self._later_starts: list[Action] = []
        self._commands: dict[str, tuple[str, ...]] = {}
        self._nodes: dict[str, Node] = {}
        self._ports: set[int] = set()
        self._versions: dict[str, str] = {}

    def move_to(self, run_dir: Path) -> None:
        """Go on for another run, which gets the credentials that were found so far."""
        earlier, self._found = self._found, originals.found(run_dir)
        self._found.update(earlier.labels)

    @contextmanager
    def listening(self) -> Iterator[None]:
        """Note restarts, and the requests of real clients."""
        rate = self._spec.rate
        tap = self._tap() if rate != "max" and rate <= _RATE_MAX else nullcontext()
        with tap, actions_noted(self._note_later):
            yield

    @contextmanager
    def set_up(self) -> Iterator[None]:
        """Note how the system is installed and started."""
        self._ports.update(part.port for part in parts_of(self._stage.system))
        try:
            with self._tap(), actions_noted(self._note):
                yield
        finally:
            if is_file(self._spec.system):  # A built-in system sends only health checks.
                self._traffic.end_set_up()
        self._locate_nodes()

    @contextmanager
    def until_sample(self) -> Iterator[Callable[[str], None]]:
        """Listen to the preload only until one key is written, because it runs at full speed."""

        def keep(key: str) -> None:
            tap.close()
            recent = self._traffic.exchanges()
            self._traffic.of_preload = [it for it in recent if key.encode() in it.request][-1:]

        with ExitStack() as tap:
            tap.enter_context(self._tap())
            yield keep

    def ask_versions(self) -> None:
        """Note the version of each role's program, if the system can tell it."""
        for part in parts_of(self._stage.system):
            for node in part.nodes if _knows_version(type(part)) else ():
                with suppress(Exception):  # Like the report, this never changes a verdict.
                    if version := part.running_version(node):
                        self._versions[node] = str(version)
                        break

    def write(self, run_dir: Path) -> None:
        """Store the transcript, with the requests that belong to the run's findings."""
        from labrys.control.report.bug_report.transcribing import write_transcript

        failures = tuple(self._world.power_failures if self._world else ())
        notes = Transcript(
            nodes=self._nodes,
            actions=(*self._actions,),
            later_starts=(*self._later_starts,),
            power_failures=failures,
            versions=self._versions,
        )
        write_transcript(run_dir, notes, self._traffic)

    def _tap(self) -> AbstractContextManager[None]:
        return tapped(self._traffic, self._ports) if self._stage.is_real else nullcontext()

    def _note(self, node: str, kind: Any, words: Iterable[str]) -> None:
        probed = self._traffic.probed
        text = " ".join(map(str, words))
        self._learn(kind, words)
        if kind == "probe":
            probed.add(node)
        elif kind == "probed":
            probed.discard(node)
        elif kind != "script" or not probed or sets_up(text):
            self._keep(node, kind, words)

    def _learn(self, kind: str, words: Iterable[str]) -> None:
        """Learn the variables and credentials of an action, before a node has them."""
        action = tuple(map(str, words))
        if action in self._examined and not isinstance(words, Mapping):
            return
        self._examined.add(action)
        learn_named(" ".join(action))
        requests.watch_action(action, self._found, is_command=kind in ("start", "image"))
        if not backend_of(self._spec.env).shares_files:
            return
        if isinstance(words, Mapping):
            texts = (it for it in words.values() if len(it) <= _UPLOAD_BYTES_MAX)
            for text in texts if is_file(self._spec.system) else ():
                learn_named(text.decode(errors="replace"))
        elif kind == "script" or self._stage.is_real:  # A simulated program inherits nothing.
            learn_named_by_files(action)

    def _keep(self, node: str, kind: Any, words: Iterable[str]) -> None:
        action = Action(self._stage.clock_ns(), node, kind, tuple(map(str, words)))
        self._actions.append(action)
        if kind == "start":
            self._commands[node] = action.words
        # A user's configuration may have passwords that labrys cannot recognize.
        if isinstance(words, Mapping) and self._is_built_in(node):
            for name, content in words.items():
                if (
                    name.endswith(_CONFIGURATION)
                    and len(content) <= _FILE_BYTES_MAX
                    and content.isascii()
                ):
                    self._actions.append(
                        action._replace(kind="file", words=(name, content.decode()))
                    )

    def _note_later(self, node: str, kind: str, words: Iterable[str]) -> None:
        if kind == "start" and (command := tuple(words)) != self._commands.get(node):
            self._commands[node] = command
            self._learn(kind, command)
            self._later_starts.append(Action(self._stage.clock_ns(), node, "start", command))
            del self._later_starts[:-_STARTS_MAX]

    def _is_built_in(self, node: str) -> bool:
        system, role = self._stage.system, role_of(node)
        if isinstance(system, Stack) and role != system.serving and role in system.roles:
            return isinstance(system.roles[role].system, str)
        return not is_file(self._spec.system)

    def _locate_nodes(self) -> None:
        for part in parts_of(self._stage.system):
            for node in part.nodes:
                address = home = data_dir = ""
                with suppress(Exception):  # Some nodes have no address, or no home.
                    address, port = part.endpoint(node)
                    self._ports.add(port)
                with suppress(Exception):
                    home = part.home(node)
                    data_dir = part.data_dir(node) if isinstance(part, KeepsData) else ""
                self._nodes[node] = Node(str(address), str(home), str(data_dir))


def _knows_version(system: type) -> bool:
    """Whether a class overrides `running_version`. The simulator's stand-in has another name."""
    methods = (vars(each).get("running_version") for each in system.__mro__)
    return [getattr(each, "__name__", "") for each in methods].count("running_version") > 1
