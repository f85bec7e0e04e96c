"""The checkers by the name that `labrys check --model` takes."""

from collections.abc import Callable
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from labrys.checkers.checker import DataChecker
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.models import MODELS
from labrys.checkers.models.model import Model
from labrys.checkers.models.model_source import mistakes, place_of
from labrys.checkers.models.narrating import Narrating
from labrys.checkers.transactions.levels import LEVELS, STRONGEST

if TYPE_CHECKING:
    from labrys.checkers.by_key import ByKey

NIL_READ: Final = ("absent", "any")
FAILED_CAS: Final = ("dropped", "asserted")
_CAS_MODELS: Final = ("cas-register", "kv")
_TRANSACTIONS: Final = ("list-append", "rw-register")
_BY_KEY: Final = {
    "set-full": "counting.set_full.SetFull",
    "total-queue": "counting.total_queue.TotalQueue",
    "unique-ids": "counting.unique_ids.UniqueIds",
    "echo": "counting.echo.Echo",
    "counter-bounds": "counting.counter_bounds.CounterBounds",
    "bank": "counting.bank.Bank",
    "long-fork": "counting.long_fork.LongFork",
    "sessions": "guarantees.sessions.Sessions",
    "watch": "guarantees.watch.WatchGuarantees",
    "log": "guarantees.log.Log",
    "bookings": "guarantees.bookings.Bookings",
    "sql": "guarantees.sql.Sql",
}
"""Where each stands: imported when it is asked for, since a check needs only one of them."""
_EVENTUAL: Final = ("register", "counter", "counter-bounds")
"""Those that have another checker for the level `eventual`."""
_NIL_MODELS: Final = ("register", "cas-register", "kv", "multi-register", "txn")


Kind: TypeAlias = str | type[Model]
"""A kind of data: the name of a model, or a class of somebody's own."""


def name_of(model: Kind) -> str:
    """Return how to call a model."""
    return model if isinstance(model, str) else model.__name__


def names() -> tuple[str, ...]:
    """Return every name that `checker_for` takes."""
    return (*MODELS, *_TRANSACTIONS, *_BY_KEY)


def levels_of(model: Kind) -> tuple[str, ...]:
    """Return what `level` may be for a model, the default first; empty where there is no choice."""
    if model in _TRANSACTIONS:
        return (STRONGEST, *(level for level in LEVELS if level != STRONGEST))
    if model in _EVENTUAL:
        return ("linearizable", "eventual")
    return _by_key(model).levels if isinstance(model, str) and model in _BY_KEY else ()


def has_start(model: Kind) -> bool:
    """Return whether a model can start with something: whether `initial` means anything."""
    if not isinstance(model, str):
        return False
    if model in _BY_KEY:
        return _by_key(model).has_start
    return model in MODELS or model == "rw-register"


def checker_for(
    model: Kind,
    *,
    initial: Any = None,
    nil_read: str | None = None,
    failed_cas: str | None = None,
    level: str | None = None,
    all_keys: bool = True,
) -> DataChecker:
    """Return the checker for a kind of data. What is None is left at its default.

    Raises `ValueError` for an unknown model, and for an option that means nothing to it.
    """
    if not isinstance(model, str):
        return _own(model, initial, nil_read, failed_cas, level, all_keys)
    if model not in names():
        raise ValueError(f"no model {model!r}: choose from {', '.join(names())}")
    if level is not None and model not in _TRANSACTIONS:  # their levels have several names
        if not levels_of(model):
            with_levels = ", ".join(name for name in names() if levels_of(name))
            raise ValueError(
                f"{model} has only one consistency level: drop level, or use a model that has "
                f"several: {with_levels}"
            )
        _one_of("level", level, levels_of(model))
    if initial is not None and not has_start(model):
        raise ValueError(f"{model} starts empty: drop initial")
    if model not in _NIL_MODELS:
        if nil_read == "any":
            raise ValueError(
                f"nil_read does not apply to {model}, where a read of null has only one meaning: "
                "drop nil_read"
            )
        nil_read = None
    if failed_cas is not None and model not in _CAS_MODELS:
        raise ValueError(f"{model} has no cas: drop failed_cas")
    if model in _TRANSACTIONS:
        from labrys.checkers.transactions.checker import Transactions

        return Transactions(model, STRONGEST if level is None else level, initial)
    if model in _EVENTUAL and level == "eventual":
        return _eventual(model, initial, nil_read)
    if model in _BY_KEY:
        return _by_key(model)(None if model in _EVENTUAL else level, initial)
    how: dict[str, Any] = {"initial": initial}
    if nil_read is not None:
        how["nil_read"] = _one_of("nil_read", nil_read, NIL_READ)
    if failed_cas is not None:
        how["failed_cas"] = _one_of("failed_cas", failed_cas, FAILED_CAS)
    return Linearizable(model, all_keys=all_keys, **how)


def _by_key(model: str) -> type["ByKey"]:
    module, _, name = _BY_KEY[model].rpartition(".")
    found: type[ByKey] = getattr(import_module(f"labrys.checkers.{module}"), name)
    return found


def _eventual(model: str, initial: Any, nil_read: str | None) -> DataChecker:
    from labrys.checkers.eventual.counter import EventualCounter
    from labrys.checkers.eventual.register import EventualRegister

    if model != "register":
        return EventualCounter(initial)
    nil_read = _one_of("nil_read", nil_read or NIL_READ[0], NIL_READ)
    return EventualRegister(initial, nil_says_nothing=nil_read == "any")


def _own(
    model: type[Model],
    initial: Any,
    nil_read: str | None,
    failed_cas: str | None,
    level: str | None,
    all_keys: bool,
) -> DataChecker:
    options = {"nil_read": nil_read, "failed_cas": failed_cas, "level": level}
    unused = [name for name, value in options.items() if value is not None]
    if unused:
        raise ValueError(f"{model.__name__} reads its operations itself: drop {unused[0]}")
    if not isinstance(model, type) or not issubclass(model, Model):
        raise ValueError(
            f"{model!r:.100} is not a model: write a class that inherits from Model, or pass a "
            "plain class to Workload.of(CLIENT, model=CLASS)"
        )
    if issubclass(model, Narrating):
        if initial is not None:
            raise ValueError(f"{model.__name__} defines its own initial state: drop initial")
        return model.checker(all_keys=all_keys)
    make: Callable[..., Model] = model
    try:
        made = make() if initial is None else make(initial=initial)
    except Exception as error:
        where = place_of(model, "__init__")
        raise ValueError(f"{where}: {model.__name__} cannot be instantiated: {error}") from error
    for member, mistake in mistakes(made):
        raise ValueError(f"{place_of(model, member)}: {model.__name__}: {mistake}")
    return Linearizable(made, all_keys=all_keys)


def default_nil_read(model: Kind, file_format: str) -> str | None:
    """Return what a read of null says in a file of this format; None where it has one meaning.

    Knossos lets it match anything, and what Jepsen writes is read as there.
    """
    if model not in _NIL_MODELS:
        return None
    return "any" if file_format in ("jepsen-edn", "jepsen-log") else "absent"


def default_failed_cas(model: Kind) -> str | None:
    """Return how a failed cas is read; None where there is none."""
    return "dropped" if model in _CAS_MODELS else None


def _one_of(name: str, value: str, values: tuple[str, ...]) -> str:
    if value not in values:
        raise ValueError(f"{name} is {value!r}: choose from {', '.join(values)}")
    return value
