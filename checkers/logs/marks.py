"""The lines that labrys adds to the log of a node, and how they are written and read.

    labrys: starts the process
    labrys: the process had ended by itself: life=1 code=139 age_ms=2130 during=oom

A life is one process, from its start to its end. One that labrys ended has no second line. Earlier
releases wrote that line without fields. In the copy of one of the `log_files`, the first line has
the field `life` and stands before the lines of that process.
"""

import re
from collections.abc import Collection, Iterable
from contextlib import suppress
from datetime import datetime
from signal import Signals
from typing import Final

import msgspec

STARTED: Final = "labrys: starts the process"
ENDED: Final = "labrys: the process had ended by itself"
UNFLUSHED: Final = "labrys: a file of assertions is empty or cut off"
GAP: Final = "labrys: lines may be missing here: "
"""Begins a line that says why labrys could not read a part of a log."""
NOT_STORED: Final = "labrys: lines that were checked but are not stored: "
LEFT_OUT: Final = "labrys: left out: "
"""Begins a line that takes the place of a compressed log, and says why it was not unpacked."""
UNKNOWN_CALL: Final = "labrys: unknown system call"
SHARED_FILE: Final = "labrys: reads the file"
INEXACT: Final = "labrys: not decided by the seed"
OF_CLIENTS: Final = ", in the clients"
"""Ends one of these two lines of the simulation if it is not about the node."""
TOO_EARLY: Final = "labrys: nearly always"
"""Begins a line of the simulation about what a node sent before its flushes."""
NO_CONTACT: Final = "labrys: no client contacted a node during the main phase"
ASSERTIONS: Final = "properties-"
"""How the names of those files begin."""

SET_UP: Final = "set-up"
OOM: Final = "oom"
TIME_SKIP: Final = "time-skip"
STOPPING: Final = "graceful-stop"
OWN_FAULT: Final = "own-fault"
"""What may go on when a process ends: the cluster was never healthy yet, or a fault is in force.
The name of a user's own fault follows after a colon."""
SCRIPT: Final = "script"
"""Added to such a fault, with its name, if its code does not show that it stops processes."""

LOG_TICK_NS: Final = 10**6
"""The times in a log are rounded down to milliseconds."""
BY_SIGNAL: Final = 128
"""Shells and Docker report a signal as the exit code that is higher by so much."""
KILLED: Final = BY_SIGNAL + Signals.SIGKILL
GRACE_S: Final = 10
"""How long a graceful stop waits before it kills, unless a container has its own limit."""
_FIELD: Final = re.compile(r" (life|code|age_ms|at_ms)=(\d{1,18})\b")
_DURING: Final = re.compile(r" during=(\S+)")
_TIME: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z ")


class End(msgspec.Struct, frozen=True):
    """How a process ended by itself. None: not known."""

    life: int | None = None
    """Which process of its node it was, from 1. Only earlier releases do not say it."""
    code: int | None = None
    age_ms: int | None = None
    during: Collection[str] = ()
    at_ms: int | None = None
    """The Unix time of the end on a real node, by the clock of the machine that runs labrys."""

    @property
    def signal(self) -> Signals | None:
        """The signal that ended it."""
        with suppress(ValueError):
            return Signals((self.code or 0) - BY_SIGNAL)
        return None

    @property
    def how(self) -> str | None:
        """The signal or the exit code, in words."""
        if self.signal is not None:
            return f"signal {self.signal.name}"
        return None if self.code is None else f"exit code {self.code}"

    def faults(self, mark: str) -> list[str]:
        """Return the names of the faults with this mark that were in force."""
        return [what.partition(":")[2] for what in self.during if what.startswith(mark)]

    def line(self) -> str:
        """Return the line for the log."""
        numbers = {"life": self.life, "code": self.code, "age_ms": self.age_ms}
        numbers["at_ms"] = self.at_ms
        words = [f"{name}={value}" for name, value in numbers.items() if value is not None]
        words += [f"during={what}" for what in sorted(self.during)]
        return f"{ENDED}: {' '.join(words)}" if words else ENDED


def is_orderly(code: int | None, stop_signal: int) -> bool:
    """Whether this exit code is a normal result of a graceful stop, which needs no record."""
    return code in (0, BY_SIGNAL + stop_signal, BY_SIGNAL + Signals.SIGTERM, KILLED)


def read_end(line: str) -> End:
    """Return what a line that begins with `ENDED` says."""
    numbers = {name: int(value) for name, value in _FIELD.findall(line)}
    return End(**numbers, during=tuple(_DURING.findall(line)))


def life_in(line: str) -> int | None:
    """Return the number of the life that a line that begins with `STARTED` names, if any."""
    return read_end(line).life


def has_times(lines: Iterable[str]) -> bool:
    """Whether `without_time` would change one of the lines."""
    return any(map(_TIME.match, lines))


def without_time(line: str) -> str:
    """Return a line as its program wrote it: the simulation puts the time before it."""
    time = _TIME.match(line)
    return line if time is None else line[time.end() :]


def simulated_time_ns(line: str, started_at: datetime | None) -> int | None:
    """Return when a line of a simulated program was written, on the clock of the history."""
    time = _TIME.match(line)
    if time is None or started_at is None:
        return None
    return round((datetime.fromisoformat(time[0].strip()) - started_at).total_seconds() * 1e9)
