"""`--env local`: nodes as plain processes of this user, whose only network is the router."""

import os
import queue
import shutil
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from signal import SIGKILL, SIGTERM, Signals
from typing import Any, Final

from labrys.checkers.logs.marks import ENDED, STARTED, End, read_end
from labrys.control.base.temporary import temporary_folder
from labrys.control.environments.backends import LOCAL
from labrys.control.environments.base import Output, output
from labrys.control.environments.node_variables import for_node
from labrys.control.environments.process import State
from labrys.control.environments.scripts import run_script
from labrys.control.environments.supervisor import Launch, ShellSupervisor
from labrys.control.environments.view.folders import Folders, gathered
from labrys.control.environments.view.landlock import Landlock
from labrys.control.environments.view.view import Keeper, View, starting_here, with_remark
from labrys.control.errors import MachineError
from labrys.control.maelstrom import flood, keeper
from labrys.control.maelstrom.error_pipes import ErrorPipes
from labrys.control.maelstrom.first_requests import first_requests_of
from labrys.control.maelstrom.journal import Journal
from labrys.control.maelstrom.launch import with_streams
from labrys.control.maelstrom.pipes import Pipes
from labrys.control.maelstrom.router import Router
from labrys.control.nemesis.network.net import Counters, Rule
from labrys.control.scenario.scenario import Scenario
from labrys.control.sim.simulator import MS_NS, World
from labrys.control.store.files.trace import Kind
from labrys.control.systems.builtin.maelstrom import PROCESS, settings_of
from labrys.workloads.lines.envelope import Body

_VARIABLE: Final = "LABRYS_LOCAL"
"""All processes of a run have it, with the folder of the run's nodes."""
_FOLLOWS_S: Final = 0.1
_MEASURES_NS: Final = 250 * MS_NS


