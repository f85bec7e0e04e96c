"""Dependencies between transactions that append to lists: every read tells its whole past.

Kingsbury and Alvaro (*Elle*, VLDB 2020). No element is appended twice to one key, so the longest
read of a key is the order of its versions, and every other read must be a beginning of it. What was
appended for certain and is not in the longest read comes somewhere after it.
"""

from collections.abc import Iterable
from functools import partial
from typing import Any, Final

from labrys.checkers.history import FOREVER, HistoryError, Operation
from labrys.checkers.text import as_key, told
from labrys.checkers.transactions.dependencies import (
    RW,
    SAME,
    WR,
    WW,
    Direct,
    Edge,
    Graph,
    Versions,
    Why,
)
from labrys.checkers.transactions.txn import Txns, aborted, collect

_UPDATES: Final = frozenset({"append"})
_INT: Final = {int}
_LISTED_MAX: Final = 8
"""Elements of a list that stand in a reason."""


class _Key:
    """What is known about one list."""

    __slots__ = ("earlier", "inner", "longest", "odd", "reader", "reads", "writers")

    def __init__(self) -> None:
        self.writers: dict[Any, int] = {}
        """By element: who appended it."""
        self.inner: set[Any] = set()
        """Elements after which the same transaction appended another one."""
        self.earlier: dict[Any, Any] = {}
        """By such another one: the element before it."""
        self.longest: list[Any] = []
        self.reader = -1
        self.reads: list[tuple[int, list[Any]]] = []
        """(transaction, what it read of others)"""
        self.odd: list[tuple[int, list[Any]]] = []
        """Whole reads that contradict the transaction's own operations."""


def dependencies(operations: Iterable[Operation]) -> Graph:
    """Return the dependency graph of list-append transactions, with what is wrong without a cycle.

    Raises `HistoryError` for values of another shape, or an element appended twice to a key.
    """
    txns = collect(operations, _UPDATES)
    graph = Graph(txns)
    keys: dict[Any, _Key] = {}
    _collect_appends(txns, keys)
    for number, micros in enumerate(txns.micros):
        if txns.ret[number] != FOREVER:
            _collect_reads(graph, number, micros, keys)
    failed = aborted(txns)
    uncertain = _uncertain(txns, keys)
    graph.see_versions = partial(_versions, keys, uncertain)
    for key, known in keys.items():
        _connect(graph, key, known, failed.get(key, {}), uncertain)
    return graph


def _versions(keys: dict[Any, _Key], uncertain: set[int]) -> list[Versions]:
    """Return who appended to each key, in order as far as it was read, and who read that."""
    found = []
    for key, known in keys.items():
        order = [known.writers[element] for element in known.longest if element in known.writers]
        seen = set(order)
        readers: dict[int, list[int]] = {}
        for reader, read in known.reads:
            writer = known.writers.get(read[-1], -1) if read else -1
            if writer >= 0 or not read:
                readers.setdefault(writer, []).append(reader)
        others = [
            writer
            for writer in dict.fromkeys(known.writers.values())
            if writer not in seen and writer not in uncertain
        ]
        # Who appended by turns with others made the version that has all of it.
        last = list(dict.fromkeys(reversed(order)))[::-1]
        found.append(Versions(key, last, others, readers))
    return found


def _uncertain(txns: Txns, keys: dict[Any, _Key]) -> set[int]:
    """Return the crashed transactions of which nobody read anything.

    Of one that somebody saw a part of, all the rest has happened as well.
    """
    uncertain = {number for number, ret in enumerate(txns.ret) if ret == FOREVER}
    if uncertain:
        for known in keys.values():
            uncertain.difference_update(map(known.writers.get, known.longest))
    return uncertain


def _collect_appends(txns: Txns, keys: dict[Any, _Key]) -> None:
    for number, micros in enumerate(txns.micros):
        before: dict[Any, Any] = {}
        for f, key, element in micros:
            if type(key) is not int:
                key = as_key(key)
            known = keys.get(key)
            if known is None:
                known = keys[key] = _Key()
            if f != "append":
                continue
            if type(element) is not int:
                element = as_key(element)
            if element in known.writers:
                raise _twice(txns, key, element, known.writers[element], number)
            known.writers[element] = number
            if key in before:
                known.inner.add(before[key])
                known.earlier[element] = before[key]
            before[key] = element


