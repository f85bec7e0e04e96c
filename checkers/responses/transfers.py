"""The transfers checker: does each balance include the transfers that were acknowledged before?

The total of a bank stays the same when a whole transfer is lost or repeated. But each balance lies
within bounds: it includes the transfers that are certain, and any of those that are possible.
"""

from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from itertools import accumulate
from typing import Any

from labrys.checkers.by_key import ByKey, Tally
from labrys.checkers.counting.bank import Bank
from labrys.checkers.history import FINAL, FOREVER, History, Operation
from labrys.checkers.proof import ended
from labrys.checkers.support.supplements import Supplement
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult
from labrys.checkers.wording import answered, shown

_TRANSFERS_TOLD_MAX = 5
_IF_STALE = (
    "\nThe balance may only be stale. If your system allows that, add this line to its class: "
    'transaction_level = staticmethod(lambda options: "serializable")'
)


class Transfers(ByKey, Supplement):
    """Checks the balances of a bank against its transfers."""

    name = "transfers"
    functions = Bank.functions

    def __init__(self, balances: Mapping[str, int], *, reads_may_lag: bool) -> None:
        """Start with these `balances`. If `reads_may_lag`, only the final reads have to include
        anything: the transfers from before the final phase."""
        super().__init__()
        self._balances = balances
        self._reads_may_lag = reads_may_lag

    def for_file(self, initial: Any) -> "Transfers | None":
        """See `Supplement`. A total alone does not tell the balances."""
        if not isinstance(initial, dict):
            return None
        return Transfers(initial, reads_may_lag=self._reads_may_lag)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        return None  # the bank checker says that

    def _judge_in(self, history: History) -> Callable[[Sequence[Operation], Tally], CheckResult]:
        final = next((mark.index for mark in history.phases.marks if mark.value == FINAL), FOREVER)
        return lambda operations, tally: self._judge_bank(operations, final, tally)

    def _judge_bank(self, operations: Sequence[Operation], final: int, tally: Tally) -> CheckResult:
        """Check one bank. `final` is the index of the event at which the final phase began."""
        transfers = [one for one in operations if one.f == "transfer" and not one.is_fail]
        accounts = {name: _Account(name, transfers) for name in self._balances}
        reads = [one for one in operations if one.is_ok and isinstance(one.value, dict)]
        for read in (one for one in reads if one.f == "read"):
            since_if_stale = final if read.call > final else 0
            since, until = since_if_stale if self._reads_may_lag else read.call, read.ret or 0
            for name, account in accounts.items():
                low, high = (self._balances[name] + end for end in account.bounds(since, until))
                balance = read.value.get(name)
                if type(balance) is int and not low <= balance <= high:
                    least, most = account.bounds(since_if_stale, until)
                    advice = _IF_STALE if least <= balance - self._balances[name] <= most else ""
                    _tell(tally, read, name, (low, high), account.latest(until), advice)
                    break
        wrong = tally.counts.total()
        return tally.result(f"{counted(wrong, 'read')} with a wrong balance", {})


class _Account:
    """The running sums of what transfers moved into and out of one account."""

    def __init__(self, name: str, transfers: Sequence[Operation]) -> None:
        self._moves = [(one, change) for one in transfers if (change := _change(one, name))]
        self._begun = _Sums([(one.call, change) for one, change in self._moves])
        self._done = _Sums([(one.ret or 0, change) for one, change in self._moves if one.is_ok])

    def bounds(self, since: int, until: int) -> tuple[int, int]:
        """Return the lowest and highest change: all transfers that ended before `since`, and any of
        the others that began before `until`."""
        may_leave, may_arrive = self._begun.before(until)
        left, arrived = self._done.before(since)
        return may_leave + arrived, may_arrive + left

    def latest(self, until: int) -> list[Operation]:
        """Return the last few transfers that began before an event."""
        return [one for one, _ in self._moves if one.call < until][-_TRANSFERS_TOLD_MAX:]


class _Sums:
    def __init__(self, changes: list[tuple[int, int]]) -> None:
        changes.sort()
        self._events = [event for event, _ in changes]
        self._negative = [0, *accumulate(min(change, 0) for _, change in changes)]
        self._positive = [0, *accumulate(max(change, 0) for _, change in changes)]

    def before(self, event: int) -> tuple[int, int]:
        """Return the sums of the negative and of the positive changes before an event."""
        count = bisect_left(self._events, event)
        return self._negative[count], self._positive[count]


def _change(transfer: Operation, account: str) -> int:
    asked = transfer.invoke.value
    return int(asked["amount"] * ((asked["to"] == account) - (asked["from"] == account)))


def _tell(
    tally: Tally,
    read: Operation,
    name: str,
    bounds: tuple[int, int],
    latest: Sequence[Operation],
    advice: str,
) -> None:
    low, high = bounds
    found = f"{read.value[name]} in account {shown(name)}"
    allowed = f"{low}" if low == high else f"between {low} and {high}"
    proof = [
        ended(one, f"transfer {shown(one.invoke.value)}" + ("" if one.is_ok else ", unanswered"))
        for one in latest
    ]
    tally.tell(
        "wrong-balance",
        f"Wrong balance: {answered(read, found)}, but after the transfers so far the balance must "
        f"be {allowed}.{advice}",
        [read.call, *(one.call for one in latest)],
        [*proof, ended(read, f"shows {found}")],
        moment=read.ret,
    )
