"""How long the operations of a run took."""

from collections import Counter
from collections.abc import Iterable

from labrys.checkers.run.quantiles import SHARES, Sample
from labrys.control.report.data.operations import OUTCOME_NAMES, Operation
from labrys.control.report.schema import OK, Latency


def latencies(operations: Iterable[Operation]) -> list[Latency]:
    """Return counts and quantiles of ok operations by function, in order of first use."""
    found = Latencies()
    for operation in operations:
        found.see(operation)
    return found.told()


class Latencies:
    """Takes operations one by one."""

    def __init__(self) -> None:
        self._took: dict[str, Sample] = {}
        self._counts: dict[str, Counter[str]] = {}

    def see(self, operation: Operation) -> None:
        f = operation.invoke.f
        if f not in self._counts:
            self._counts[f], self._took[f] = Counter(), Sample()
        self._counts[f][OUTCOME_NAMES[operation.outcome]] += 1
        if operation.outcome == OK and operation.ret_us is not None:
            self._took[f].add(operation.ret_us - operation.call_us)

    def told(self) -> list[Latency]:
        rows = []
        for f, count in self._counts.items():
            took = self._took[f].quantiles()
            quantiles = {name: took.get(name) for name in SHARES}
            rows.append(
                Latency(f=f, ok=count["ok"], fail=count["fail"], info=count["info"], **quantiles)
            )
        return rows
