"""Operations in batches with columns, because a long run cannot afford function calls for each."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Protocol

from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.op import Op, OpType

BATCH_SIZE: Final = 500


class Paired(Protocol):
    """An invocation and, unless it is still open, its completion."""

    @property
    def invoke(self) -> Op: ...

    @property
    def completion(self) -> Op | None: ...


class Batch:
    """One or more operations in order of invocation. Times are microseconds."""

    def __init__(self, operations: Sequence[Paired]) -> None:
        ok = OpType.OK
        self.operations = operations
        self.calls = [each.invoke.time // 1000 for each in operations]
        self.completions = [each.completion for each in operations]
        self.latencies = [
            end.time // 1000 - call if end is not None and end.type is ok else None
            for call, end in zip(self.calls, self.completions, strict=True)
        ]
        """None for an operation that did not succeed."""


def batches(operations: Iterable[Paired]) -> Iterator[Batch]:
    """Return the operations in batches."""
    return map(Batch, in_batches(operations, BATCH_SIZE))