def _twice(txns: Txns, key: Any, element: Any, one: int, other: int) -> HistoryError:
    return HistoryError(
        f"op {txns.call[other]}: {told(element)} is appended to key {told(key)} again "
        f"(op {txns.call[one]} did already): elements must be unique for each key",
        op_index=txns.call[other],
    )


def _collect_reads(graph: Graph, number: int, micros: Any, keys: dict[Any, _Key]) -> None:
    """Note what a transaction read from others; see that it agrees with itself."""
    expected: dict[Any, list[Any]] = {}
    own: dict[Any, list[Any]] = {}
    for f, key, value in micros:
        if type(key) is not int:
            key = as_key(key)
        if f == "append":
            element = value if type(value) is int else as_key(value)
            own.setdefault(key, []).append(element)
            if key in expected:
                expected[key] = [*expected[key], element]
            continue
        if value is None:
            value = []
        elif type(value) is not list:
            raise HistoryError(
                f"op {graph.call[number]}: a read of key {told(key)} must be a list",
                op_index=graph.call[number],
            )
        if value and set(map(type, value)) != _INT:
            value = [as_key(element) for element in value]
        known = keys[key]
        before = expected.get(key)
        if value == before:
            continue
        if before is not None:
            graph.direct.append(_internal(graph, number, key, before, value))
        expected[key] = value
        if key in own:
            tail = own[key]
            if value[-len(tail) :] != tail:
                if before is None:
                    graph.direct.append(_internal(graph, number, key, tail, value))
                known.odd.append((number, value))
                continue
            value = value[: -len(tail)]
        if len(value) > len(known.longest):
            known.longest, known.reader = value, number
        known.reads.append((number, value))


def _internal(graph: Graph, number: int, key: Any, expected: Any, value: Any) -> Direct:
    return Direct(
        "internal",
        f"op {graph.call[number]} contradicts itself: it read {_ending(value)} of key {told(key)} "
        f"where its own operations before that leave {_ending(expected)} at the end",
        ((graph.call[number], f"read {_ending(value)} after it had left {_ending(expected)}"),),
    )


def _listed(elements: list[Any]) -> str:
    return f"[{','.join(told(element) for element in elements)}]"


def _connect(
    graph: Graph, key: Any, known: _Key, aborted: dict[Any, int], uncertain: set[int]
) -> None:
    """Add the edges of one key."""
    order, writers = known.longest, known.writers
    graph.orders[key] = order
    add = graph.add
    direct = graph.direct
    call = graph.call
    for number, read in known.odd:
        _see_elements(graph, key, known, number, read, aborted)
    if order and not _see_elements(graph, key, known, known.reader, order, aborted):
        return  # with an element in two places there is no order of versions
    before = -1
    for place, element in enumerate(order):
        writer = writers.get(element, -1)
        if writer >= 0 and before >= 0:
            add(before, WW, writer)
        elif writer >= 0 and place:
            _see_dirty(graph, key, order[place - 1], writer, aborted)
        before = writer
    if known.earlier:
        _see_parts(graph, key, known)
    # Whatever was appended for certain and is not in the longest read came after all of it.
    unread = []
    if len(writers) > len(order) or not writers.keys() <= set(order):
        seen = set(order)
        unread = [w for e, w in writers.items() if e not in seen and w not in uncertain]
    end = -1
    if unread:
        end = graph.add_after(key)
        for writer in unread:
            add(end, SAME, writer)
        if before >= 0 and before not in unread:
            add(before, WW, end)
        elif before >= 0:
            for writer in unread:
                add(before, WW, writer)
    length = len(order)
    appenders = set(writers.values())
    updated: dict[int, int] = {}
    for reader, read in known.reads:
        size = len(read)
        if order[:size] != read:
            _see_elements(graph, key, known, reader, read, aborted)
            direct.append(_incompatible(graph, key, known, reader, read))
            continue
        if size:
            last = read[-1]
            writer = writers.get(last, -1)
            if writer == reader:
                direct.append(
                    Direct(
                        "future-read",
                        f"op {call[reader]} read {told(last)} of key {told(key)} "
                        "before it appended that itself",
                        ((call[reader], f"read {told(last)}, and appended it only then"),),
                    )
                )
            elif writer >= 0:
                add(writer, WR, reader)
                if last in known.inner:
                    direct.append(
                        Direct(
                            "G1b",
                            f"op {call[reader]} read key {told(key)} up to {told(last)}, in the "
                            f"middle of what op {call[writer]} appended",
                            (
                                (call[writer], f"appended {told(last)}, and more after that"),
                                (call[reader], f"read up to {told(last)} and no further"),
                            ),
                        )
                    )
        if size < length:
            following = writers.get(order[size], -1)
            if following == reader:
                _note_update(graph, key, size, reader, updated)
            elif following >= 0:
                add(reader, RW, following)
                if reader in appenders:
                    _note_update(graph, key, size, reader, updated)
        elif end >= 0:
            if reader not in unread:
                add(reader, RW, end)
                continue
            _note_update(graph, key, size, reader, updated)
            for writer in unread:
                add(reader, RW, writer)


