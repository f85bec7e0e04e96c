"""Records when each line of a real node's output arrives, whatever time the line itself states."""

import threading
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

from labrys.checkers.logs.dating import OUTPUT
from labrys.control.environments.scripts import LineWatch
from labrys.control.environments.shell import Remote
from labrys.control.environments.supervisor import Origin, supervisor_of
from labrys.control.errors import LabrysError
from labrys.control.run.stage import Stage
from labrys.control.store.files.arrivals import ARRIVALS, Arrivals
from labrys.control.store.files.samples import append_sample
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of

if TYPE_CHECKING:
    from labrys.control.environments.docker.containers.supervisor import ContainerSupervisor

_EVERY_S: Final = 1.0


class ArrivalWatch:
    """Each log is watched where it is written. This collects the times, and stores them."""

    def __init__(self, stage: Stage, run_dir: Path) -> None:
        self._stage = stage
        self._path = run_dir / ARRIVALS
        self._here = LineWatch()
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, name="arrivals", daemon=True)

    def begin(self) -> None:
        """Start watching, before the system is started."""
        with suppress(OSError):
            self._path.unlink()  # A run may begin again in the same directory.
        self._collect()
        self._thread.start()

    def end(self) -> None:
        """Collect the last times, after the system has stopped."""
        self._ended.set()
        if self._thread.is_alive():
            self._thread.join()
            self._collect()
        self._here.end()

    def _run(self) -> None:
        while not self._ended.wait(_EVERY_S):
            self._collect()

    def _collect(self) -> None:
        for part in parts_of(self._stage.system):
            for node in part.nodes:
                with suppress(LabrysError):  # The node is frozen. The next look catches up.
                    if news := self._news(part, node):
                        now_ns = self._stage.clock_ns()
                        times = [max(0, now_ns - round(age_s * 1e9)) for age_s, _ in news]
                        append_sample(self._path, Arrivals(1, node, times, [n for _, n in news]))

    def _news(self, part: ProcessSystem, node: str) -> list[tuple[float, int]]:
        env, supervisor = self._stage.env, supervisor_of(part.env, part.process_name)
        if supervisor.origin is not Origin.INSTALLED:
            folder = cast("ContainerSupervisor", supervisor).copy_of_output(node)
            return self._here.news(str(folder / OUTPUT)) if folder else []
        path = f"{env.log_dir(node)}/{OUTPUT}"
        return env.new_lines(node, path) if isinstance(env, Remote) else self._here.news(path)
