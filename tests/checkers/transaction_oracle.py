"""Which levels a history of transactions keeps, by trying every order: slow and obvious.

Serializability runs the transactions one after the other in every order, snapshot isolation starts
and commits them in every order, and the weaker levels are axioms about a total order of commits
(Adya 1999; Cerone, Bernardi and Gotsman 2015; Biswas and Enea 2019). Nothing here is shared with
the checker.
"""

from collections.abc import Callable, Iterable
from functools import cache
from graphlib import CycleError, TopologicalSorter
from itertools import combinations, pairwise
from typing import Any, NamedTuple


class Txn(NamedTuple):
    """A transaction. `micros` are `(f, key, value)`; `ret` is None where it crashed."""

    number: int
    process: int
    call: int
    ret: int | None
    micros: tuple[tuple[str, str, Any], ...]
    failed: bool = False

    @property
    def writes(self) -> dict[str, Any]:
        """What it leaves: a last value by key, or all that it appended."""
        left: dict[str, Any] = {}
        for f, key, value in self.micros:
            if f == "w":
                left[key] = value
            elif f == "append":
                left[key] = (*left.get(key, ()), value)
        return left


def holds(level: str, txns: list[Txn]) -> bool:
    """Whether some choice among the crashed transactions keeps the level."""
    form, base = "", level
    for name in ("strong-session-", "strong-", "strict-"):
        if level.startswith(name):
            form, base = name, level.removeprefix(name)
            break

    def comes_first(one: Txn, other: Txn) -> bool:
        if form in ("strong-", "strict-"):
            return one.ret is not None and one.ret < other.call
        if form == "strong-session-" or base == "causal":
            return one.process == other.process and one.call < other.call
        return False

    judge = {
        "serializable": _serial,
        "snapshot-isolation": _snapshots,
    }.get(base, lambda chosen, first: _commits(base, chosen, first))
    certain = [txn for txn in txns if txn.ret is not None and not txn.failed]
    crashed = [txn for txn in txns if txn.ret is None]
    if base == "read-uncommitted":
        # Dirty reads are allowed there, but a crashed one that somebody saw counts as done.
        certain += [txn for txn in crashed if _is_seen(txn, certain)]
        crashed = [txn for txn in crashed if txn not in certain]
    return any(
        judge([*certain, *chosen], comes_first)
        for count in range(len(crashed) + 1)
        for chosen in combinations(crashed, count)
    )


First = Callable[[Txn, Txn], bool]


def _run(txn: Txn, state: dict[str, Any]) -> dict[str, Any] | None:
    """Return the state after a transaction; None if it would have read something else."""
    now = dict(state)
    for f, key, value in txn.micros:
        if f == "w":
            now[key] = value
        elif f == "append":
            now[key] = (*(now.get(key) or ()), value)
        elif txn.ret is not None and (now.get(key) or None) != (value or None):
            return None
    return now


def _serial(txns: list[Txn], comes_first: First) -> bool:
    tried = set()

    def go_on(waiting: tuple[Txn, ...], state: dict[str, Any]) -> bool:
        if not waiting:
            return True
        if (here := (waiting, frozenset(state.items()))) in tried:
            return False
        tried.add(here)
        for txn in waiting:
            if any(comes_first(other, txn) for other in waiting):
                continue
            after = _run(txn, state)
            if after is not None and go_on(_without(waiting, txn), after):
                return True
        return False

    return go_on(tuple(txns), {})


def _snapshots(txns: list[Txn], comes_first: First) -> bool:
    """Start and commit in every order; of two that write a key, one starts after the other."""
    tried = set()

    def go_on(waiting: tuple[Txn, ...], running: tuple[Txn, ...], state: dict[str, Any]) -> bool:
        if not waiting and not running:
            return True
        if (here := (waiting, frozenset(running), frozenset(state.items()))) in tried:
            return False
        tried.add(here)
        for txn in waiting:
            if any(comes_first(other, txn) for other in (*waiting, *running)):
                continue
            if any(other.writes.keys() & txn.writes.keys() for other in running):
                continue
            if _run(txn, state) is None:
                continue
            if go_on(_without(waiting, txn), (*running, txn), state):
                return True
        for txn in running:
            # Nobody else wrote these keys since it began.
            after = dict(state)
            for key, left in txn.writes.items():
                after[key] = (*state.get(key, ()), *left) if isinstance(left, tuple) else left
            if go_on(waiting, _without(running, txn), after):
                return True
        return False

    return go_on(tuple(txns), (), {})


