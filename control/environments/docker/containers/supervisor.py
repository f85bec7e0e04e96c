"""Supervises databases that are containers.

Such a container shares its folder for logs with the container of labrys beside it, as a volume.
That gives it a place for assertions whatever its image and its user are.
"""

from collections.abc import Callable, Mapping
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGSTOP, SIGTERM, Signals
from typing import Final, Protocol

from labrys.checkers.run.properties import VARIABLE
from labrys.control.environments.base import Environment, check
from labrys.control.environments.docker.containers.container import Program, Programs
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import (
    Launch,
    Life,
    Origin,
    Supervisor,
    assertion_variables,
    excerpt,
)

LOG_VOLUME: Final = {"type": "tmpfs", "device": "tmpfs", "o": "mode=1777"}
"""The options of that volume."""


class LogReader(Protocol):
    """Follows the log files of a container."""

    def catch_up(self, *, is_starting: bool) -> None:
        """Read them to their end. The container has been killed, or is about to be started."""


class ContainerSupervisor(Supervisor):
    """See `Supervisor`."""

    def __init__(
        self,
        origin: Origin,
        env: Programs,
        programs: Mapping[str, Program],
        start: Callable[[str, Launch], None],
    ) -> None:
        """`programs` are those of `env`, by node, as soon as they exist."""
        self.origin = origin
        self._env = env
        self._programs = programs
        self._start = start
        self.log_readers: dict[str, list[LogReader]] = {}
        """By node: what has to read its log files before they are erased."""

    def start(self, node: str, launch: Launch) -> None:
        if (readers := self.log_readers.get(node)) and self.state(node) is State.DEAD:
            for reader in readers:
                reader.catch_up(is_starting=True)
        self._start(node, launch)

    def signal(self, node: str, signal: Signals) -> None:
        if signal is SIGTERM and node in self._programs:
            self._programs[node].stop()
        {SIGSTOP: self._env.pause, SIGCONT: self._env.resume}.get(signal, self._env.kill)(node)
        for reader in self.log_readers.get(node, ()) if signal in (SIGKILL, SIGTERM) else ():
            reader.catch_up(is_starting=False)

    def stop(self, node: str) -> int | None:
        was_dead = self.state(node) is State.DEAD
        self.signal(node, SIGTERM)
        return None if was_dead else int(self._programs[node].container.attrs["State"]["ExitCode"])

    def exit_code(self, node: str) -> int | None:
        container = self._programs[node].container
        container.reload()
        return int(container.attrs["State"]["ExitCode"])

    def state(self, node: str) -> State:
        return self._env.state(node)

    def note_during(self, node: str, what: str, *, goes_on: bool) -> None:
        if node in self._programs and (lives := self._programs[node].lives):
            (lives.during.add if goes_on else lives.during.discard)(what)

    def life(self, node: str) -> Life:
        if node in self._programs and (lives := self._programs[node].lives):
            return Life(*lives.current())
        return Life(0, None)

    def copy_of_output(self, node: str) -> Path | None:
        """Return the folder on this machine to which its output is being copied, if any."""
        output = self._programs[node].output if node in self._programs else None
        return None if output is None else output.file.parent

    def log_end(self, node: str) -> int:
        return len(self._programs[node].log().splitlines())

    def log(self, node: str, lines: int, since: int | None = None) -> tuple[str, ...]:
        if since is None:
            return self._env.log_tail(node, lines)
        return excerpt(self._programs[node].log().splitlines(), lines, since)


def put_assertions_aside(env: Environment, node: str) -> None:
    """Save those of a dead container: it keeps its variables, and would overwrite the file."""
    folder = env.log_dir(node)
    file = assertion_variables(folder, 0)[VARIABLE]
    script = f"[ ! -e {file} ] || mv {file} {file}.$(ls {folder} | wc -l)"
    check(node, "saving its assertions", env.run(node, script))