def _see_parts(graph: Graph, key: Any, known: _Key) -> None:
    """Report elements that were read without those that the same transaction appended before."""
    places = {element: place for place, element in enumerate(known.longest)}
    reader = graph.call[known.reader]
    for element, earlier in known.earlier.items():
        if element in places and not places.get(earlier, len(places)) < places[element]:
            writer = graph.call[known.writers[element]]
            message = (
                f"op {reader} read {told(element)} of key {told(key)}, but not before it "
                f"{told(earlier)}, which op {writer} had appended first"
            )
            says = (
                (writer, f"appended {told(earlier)}, and then {told(element)}"),
                (reader, f"read {told(element)} without {told(earlier)} before it"),
            )
            graph.direct.append(Direct("G1b", message, says))


def _see_elements(
    graph: Graph, key: Any, known: _Key, number: int, read: list[Any], aborted: dict[Any, int]
) -> bool:
    """Report elements of a read that stand there twice or should not; whether each stands once."""
    call = graph.call[number]
    for element in read:
        if element in known.writers:
            continue
        if element in aborted:
            failed = aborted[element]
            name, what = "G1a", f"which op {failed} appended and that failed"
            says = [(failed, f"appended {told(element)} and failed")]
        else:
            name, what, says = "phantom-element", "which was never appended", []
        message = f"op {call} read {told(element)} of key {told(key)}, {what}"
        says.append((call, f"read {told(element)} all the same"))
        graph.direct.append(Direct(name, message, tuple(says)))
    if len(set(read)) == len(read):
        return True
    twice = next(element for place, element in enumerate(read) if element in read[:place])
    graph.direct.append(
        Direct(
            "duplicate-elements",
            f"op {call} read {told(twice)} {read.count(twice)} times in key {told(key)}",
            ((call, f"read {told(twice)} {read.count(twice)} times"),),
        )
    )
    return False


def _see_dirty(graph: Graph, key: Any, element: Any, writer: int, aborted: dict[Any, int]) -> None:
    if element in aborted:
        failed, after = aborted[element], graph.call[writer]
        graph.direct.append(
            Direct(
                "dirty-update",
                f"op {after} appended to key {told(key)} after {told(element)}, "
                f"which op {failed} appended and that failed",
                (
                    (failed, f"appended {told(element)} and failed"),
                    (after, f"appended right after {told(element)}"),
                ),
            )
        )


