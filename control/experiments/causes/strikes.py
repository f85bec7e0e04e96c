"""Where and when the faults of a run have hit, so that other faults can hit the same places."""

from typing import NamedTuple

from labrys.checkers.fault import event_text
from labrys.checkers.history import MAIN, History
from labrys.checkers.wording import ended
from labrys.control.judging.rules.in_force import Applied, applied
from labrys.control.nemesis.events import events
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.report.labels import sides_text
from labrys.control.store.run_directory import RunDirectory


class Strike(NamedTuple):
    """A fault that was applied."""

    kind: str
    nodes: tuple[str, ...]
    """Its targets, or the smaller side of a partition."""
    at_s: float
    """In seconds since the main phase began."""
    has_missed: bool
    """Whether it waited for an event that never came."""
    sides: str = ""
    """The sides of a partition, in words."""
    moment: str = ""
    """The calls and the event that it has interrupted, in words."""


def strikes_of(
    run: RunDirectory, key: str | None = None, *, with_calls: bool = False
) -> tuple[Strike, ...]:
    """Return the faults of a run in order; `with_calls`, also with the open calls on `key`."""
    if not (faults := applied(read_ledger(run.ledger))):
        return ()
    history = run.read_history()
    main_ns = history.phases.began_ns.get(MAIN, 0)
    return tuple(
        Strike(
            fault.kind,
            _nodes_of(fault),
            round((fault.start_ns - main_ns) / 1e9, 9),
            fault.plan.get("at", events.TIME) != events.TIME and fault.event is None,
            sides_text(fault.plan.get("grudge") or {}, fault.targets) or "",
            _moment_of(fault, history, key) if with_calls and not number else "",
        )
        for number, fault in enumerate(faults)
    )


def _nodes_of(fault: Applied) -> tuple[str, ...]:
    if not (grudge := fault.plan.get("grudge")):
        return tuple(fault.targets)
    most = max(map(len, grudge.values()))
    isolated = sorted(node for node, peers in grudge.items() if len(peers) == most)
    return tuple(node for node in isolated if grudge[node] == grudge[isolated[0]])


def _moment_of(fault: Applied, history: History, key: str | None) -> str:
    during = [
        one
        for one in history.operations
        if one.key == key and one.invoke.time <= fault.start_ns <= ended(one).time
    ]
    names = sorted({one.f for one in [each for each in during if each.is_info] or during})
    is_telling = fault.event is not None and fault.event["event"] != events.REQUEST
    event = f" ({event_text(fault.event or {}, is_brief=True)})" if is_telling else ""
    return (f" during {' or '.join(names)}" if names else "") + event
