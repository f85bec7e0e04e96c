"""The field `load` of the results: how hard a run pushed, and what kept it from pushing harder."""

from typing import TYPE_CHECKING, Final, Literal

import msgspec

if TYPE_CHECKING:
    from labrys.control.clients.meter import Reading

_REACHED: Final = 0.9
"""This share of a rate counts as reaching it, because the gaps between operations are random."""
_SATURATED: Final = 0.8
"""If labrys is busy for this share of the time, a faster store would hardly raise the rate."""
_BLOCKED: Final = 0.1
"""The store limits the rate if all clients wait for it for at least this share of the time."""


class Load(msgspec.Struct, frozen=True):
    """The load of the main phase."""

    asked_per_s: float | Literal["max"]
    reached_per_s: float
    """The client operations that ended in a second, whatever their outcome."""
    waited_for: Literal["store", "labrys"] | None
    """None if the rate was reached, or if the workload or the fault timing asked for less."""
    labrys_busy: float
    """The share of the time in which labrys was working, or waiting for a core."""

    @classmethod
    def of(cls, asked: float | Literal["max"], used: "Reading") -> "Load":
        """Return the load of a phase that has lasted some time."""
        reached = used.completed / used.seconds
        busy = min(max(used.awake_s, used.cpu_s) / used.seconds, 1.0)
        waited_for: Literal["store", "labrys"] | None = None
        if asked == "max" or reached < _REACHED * asked:
            if busy >= _SATURATED:
                waited_for = "labrys"
            elif used.blocked_s >= _BLOCKED * used.seconds:
                waited_for = "store"
        return cls(asked, round(reached, 2), waited_for, round(busy, 2))

    @property
    def is_far_off(self) -> bool:
        """Whether the clients were held to under half their rate, which short outages do not do."""
        asked = self.asked_per_s
        return self.waited_for is not None and (asked == "max" or self.reached_per_s < asked / 2)

    def in_words(self) -> str:
        """Return the line of a summary."""
        asked = self.asked_per_s if self.asked_per_s == "max" else f"{self.asked_per_s:g}"
        digits = 0 if self.reached_per_s >= 10 else 1
        line = f"{self.reached_per_s:.{digits}f} ops/s at --rate {asked}"
        busy = f"busy {self.labrys_busy:.0%} of the time"
        if self.waited_for == "labrys":
            return f"{line}; the clients waited for labrys, which was {busy}"
        if self.waited_for == "store":
            line += "; the clients waited for the store"
            return f"{line}, and labrys was {busy}" if self.labrys_busy else line
        return line
