"""Why a run ends before its time limit."""

from enum import Enum, auto

from labrys.control.base.interruption import Interruption


class Reason(Enum):
    """What a run has found out that makes it pointless to go on."""

    VIOLATION = auto()
    """A live check has found a violation that no later operation can repair."""
    CRASH = auto()
    """A real node has crashed, and nothing excuses that."""
    BROKEN_INVARIANT = auto()
    """The simulator has seen a broken invariant, or the nodes flood their output."""
    FULL_DISK = auto()
    """No more operations can be recorded."""
    NO_ROOM = auto()
    """A longer main phase would leave too little disk space or memory to judge the run."""
    OUT_OF_TIME = auto()
    """The shortened final phase of an experiment is over."""


class Stop:
    """The stop of one run. Any thread may request it.

    It is also set while the caller's `Interruption` is, which a run only reads. No method takes a
    lock, because a signal handler may run in the middle of any of them.
    """

    def __init__(self, interruption: Interruption) -> None:
        self._asked = interruption.asked
        self._details: dict[Reason, str] = {}
        self._active: set[Reason] = set()

    def request(self, reason: Reason, detail: str = "") -> None:
        """End the run: no further operation begins, and every wait for the nodes is given up."""
        self._details.setdefault(reason, detail)
        self._active.add(reason)

    def withdraw(self, reason: Reason) -> None:
        """Let the run continue despite this reason. Other reasons still stop it."""
        self._active.discard(reason)

    def is_set(self) -> bool:
        """Whether the run has to end now."""
        return bool(self._active) or self._asked.is_set()

    def detail(self, reason: Reason) -> str | None:
        """Return the detail of the first request for this reason, even if it was withdrawn."""
        return self._details.get(reason)
