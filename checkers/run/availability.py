"""The availability checker: how much the clients got done, and how long they had no service."""

from collections import defaultdict
from collections.abc import Mapping
from typing import Any, Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultStage
from labrys.checkers.history import FINAL, HEAL, MAIN, OK, Operation, Phases
from labrys.checkers.promises.promise import NOT_YET
from labrys.checkers.run.errors import error_code, example, was_answered
from labrys.checkers.run.facts.service import Service, service_in_words
from labrys.checkers.run.facts.timeline import Traffic
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict
from labrys.checkers.wording import began_at, on_node

_SECOND_NS: Final = 1_000_000_000
_NAMED_MAX: Final = 10
"""How many keys a finding names; `data` has all."""


@reads_run
class Availability(Measuring):
    """Measures availability. The verdict is invalid only if it is below `--availability`, and
    unknown if no operation succeeded after the faults were healed.

    A cluster that never came back has not shown what it would have answered.
    """

    name = "availability"
    _traffic = Traffic()

    def __init__(self, least: float = 0.0, *, traffic: Traffic = _traffic) -> None:
        """`least` is the fraction of the operations of the main phase that need an answer."""
        self._least = least
        self._traffic = traffic

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        """Measure the clients' operations against the heal that the ledger tells of."""
        return _Availability(evidence, phases.began_ns, _Demand(self._least), self._traffic)


class _Answers:
    """How many operations there were, and how they fared."""

    def __init__(self) -> None:
        self.ops = 0
        self.ok = 0
        self.refused = 0
        """The operations that were answered without success."""

    def add(self, other: "_Answers") -> None:
        self.ops += other.ops
        self.ok += other.ok
        self.refused += other.refused

    @property
    def ok_rate(self) -> float | None:
        return self.ok / self.ops if self.ops else None

    @property
    def answered_rate(self) -> float | None:
        return (self.ok + self.refused) / self.ops if self.ops else None


class _Ends:
    """The first and the last of some operations: a finding about a stretch of time names them."""

    __slots__ = ("_first", "_last")

    def __init__(self) -> None:
        self._first: int | None = None
        self._last: int | None = None

    def see(self, operation: Operation) -> None:
        if self._first is None:
            self._first = operation.invoke.index
        else:
            self._last = operation.invoke.index

    def finding(self, message: str, kind: str) -> Finding:
        ops = tuple(call for call in (self._first, self._last) if call is not None)
        return Finding(message, ops=ops, kind=kind)


class _Second:
    """The operations that were invoked in one second."""

    def __init__(self, number: int) -> None:
        self.number = number
        self.ok = 0
        self.ops = 0
        self.ends = _Ends()


class _WorstSecond:
    """Finds the second with the fewest successes; the last one is cut short."""

    def __init__(self) -> None:
        self._last: _Second | None = None
        self._worst: _Second | None = None

    def see(self, operation: Operation, is_ok: bool) -> None:
        number = operation.invoke.time // _SECOND_NS
        if number < 0:
            return
        last = self._last
        if last is None:
            last = self._last = _Second(number)
        elif last.number < number:
            self._add(last)
            if last.number + 1 < number:
                self._add(_Second(last.number + 1))
            last = self._last = _Second(number)
        last.ops += 1
        last.ok += is_ok
        last.ends.see(operation)

    def _add(self, second: _Second) -> None:
        if self._worst is None or second.ok < self._worst.ok:
            self._worst = second

    @property
    def found(self) -> _Second | None:
        return self._worst or self._last


class _Demand:
    """Holds the operations that ended against the fraction that needs an answer."""

    def __init__(self, least: float) -> None:
        self._least = least
        self._ended = _Answers()
        self._first_failure: Operation | None = None

    def see(self, operation: Operation) -> None:
        if self._least and operation.completion is not None:
            self._ended.ops += 1
            # No model can tell whether a store was right to abort.
            is_answered = was_answered(operation) and error_code(operation.completion) != "conflict"
            self._ended.ok += is_answered
            if not is_answered and self._first_failure is None:
                self._first_failure = operation

    def applied_to(self, figures: CheckResult) -> CheckResult:
        first, ended = self._first_failure, self._ended
        if first is None or ended.ok / ended.ops >= self._least:
            return figures
        end = first.completion
        assert end is not None, "only those are seen"
        wanted = "all" if self._least == 1 else f"{self._least * 100:g}%"
        short = (
            f"{ended.ok} of {counted(ended.ops, 'operation')} were answered, but {wanted} must be"
        )
        finding = Finding(
            f"Unavailable: {short}; the first unanswered one is the "
            f"{first.f}{on_node(first)}{began_at(first)} ({error_code(end)}{example(end)}).",
            ops=(first.call,),
            key=first.key,
            moment=end.index,
            kind="unavailable",
        )
        summary = f"{short}; {figures.summary}"
        return CheckResult(Verdict.INVALID, summary, findings=(finding,), data=figures.data)


