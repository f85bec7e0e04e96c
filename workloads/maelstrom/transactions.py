"""The txn-list-append and txn-rw-register workloads: ours, with whole numbers as keys."""

from collections.abc import Sequence
from functools import partial
from typing import Any, Literal

import msgspec
from msgspec.structs import asdict, replace

from labrys.checkers.checker import Checker
from labrys.checkers.op import Op
from labrys.checkers.text import json_text
from labrys.checkers.transactions.level_names import level_named
from labrys.checkers.transactions.levels import LEVELS, STRONGEST
from labrys.checkers.transactions.write_cycles import WriteCycles
from labrys.workloads.builtin.transactions import (
    LIST_APPEND,
    RW_REGISTER,
    TransactionOptions,
    Update,
)
from labrys.workloads.lines.envelope import Messenger
from labrys.workloads.maelstrom.client import NEEDS, ask, client_of, is_list
from labrys.workloads.maelstrom.workload import (
    assert_at_least_one,
    assert_no_key,
    form_of_answers,
    number_of,
)
from labrys.workloads.workload import Workload


class TxnOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Options of both workloads."""

    keys: int = 10
    """How many keys are in use at a time."""
    micros: int = 4
    """The maximum number of micro-operations in a transaction."""
    updates_per_key: int = 16
    """A key is replaced by a new one after this number of updates."""
    level: str = STRONGEST
    """The consistency level to check, as `labrys check --level`."""
    key_distribution: Literal["exponential", "zipf", "uniform"] = "exponential"
    """How often each key in use is chosen, as in `list-append`."""


def _perform(update: Update, messenger: Messenger, op: Op) -> Any:
    asked = [[f, number_of(key, "x"), value] for f, key, value in op.value]
    answer = ask(messenger, "txn", txn=asked)
    done = answer.field(
        "txn",
        f"a list of {len(asked)} micro-operations, as many as were sent",
        lambda micros: isinstance(micros, list) and len(micros) == len(asked),
    )
    for sent, got in zip(asked, done, strict=True):
        if (wanted := _unmet(update, sent, got)) is not None:
            raise answer.wrong(f"{json_text(sent)} must come back {wanted}")
    return [[f, key, got[2]] for (f, key, _), got in zip(op.value, done, strict=True)]


def _unmet(update: Update, sent: list[Any], got: Any) -> str | None:
    """Say how a micro-operation has to come back, if it did not."""
    if sent[0] != "r":
        return None if json_text(got) == json_text(sent) else "unchanged"
    if not isinstance(got, list) or len(got) != 3 or json_text(got[:2]) != json_text(sent[:2]):
        return "as a read of the same key"
    return "with a list or null" if update is Update.APPEND and not is_list(got[2]) else None


def _validate(options: TxnOptions, concurrency: int) -> None:
    assert_at_least_one(options, "keys", "micros", "updates_per_key")
    level_named(options.level)


def _check_operation(update: Update, op: Op) -> None:
    assert_no_key(op)
    for micro in op.value if isinstance(op.value, list) else [None]:
        match micro:
            case ["r", key, None] | [update.value, key, int()]:
                number_of(key, "x")
            case _:
                form = f'["r", key, null] and ["{update}", key, number]'
                raise ValueError(f"value {json_text(op.value)}: must be a list of {form}")


def _of_registers(options: TxnOptions) -> Sequence[Checker]:
    """At stronger levels a write cycle is a G1c, which the main checker finds."""
    is_weakest = "G1c" not in LEVELS[level_named(options.level)]
    return [*([WriteCycles()] if is_weakest else []), *form_of_answers(options)]


def _like(ours: Workload[Any], update: Update) -> Workload[Any]:
    return replace(
        ours,
        name=f"maelstrom-txn-{ours.name}",
        options=TxnOptions,
        validate=_validate,
        generator=lambda options, concurrency: ours.generator(
            TransactionOptions(**asdict(options)), concurrency
        ),
        client=client_of(partial(_perform, update)),
        needs=NEEDS,
        sessions=lambda options: False,
        also_checked=_of_registers if update is Update.WRITE else form_of_answers,
        check_operation=partial(_check_operation, update),
    )


TXN_LIST_APPEND = _like(LIST_APPEND, Update.APPEND)
TXN_RW_REGISTER = _like(RW_REGISTER, Update.WRITE)
