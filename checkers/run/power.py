"""What a power failure of the rig may have to do with an invalid history.

The disk of such a fault is stricter than a real one in two ways, and says when that mattered.
"""

from collections import Counter
from collections.abc import Mapping, Sequence

from labrys.checkers.fault import FaultEvent
from labrys.checkers.text import counted


def power_hint(faults: Sequence[FaultEvent]) -> str | None:
    """Return what to look at before the database is blamed for lost data; None: nothing."""
    names = _lost(faults, "names_a_journal_keeps")
    never_flushed = _lost(faults, "never_flushed")
    hints = []
    if names:
        hints.append(
            f"power failures discarded {_on(names, 'file name')} that ext4 and XFS would keep: "
            "without names=posix the history may be valid"
        )
    if never_flushed:
        hints.append(
            f"power failures discarded {_on(never_flushed, 'file')} that the database never "
            "flushed; if it calls sync or syncfs, see the limits in `labrys docs faults`"
        )
    return "; ".join(hints) or None


def _lost(faults: Sequence[FaultEvent], fact: str) -> Mapping[str, int]:
    """Sum up by node what power failures say under this name."""
    counts: Counter[str] = Counter()
    for event in faults:
        if event.kind == "power":
            for node, seen in event.observed.items():
                counts[node] += seen.get(fact, 0) if isinstance(seen, dict) else 0
    return +counts  # without those that lost nothing


def _on(counts: Mapping[str, int], noun: str) -> str:
    return f"{counted(sum(counts.values()), noun)} on {', '.join(counts)}"