class LocalEnvironment:
    """Implements `Environment`, and `Exchange` for the system `maelstrom`."""

    name = LOCAL.env

    def __init__(
        self,
        scenario: Scenario,
        private: Path,
        say: Callable[[str], None],
        clock_ns: Callable[[], int],
        stop: Callable[[], None],
    ) -> None:
        """`private` is the folder for the run's unmasked files."""
        spec = scenario.spec
        assert spec.seed is not None, "only a resolved spec can be run"
        self.nodes = spec.node_names
        self.network = _NetInTurns(self)
        self.supervisor = _PipedSupervisor(self)
        self._private = private.resolve()
        self._say = say
        self._stop = stop
        self._clock_ns = clock_ns
        self._settings = settings_of(spec.system_options)
        self._world = World(spec.seed)
        self._router = Router(
            self._world,
            self.nodes,
            self._settings,
            self,
            say,
            is_real=True,
            first_requests=first_requests_of(scenario),
        )
        self._left = ExitStack()
        """What `destroy` has to end."""
        self.folders: list[Callable[[], Folders]] = []
        """Each system adds what it needs of the view."""
        self.view: View | Landlock
        self._folder: Path
        self._journal: Journal
        self._pipes: Pipes
        self._errors: ErrorPipes | None = None

    # ---- as an environment --------------------------------------------------------------------

    def require(self, needs: frozenset[str]) -> None:
        """See `Environment`: faults that need more are refused before."""

    def provision(self) -> None:
        """Create the folders of the nodes, and start the router and the keeper."""
        left = self._left
        try:
            self._folder = left.enter_context(temporary_folder(self.name))
            for node in self.nodes:
                Path(self.home(node)).mkdir()
                Path(self.log_dir(node)).mkdir(parents=True, exist_ok=True)
            self.view = self._protection()
            self._errors = ErrorPipes({self._error_pipe(n): self._log(n) for n in self.nodes})
            left.callback(self._errors.close)
            self._router.listener = self._journal = Journal(self._private, self._world)
            left.callback(self._journal.close)
            self._pipes = Pipes(self._world, self._clock_ns, self._router.take_output, self._ended)
            left.callback(self._pipes.close)
            with self._pipes.turn():
                self._measure()
            words = keeper.__file__, str(os.getpid()), self._folder, self._variable
            keeping = subprocess.Popen(
                [sys.executable, "-I", "-S", *words], stdin=subprocess.PIPE, start_new_session=True
            )
            left.callback(keeping.communicate, b"\n")
        except OSError as error:
            raise MachineError(f"{self.name}: cannot set up the nodes: {error}") from error
        if self._settings.log_stderr:
            ended = threading.Event()
            following = threading.Thread(target=self._follow_logs, args=(ended,), daemon=True)
            following.start()
            left.callback(following.join)
            left.callback(ended.set)

    def _protection(self) -> View | Landlock:
        """Return what keeps the nodes from changing this machine's files. Raises MachineError."""
        folders, own = gathered(self.folders), (self._folder, self._private / "nodes")
        held_by = Keeper(as_root=False)
        self._left.callback(held_by.end)
        try:
            return View(held_by, folders, {str(each): each for each in own})
        except MachineError:
            with suppress(OSError):
                return Landlock([*own, *folders.shared])
            raise

    def address(self, node: str) -> str:
        """See `Environment`: nothing listens there."""
        return "127.0.0.1"

    def home(self, node: str) -> str:
        return str(self._folder / node)

    def log_dir(self, node: str) -> str:
        """See `Environment`: it is in the run's private folder."""
        return str(self._private / "nodes" / node)

    def python(self, node: str) -> str:
        return sys.executable

    def run(self, node: str, script: str, *, timeout_s: float = 10.0) -> Output:
        """See `Environment`: as the user who runs labrys."""
        whole, variables = starting_here(script, self.home(node)), for_node(script)
        run = partial(run_script, whole, timeout_s, variables=variables)
        if isinstance(self.view, View):
            ended = run(("nsenter", *self.view.nsenter_options, "env", self._variable))
        else:  # /tmp is read-only too.
            ended = self.view.call(partial(run, ("env", self._variable, f"TMPDIR={self._folder}")))
        return with_remark(output(node, script, timeout_s, ended), self.view.remark_on)

    def upload(self, node: str, files: Mapping[str, bytes]) -> None:
        for path, content in files.items():
            target = Path(self.home(node), path)
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(content)
            target.chmod(0o755)  # as in every environment, since it may be a program

    def collect_logs(self, node: str, into: Path) -> None:
        """End the log with the numbers of the node's messages, and copy it if it is elsewhere."""
        source = Path(self.log_dir(node))
        self._flush_logs()
        self.write_log(node, self._router.counts(node).line())
        if into.resolve() != source:
            shutil.copytree(source, into, dirs_exist_ok=True)

    def destroy(self) -> None:
        """End all processes and the router, and remove the folders."""
        self._left.close()

    @property
    def _variable(self) -> str:
        return f"{_VARIABLE}={self._folder}"

    # ---- for the system -----------------------------------------------------------------------

    def ask(self, client: str, node: str, body: Mapping[str, Any], timeout_s: float) -> Body:
        answers: queue.SimpleQueue[Body] = queue.SimpleQueue()
        with self._pipes.turn():
            self._router.request(client, node, body, answers.put)
        with suppress(queue.Empty):
            return answers.get(timeout=timeout_s)
        with self._pipes.turn():
            error = self._router.give_up(client)
        raise error

    def why_not_ready(self, node: str) -> str | None:
        with self._pipes.turn():
            return self._router.why_not_ready(node)

    def awaited(self, node: str) -> str:
        with self._pipes.turn():
            return self._router.awaited(node)

    def last_end(self, node: str) -> End:
        self.supervisor.note_end(node)
        log = self._log(node).read_text(errors="replace")
        return read_end(log.rpartition(STARTED)[2].partition(ENDED)[2].partition("\n")[0])

    # ---- for the router -----------------------------------------------------------------------

    def write_input(self, node: str, data: bytes) -> None:
        self._pipes.write(node, data)

    def write_log(self, node: str, line: str) -> None:
        with suppress(OSError), self._log(node).open("a", encoding="utf-8") as log:
            log.write(f"{line}\n")

    def break_off(self) -> None:
        self._stop()

    def _measure(self) -> None:
        """Now and then, see whether inputs or logs grow without end."""
        now_ns, unread = self._world.now_ns, self._pipes.unread()
        if (waiting := sum(unread.values())) > flood.UNREAD_BYTES_MAX:
            node = max(unread, key=unread.__getitem__)
            why = (
                f"{waiting // flood.MIB} MiB of messages are still unread; {node} has the largest "
                "backlog"
            )
            self._router.give_in(node, why)
        for node in self.nodes:
            with suppress(OSError):  # it has not started yet
                if (size := self._log(node).stat().st_size) > flood.log_bytes_max(now_ns):
                    self._router.give_in(node, f"{node} has logged {size // flood.MIB} MiB")
        self._world.call_at(now_ns + _MEASURES_NS, self._measure)

    def _log(self, node: str) -> Path:
        return Path(self.log_dir(node), "log")

    def _error_pipe(self, node: str) -> str:
        return f"{self.home(node)}/errors"

    def _flush_logs(self) -> None:
        if self._errors is not None:
            self._errors.flush()

    def _begin(self, node: str, launch: Launch) -> Launch:
        """Return how to start a program with new pipes, in which `init` waits for it."""
        streams = f"{self.home(node)}/input", f"{self.home(node)}/output"
        with self._pipes.turn():
            self._pipes.connect(node, *streams)
            self._journal.note(Kind.START, node)
            self._router.begin_life(node)
        return with_streams(launch, *streams, self._error_pipe(node))

    def _ended(self, node: str) -> None:
        self._router.end_life(node)
        self._journal.note(Kind.END, node)

    def _follow_logs(self, ended: threading.Event) -> None:
        """Say each line that the nodes log."""
        places = dict.fromkeys(self.nodes, 0)
        is_last = False
        while not is_last:
            is_last = ended.wait(_FOLLOWS_S)
            for node, place in places.items():
                with suppress(OSError), self._log(node).open("rb") as log:
                    log.seek(place)
                    for line in log.read().split(b"\n")[:-1]:
                        places[node] += len(line) + 1
                        self._say(f"{node}: {line.decode(errors='replace')}")


