"""Which faults were active when something went wrong: the end of a finding's first sentence.

A checker says what clients saw, of which node and when. What was done to the cluster meanwhile is
in the ledger of the run. Damage often shows only later, so a fault that destroys state is named
even if it was over by then, or if a harmless one was active. None of them is called the cause:
only an experiment can show that.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from enum import IntEnum
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers import kinds
from labrys.checkers.fault import FaultEvent, FaultStage, event_text
from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.history import FOREVER, History, Operation
from labrys.checkers.logs.marks import LOG_TICK_NS
from labrys.checkers.run.facts.calm import GRADUAL
from labrys.checkers.verdict import CheckResult, Finding, Verdict, with_sentence
from labrys.checkers.wording import node_of
from labrys.control.nemesis.faults.age import UNTIL_TIMER
from labrys.control.report.labels import grudge_text, sides_text

_NAMED_MAX: Final = 3
_REPEATED: Final = "duplicate-elements"


class _Harm(IntEnum):
    """How much a fault can destroy."""

    NOTHING = 0
    MESSAGES = 1
    MEMORY = 2
    FILES = 3
    LOST_FILES = 4
    """A power failure that is known to have taken something."""


LineTime = Callable[[str, int], int | None]
"""When line `number` of a node's log was written, in nanoseconds of the history."""


class Applied(NamedTuple):
    """A fault that was applied, and when."""

    kind: str
    targets: Sequence[str]
    plan: Mapping[str, Any]
    start_ns: int
    end_ns: int
    is_unseen: bool
    """Whether no node was seen to be affected."""
    event: Mapping[str, Any] | None = None
    """The event at which it fell."""
    has_lost_files: bool = False
    note: str = ""
    shadows_built_in: bool = False
    """See `FaultEvent`."""
    begun_ns: int = FOREVER
    """When labrys began to apply it, if that is known. On real nodes, applying can take seconds."""

    @property
    def _harm(self) -> _Harm:
        if self.has_lost_files:
            return _Harm.LOST_FILES
        effects = fault_kind(self.kind, is_own=self.shadows_built_in)
        if self.is_unseen or effects.only_slows or self.plan.get("mode") in ("slow", "hang"):
            return _Harm.NOTHING
        if effects.harms_files:
            return _Harm.FILES
        return _Harm.MEMORY if effects.ends_process else _Harm.MESSAGES

    def _dated(self, node: str | None) -> str:
        return f"{self.words(node)} at {self.start_ns / 1e9:.3f} s"

    def words(self, node: str | None) -> str:
        """Return the fault, and whether its effect was looked for in vain."""
        event = f" ({event_text(self.event, is_brief=True)})" if self.event else ""
        note = "no effect seen" if self.is_unseen else self.note
        return self._what(node) + event + (f" ({note})" if note else "")

    def _what(self, node: str | None) -> str:
        """Return it as `partition n1 | n2,n3` or `disk:full n2`; `node` is the one concerned."""
        grudge = self.plan.get("grudge")
        if UNTIL_TIMER in self.plan:
            return f"{self.kind} (time passes until a timer fires)"
        if "hours" in self.plan:
            return f"{self.kind} ({self.plan['hours']:g} hours pass)"
        if not isinstance(grudge, dict):
            mode = f":{self.plan['mode']}" if isinstance(self.plan.get("mode"), str) else ""
            towards = self.plan.get("towards")
            to = f" to {','.join(map(str, towards))}" if isinstance(towards, list) else ""
            role = self.plan.get("role") if self.plan.get("targets") == "all" else None
            nodes = role or ",".join(self.targets)
            phrases = fault_kind(self.kind, is_own=self.shadows_built_in).phrases
            if nodes and (phrase := phrases.get(mode[1:] or None)):
                return phrase.format(nodes)
            return f"{self.kind}{mode} {nodes}{to}".strip()
        if len(grudge) == 1 or sides_text(grudge, self.targets):
            return f"{self.kind} {grudge_text(grudge, self.targets)}"
        unheard = ",".join(map(str, grudge.get(node) or ()))
        deaf = f" ({node} does not hear {unheard})" if unheard else ""
        return f"{self.kind} {self.plan.get('shape', 'of some links')}{deaf}"


