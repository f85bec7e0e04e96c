"""The kinds of findings that several checkers have, or on which a decision rests.

A kind is for programs, and stays when the words of a message change. docs/verdicts.md lists more.
"""

from typing import Final

LOST: Final = "lost"
STALE: Final = "stale"
MISSING: Final = "missing"
"""Lost, or only missing in a stale read: no later read shows which."""
DUPLICATED: Final = "duplicated"
UNWRITTEN: Final = "unwritten"
"""A value from nowhere."""
FAILED_WRITE: Final = "failed-write"
"""A value whose write was reported as failed."""
TOO_EARLY: Final = "too-early"
"""A value whose write began only later."""
NO_ORDER: Final = "no-order"
"""Not linearizable, and no more can be said."""

CRASH: Final = "crash"
ASSERTION: Final = "assertion"
"""A crash at a failed assertion."""
DIVERGENCE: Final = "divergence"
STATES_DIFFER: Final = "states-differ"
TWO_LEADERS: Final = "two-leaders"
VIOLATION: Final = "violation"
"""A broken invariant, which ends a simulated run."""

NOT_RECOVERED: Final = "not-recovered"
STUCK_FOLLOWER: Final = "stuck-follower"
MEMBERS_DIFFER: Final = "members-differ"
STALL: Final = "stall"
"""No progress beside a healthy majority, though it is promised."""
