"""`labrys hunt --set-aside`: the names of failures that are known."""

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from labrys.checkers import kinds
from labrys.checkers.transactions.levels import LEVELS
from labrys.control.base.choices import check_choice
from labrys.control.errors import UsageError
from labrys.control.judging.failures.names import ERROR, broader_name, in_plain_words
from labrys.control.judging.judge import checkers_of
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec

_OF_NODES: Final = ("logs", "properties", "agreement", "raft-status")
_KINDS: Final[Mapping[str, Collection[str]]] = {
    "linearizable": (
        *(kinds.LOST, kinds.STALE, kinds.MISSING, kinds.DUPLICATED, kinds.UNWRITTEN),
        *(kinds.FAILED_WRITE, kinds.TOO_EARLY, kinds.NO_ORDER, "impossible-cas", "out-of-order"),
        *("falsely-empty", "reads-disagree", "against-real-time", "out-of-bounds"),
        *("two-holders", "not-the-holder"),
    ),
    "transactions": sorted({anomaly for forbidden in LEVELS.values() for anomaly in forbidden}),
    "liveness": (kinds.NOT_RECOVERED, kinds.STALL),
    "agreement": (kinds.DIVERGENCE,),
}
"""What the checkers can find whose kinds are known beforehand."""


def assert_can_match(names: Iterable[str], specs: Iterable[Spec]) -> None:
    """Raise UsageError for a name that no failure of these tests can have."""
    checkers = {ERROR, "liveness"}
    for spec in specs:
        checkers |= {
            one.name for one in checkers_of(Scenario(spec)) if getattr(one, "_can_convict", True)
        }
        checkers.update(() if spec.no_invariants else _OF_NODES)
    for name in names:
        where = f"--set-aside {name}"
        checker, *parts = broader_name(name).split(":")
        check_choice("checker", checker, sorted(checkers), where=where)
        if parts and checker in _KINDS:
            kind = parts[0] if parts[0] == kinds.NO_ORDER else ":".join(parts)
            check_choice("kind", kind, _KINDS[checker], where=where)
        is_line = bool(parts) and checker in ("logs", ERROR) and not parts[0].startswith("assert-")
        if (
            "" in parts
            or len(name.split()) > 1
            or (is_line and in_plain_words(parts[0]) != parts[0])
        ):
            raise UsageError(
                f"{where}: not a valid failure name; copy a name from the output of labrys hunt"
            )
