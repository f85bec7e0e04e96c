"""The perf checker: how long operations took, and how many got through."""

from typing import Any, Final

from labrys.checkers._support.reads import reads_run
from labrys.checkers.checker import Evidence
from labrys.checkers.history import MAIN, Operation, Phases
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.run.quantiles import Sample
from labrys.checkers.verdict import CheckResult, Verdict

_SECOND_NS: Final = 1_000_000_000


@reads_run
class Perf(Measuring):
    """Latencies by function and outcome, and throughput, in the main phase.

    Figures, not demands: no latency is wrong, so it is always valid.
    """

    name = "perf"

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        """Measure how long the clients' operations took."""
        return _Latencies()


class _Latencies:
    def __init__(self) -> None:
        self._took: dict[str, dict[str, Sample]] = {}
        self._first_ns: int | None = None
        self._last_ns = 0
        self._succeeded = 0

    def see(self, operation: Operation, phase: str) -> None:
        completion, began = operation.completion, operation.invoke.time
        if completion is None or began < 0 or phase != MAIN:
            return
        of_function = self._took.setdefault(operation.f, {})
        outcome = completion.type.value
        if outcome not in of_function:
            of_function[outcome] = Sample()
        of_function[outcome].add(completion.time - began)
        self._first_ns = began if self._first_ns is None else min(self._first_ns, began)
        self._last_ns = max(self._last_ns, completion.time)
        self._succeeded += operation.is_ok

    def result(self) -> CheckResult:
        if self._first_ns is None:
            return CheckResult(Verdict.VALID, "nothing was timed in the main phase")
        seconds = (self._last_ns - self._first_ns) / _SECOND_NS
        figures: dict[str, Any] = {
            f: {
                outcome: {"count": took.count, **_in_ms(took)}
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
        return CheckResult(
            Verdict.VALID,
            f"{rate:.0f} ok/s; median and 99 % of those: {told}" if told else "nothing succeeded",
            data={"latency_ms": figures, "ok_per_s": round(rate, 1), "seconds": round(seconds, 3)},
        )


def _in_ms(took: Sample) -> dict[str, float]:
    return {name: round(time_ns / 1e6, 3) for name, time_ns in took.quantiles().items()}


def _in_words(median_ms: float, high_ms: float) -> str:
    if high_ms < 1000:
        return f"{median_ms:.3g}/{high_ms:.3g} ms"
    median = f"{median_ms:.3g} ms" if median_ms < 1000 else f"{median_ms / 1000:.3g} s"
    return f"{median}/{high_ms / 1000:.3g} s"
