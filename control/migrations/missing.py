"""What the release of a stored run never asked a system to state.

A stricter check may rely on such a statement. Without it the check does not convict, so that the
stored run of a correct system keeps its verdict.
"""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final

from labrys.checkers.verdict import CheckResult

_BEFORE_0_3: Final = (None, "0.2.0")
"""The first release did not record its version."""
_CHECKERS_OF_FD9EE7B2: Final = frozenset({"exercise", "responses", "transfers"})


class Missing(Enum):
    """A fact that a stored run lacks."""

    STALE_READS = auto()
    """Whether `allows_stale_reads` applied. Only a hunt heeded it, by a level in the spec."""
    FOLLOWER_ERRORS = auto()
    """Whether its errors identify a follower. Only a declaration could excuse one."""
    FOLLOWERS = auto()
    """Whether followers refuse clients. A system could not declare that."""
    MEANING_OF_ERRORS = auto()
    """Which errors are harmless, and whether errors and refusals say anything about the data."""
    BALANCES = auto()
    """Whether a bank promises more than its total."""


def missing_facts(release: str | None, checkers: Mapping[str, CheckResult]) -> frozenset[Missing]:
    """Return what a finished run of this release and with these results lacks."""
    if release not in _BEFORE_0_3:
        return frozenset({Missing.STALE_READS} if release == "0.3.0" else ())
    data = {name: result.data for name, result in checkers.items()}
    has_writes = "writes" in data.get("evidence", {})
    missing = {Missing.STALE_READS} if has_writes else {Missing.STALE_READS, Missing.FOLLOWERS}
    # That release has the version number of its predecessor, so only its checks give it away.
    is_of_fd9ee7b2 = (
        has_writes
        or not _CHECKERS_OF_FD9EE7B2.isdisjoint(data)
        or "unchecked" in data.get("errors", {})
    )
    if is_of_fd9ee7b2:
        return frozenset({*missing, Missing.FOLLOWER_ERRORS})
    return frozenset({*missing, Missing.MEANING_OF_ERRORS, Missing.BALANCES})