def _note_update(graph: Graph, key: Any, size: int, number: int, updated: dict[int, int]) -> None:
    """Two transactions that both read a version and then both appended: one update got lost."""
    other = updated.setdefault(size, number)
    if other != number:
        one, two = sorted((graph.call[other], graph.call[number]))
        graph.direct.append(
            Direct(
                "lost-update",
                f"op {one} and op {two} both read the same version of key {told(key)} "
                f"({size} elements) and both appended to it",
                tuple((op, f"read {size} elements and appended to them") for op in (one, two)),
            )
        )


def _incompatible(graph: Graph, key: Any, known: _Key, reader: int, read: list[Any]) -> Direct:
    place = next(
        (i for i, (a, b) in enumerate(zip(read, known.longest, strict=False)) if a != b),
        len(known.longest),
    )
    return Direct(
        "incompatible-order",
        f"op {graph.call[reader]} and op {graph.call[known.reader]} read key {told(key)} in "
        f"different orders: {_ending(read[: place + 1])} against "
        f"{_ending(known.longest[: place + 1])} at element {place + 1}",
        tuple(
            sorted(
                (graph.call[number], f"read {_ending(elements[: place + 1])}")
                for number, elements in ((reader, read), (known.reader, known.longest))
            )
        ),
    )


def reason(graph: Graph, edge: Edge, one: str, other: str) -> Why:
    """Return in words how it is known that `edge` holds: `T1 appended 3 to x, T2 read [1,3]`."""
    micros = graph.txns.micros
    keys = {as_key(key) for _, key, _ in micros[edge.source]}
    keys &= {as_key(key) for _, key, _ in micros[edge.target]}
    for key in sorted(keys, key=str):
        order = graph.orders[key]
        source = _of(micros[edge.source], key, appended=True)
        target = _of(micros[edge.target], key, appended=True)
        if edge.kind == WW:
            first = [(order.index(e), place) for place, e in source if e in order]
            later = [(order.index(e), place) for place, e in target if e in order]
            # Of two that append by turns, the ones that stand closest show it best.
            pairs = [(j[0] - i[0], i, j) for i in first for j in later if i[0] < j[0]]
            if pairs:
                _, (before, source_place), (after, target_place) = min(pairs)
                return Why(
                    f"{one} appended {told(order[before])} to key {told(key)} before {other} "
                    f"appended {told(order[after])}: it was read as {_ending(order[: after + 1])}",
                    source_place,
                    target_place,
                )
            if source and target and first and not later:
                return Why(
                    f"{one} appended {told(source[-1][1])} to key {told(key)}, which was read "
                    f"before {other}'s {told(target[0][1])} was there",
                    source[-1][0],
                    target[0][0],
                )
        if edge.kind == WR:
            for target_place, read in _of(micros[edge.target], key, appended=False):
                seen = [(place, e) for place, e in source if e in read]
                if seen:
                    place, element = seen[-1]
                    return Why(
                        f"{one} appended {told(element)} to key {told(key)}, {other} read "
                        f"{_ending(read)}",
                        place,
                        target_place,
                    )
        if edge.kind == RW:
            for source_place, read in _of(micros[edge.source], key, appended=False):
                missed = [(place, e) for place, e in target if e not in read]
                if missed:
                    place, element = missed[0]
                    return Why(
                        f"{one} read {_ending(read)} of key {told(key)}, without "
                        f"{told(element)}, which {other} appended",
                        source_place,
                        place,
                    )
    return Why(f"the version that {one} knew came first")


def _ending(elements: list[Any]) -> str:
    """Return a list as text; of a long one only the end."""
    if len(elements) <= _LISTED_MAX:
        return _listed(elements)
    return f"[..,{_listed(elements[-_LISTED_MAX:])[1:]}"


def _of(micros: Any, key: Any, *, appended: bool) -> list[tuple[int, Any]]:
    """Return the elements that were appended to a key, or the lists that were read of it.

    Each with the place of its micro-operation.
    """
    found: list[tuple[int, Any]] = []
    for place, (f, other, value) in enumerate(micros):
        if as_key(other) != key:
            continue
        if f == "append" and appended:
            found.append((place, as_key(value)))
        elif f != "append" and not appended:
            found.append((place, [as_key(element) for element in value or ()]))
    return found