class _Availability:
    def __init__(
        self, evidence: Evidence, began_ns: Mapping[str, int], demand: _Demand, traffic: Traffic
    ) -> None:
        """`began_ns`: when each phase first began."""
        self._demand = demand
        self._service = Service(evidence, traffic, began_ns.get(FINAL, 0))
        self._why_not_healed = _why_not_healed(began_ns, evidence)
        self._healed_ns = _healed_at(began_ns, evidence)
        self._worst_second = _WorstSecond()
        self._nodes: defaultdict[str | None, _Answers] = defaultdict(_Answers)
        self._recovered_ns: int | None = None
        self._tried = 0
        """How many operations were invoked after the last heal."""
        self._tried_ends = _Ends()
        self._asked: dict[str, _Ends | None] = {}
        """The keys of the final phase, with their operations until one is answered."""
        self._ended_at_heal = HEAL in began_ns and FINAL not in began_ns
        self._has_answered: dict[str | None, bool] = {}
        """By node that was asked in the final phase."""

    def see(self, operation: Operation, phase: str) -> None:
        self._service.see(operation, phase)
        invoke, completion = operation.invoke, operation.completion
        if phase == MAIN:
            if completion is not None and completion.error and error_code(completion) == NOT_YET:
                return  # The service has answered, and a condition need not hold yet.
            is_ok = completion is not None and completion.type is OK
            answers = self._nodes[invoke.node]
            answers.ops += 1
            if is_ok:
                answers.ok += 1
            else:
                answers.refused += was_answered(operation)
            self._demand.see(operation)
            self._worst_second.see(operation, is_ok)
        elif phase == FINAL and invoke.key is not None:
            if was_answered(operation):
                self._asked[invoke.key] = None
            elif (ends := self._asked.setdefault(invoke.key, _Ends())) is not None:
                ends.see(operation)
        if phase == FINAL and not self._has_answered.get(invoke.node):
            self._has_answered[invoke.node] = was_answered(operation)
        if self._healed_ns is not None and invoke.time >= self._healed_ns:
            self._tried += 1
            self._tried_ends.see(operation)
            if operation.is_ok and completion is not None:
                earlier = self._recovered_ns
                at = completion.time
                self._recovered_ns = at if earlier is None else min(earlier, at)

    def result(self) -> CheckResult:
        found = self._figures()
        data = found.data | self._service.figures()
        if "slowest_recovery_s" in data:  # The last one counts even if it was no outage.
            data["slowest_recovery_s"] = max(data["slowest_recovery_s"], data.get("recovery_s", 0))
        summary = "; ".join([found.summary, *service_in_words(data)])
        return self._demand.applied_to(msgspec.structs.replace(found, summary=summary, data=data))

    def _figures(self) -> CheckResult:
        main, worst = _Answers(), self._worst_second.found
        for answers in self._nodes.values():
            main.add(answers)
        nodes = {node: of for node, of in self._nodes.items() if node is not None}
        data: dict[str, Any] = {
            "ok_rate": main.ok_rate,
            "answered_rate": main.answered_rate,
            "worst_second": None
            if worst is None
            else {"second": worst.number, "ok": worst.ok, "ops": worst.ops},
            "nodes": {
                node: {"ops": of.ops, "ok": of.ok, "answered_rate": of.answered_rate}
                for node, of in sorted(nodes.items())
            },
        }
        summary = "nothing was tried" if not main.ops else f"{main.answered_rate:.1%} answered"
        findings: tuple[Finding, ...] = ()
        if worst is not None:
            told = f"{worst.ok} of {worst.ops} succeeded in the worst second"
            told = told if worst.ops else "nothing was tried in the worst second"
            summary += f", {told}"
            findings = (
                worst.ends.finding(f"{told}, which began at {worst.number} s", kind="outage"),
            )
        if self._why_not_healed is not None:
            return CheckResult(
                Verdict.UNKNOWN,
                f"inconclusive: {self._why_not_healed}; {summary}",
                hint="let the run finish: recovery is part of the test",
                findings=findings,
                data=data,
                saw_too_little=True,
                cause=Cause.INCOMPLETE,
            )
        if self._healed_ns is None:
            return CheckResult(Verdict.VALID, summary, findings=findings, data=data)
        data["healed_at_s"] = self._healed_ns / _SECOND_NS
        if self._recovered_ns is None:
            message = f"none of {self._tried} operations after the last heal succeeded"
            in_vain = (
                (self._tried_ends.finding(message, kind=kinds.NOT_RECOVERED),)
                if self._tried
                else ()
            )
            return CheckResult(
                Verdict.UNKNOWN,
                f"inconclusive: no operation succeeded after the last heal; {summary}",
                hint="see the nodes' logs after the heal; or give the cluster longer to recover",
                findings=(*in_vain, *findings),
                data=data,
                saw_too_little=True,
                cause=Cause.NOT_SERVING,
            )
        data["recovery_s"] = (self._recovered_ns - self._healed_ns) / _SECOND_NS
        unread = {key: ends for key, ends in self._asked.items() if ends is not None}
        is_partial = unread or self._ended_at_heal or not all(self._has_answered.values())
        what = "first success" if is_partial else "recovered"
        summary += f", {what} {data['recovery_s']:.2f} s after heal"
        data["never_read_again"] = keys = [*unread]
        if unread:
            told = f"{len(unread)} of {len(self._asked)} keys could not be read again"
            summary += f", {told}"
            named = ", ".join(keys[:_NAMED_MAX]) + ", ..." * (len(unread) > _NAMED_MAX)
            findings += (unread[keys[0]].finding(f"{told}: {named}", kind="not-read-again"),)
        return CheckResult(Verdict.VALID, summary, findings=findings, data=data)


def _why_not_healed(marks: Mapping[str, int], evidence: Evidence) -> str | None:
    """Say why the faults of this run were not healed by it; None if they were, or none planned."""
    if not evidence.planned_faults:
        return None
    if HEAL not in marks:
        return "the run ended before its faults were healed"
    undone = {event.id for event in evidence.faults if event.stage is FaultStage.UNDONE}
    rest = {event.id for event in evidence.faults} - undone
    return f"faults never undone: {len(rest)}" if rest else None


def _healed_at(marks: Mapping[str, int], evidence: Evidence) -> int | None:
    """Return when the last fault was undone (ns), before the final phase; None: never told."""
    final_ns = marks.get(FINAL)
    undone = [
        event.time
        for event in evidence.faults
        if event.stage is FaultStage.UNDONE and (final_ns is None or event.time <= final_ns)
    ]
    return max(undone) if undone else marks.get(HEAL)