def _without(txns: tuple[Txn, ...], gone: Txn) -> tuple[Txn, ...]:
    return tuple(txn for txn in txns if txn is not gone)


class _Read(NamedTuple):
    reader: Txn
    key: str
    writer: Txn | None
    """None: it read the initial value."""
    earlier: tuple[Txn, ...] = ()
    """Of a list: who appended what it read before that."""


def _commits(base: str, txns: list[Txn], comes_first: First) -> bool:
    """Whether some total order of commits satisfies the axioms of a weaker level."""
    has_lists = any(f == "append" for txn in txns for f, _, _ in txn.micros)
    ordered: set[tuple[int, int]] | None = set()
    reads: list[_Read] | None = []
    if base == "read-uncommitted":
        # The order in which registers were written is not known there, unless nothing can be read
        # before it is written.
        ordered = _order_of_longest(txns) if has_lists else None if _in_circles(txns) else set()
    else:
        reads = _list_reads(txns, ordered) if has_lists else _reads(txns)
    if reads is None or ordered is None:
        return False
    if base in ("read-atomic", "causal") and not all(_is_internal(txn) for txn in txns):
        return False
    place = {txn.number: i for i, txn in enumerate(txns)}
    before = {
        (one.number, other.number) for one in txns for other in txns if comes_first(one, other)
    }
    seen = set(before)
    for read in reads:
        if read.writer is not None:
            seen |= {(one.number, read.reader.number) for one in (*read.earlier, read.writer)}
    before |= seen
    before |= ordered
    if base == "causal":
        for middle in txns:
            for one in txns:
                for other in txns:
                    if {(one.number, middle.number), (middle.number, other.number)} <= seen:
                        seen.add((one.number, other.number))
    never_between: list[tuple[int | None, int, int]] = []
    for reader, key, writer, _ in reads:
        for other in txns:
            if key not in other.writes or other in (reader, writer):
                continue
            if base in ("read-atomic", "causal") and (other.number, reader.number) in seen:
                if writer is None:
                    return False
                before.add((other.number, writer.number))
            if base == "repeatable-read":
                never_between.append((writer and writer.number, other.number, reader.number))

    @cache
    def go_on(placed: frozenset[int]) -> bool:
        if len(placed) == len(txns):
            return True
        for number in place:
            if number in placed:
                continue
            if any(after == number and first not in placed for first, after in before):
                continue
            if any(
                middle == number and (first is None or first in placed) and last not in placed
                for first, middle, last in never_between
            ):
                continue
            if go_on(placed | {number}):
                return True
        return False

    return go_on(frozenset())


def _reads(txns: Iterable[Txn]) -> list[_Read] | None:
    """Return who read whose version of registers; None if no committed one has it."""
    final = {(key, value): txn for txn in txns for key, value in txn.writes.items()}
    found = []
    for txn in txns:
        own: dict[str, set[Any]] = {}
        for f, key, value in txn.micros:
            if f == "w":
                own.setdefault(key, set()).add(value)
            elif txn.ret is None or value in own.get(key, ()):
                continue
            elif value is None:
                found.append(_Read(txn, key, None))
            elif final.get((key, value), txn) is txn:
                return None  # nobody's, an aborted or an overwritten one, or one of its own future
            else:
                found.append(_Read(txn, key, final[key, value]))
    return found


def _is_seen(txn: Txn, others: list[Txn]) -> bool:
    return any(
        f == "r" and key == other and (mine == read or (isinstance(read, tuple) and mine in read))
        for one in others
        for f, key, read in one.micros
        for g, other, mine in txn.micros
        if g != "r"
    )


