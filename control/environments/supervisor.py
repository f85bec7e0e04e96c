"""Who runs the database on a node. The system says what to launch, and a supervisor how.

By default that is done by shell scripts. An environment that has another way, because its databases
are containers or simulated, has an attribute `supervisor`.
"""

import shlex
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from enum import Enum, auto
from signal import SIGKILL, SIGTERM, Signals
from typing import NamedTuple, Protocol

import msgspec

from labrys.checkers.logs.marks import ASSERTIONS, ENDED, GRACE_S, STARTED, read_end
from labrys.checkers.run.properties import VARIABLE
from labrys.control.environments import process
from labrys.control.environments.base import Environment, check
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError


class Launch(msgspec.Struct, frozen=True):
    """One start of a database."""

    argv: tuple[str, ...] = ()
    """The command; for a container the image and its arguments."""
    environ: Mapping[str, str] = {}
    data_dir: str | None = None
    """The folder whose disk may fail."""
    options: tuple[str, ...] = ()
    """For a container: the options of `docker run`."""
    around: tuple[str, ...] = ()
    """For the simulation: a command that prepares real mounts, and then runs the one after it."""


class Origin(Enum):
    """Where the program of a node comes from."""

    INSTALLED = auto()
    """The system installs it."""
    IMAGE = auto()
    """The image of the system has it."""
    GIVEN = auto()
    """The user's cluster has it, with its command, and perhaps with data."""


class Life(NamedTuple):
    """The last process of a node."""

    number: int
    """From 1; 0 before the first start."""
    age_ms: int | None
    """None: it is dead."""


class Supervisor(Protocol):
    """Runs one program on each node. Methods may be called in any state, and raise ClusterError."""

    origin: Origin = Origin.INSTALLED

    def start(self, node: str, launch: Launch) -> None:
        """Start the program, unless it is running or paused."""

    def signal(self, node: str, signal: Signals) -> None:
        """Send SIGSTOP, SIGCONT, SIGKILL or SIGTERM.

        After the last two it returns when the program is gone; it is killed if it takes too long.
        """

    def stop(self, node: str) -> int | None:
        """Stop the program as `docker stop` does, and return its exit code if that is known.

        Only the main process gets the stop signal. Whatever is left when it has exited, or when
        the grace period has run out, is killed.
        """
        self.signal(node, SIGTERM)
        return None

    def exit_code(self, node: str) -> int | None:
        """Return the code with which the program has just ended by itself, if that is known."""
        return None

    def state(self, node: str) -> State:
        """Return whether the program is running, paused or dead."""

    def log_end(self, node: str) -> int:
        """Return the place where its log ends now."""

    def log(self, node: str, lines: int, since: int | None = None) -> tuple[str, ...]:
        """Return so many lines of its log: the first after the place `since`, or else the last."""

    def note_end(self, node: str) -> None:
        """Record in the log that it has ended by itself, if it has and that went unnoticed."""
        return

    def note_during(self, node: str, what: str, *, goes_on: bool) -> None:
        """Say whether `what` goes on; the record of an end has it. See `checkers.run.marks`."""
        return

    def life(self, node: str) -> Life:
        """Return which of its starts is the last one, as the log counts them, and how long ago."""
        return Life(0, None)

    def monotonic_s(self) -> float:
        """Return the seconds on the clock by which the programs run."""
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        """Let them run for a time."""
        time.sleep(seconds)


def supervisor_of(env: Environment, process_name: str) -> Supervisor:
    """Return the supervisor for a database in this environment."""
    return getattr(env, "supervisor", None) or ShellSupervisor(env, process_name)


def note_fault(env: Environment, name: str, node: str, what: str, *, is_in_force: bool) -> None:
    """Note that a fault begins or ends which may end the process `name` without a supervisor."""
    supervisor = supervisor_of(env, name)
    supervisor.note_end(node)  # an end so far belongs to the time before
    supervisor.note_during(node, what, goes_on=is_in_force)


def next_life(env: Environment, name: str, node: str) -> int:
    """Return the number that the next start of the process `name` gets."""
    return supervisor_of(env, name).life(node).number + 1


def assertion_variables(log_dir: str, start: int) -> dict[str, str]:
    """Return what tells a program where to write its assertions, to be collected with its logs.

    Each start has its own file: some SDKs begin theirs anew.
    """
    return {VARIABLE: f"{log_dir}/{ASSERTIONS}{start}"}


def excerpt(log: Iterable[str], lines: int, since: int | None) -> tuple[str, ...]:
    """Do `Supervisor.log` for a log whose places are lines; leaves out what labrys added."""
    own = tuple(line for line in [*log][since:] if not line.startswith((STARTED, ENDED)))
    return own[-lines:] if since is None else own[:lines]


def last_exit_code(log: Iterable[str]) -> int | None:
    """Return the exit code of the last process that has ended by itself, by its log."""
    ends = [line for line in log if line.startswith(ENDED)]
    return read_end(ends[-1]).code if ends else None


class ShellSupervisor(Supervisor):
    """Processes on machines that run scripts; see `process`."""

    def __init__(self, env: Environment, name: str) -> None:
        self._env = env
        self._name = name

    def start(self, node: str, launch: Launch) -> None:
        env, log = self._env, self._log(node)
        process.start(env, node, self._name, launch.argv, log, launch.environ, records_exit=True)

    def signal(self, node: str, signal: Signals) -> None:
        if signal is not SIGKILL:
            process.signal(self._env, node, self._name, signal.name.removeprefix("SIG"))
        if signal is SIGTERM:
            with suppress(ClusterError):  # it is killed then
                process.wait_gone(self._env, node, self._name)
        if signal in (SIGKILL, SIGTERM):
            process.kill(self._env, node, self._name)

    def stop(self, node: str) -> int | None:
        return process.stop(self._env, node, self._name, self._log(node), GRACE_S)

    def exit_code(self, node: str) -> int | None:
        self.note_end(node)
        return last_exit_code(self._read_log(node, "tail -n 2").splitlines())

    def state(self, node: str) -> State:
        return process.state(self._env, node, self._name)

    def log_end(self, node: str) -> int:
        return int(self._read_log(node, "wc -c") or 0)

    def log(self, node: str, lines: int, since: int | None = None) -> tuple[str, ...]:
        count = lines + 2  # some may be those of labrys
        if since is None:
            return excerpt(self._read_log(node, f"tail -n {count}").splitlines(), lines, None)
        text = self._read_log(node, f"tail -c +{since + 1} | head -n {count}")
        return excerpt(text.splitlines(), lines, 0)

    def note_end(self, node: str) -> None:
        process.note_end(self._env, node, self._name, self._log(node))

    def note_during(self, node: str, what: str, *, goes_on: bool) -> None:
        process.note_during(self._env, node, self._name, what, goes_on=goes_on)

    def life(self, node: str) -> Life:
        return Life(*process.life(self._env, node, self._name))

    def _read_log(self, node: str, command: str) -> str:
        log = shlex.quote(self._log(node))
        script = process.await_last_lines(self._env, node, self._name)
        script += f"[ ! -e {log} ] || <{log} {command}"
        return check(node, "reading the log", self._env.run(node, script))

    def _log(self, node: str) -> str:
        return f"{self._env.log_dir(node)}/log"
