"""What a test demands of its faults, for the coverage checker."""

from collections import Counter
from collections.abc import Mapping

from labrys.checkers.promises.promise import Kind, Promise
from labrys.checkers.run.coverage import Demands, Repetition
from labrys.control.nemesis.events.events import FILE, asked
from labrys.control.nemesis.faults.answers import Answers
from labrys.control.nemesis.network.rule_fault import RuleFault
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.nemesis.timing.moves.moves import UNFLUSHED
from labrys.control.scenario.timing import fault_options
from labrys.control.spec.spec import Spec
from labrys.workloads.booleans import as_boolean


def demands_of(spec: Spec, promise: Promise | None) -> Demands:
    """Return the demands of a test whose client makes this promise, or none."""
    faults = fault_options(spec)
    given = faults if isinstance(faults, Mapping) else {}
    options = {kind: each or {} for kind, each in given.items()}
    optional = {kind for kind, each in options.items() if as_boolean(each.get("optional"))}
    # Work in the background can depend on the nodes without any request, as through files.
    has_background = promise is not None and promise.of_kind(Kind.EVENTUALLY)
    return Demands(
        optional={kind for kind in optional if not asked(options[kind])},
        between_nodes={*filter(_is_between_nodes, spec.fault_kinds)},
        events={
            (kind, event): each.get("matching")
            for kind, each in options.items()
            if kind not in optional
            for event in asked(each)
        },
        needed_nodes=() if has_background else spec.node_names,
        repetition=_repetition(spec) if spec.regression else None,
    )


def _is_between_nodes(kind: str) -> bool:
    return kind in PACKAGES and issubclass(PACKAGES[kind], RuleFault) and kind != Answers.kind


def _repetition(spec: Spec) -> Repetition:
    if not isinstance(spec.moves, list):
        faults = Counter(fault.kind for fault in spec.fault_plan)
        return Repetition(faults, needs_places=spec.moves is None)
    kinds = Counter({kind for move in spec.moves for kind in move.away})
    crashes = sum(move.until_file not in (None, UNFLUSHED) for move in spec.moves)
    return Repetition(kinds, crashes={FILE: crashes})
