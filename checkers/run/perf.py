"""The perf checker: how long operations took, and how many got through."""

import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Any, Final

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent
from labrys.checkers.history import MAIN, OK, Operation, Phases
from labrys.checkers.op import OpType
from labrys.checkers.run.facts.calm import FaultPeriods
from labrys.checkers.run.facts.latencies import Latencies
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.run.quantiles import Sample
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Verdict

_SECOND_NS: Final = 1_000_000_000
_SLOWDOWN_FACTOR: Final = 10
_SLOW_NS: Final = 100_000_000
"""A median below this is never called slow: a busy machine can cause that much."""
_TIMED_MIN: Final = 5
"""The number of operations that a median needs."""


@reads_run
class Perf(Measuring):
    """Measures throughput, and latency by function and outcome, in the main phase.

    Figures, not demands: no latency is wrong, so it is always valid. A slowdown that outlasts the
    faults is named.
    """

    name = "perf"
    _can_convict = False
    _timeout_s = math.inf

    def __init__(self, *, timeout_s: float = _timeout_s) -> None:
        self._timeout_s = timeout_s

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        """Measure how long the clients' operations took."""
        return _Latencies(evidence, self._timeout_s)


class _Slowdown:
    """Compares the latency of successes before the first fault with that between later faults."""

    def __init__(self, faults: Sequence[FaultEvent]) -> None:
        self._periods = FaultPeriods(faults)
        self._periods_over = 0
        self._took: dict[str, Sample] = defaultdict(Sample)
        """By function: the latencies since the last period of faults."""
        self._usual_ns: dict[str, int] = {}
        """By function: the median before the first fault."""
        self._slow: dict[str, tuple[int, int]] = {}
        """By function that has stayed slow: the period that it began after, and the last median."""

    def see(self, operation: Operation, took_ns: int) -> None:
        count = self._periods.count_before(operation)
        if count is None or not self._periods.ends_ns:
            return
        if count != self._periods_over:
            self._compare()
            self._periods_over = count
        self._took[operation.invoke.f].add(took_ns)

    def _compare(self) -> None:
        took, self._took = self._took, defaultdict(Sample)
        medians = {f: its.quantiles()["p50"] for f, its in took.items() if its.count >= _TIMED_MIN}
        if not self._periods_over:
            self._usual_ns |= medians
        for f in medians.keys() & self._usual_ns.keys():
            if medians[f] >= max(_SLOWDOWN_FACTOR * self._usual_ns[f], _SLOW_NS):
                since, _ = self._slow.get(f, (self._periods_over - 1, 0))
                self._slow[f] = since, medians[f]
            else:
                self._slow.pop(f, None)

    def found(self) -> dict[str, Any] | None:
        """Return the facts of the earliest slowdown that lasted to the end, if there is one."""
        self._compare()
        if not self._slow:
            return None
        f = min(sorted(self._slow), key=lambda f: self._slow[f][0])
        since, median_ns = self._slow[f]
        fault = self._periods.first_faults[since]
        return {
            "f": f,
            "before_ms": round(self._usual_ns[f] / 1e6, 3),
            "after_ms": round(median_ns / 1e6, 3),
            "fault": " of ".join(filter(None, (fault.kind, ", ".join(fault.targets)))),
            "from_s": round(self._periods.ends_ns[since] / _SECOND_NS, 3),
        }


