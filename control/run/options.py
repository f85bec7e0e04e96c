"""How a caller wants a test to be run. What the test is, its spec says."""

import math
from collections.abc import Callable
from pathlib import Path

import msgspec

from labrys.checkers.checker import Limits
from labrys.checkers.op import Op
from labrys.checkers.verdict import Verdict
from labrys.control.base.interruption import Interruption
from labrys.control.run.branches.branches import Branches
from labrys.control.run.deployment.turn import Turn


class RunOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The defaults run a test silently to its end, and keep it with a report."""

    interruption: Interruption = msgspec.field(default_factory=Interruption)
    """Setting its `asked` ends the run. The run itself never changes it."""
    say: Callable[[str], None] = lambda line: None
    """Gets one line for each step."""
    watch: Callable[[Op], None] = lambda op: None
    """Gets every recorded op."""
    made: Callable[[Path], None] = lambda path: None
    """Gets the new run directory."""
    keep: Callable[[Verdict], bool] | None = None
    """The verdicts for which the directory stays, as in a hunt. The caller then decides whether it
    is the latest run."""
    draw: bool = True
    """Whether a run that stays gets a report."""
    leave_cluster: bool = False
    to_the_end: bool = True
    """Otherwise the run ends at the first violation that can be seen at once."""
    moves: int = Limits().moves
    """Limits the search for one key; see `Limits`."""
    branches: Branches | None = None
    """Lets the run continue from a snapshot. It then calls back in a forked process."""
    is_hasty: bool = False
    """Whether long waits are cut short; see `Patience`."""
    is_judged: bool = True
    """A run that is only compared with another needs no verdict."""
    final_s: float = math.inf
    """The final reads are broken off after this time."""
    preload_s: float = math.inf
    """The preload ends after this time."""
    turn: Turn | None = None
    """The programs of the nodes start only in this turn."""
