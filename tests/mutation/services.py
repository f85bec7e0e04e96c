"""The correct services behind the clients of `marked.py`, and the oracles for their promises.

A service may answer a call in several ways, since it chooses ids and jobs. The store takes one of
these ways, and the oracle tries them all. A record is a tuple of pairs. Nothing in this module
comes from labrys, or from the models in `marked.py`.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from tests.mutation.model import DONE, FAILED, NOT_FOUND, UNKNOWN, Call, Model, Outcome, State
from tests.mutation.oracle import Exchange, is_possible

_READS = ("left", "audit", "orders", "waiting", "mail")
_REFUSALS = {"spend": "no-funds", "place": "sold-out", "cancel": NOT_FOUND[0]}
_CREATIONS = ("create", "sell")
"""They return the id of a new object."""


def _ways(state: State, call: Call, ids: Iterable[Any]) -> Iterator[Outcome]:
    """Yield every correct outcome of a call. A new id is one of `ids`."""
    f, key, *_ = call
    left, jobs = state.get((key, "left")), state.get((key, "jobs"), ())
    paid, orders = state.get((key, "paid"), ()), state.get((key, "orders"), ())
    given, objects = state.get((key, "given"), ()), state.get("objects", ())

    def changed(**fields: Any) -> State:
        return {**state, **{(key, name): value for name, value in fields.items()}}

    match call:
        case "submit", _, job:
            yield DONE, changed(jobs=(*jobs, job))
        case "take", _:
            for job in jobs:
                yield ("ok", job), changed(jobs=tuple(each for each in jobs if each != job))
            yield from [] if jobs else [(DONE, state)]
        case "waiting", _:
            yield ("ok", jobs), state
        case "issue", _, value:
            yield DONE, changed(left=value)
        case "create" | "sell", _, *stock:
            for new in (each for each in ids if each not in objects):
                fields = {(new, "left"): stock[0] if stock else 100, (new, "mail"): "sent"}
                yield ("ok", new), {**state, "objects": (*objects, new), **fields}
        case _ if left is None:
            yield NOT_FOUND, state
        case "spend" | "place", _, amount if amount > left:
            yield (_REFUSALS[f], None), state
        case "spend", _, amount:
            record = ("at", len(paid)), ("left", left - amount)
            yield ("ok", record), changed(left=left - amount, paid=(*paid, amount))
        case "place", _, amount:
            for new in (each for each in ids if each not in given):
                order = ("id", new), ("left", left - amount), ("shelf", "a1")
                more = (*orders, (new, amount))
                yield ("ok", order), changed(left=left - amount, orders=more, given=(*given, new))
        case "cancel", _, old if old in dict(orders):
            rest = tuple(each for each in orders if each[0] != old)
            yield DONE, changed(left=left + dict(orders)[old], orders=rest)
        case "cancel", *_:
            yield NOT_FOUND, state
        case "orders", _:
            yield ("ok", tuple(dict(orders))), state
        case "left", _:
            yield ("ok", left), state
        case "audit", _:
            yield ("ok", (left, *paid)), state
        case "mail", _:
            yield ("ok", state.get((key, "mail"), "queued")), state
        case _:
            raise NotImplementedError(call)


def _step(state: State, call: Call) -> Outcome:
    """Ids count from 1, so they are easily confused with quantities and with each other."""
    given = state.get("objects" if call[0] in _CREATIONS else (call[1], "given"), ())
    ways = [*_ways(state, call, [len(given) + 1])]
    return ways[len(ways) // 2]


SERVICE = Model(_step, lambda call: call[0] in _READS, _REFUSALS)


def fits_model(exchanges: Sequence[Exchange], key: str | None) -> bool | None:
    """Whether the calls on an object keep the invariants and are linearizable."""
    if not _keeps_invariants(exchanges, totals=(100, 150)):
        return False
    own = [one for one in exchanges if one.op.key == key and one.call[0] != "audit"]
    shown = [*dict.fromkeys(each for one in own for each in _ids_in(one))]

    def ways(state: State, call: Call) -> Iterator[Outcome]:
        unseen = f"unseen {len(state.get((call[1], 'given'), ()))}"
        for (code, value), after in _ways(state, call, [*shown, unseen]):
            yield (code, _promised(call, code, value)), after

    seen = [
        one._replace(response=(one.response[0], _promised(one.call, *one.response))) for one in own
    ]
    # The model's `assert` lets the service refuse an order with any code.
    seen = [
        one._replace(response=("sold-out", None))
        if (one.call[0], one.response) == ("place", NOT_FOUND)
        else one
        for one in seen
    ]
    return is_possible(SERVICE, seen, ways)


def fits_assertions(exchanges: Sequence[Exchange], key: str | None) -> bool:
    """Whether a run of the vouchers keeps what they promise without a model."""
    last_mails = {}
    for (f, voucher, *amount), (code, value), _ in exchanges:
        if f == "mail" and (code, value) not in (FAILED, UNKNOWN):
            last_mails[voucher] = value
        if f == "spend" and code == "ok":
            left = dict(value).get("left")
            if not (isinstance(left, int) and 0 <= left <= 100 - amount[0]):
                return False
    return _keeps_invariants(exchanges, totals=(100,)) and {*last_mails.values()} <= {"sent"}


def _keeps_invariants(exchanges: Sequence[Exchange], totals: Sequence[int]) -> bool:
    """Whether all objects have different ids, and none has been lost or has lost money."""
    answers = [(one.call[0], *one.response) for one in exchanges]
    ids = [value for f, code, value in answers if f in _CREATIONS and code == "ok"]
    return len({*ids}) == len(ids) and all(
        code != NOT_FOUND[0] and (code != "ok" or sum(value) in totals)
        for f, code, value in answers
        if f == "audit"
    )


def _ids_in(exchange: Exchange) -> Sequence[Any]:
    (f, *_), (code, value), _ = exchange
    if code != "ok" or f not in ("create", "place", "orders"):
        return ()
    found = value if f == "orders" else [value if f == "create" else dict(value).get("id")]
    return [each for each in found if each is not None]


def _promised(call: Call, code: str, value: Any) -> Any:
    """Return the part of a response about which the model says something."""
    match call[0] if code == "ok" else None:
        case "spend":
            return sorted(dict(value)), dict(value).get("left")
        case "place":
            return dict(value).get("id"), dict(value).get("left")
        case "orders":
            return sorted(value, key=repr)
    return value