class _PipedSupervisor(ShellSupervisor):
    """Gives each process its pipes. Its last lines reach the log before the record of its end."""

    def __init__(self, env: LocalEnvironment) -> None:
        super().__init__(env, PROCESS)
        self._local = env

    def start(self, node: str, launch: Launch) -> None:
        if self.state(node) is State.DEAD:
            self._local._flush_logs()
            super().start(node, self._local._begin(node, launch))

    def signal(self, node: str, signal: Signals) -> None:
        super().signal(node, signal)
        if signal in (SIGKILL, SIGTERM):
            self._disconnect(node)

    def stop(self, node: str) -> int | None:
        code = super().stop(node)
        self._disconnect(node)
        return code

    def _disconnect(self, node: str) -> None:
        with self._local._pipes.turn():
            self._local._pipes.disconnect(node)

    def note_end(self, node: str) -> None:
        if self.state(node) is State.DEAD:
            self._local._flush_logs()
            super().note_end(node)

    def _read_log(self, node: str, command: str) -> str:
        self._local._flush_logs()
        return super()._read_log(node, command)


class _NetInTurns:
    """The `Net` of the router, for other threads."""

    is_remote = False

    def __init__(self, env: LocalEnvironment) -> None:
        self._env = env

    def prepare(self, kind: str) -> dict[str, str]:
        with self._env._pipes.turn():
            return self._env._router.network.prepare(kind)

    def impair(self, node: str, rule: Rule) -> None:
        with self._env._pipes.turn():
            self._env._router.network.impair(node, rule)

    def clear(self, node: str, kind: str) -> Counters:
        with self._env._pipes.turn():
            return self._env._router.network.clear(node, kind)

    def reset(self, node: str) -> dict[str, int]:
        return self._env._router.network.reset(node)

    def close(self, kind: str) -> None:
        with self._env._pipes.turn():
            self._env._router.network.close(kind)
