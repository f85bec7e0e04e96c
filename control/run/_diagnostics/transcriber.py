"""Listens to a run, and stores what a bug report needs if the run turns out to be invalid."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Final

from labrys.control._transcript.set_up import Action, noting
from labrys.control._transcript.socket_tap import tapped
from labrys.control._transcript.traffic import Traffic
from labrys.control.run.stage import Stage
from labrys.control.spec.spec import Spec
from labrys.control.store._files.transcript import Node, Transcript
from labrys.control.systems._roles.stack import parts_of
from labrys.control.systems.base import KeepsData
from labrys.control.systems.file_names import is_file

_RATE_MAX: Final = 1_000
"""Above this many operations per second, the requests of real clients are not recorded."""


class Transcriber:
    """The notes of one deployment. A snapshot of the deployment includes them."""

    def __init__(self, stage: Stage, spec: Spec) -> None:
        self._stage = stage
        self._spec = spec
        self._world = getattr(stage, "world", None)
        self._traffic: Traffic = self._world._traffic if self._world else Traffic(stage.clock_ns)
        self._actions: list[Action] = []
        self._nodes: dict[str, Node] = {}
        self._ports: set[int] = set()

    def tapping_sockets(self) -> AbstractContextManager[None]:
        """Return a context in which the requests of real clients are recorded too."""
        if self._stage.is_real and self._spec.rate != "max" and self._spec.rate <= _RATE_MAX:
            return tapped(self._traffic, self._ports)
        return nullcontext()

    @contextmanager
    def set_up(self) -> Iterator[None]:
        """Note how the system is installed and started."""
        self._ports.update(part.port for part in parts_of(self._stage.system))
        try:
            with noting(self._actions, self._stage.clock_ns):
                yield
        finally:
            if is_file(self._spec.system):  # A built-in system sends only health checks.
                self._traffic.end_set_up()
        self._locate_nodes()

    def write(self, run_dir: Path) -> None:
        """Store the transcript, with the requests that belong to the run's findings."""
        from labrys.control.report._bug_report.transcribing import write_transcript

        failures = tuple(self._world._power_failures if self._world else ())
        notes = Transcript(nodes=self._nodes, actions=(*self._actions,), power_failures=failures)
        write_transcript(run_dir, notes, self._traffic)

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
