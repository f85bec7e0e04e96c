"""The bank checker: money moves, and none appears or vanishes.

After Jepsen's bank. Every read of all accounts must show the same total, for transfers only move
it; a read between the two halves of a transfer shows another one.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.checkers.by_key import ByKey, Tally, seen_since_changed
from labrys.checkers.history import Operation
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import Fact, began, ended
from labrys.checkers.text import json_text
from labrys.checkers.verdict import CheckResult
from labrys.checkers.wording import answered, ended_at, shown

COVERED: Final = "covered"
OVERDRAFTS: Final = "overdrafts"
_UNDER_WAY_MAX: Final = 5
"""So many of the transfers that were under way are listed."""
_BALANCES_CHARS_MAX: Final = 200
_KINDS = ("wrong-total", "unknown-account", "missing-account", "negative-balance")


class Bank(ByKey):
    """Checks that every read shows all accounts, the same total, and no negative balance.

    With `overdrafts` a balance may be below zero. A read returns {account: balance}, or a list of
    [account, balance]; a `transfer` is {"from", "to", "amount"}, and fails when the money is not
    there.
    """

    name = "bank"
    has_start = True
    levels = (COVERED, OVERDRAFTS)
    functions: ClassVar[Mapping[str, str]] = {"transfer": "transfer", "read": "read"}
    _collections = frozenset({"read"})

    def __init__(self, level: str | None = None, initial: Any = None) -> None:
        """Begin with `initial`: {account: balance}, or the total alone.

        None: the first read says what the total is. The accounts are those of the start, or else of
        the first read and of all transfers that succeeded. Raises `ValueError` for any other start.
        """
        super().__init__(level, initial)
        self._accounts: frozenset[str] | None = None
        self._total: int | None = None
        if isinstance(initial, dict):
            if not all(type(balance) is int for balance in initial.values()):
                raise ValueError(f"balances are integers, not {json_text(initial)}")
            self._accounts, self._total = frozenset(initial), sum(initial.values())
        elif initial is not None:
            if type(initial) is not int:
                raise ValueError(
                    'the initial value of a bank must be a total or {"account": balance}, not '
                    f"{json_text(initial)}"
                )
            self._total = initial

    def assert_sound(self, operation: Operation) -> None:
        if operation.f == "read":
            if operation.is_ok:
                _balances(operation)
            return
        asked = operation.invoke.value
        if (
            not isinstance(asked, dict)
            or not {"from", "to", "amount"} <= asked.keys()
            or type(asked["amount"]) is not int
        ):
            raise wanted(operation, '{"from": A, "to": B, "amount": N}', asked)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        if not any(operation.f == "transfer" and operation.is_ok for operation in operations):
            return "no transfer succeeded"
        return seen_since_changed(operations)

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        total, total_of = self._total, "the start"
        accounts = self._accounts
        totals: Counter[int] = Counter()
        for operation in operations:
            if operation.f != "read" or not operation.is_ok:
                continue
            balances = _balances(operation)
            if accounts is None:
                accounts = _used(operations).union(balances)
            _look(operation, balances, accounts, tally, negative=self.level == OVERDRAFTS)
            found = sum(balance for balance in balances.values() if balance is not None)
            totals[found] += 1
            if total is None:
                total, total_of = found, f"the first read{ended_at(operation)}"
            elif found != total:
                tally.tell(
                    "wrong-total",
                    f"Wrong total: {answered(operation, f'balances that sum to {found}')}, but "
                    f"the total was {total} at {total_of} ({found - total:+}).\n"
                    f"{json_text(balances)[:_BALANCES_CHARS_MAX]}",
                    [operation.call],
                    _proof(operations, operation, found, total),
                    moment=operation.ret,
                    total=found,
                )
        bad = sum(tally.counts.values())
        reads = totals.total()
        what = ", ".join(f"{tally.counts[kind]} {kind}" for kind in _KINDS if tally.counts[kind])
        return tally.result(
            f"{what} in {reads} reads" if bad else f"{reads} reads, all of them with {total}",
            data={
                "total": total,
                "reads": reads,
                "totals": {str(found): count for found, count in totals.most_common(20)},
                **{kind.replace("-", "_"): tally.counts[kind] for kind in _KINDS},
            },
        )


def _proof(
    operations: Sequence[Operation], read: Operation, found: int, total: int
) -> Iterator[Fact]:
    """Yield a read with a wrong total, the right ones next to it, and the transfers under way."""
    right = [
        other
        for other in operations
        if other.f == "read"
        and other.is_ok
        and sum(balance or 0 for balance in _balances(other).values()) == total
    ]
    before = [other for other in right if (other.ret or 0) < read.call]
    after = [other for other in right if other.call > (read.ret or 0)]
    for other in before[-1:]:
        yield ended(other, f"the last correct read before the wrong one, with a total of {total}")
    under_way = [
        other
        for other in operations
        if other.f == "transfer"
        and not other.is_fail
        and other.call < (read.ret or 0)
        and (other.ret is None or other.ret > read.call)
    ]
    for other in under_way[-_UNDER_WAY_MAX:]:
        yield began(other, "a transfer that was in flight")
    told = json_text(read.value)[:_BALANCES_CHARS_MAX]
    yield ended(read, f"read a total of {found}, {found - total:+} off: {told}")
    for other in after[:1]:
        yield ended(other, f"the next read with the correct total of {total}")


def _used(operations: Sequence[Operation]) -> frozenset[str]:
    """Return the accounts between which money was moved."""
    transfers = [o.invoke.value for o in operations if o.f == "transfer" and o.is_ok]
    return frozenset(_named(transfer[end]) for transfer in transfers for end in ("from", "to"))


def _named(account: Any) -> str:
    return account if isinstance(account, str) else json_text(account)


def _balances(read: Operation) -> dict[str, int | None]:
    """Return what a read shows, by account. Raises `HistoryError` if it is something else."""
    shown = read.value
    if isinstance(shown, dict):
        pairs = list(shown.items())
    elif isinstance(shown, list) and all(isinstance(p, list) and len(p) == 2 for p in shown):
        pairs = [(_named(name), balance) for name, balance in shown]
    else:
        raise wanted(read, '{"account": balance} as its result', shown)
    if len(dict(pairs)) < len(pairs):
        raise wanted(read, "every account only once", shown)
    if not all(balance is None or type(balance) is int for _, balance in pairs):
        raise wanted(read, "integers as balances", shown)
    return dict(pairs)


def _look(
    read: Operation,
    balances: Mapping[str, int | None],
    accounts: frozenset[str],
    tally: Tally,
    *,
    negative: bool,
) -> None:
    """Look at the accounts of one read."""
    ops = [read.call]
    for name in sorted(balances.keys() - accounts):
        message = (
            f"Unknown account: {answered(read, f'account {shown(name)}')}, which does not exist."
        )
        fact = ended(read, f"shows account {json_text(name)}, which does not exist")
        tally.tell("unknown-account", message, ops, [fact], moment=read.ret)
    for name in sorted(accounts - {n for n, balance in balances.items() if balance is not None}):
        fact = ended(read, f"lacks account {json_text(name)}")
        message = f"Missing account: {answered(read, f'no balance of account {shown(name)}')}."
        tally.tell("missing-account", message, ops, [fact], moment=read.ret)
    for name, balance in balances.items():
        if balance is not None and balance < 0 and not negative:
            message = f"Negative balance: {answered(read, f'{balance} in account {shown(name)}')}."
            fact = ended(read, f"shows {balance} in account {json_text(name)}")
            tally.tell("negative-balance", message, ops, [fact], moment=read.ret)
