"""The bank workload: transactions move money between accounts, and the total must stay the same.

An account is the list of all amounts since it was opened with BALANCE. A transfer appends to two of
them atomically, and a read reads all of them atomically: a store that does half a transfer, or
shows half of one, gets the total wrong. Transfers do not check the balance, so accounts may be
overdrawn.

Each key is a separate bank, which is replaced by a new one while its lists are still short.
"""

from collections.abc import Iterable
from typing import Any, Final

from labrys.checkers.checker import Checker
from labrys.checkers.op import Op, OpType
from labrys.checkers.responses.transfers import Transfers
from labrys.checkers.transactions.level_names import level_named
from labrys.checkers.transactions.levels import STRONGEST
from labrys.workloads.generator import PENDING, Generator, Source, Step, sleep
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import KeyedOptions, final_reads, keyed_ops, validate
from labrys.workloads.store import KeyValueClient
from labrys.workloads.workload import Workload

READ_SHARE: Final = 0.4
BALANCE: Final = 100
"""The initial balance of each account."""
AMOUNT_MAX: Final = 5
ACCOUNTS: Final = ("a0", "a1", "a2", "a3", "a4")
"""The number of accounts of each bank."""
_CATCH_UP_S: Final = 1.0
"""If reads may be stale, the final reads wait this long, since they must include every transfer."""


class BankOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the bank workload."""

    sessions: bool = False
    """Whether each client has a session, and repeats a transfer until it knows the outcome."""
    level: str | None = None
    """The consistency level of the transactions. The default is the level that the system declares,
    or else strict-serializable. Below strong-snapshot-isolation, reads may be stale."""


def reads_may_lag(options: BankOptions) -> bool:
    """Return whether a read may miss a transfer that was acknowledged before it began."""
    return level_named(options.level or STRONGEST) not in (STRONGEST, "strong-snapshot-isolation")


class BankOps(Generator, frozen=True):
    """Transfers between two random accounts, and reads of all. Endless."""

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        f, value = "read", None
        if ctx.rng.random() >= READ_SHARE:
            source, target = ctx.rng.sample(ACCOUNTS, 2)
            amount = ctx.rng.randint(1, AMOUNT_MAX)
            f, value = "transfer", {"from": source, "to": target, "amount": amount}
        return Op(type=OpType.INVOKE, process=process, f=f, value=value, time=ctx.time), self


class BankClient(KeyValueClient):
    """Keeps each account as a list of amounts."""

    def perform(self, op: Op) -> Any:
        """Transfer money, or return the balance of every account."""
        bank = op.key if op.key is not None else "bank"
        match op.f:
            case "read":
                found = self.kv.txn([["r", f"{bank}.{name}", None] for name in ACCOUNTS])
                amounts = [value for _, _, value in found]
                return dict(zip(ACCOUNTS, map(_balance, amounts), strict=True))
            case "transfer":
                amount = op.value["amount"]
                source, target = f"{bank}.{op.value['from']}", f"{bank}.{op.value['to']}"
                self.kv.txn([["append", source, -amount], ["append", target, amount]])
                return op.value
            case f:
                raise ValueError(f"bank: unknown operation {f!r}")


def _balance(amounts: Any) -> Any:
    """Return the balance; the checker reports any value that is not a list of amounts."""
    if amounts is None:
        return BALANCE
    if not isinstance(amounts, list) or not all(type(amount) is int for amount in amounts):
        return amounts
    return BALANCE + sum(amounts)


def main_ops(options: BankOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return keyed_ops(options, concurrency, lambda key: BankOps())


def final_reads_of_accounts(
    options: BankOptions, concurrency: int, recorded: Iterable[Op]
) -> Source:
    reads = final_reads(options, concurrency, recorded)
    return [sleep(_CATCH_UP_S), reads] if reads_may_lag(options) else reads


def _validate(options: BankOptions, concurrency: int) -> None:
    validate(options, concurrency)
    level_named(options.level or STRONGEST)


def _transfers(options: BankOptions) -> list[Checker]:
    return [Transfers(dict.fromkeys(ACCOUNTS, BALANCE), reads_may_lag=reads_may_lag(options))]


BANK = Workload(
    name="bank",
    description=(
        "transactions transfer money between accounts in many banks; each total must stay the "
        "same, and no transfer may be lost"
    ),
    model="bank",
    reads=frozenset({"read"}),
    writes=frozenset({"transfer"}),
    options=BankOptions,
    validate=_validate,
    generator=main_ops,
    final_generator=final_reads_of_accounts,
    client=BankClient,
    needs=frozenset({"txn"}),
    sessions=lambda options: options.sessions,
    level=lambda options: "overdrafts",
    initial=lambda options: dict.fromkeys(ACCOUNTS, BALANCE),
    also_checked=_transfers,
)
