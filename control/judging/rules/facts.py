"""What the rules know about a run, apart from the results of its checkers."""

from collections.abc import Callable, Iterable, Sequence

import msgspec

from labrys.checkers.checker import Checker, Evidence
from labrys.checkers.history import History
from labrys.checkers.long.events import Events
from labrys.checkers.op import Op
from labrys.checkers.promises.promise import Promise
from labrys.checkers.run.facts.losses import PowerLoss
from labrys.checkers.verdict import CheckResult
from labrys.control.judging.rules.in_force import LineTime
from labrys.control.judging.rules.lifetimes import Lifetimes
from labrys.control.judging.rules.overview import Overview
from labrys.control.spec.spec import Spec

Results = dict[str, CheckResult]
"""The result of each checker, by its name."""
Part = Callable[[Iterable[Op]], Iterable[Op]]
"""Yields some events of a history."""


class Facts(msgspec.Struct, frozen=True):
    """The facts of one run."""

    spec: Spec
    events: Events
    """For a rule that needs more than the overview. A long run reads its file for each use."""
    overview: Overview
    evidence: Evidence
    judge_part: Callable[[Checker, Part], CheckResult]
    """Runs a checker again, on a part of the history."""
    named: History = History(())
    """The operations that violations name, and each node's last success. Only for explanations."""
    of_history: Sequence[str] = ()
    """The names of the checkers that judge the clients' data."""
    main: str | None = None
    """The name of the checker of the model; None for a scripted test that used no client."""
    is_scripted: bool = False
    """Whether the code of a test chose the operations and the faults."""
    losses: Sequence[PowerLoss] = ()
    line_time: LineTime = lambda node, line: None
    checkers: Sequence[Checker] = ()
    lifetimes: Lifetimes | None = None
    """The ages of the objects; None if no data may expire."""
    has_recovery_limit: bool = False
    """Whether the user or a built-in system has stated how long a recovery may take."""
    promise: Promise | None = None
    """What the client's marked methods promise, if it has any."""


Rule = Callable[[Results, Facts], Results]
