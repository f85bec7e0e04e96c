"""The stable latencies of a set: how long it takes until every read has an element.

That of one element is the time from when it was acknowledged, or first read, to the start of the
last read without it. Elements that are lost have none; that is for `set_full` to say.
"""

from typing import Final

import msgspec

from labrys.checkers.budget import Budget, BudgetSpent
from labrys.checkers.checker import Evidence
from labrys.checkers.counting.set_full import Element, introduced, proof, settled
from labrys.checkers.history import History
from labrys.checkers.run.quantiles import quantile
from labrys.checkers.support.causes import at_limit
from labrys.checkers.text import counted, told
from labrys.checkers.verdict import CheckResult, Finding, Verdict, vacuous
from labrys.checkers.wording import began_at, on_node

_SHARES: Final = (0, 0.5, 0.95, 0.99, 1)
_TOO_SLOW: Final = "too-slow"


class StableLatency(msgspec.Struct, frozen=True):
    """Figures, and invalid if the median or the maximum is above its limit."""

    median_ms: float | None = None
    max_ms: float | None = None

    @property
    def name(self) -> str:
        return "visibility"

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Measure the one set of `history`."""
        try:
            elements = settled(history.operations, Budget(evidence.limits))
        except BudgetSpent as spent:
            return at_limit(spent)
        limits = {"median": (0.5, self.median_ms), "maximum": (1, self.max_ms)}
        if not elements:
            none = "no element became stable (present in all later reads)"
            is_asked = self != StableLatency()
            return vacuous(none) if is_asked else CheckResult(Verdict.VALID, none)
        ordered = sorted(elements.items(), key=lambda pair: pair[1].hidden_ns)
        places = range(len(ordered))
        at = {share: ordered[quantile(places, share)] for share in _SHARES}
        ms = {share: element.hidden_ns / 1e6 for share, (_, element) in at.items()}
        findings = tuple(
            _too_slow(what, limit_ms, *at[share])
            for what, (share, limit_ms) in limits.items()
            if limit_ms is not None and ms[share] > limit_ms
        )
        figures = (
            "stable latencies: min {:.0f}, median {:.0f}, 95 % {:.0f}, 99 % {:.0f}, max {:.0f}"
        )
        return CheckResult(
            Verdict.INVALID if findings else Verdict.VALID,
            f"{figures.format(*ms.values())} ms; {counted(len(ordered), 'element')}",
            findings=findings,
            data={"stable_latencies_ms": {f"{share:g}": round(ms[share], 3) for share in _SHARES}},
        )


def _too_slow(what: str, limit_ms: float, value: object, element: Element) -> Finding:
    missed, known_by = element.missed, element.known_by
    assert missed is not None, "it has a latency"
    assert known_by is not None, "it had to be there"
    ops = sorted({element.adds[0].call, known_by.call, missed.call})
    message = (
        f"Too slow: the {what} stable latency is {element.hidden_ns / 1000000.0:.1f} ms, above "
        f"the limit of {limit_ms:g} ms; {introduced(value, element)} was still missing from a "
        f"read that began{on_node(missed)}{began_at(missed)}."
    )
    data = {
        "anomaly": _TOO_SLOW,
        "core": ops,
        "window": [ops[0], ops[-1]],
        "short": message,
        "proof": list(proof(told(value), element))[:-1],  # without the last read that had it
    }
    return Finding(message, ops=tuple(ops), data=data, moment=missed.ret)