def with_faults(
    results: Mapping[str, CheckResult],
    history: History,
    events: Sequence[FaultEvent],
    line_time: LineTime,
    lost_files: Collection[int] = (),
) -> dict[str, CheckResult]:
    """Add to the first sentence of each finding which faults were near it.

    `lost_files` has the ids of the power failures that took something.
    """
    faults = applied(events, lost_files, with_unconfirmed=True)
    if not events:
        return dict(results)
    operations: dict[int, Operation] = {}
    if any(one.moment is not None for result in results.values() for one in result.findings):
        for operation in history.operations:
            operations[operation.call] = operation
            if operation.completion is not None:
                operations[operation.completion.index] = operation

    def added(finding: Finding) -> Finding:
        if finding.kind == kinds.NOT_RECOVERED:
            told = _before_failing(finding.data.get("nodes", ()), faults, history)
        elif (place := _place(finding, operations, line_time)) is not None:
            told, named = _sentence(faults, *place)
            cause = _during_write(finding, faults, operations)
            cause = cause or _cause(finding, faults, named, operations, place)
            told = f"{cause} {told}" if cause else told
        else:
            told = None
        # An experiment may replace this sentence with the cause.
        return finding if told is None else with_sentence(finding, told, faults=told)

    return {
        name: msgspec.structs.replace(result, findings=tuple(map(added, result.findings)))
        if result.verdict is Verdict.INVALID
        else result
        for name, result in results.items()
    }


def applied(
    events: Sequence[FaultEvent],
    lost_files: Collection[int] = (),
    *,
    with_unconfirmed: bool = False,
) -> list[Applied]:
    """Return the faults that were applied, in order.

    `with_unconfirmed` adds faults whose injection failed: only the response may have been lost.
    """
    stories: dict[int, list[FaultEvent]] = {}
    for event in events:
        stories.setdefault(event.id, []).append(event)
    faults = []
    for story in stories.values():
        at = {event.stage: event.time for event in reversed(story)}
        looked = [event.took_effect for event in story if event.took_effect is not None]
        if FaultStage.APPLIED not in at and not (with_unconfirmed and FaultStage.FAILED in at):
            continue
        targets = next((event.targets for event in story if event.targets), ())
        plan = next((event.plan for event in story if event.plan), {})
        end_ns = at.get(FaultStage.UNDONE, FOREVER)
        is_unseen = bool(looked) and not any(looked) and not any(event.error for event in story)
        start_ns = at.get(FaultStage.APPLIED, story[0].time)
        fell_at = next((event.at for event in story if "place" in event.at), None)
        kind, has_lost = story[0].kind, story[0].id in lost_files
        is_own = story[0].shadows_built_in
        waits = [event.at["waited_s"] for event in story if "waited_s" in event.at]
        begun_ns = story[0].time + round(max(waits, default=0) * 1e9)
        if kind in GRADUAL and not is_own:
            start_ns = begun_ns
        elif fell_at and not waits:  # It has waited for the end of a move.
            begun_ns = start_ns
        outcome = is_unseen, fell_at, has_lost, _note(story)
        faults.append(Applied(kind, targets, plan, start_ns, end_ns, *outcome, is_own, begun_ns))
    return sorted(faults, key=lambda fault: fault.start_ns)


def _note(story: Sequence[FaultEvent]) -> str:
    """Return what a reader has to know about the outcome of a fault, if anything."""
    if not any(event.stage is FaultStage.APPLIED or event.took_effect for event in story):
        return "not confirmed"
    seen = [(node, facts) for event in story for node, facts in event.observed.items()]
    late = [node for node, facts in seen if isinstance(facts, dict) and facts.get("grace_ran_out")]
    return f"{','.join(late)} killed when the grace period ran out" if late else ""


def _place(
    finding: Finding, operations: Mapping[int, Operation], line_time: LineTime
) -> tuple[str | None, int, int, int] | None:
    """Return node, beginning and end of what went wrong, and when it was seen; None: unknown."""
    if finding.moment is not None:
        operation = operations.get(finding.moment)
        if operation is None or operation.invoke.time < 0:
            return None
        end_ns = (operation.completion or operation.invoke).time
        named = [operations[op] for op in finding.ops if op in operations]
        seen_ns = max([end_ns, *((one.completion or one.invoke).time for one in named)])
        return node_of(operation), operation.invoke.time, end_ns, seen_ns
    node, line = finding.data.get("node"), finding.data.get("line")
    known_ns = finding.data.get("ended_ns", finding.data.get("at_ns"))
    if isinstance(node, str) and isinstance(known_ns, int):
        return node, known_ns, known_ns + LOG_TICK_NS, known_ns
    if isinstance(node, str) and isinstance(line, int):
        at_ns = line_time(node, line)
        if at_ns is not None:
            return node, at_ns, at_ns + LOG_TICK_NS, at_ns
    return None


