"""Process ids, which differ between the incarnations of a node.

On Linux a restarted program gets a new id, and the id in its old pid file names no process.
"""

from typing import Final

FIRST_PID: Final = 100
_IDS_PER_LIFE: Final = 10_007
"""It is a prime, so the first ids do not repeat when they wrap around."""
_FIRST_PID_MAX: Final = 4_000_000
"""It leaves room for threads below the `pid_max` of the native kernel."""


def first_pid(life: int) -> int:
    """Return the id of the first process of an incarnation; they count from 1."""
    return FIRST_PID + (life - 1) * _IDS_PER_LIFE % _FIRST_PID_MAX
