"""Small random histories of transactions: many shapes, often right, often nearly so."""

import random
from typing import Any

from tests.checkers.transaction_oracle import Txn, holds

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.verdict import Verdict


def compared(data: str, level: str, txns: list[Txn]) -> tuple[bool, str]:
    """Return whether a history keeps a level, and what the checker made of it.

    That is found, missed, unknown, false alarm or agreed.
    """
    result = Transactions(data, level).check(as_txn_history(txns), Evidence())
    is_sound = holds(level, txns)
    if result.verdict is Verdict.UNKNOWN:
        return is_sound, "unknown"
    if result.verdict is Verdict.INVALID:
        return is_sound, "false alarm" if is_sound else "found"
    assert result.verdict is Verdict.VALID, result.summary
    return is_sound, "agreed" if is_sound else "missed"


def random_txns(rng: random.Random, data: str, count_max: int = 8) -> list[Txn]:
    """Up to eight transactions on up to four keys; what they read is right or late.

    At least one that succeeded read something.
    """
    while True:
        txns = _random_txns(rng, "append" if data == "list-append" else "w", count_max)
        committed = [txn for txn in txns if txn.ret is not None and not txn.failed]
        if any(f == "r" for txn in committed for f, _, _ in txn.micros):
            return txns


def _random_txns(rng: random.Random, update: str, count_max: int) -> list[Txn]:
    keys = "wxyz"[: rng.randint(1, 4)]
    count = rng.randint(2, count_max)
    width = rng.randint(1, 4)
    reading = rng.choice([0.3, 0.5, 0.7])
    updating = rng.choice([0.0, 0.3, 0.9])  # how often a write follows a read of its key
    crashing, failing = rng.choice([(0, 0), (0, 0), (0.2, 0), (0.1, 0.1)])
    wild = rng.choice([0.1, 0.3, 0.6, 0.9])  # how often a read returns any version
    length = rng.randint(1, 4)
    versions: dict[str, list[Any]] = {key: [None] for key in keys}
    running: list[tuple[int, int]] = []
    free = list(range(width))
    txns: list[Txn] = []
    event = fresh = started = 0
    newcomer = width
    while started < count or running:
        if started < count and free and (not running or rng.random() < 0.5):
            running.append((event, free.pop(rng.randrange(len(free)))))
            started += 1
        elif running:
            call, process = running.pop(rng.randrange(len(running)))
            outcome = rng.random()
            crashed, failed = outcome < crashing, crashing <= outcome < crashing + failing
            own: dict[str, Any] = {}
            micros: list[tuple[str, str, Any]] = []
            for _ in range(rng.randint(1, length)):
                key = rng.choice(keys)
                asks = rng.random() < reading
                if asks or (key not in own and rng.random() < updating):
                    value = own.get(key, versions[key][-1])
                    if rng.random() < wild and (key not in own or rng.random() < 0.2):
                        value = rng.choice(versions[key])
                    micros.append(("r", key, value))
                    own.setdefault(key, value)
                if not asks:
                    fresh += 1
                    value = fresh
                    if update == "append":
                        value = (*(own.get(key, versions[key][-1]) or ()), fresh)
                    micros.append((update, key, fresh))
                    own[key] = value
            for f, key, value in micros:
                if f == "w" and rng.random() < 0.1:
                    versions[key].append(value)  # somebody may see it though it is overwritten
            for f, key, _ in micros:
                if f != "r" and not (failed and rng.random() < 0.9):
                    versions[key].append(own[key])
            if crashed or failed:
                micros = [(f, key, None if f == "r" else value) for f, key, value in micros]
            free.append(newcomer if crashed else process)
            newcomer += crashed
            ret = None if crashed else event
            txns.append(Txn(len(txns), process, call, ret, tuple(micros), failed))
        event += 1
    return txns


def scrambled_txns(rng: random.Random, data: str) -> list[Txn]:
    """A few transactions whose reads may show any moment, also a later one than their own.

    Each key has one order of all updates, in which those of several transactions can be mixed.
    """
    txns = random_txns(rng, data, 5)
    mixing, wild = rng.choice([0, 0, 0.3]), rng.choice([0.15, 0.4, 1])
    shuffled = rng.sample(txns, len(txns)) if rng.random() < 0.5 else txns
    orders: dict[str, list[Any]] = {}
    for txn in shuffled:
        for f, key, value in txn.micros:
            order = orders.setdefault(key, [])
            if f != "r" and (not txn.failed or rng.random() < 0.2):
                is_mixed = rng.random() < mixing
                order.insert(rng.randint(0, len(order)) if is_mixed else len(order), value)

    def scrambled(f: str, key: str, value: Any) -> tuple[str, str, Any]:
        if f != "r" or rng.random() > wild:
            return f, key, value
        past = tuple(orders[key][: rng.randint(0, len(orders[key]))])
        return f, key, (past or None) if data == "list-append" else (None, *past)[-1]

    return [
        txn
        if txn.ret is None or txn.failed
        else txn._replace(micros=tuple(scrambled(*micro) for micro in txn.micros))
        for txn in txns
    ]


def long_txns(rng: random.Random, count: int, clients: int) -> list[Txn]:
    """Return transactions that each happened at one moment; most write what they did not read."""
    state: dict[str, Any] = {}
    calls: dict[int, int] = {}
    done: dict[int, list[tuple[str, str, Any]]] = {}
    txns: list[Txn] = []
    event = 0
    while len(txns) < count:
        process = rng.randrange(clients)
        if process not in calls:
            if len(txns) + len(calls) == count:
                continue
            calls[process] = event
        elif process not in done:
            done[process] = micros = []
            for key in rng.sample("abcdefgh", rng.randint(1, 4)):
                if rng.random() < 0.5:
                    micros.append(("r", key, state.get(key)))
                else:
                    state[key] = calls[process]
                    micros.append(("w", key, calls[process]))
            continue
        else:
            txns.append(
                Txn(len(txns), process, calls.pop(process), event, tuple(done.pop(process)))
            )
        event += 1
    return txns


def as_txn_history(txns: list[Txn]) -> History:
    """Return the history that a client would have recorded."""
    events: dict[int, Op] = {}
    for txn in txns:
        asked = [[f, key, None if f == "r" else value] for f, key, value in txn.micros]
        seen = [
            [f, key, list(value) if isinstance(value, tuple) else value]
            for f, key, value in txn.micros
        ]
        events[txn.call] = Op(OpType.INVOKE, txn.process, "txn", value=asked)
        if txn.ret is not None:
            kind = OpType.FAIL if txn.failed else OpType.OK
            events[txn.ret] = Op(kind, txn.process, "txn", value=asked if txn.failed else seen)
    return History(events[place] for place in sorted(events))


def only(history: History, calls: list[int]) -> list[Txn]:
    """Return some of the transactions on registers, without what they read of others."""
    chosen = [operation for operation in history.operations if operation.call in calls]
    written = {(k, v) for one in chosen for f, k, v in one.invoke.value if f == "w"}
    txns = []
    for one in chosen:
        done = one.completion if one.completion and one.completion.type == "ok" else None
        micros = [
            (f, key, value)
            for f, key, value in (done or one.invoke).value
            if value is None or (key, value) in written
        ]
        ret = done and done.index
        txns.append(Txn(len(txns), one.process, one.call, ret, tuple(micros)))
    return txns
