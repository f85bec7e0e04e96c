"""Judges all transactions of a file together, but holds them compressed."""

from collections.abc import Iterator

import msgspec

from labrys.checkers.checker import Evidence, run_within_memory
from labrys.checkers.formats.event_lines import EventFile
from labrys.checkers.formats.keyed import is_keyed
from labrys.checkers.formats.streaming.validation import assert_normal, paired
from labrys.checkers.history import History, HistoryError, Pairing
from labrys.checkers.long.pairing import operations_of
from labrys.checkers.long.register import Unfit
from labrys.checkers.op import Op
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.verdict import CheckResult, Verdict


class PackedTransactions(msgspec.Struct, frozen=True):
    """Transactions without a key, of a file in normal form."""

    checker: Transactions

    def judge(self, events: EventFile, evidence: Evidence) -> CheckResult:
        if events.keyed is None and is_keyed(events.plain()) is not False:
            raise Unfit("its keys may be in its values")
        result = run_within_memory(_OfFile(self.checker, events), History(()), evidence)
        if result.verdict is Verdict.ERROR:
            raise Unfit(result.summary)  # read as a whole, the error gets its line
        return result


class _OfFile:
    """A checker that judges a file, whichever history it is given."""

    name = Transactions.name

    def __init__(self, checker: Transactions, events: EventFile) -> None:
        self._checker = checker
        self._events = events

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        try:
            return self._checker.check_packed(operations_of(self._normal()), evidence)
        except (Unfit, HistoryError) as error:
            return CheckResult(Verdict.ERROR, str(error))

    def _normal(self) -> Iterator[Op]:
        pairing = Pairing()
        for batch in self._events.plain_batches():
            paired(pairing, batch)
            assert_normal(pairing)
            if any(op.key is not None for op in batch):
                raise Unfit("its transactions have keys")
            yield from batch