class _Latencies:
    def __init__(self, evidence: Evidence, timeout_s: float) -> None:
        self._slowdown = _Slowdown(evidence.faults)
        self._calm = Latencies(evidence.faults, evidence.standstills, timeout_s)
        self._timed_out: dict[str, Sample] = defaultdict(Sample)
        self._waited: dict[str, Sample] = defaultdict(Sample)
        """Both are by function, outside faults. This has the successes, if a fault excuses any."""
        self._took: dict[str, dict[OpType, Sample]] = defaultdict(lambda: defaultdict(Sample))
        self._first_ns: int | None = None
        self._last_ns = 0
        self._succeeded = 0

    def see(self, operation: Operation, phase: str) -> None:
        completion, began = operation.completion, operation.invoke.time
        if completion is None or began < 0:
            return
        took_ns, is_ok = completion.time - began, completion.type is OK
        if is_ok:
            self._slowdown.see(operation, took_ns)
        if phase != MAIN:
            return
        self._took[operation.invoke.f][completion.type].add(took_ns)
        if not is_ok:
            if (calm_ns := self._calm.of_timeout(operation)) is not None:
                samples = self._timed_out if calm_ns == took_ns else self._waited
                samples[operation.invoke.f].add(calm_ns)
        elif self._calm.excuses_some:
            calm_ns = self._calm.of_success(operation.invoke, completion.time)
            if calm_ns is not None:
                self._waited[operation.invoke.f].add(calm_ns)
        if self._first_ns is None or began < self._first_ns:
            self._first_ns = began
        if completion.time > self._last_ns:
            self._last_ns = completion.time
        self._succeeded += is_ok

    def result(self) -> CheckResult:
        if self._first_ns is None:
            return CheckResult(Verdict.VALID, "no latencies were measured in the main phase")
        seconds = (self._last_ns - self._first_ns) / _SECOND_NS
        figures: dict[str, Any] = {
            f: {
                outcome.value: {"count": took.count, **_in_ms(took)}
                for outcome, took in sorted(outcomes.items())
            }
            for f, outcomes in sorted(self._took.items())
        }
        rate = self._succeeded / seconds if seconds else 0.0
        told = "; ".join(
            f"{f} {_in_words(outcomes['ok']['p50'], outcomes['ok']['p99'])}"
            for f, outcomes in figures.items()
            if "ok" in outcomes
        )
        summary = f"{rate:.0f} ops/s; latency p50/p99: {told}"
        data = {"latency_ms": figures, "ok_per_s": round(rate, 1), "seconds": round(seconds, 3)}
        both = {f: self._with_timeouts(f) for f in sorted({*self._timed_out, *self._waited})}
        if timed := {f: its for f, its in both.items() if its["count"] >= _TIMED_MIN}:
            data["latency_with_timeouts_ms"] = timed
        if count := sum(each.count for each in self._timed_out.values()):
            summary += f"; {counted(count, 'timeout')} outside faults and recoveries"
        hint = None
        if slow := self._slowdown.found():
            data["slowdown"] = slow
            hint = (
                f"the system has been slower since the {slow['fault']} ended at "
                f"{slow['from_s']:.1f} s: the median {slow['f']} took {slow['before_ms']:g} ms "
                f"before the first fault, and now takes {slow['after_ms']:g} ms without any fault"
            )
        return CheckResult(Verdict.VALID, summary if told else "nothing succeeded", hint, data=data)

    def _with_timeouts(self, f: str) -> dict[str, float]:
        """A server may give up sooner than its slow successes end, which must lower no figure."""
        all_successes, timed_out = self._took[f].get(OK, Sample()), self._timed_out[f]
        succeeded = self._waited[f] if self._calm.excuses_some else all_successes
        both, least = Sample.of_all([succeeded, timed_out]), _in_ms(succeeded)
        times = {name: max(time_ms, least.get(name, 0)) for name, time_ms in _in_ms(both).items()}
        return {"count": both.count, "timeouts": timed_out.count, **times}


def _in_ms(took: Sample) -> dict[str, float]:
    return {name: round(time_ns / 1e6, 3) for name, time_ns in took.quantiles().items()}


def _in_words(median_ms: float, high_ms: float) -> str:
    if high_ms < 1000:
        return f"{median_ms:.3g}/{high_ms:.3g} ms"
    median = f"{median_ms:.3g} ms" if median_ms < 1000 else f"{median_ms / 1000:.3g} s"
    return f"{median}/{high_ms / 1000:.3g} s"
