"""How long the operations of a run took."""

from collections import Counter, defaultdict

from labrys.checkers.run.quantiles import SHARES, Sample
from labrys.control.report.data.batches import Batch
from labrys.control.report.schema import Latency


class Latencies:
    """Counts and quantiles of ok operations by function, in order of first use."""

    def __init__(self) -> None:
        self._took: defaultdict[str, Sample] = defaultdict(Sample)
        self._others: Counter[tuple[str, str]] = Counter()
        """The operations that did not succeed, by function and outcome."""

    def add(self, batch: Batch) -> None:
        samples = self._took
        for operation, took in zip(batch.operations, batch.latencies, strict=True):
            sample = samples[operation.invoke.f]
            if took is not None:
                sample.add(took)
            else:
                end = operation.completion
                self._others[operation.invoke.f, "info" if end is None else end.type] += 1

    def told(self) -> list[Latency]:
        rows = []
        for f, sample in self._took.items():
            took = sample.quantiles()
            quantiles = {name: took.get(name) for name in SHARES}
            fail, info = self._others[f, "fail"], self._others[f, "info"]
            rows.append(Latency(f=f, ok=sample.count, fail=fail, info=info, **quantiles))
        return rows
