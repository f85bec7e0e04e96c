"""The stats checker: did enough happen, where it counts, for a verdict to mean anything?"""

from typing import Any, Final

from labrys.checkers._support.reads import reads_run
from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultStage
from labrys.checkers.history import MAIN, Operation, Phases
from labrys.checkers.run.errors import was_answered
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.verdict import (
    HINTS,
    NOTHING_SUCCEEDED,
    NOTHING_TRIED,
    CheckResult,
    Finding,
    Verdict,
)

OK_MIN: Final = 10
"""With fewer successful operations in the main phase a run has shown nothing."""


@reads_run
class Stats(Measuring):
    """Counts per phase and function. Without successes in the main phase, or in it after the first
    fault: unknown.

    Only the main phase counts, where the faults are: what works before or after them is no
    evidence. The nemesis is no client and is left out.
    """

    name = "stats"

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        """Count the clients' operations."""
        applied = [event.time for event in evidence.faults if event.stage is FaultStage.APPLIED]
        return _Counts(min(applied, default=None))


class _Counts:
    def __init__(self, first_fault_ns: int | None) -> None:
        self._first_fault_ns = first_fault_ns
        self._ok_since = 0
        """How many operations of the main phase began after the first fault, and succeeded."""
        self._phases: dict[str, dict[str, dict[str, int]]] = {}
        self._answered: dict[str, int] = {}

    def see(self, operation: Operation, phase: str) -> None:
        counts = self._phases.setdefault(phase, {}).setdefault(
            operation.f, {"ok": 0, "fail": 0, "info": 0}
        )
        counts[_outcome(operation)] += 1
        if phase == MAIN:
            self._answered.setdefault(operation.f, 0)
            self._answered[operation.f] += was_answered(operation)
            if self._first_fault_ns is not None and operation.invoke.time >= self._first_fault_ns:
                self._ok_since += operation.is_ok

    def result(self) -> CheckResult:
        main = self._phases.get(MAIN, {})
        total = {
            outcome: sum(counts[outcome] for counts in main.values())
            for outcome in ("ok", "fail", "info")
        }
        data: dict[str, Any] = {"phases": self._phases, "main": total}
        summary = f"{total['ok']} ok, {total['fail']} fail, {total['info']} info in the main phase"
        is_cut_off = self._first_fault_ns is not None and not self._ok_since
        never = [f for f, count in self._answered.items() if count == 0]
        missing = [f"no {f} succeeded ({sum(main[f].values())} tried)" for f in never]
        if always_failed := [f for f in never if sum(main[f].values()) >= OK_MIN]:
            data["always_failed"] = always_failed
        if total["ok"] < OK_MIN:
            missing.append(f"only {total['ok']} operations succeeded, fewer than {OK_MIN}")
        elif is_cut_off:
            missing.append("no operation succeeded after the first fault")
        if not missing:
            return CheckResult(Verdict.VALID, summary, data=data)
        return CheckResult(
            Verdict.UNKNOWN,
            f"vacuous: {'; '.join(missing)} in the main phase",
            hint=_hint(total, is_cut_off=is_cut_off),
            findings=tuple(Finding(what, kind="too-few") for what in missing),
            data=data,
            saw_too_little=True,
        )


def _hint(total: dict[str, int], *, is_cut_off: bool) -> str:
    if not any(total.values()):
        return HINTS[NOTHING_TRIED]
    if not total["ok"] or is_cut_off:
        return HINTS[NOTHING_SUCCEEDED]
    return "run longer, raise the rate, or leave the cluster some rest between faults"


def _outcome(operation: Operation) -> str:
    return "ok" if operation.is_ok else "fail" if operation.is_fail else "info"
