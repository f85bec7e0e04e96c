"""`real-tries.json`: how often the failure of a simulated run has recurred on real processes."""

from collections.abc import Callable
from pathlib import Path
from typing import Final, Literal

import msgspec

from labrys.control.base.stored_file import read_stored
from labrys.control.errors import UsageError

REAL_TRIES: Final = "real-tries.json"
_LIMITS_SHOWN: Final = 3


class RealTry(msgspec.Struct, frozen=True):
    """One run on real nodes."""

    env: str
    path: str | None
    has_recurred: bool
    is_under_load: bool
    """Whether the workload drew the operations, instead of sending the listed ones."""
    control: str | None = None
    """The run without the finding's cause that followed this try, if the try showed the failure."""
    is_refuted: bool = False
    """Whether the try does not count because of that run."""


class RealTries(msgspec.Struct, frozen=True):
    """The tries of all replays of a run."""

    format: Literal[1] = 1
    tries: tuple[RealTry, ...] = ()
    limits: tuple[str, ...] = ()
    """What real nodes cannot do, in words that continue "labrys cannot"."""
    refusal: str | None = None
    """Why the last replay could not try at all."""

    def sentence(self, quoted: Callable[[str], str] = str) -> str | None:
        """Return the outcome, or None if there was no replay. Text from the run is `quoted`."""
        if not self.tries:
            refusal = self.refusal and quoted(self.refusal)
            return refusal and f"It could not be tried on real processes: {refusal}."
        tries = f"{len(self.tries)} {'try' if len(self.tries) == 1 else 'tries'}"
        if hits := [each for each in self.tries if each.has_recurred]:
            needs_load = all(each.is_under_load for each in hits)
            how = ", with a steady load in place of the listed requests" * needs_load
            said = f"It was reproduced on real processes in {len(hits)} of {tries}{how}."
            if needs_load and not any(each.control for each in hits):  # by an earlier release
                said += " No control run has ruled out another bug with the same symptom."
            return said
        if refuted := sum(each.is_refuted for each in self.tries):
            return (
                f"It was not confirmed on real processes. The same symptom appeared in {refuted} "
                f"of {tries}, but a control run did not pass either, so that may be another bug."
            )
        why = "Their timing differs, and a cluster may elect other leaders."
        if self.limits:
            why = f"There, labrys cannot {', or '.join(map(quoted, self.limits[:_LIMITS_SHOWN]))}."
        return f"It did not recur on real processes in {tries}. {why}"


def read_real_tries(run_dir: Path) -> RealTries:
    """Return the tries of a run, of which there may be none. Raises UsageError."""
    path = run_dir / REAL_TRIES
    try:
        return msgspec.json.decode(read_stored(path), type=RealTries)
    except FileNotFoundError:
        return RealTries()
    except (OSError, ValueError, RecursionError) as error:
        raise UsageError(f"{path}: cannot be read: {error}; remove it to count anew") from error