def _sentence(
    faults: Sequence[Applied], node: str | None, start_ns: int, end_ns: int, seen_ns: int
) -> tuple[str, list[Applied]]:
    """Say what was active then; if nothing was, what came next before it was seen, or before.

    Also returns the faults that the sentence names.
    """
    if start_ns < end_ns:  # simulated faults often begin or end at the very edge of an operation
        start_ns, end_ns = start_ns + 1, end_ns - 1
    now = [fault for fault in faults if fault.start_ns <= end_ns and start_ns <= fault.end_ns]
    if now:
        more = f" and {len(now) - _NAMED_MAX} more" if len(now) > _NAMED_MAX else ""
        named = now[:_NAMED_MAX]
        return f"Active faults: {'; '.join(one.words(node) for one in named)}{more}.", named
    if after := [fault for fault in faults if end_ns < fault.start_ns <= seen_ns]:
        first, last = after[0], after[-1]
        latest = f"; the last of {len(after)} until then: {last._dated(node)}" if after[1:] else ""
        return f"The next fault: {first._dated(node)}{latest}.", [first, last]
    if begun := [fault for fault in faults if fault.begun_ns <= end_ns < fault.start_ns]:
        return f"A fault was being applied: {begun[0].words(node)}.", begun[:1]
    if before := [fault for fault in faults if fault.end_ns < start_ns]:
        last = max(before, key=lambda fault: fault.end_ns)
        until = f"until {last.end_ns / 1e9:.3f} s"
        return f"The last fault before that: {last.words(node)}, {until}.", [last]
    return "No fault was active.", []


def _during_write(
    finding: Finding, faults: Sequence[Applied], operations: Mapping[int, Operation]
) -> str | None:
    """Name a fault that was active during a repeated write, and so may have caused a retry."""
    is_repeated = finding.kind == kinds.DUPLICATED or finding.data.get("anomaly") == _REPEATED
    if not is_repeated or len(finding.ops) < 2 or min(finding.ops) not in operations:
        return None
    write = operations[min(finding.ops)]
    end_ns = (write.completion or write.invoke).time
    during = [one for one in faults if one.start_ns <= end_ns and write.invoke.time < one.end_ns]
    worst = max(during, key=lambda fault: fault._harm, default=None)
    return f"The fault during the write: {worst._dated(node_of(write))}." if worst else None


def _cause(
    finding: Finding,
    faults: Sequence[Applied],
    named: Sequence[Applied],
    operations: Mapping[int, Operation],
    place: tuple[str | None, int, int, int],
) -> str | None:
    """Name a fault that could have done more damage than the ones that are `named` already."""
    node, start_ns, _, seen_ns = place
    if finding.moment is None:  # a line of a log: the process met what its last stop had left
        stops = _stops(faults, [node], seen_ns)
        if not stops or stops[-1] in named:
            return None
        return f"The last fault that stopped {node} or hit its disk: {stops[-1]._dated(node)}."
    own = [operations[op] for op in finding.ops if op in operations]
    begin_ns = min([start_ns, *(one.invoke.time for one in own)])
    if finding.kind in (kinds.LOST, kinds.MISSING) and seen_ns == place[2] and len(own) < 2:
        seen_ns = FOREVER  # it names only the write
    between = [fault for fault in faults if fault.start_ns <= seen_ns and begin_ns <= fault.end_ns]
    worst = max(between, key=lambda fault: fault._harm, default=None)
    if worst is None or worst._harm <= max((one._harm for one in named), default=_Harm.NOTHING):
        return None
    return f"The most harmful fault in that time: {worst._dated(node)}."


def _before_failing(
    nodes: Collection[str], faults: Sequence[Applied], history: History
) -> str | None:
    """Name the fault after which nodes never served again, or else the last one that hit them."""
    stops = _stops(faults, nodes, FOREVER)
    stops += [one for one in faults if fault_kind(one.kind).is_permanent and not one.is_unseen]
    if not stops:
        return None
    stops.sort(key=lambda fault: fault.start_ns)
    served = (one.invoke.time for one in history.operations if one.is_ok and node_of(one) in nodes)
    served_ns = max(served, default=FOREVER)
    fault = next((one for one in stops if one.end_ns > served_ns), stops[-1])
    return f"The fault after which it stopped serving: {fault._dated(None)}."


def _stops(faults: Sequence[Applied], nodes: Collection[str | None], by_ns: int) -> list[Applied]:
    """Return the faults up to a time that stopped one of these nodes, or hit its disk."""
    return [
        fault
        for fault in faults
        if fault._harm >= _Harm.MEMORY
        and fault.start_ns <= by_ns
        and any(node in nodes for node in fault.targets)
    ]