def _external_reads(txn: Txn) -> Iterable[tuple[str, tuple[Any, ...]]]:
    """Yield key and list as others left it.

    At its end the reader may see its own appends, or the first of them, before they have a place.
    """
    own: dict[str, tuple[Any, ...]] = {}
    for f, key, value in txn.micros if txn.ret is not None else ():
        read, mine = tuple(value or ()) if f == "r" else (), own.get(key, ())
        if f == "append":
            own[key] = (*mine, value)
        else:
            shown = max(n for n in range(len(mine) + 1) if not n or read[-n:] == mine[:n])
            yield key, read[: len(read) - shown]


def _order_of_longest(txns: list[Txn]) -> set[tuple[int, int]] | None:
    """Return whose elements came before whose, by the longest read of each list.

    None: an element stands twice in a read.
    """
    answers = [value or () for txn in txns for f, _, value in txn.micros if f == "r"]
    if any(len(set(read)) < len(read) for read in answers):
        return None
    writer = {(key, e): txn.number for txn in txns for f, key, e in txn.micros if f == "append"}
    before = set()
    for key in {key for key, _ in writer}:
        in_time = sorted(txns, key=lambda txn: txn.call)
        reads = [read for txn in in_time for other, read in _external_reads(txn) if other == key]
        longest = max(reads, key=len, default=())
        unread = {n for (other, e), n in writer.items() if other == key and e not in longest}
        placed = [writer[key, e] for e in longest if (key, e) in writer]
        before |= {(one, other) for one, other in pairwise(placed) if one != other}
        before |= {(placed[-1], other) for other in unread if placed and other != placed[-1]}
    return before


def _list_reads(txns: list[Txn], before: set[tuple[int, int]] | None) -> list[_Read] | None:
    """Return who read whose version of lists, and add to `before` which versions came first.

    None: a read is not made of all that some committed transactions appended.
    """
    if before is None:
        return None
    appended = {(txn.number, key): left for txn in txns for key, left in txn.writes.items()}
    writer = {(key, e): txn for txn in txns for key, left in txn.writes.items() for e in left}
    found = []
    for txn in txns:
        for f, key, value in txn.micros if txn.ret is not None else ():
            if f == "r" and any((key, e) not in writer for e in value or ()):
                return None
        for key, read in _external_reads(txn):
            authors = list(dict.fromkeys(writer[key, e] for e in read))
            whole = [e for author in authors for e in appended[author.number, key]]
            if txn in authors or list(read) != whole:
                return None
            before |= {(one.number, other.number) for one, other in pairwise(authors)}
            for other in txns:
                if authors and key in other.writes and other not in authors:
                    before.add((authors[-1].number, other.number))
            found.append(_Read(txn, key, authors[-1] if authors else None, (*authors[:-1],)))
    return found


def _is_internal(txn: Txn) -> bool:
    """Whether a transaction reads what its own operations before that leave."""
    known: dict[str, Any] = {}
    own: dict[str, tuple[Any, ...]] = {}
    for f, key, value in txn.micros:
        if f == "w":
            known[key] = value
        elif f == "append":
            own[key] = (*own.get(key, ()), value)
            if key in known:
                known[key] = (*(known[key] or ()), value)
        elif txn.ret is not None:
            mine = own.get(key, ())
            if (known.setdefault(key, value) or None) != (value or None):
                return False
            if mine and (value or ())[-len(mine) :] != mine:
                return False
    return True


def _in_circles(txns: Iterable[Txn]) -> bool:
    """Whether versions of one register each were there before the next one, round in a circle."""
    writer = {(key, value): txn for txn in txns for f, key, value in txn.micros if f == "w"}
    before: dict[str, TopologicalSorter[int]] = {}
    for txn in txns:
        for key in txn.writes if txn.ret is not None else ():
            f, _, value = next(micro for micro in txn.micros if micro[1] == key)
            if f == "r" and (one := writer.get((key, value), txn)) is not txn:
                before.setdefault(key, TopologicalSorter()).add(txn.number, one.number)
    try:
        for order in before.values():
            order.prepare()
    except CycleError:
        return True
    return False
