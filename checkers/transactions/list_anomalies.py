"""What the reads of one list show to be wrong, without any cycle."""

from array import array
from collections import Counter
from collections.abc import Iterator
from typing import Any, Final

from labrys.checkers.text import as_key, told
from labrys.checkers.transactions.dependencies import Direct, Graph

_LISTED_MAX: Final = 8
"""Elements of a list that stand in a reason."""


class Reads:
    """Each transaction with what it read of others. Nearly all reads are prefixes of one list."""

    __slots__ = ("_common", "_others", "_readers", "_sizes")

    def __init__(self) -> None:
        self._common: list[Any] = []
        self._readers, self._sizes = array("I"), array("I")
        self._others: dict[int, list[Any]] = {}
        """By place: the reads that are not such a prefix."""

    def add(self, reader: int, read: list[Any]) -> None:
        common, size = self._common, len(read)
        if size > len(common) and read[: len(common)] == common:
            self._common = read
        elif common[:size] != read:
            self._others[len(self._readers)] = read
        self._readers.append(reader)
        self._sizes.append(size)

    def __iter__(self) -> Iterator[tuple[int, list[Any]]]:
        for place, size in enumerate(self._sizes):
            yield self._readers[place], self._others.get(place) or self._common[:size]

    def agreeing_with(self, order: list[Any]) -> "Reads":
        agreeing = Reads()
        for reader, read in self:
            if order[: len(read)] == read:
                agreeing.add(reader, read)
        return agreeing


class Key:
    """What is known about one list."""

    __slots__ = ("earlier", "inner", "longest", "reader", "reads", "writers")

    def __init__(self) -> None:
        self.writers: dict[Any, int] = {}
        """By element: who appended it."""
        self.inner: set[Any] = set()
        """Elements after which the same transaction appended another one."""
        self.earlier: dict[Any, Any] = {}
        """By such another one: the element before it."""
        self.longest: list[Any] = []
        self.reader = -1
        self.reads = Reads()


def see_internal(graph: Graph, number: int, key: Any, expected: Any, value: Any) -> None:
    if graph.has_room("internal"):
        call, read, left = graph.call[number], ending(value), ending(expected)
        message = (
            f"op {call} contradicts itself: it read {read} from key {told(key)} although its own "
            f"earlier operations imply that the list ends with {left}"
        )
        says = ((call, f"read {read}, but its own earlier operations imply {left}"),)
        graph.direct.append(Direct("internal", message, says))


def see_own(graph: Graph, key: Any, reader: int, element: Any) -> None:
    """Report a read that ends in an element which the reader appended only later."""
    for f, other, value in graph.txns.micros[reader]:
        if as_key(other) != key:
            continue
        if f == "append" and as_key(value) == element:
            return  # out of order then, or twice, which has a name of its own
        if f != "append" and element in map(as_key, value or ()):
            break
    if graph.has_room("future-read"):
        call = graph.call[reader]
        message = (
            f"op {call} read {told(element)} from key {told(key)} before appending that element "
            "itself"
        )
        says = ((call, f"read {told(element)}, and appended it only then"),)
        graph.direct.append(Direct("future-read", message, says))


def see_intermediate(graph: Graph, key: Any, reader: int, writer: int, last: Any) -> None:
    if graph.has_room("G1b"):
        call = graph.call
        message = (
            f"op {call[reader]} read key {told(key)} up to {told(last)}, which is only part of "
            f"what op {call[writer]} appended"
        )
        says = (
            (call[writer], f"appended {told(last)}, and more after that"),
            (call[reader], f"read up to {told(last)} and no further"),
        )
        graph.direct.append(Direct("G1b", message, says))


def see_parts(graph: Graph, key: Any, known: Key) -> None:
    """Report elements that were read without those that the same transaction appended before."""
    places = {element: place for place, element in enumerate(known.longest)}
    reader = graph.call[known.reader]
    for element, earlier in known.earlier.items():
        is_alone = element in places and places.get(earlier, len(places)) > places[element]
        if is_alone and graph.has_room("G1b"):
            writer = graph.call[known.writers[element]]
            message = (
                f"op {reader} read {told(element)} from key {told(key)} without the preceding "
                f"element {told(earlier)}, which op {writer} had appended first"
            )
            says = (
                (writer, f"appended {told(earlier)}, and then {told(element)}"),
                (reader, f"read {told(element)} without {told(earlier)} before it"),
            )
            graph.direct.append(Direct("G1b", message, says))


def see_elements(
    graph: Graph, key: Any, known: Key, number: int, read: list[Any], aborted: dict[Any, int]
) -> bool:
    """Report elements of a read that stand there twice or should not; whether each stands once."""
    call = graph.call[number]
    elements = set(read)
    for element in () if elements <= known.writers.keys() else read:
        name = "G1a" if element in aborted else "phantom-element"
        if element in known.writers or not graph.has_room(name):
            continue
        what, says = "which was never appended", []
        if element in aborted:
            what = f"which was appended by the failed op {aborted[element]}"
            says = [(aborted[element], f"appended {told(element)} and failed")]
        message = f"op {call} read {told(element)} from key {told(key)}, {what}"
        says.append((call, f"read {told(element)} anyway"))
        graph.direct.append(Direct(name, message, tuple(says)))
    if len(elements) < len(read):
        see_twice(graph, key, known, number, read)
    return len(elements) == len(read)


def see_twice(graph: Graph, key: Any, known: Key, number: int, read: list[Any]) -> None:
    """Report the element that a read has most often, if that is more than once."""
    ((element, count),) = Counter(read).most_common(1)
    if count > 1 and graph.has_room("duplicate-elements"):
        if read is known.longest:  # An earlier read is closer to the cause.
            counts = ((reader, each.count(element)) for reader, each in known.reads)
            number, count = next((each for each in counts if each[1] > 1), (number, count))
        call, what = graph.call[number], f"read {told(element)} {count} times"
        found = Direct(
            "duplicate-elements", f"op {call} {what} in key {told(key)}", ((call, what),)
        )
        graph.direct.append(_with_append(graph, known, found, element, " once"))


def _with_append(graph: Graph, known: Key, found: Direct, element: Any, remark: str) -> Direct:
    """Add the transaction that appended an element to an anomaly of reads."""
    if element not in known.writers:
        return found
    writer, what = graph.call[known.writers[element]], f"appended {told(element)}{remark}"
    says = found.says if writer in found.ops else ((writer, what), *found.says)
    return Direct(found.name, f"{found.message}; op {writer} {what}", says)


def see_dirty(graph: Graph, key: Any, element: Any, writer: int, aborted: dict[Any, int]) -> None:
    if element in aborted and graph.has_room("dirty-update"):
        failed, after = aborted[element], graph.call[writer]
        message = (
            f"op {after} appended to key {told(key)} after {told(element)}, which was appended by "
            f"the failed op {failed}"
        )
        says = (
            (failed, f"appended {told(element)} and failed"),
            (after, f"appended right after {told(element)}"),
        )
        graph.direct.append(Direct("dirty-update", message, says))


def note_update(graph: Graph, key: Any, size: int, number: int, updated: dict[int, int]) -> None:
    """Two transactions that both read a version and then both appended: one update got lost."""
    other = updated.setdefault(size, number)
    if other != number and graph.has_room("lost-update"):
        one, two = sorted((graph.call[other], graph.call[number]))
        message = (
            f"op {one} and op {two} both read the same version of key {told(key)} "
            f"({size} elements) and both appended to it"
        )
        says = tuple((op, f"read {size} elements and appended to them") for op in (one, two))
        graph.direct.append(Direct("lost-update", message, says))


def see_incompatible(graph: Graph, key: Any, known: Key, reader: int, read: list[Any]) -> None:
    if not graph.has_room("incompatible-order"):
        return
    place = next(i for i, (a, b) in enumerate(zip(read, known.longest, strict=False)) if a != b)
    one, other = graph.call[reader], graph.call[known.reader]
    mine, longest = ending(read[: place + 1]), ending(known.longest[: place + 1])
    message = (
        f"op {one} and op {other} read key {told(key)} in different orders: {mine} versus "
        f"{longest} at element {place + 1}"
    )
    says = tuple(sorted([(one, f"read {mine}"), (other, f"read {longest}")]))
    found = Direct("incompatible-order", message, says)
    earlier, later = (read, known.longest) if one < other else (known.longest, read)
    if earlier[place] not in later:
        found = _with_append(graph, known, found, earlier[place], ", which the later read lacks")
    graph.direct.append(found)


def ending(elements: list[Any]) -> str:
    """Return a list as text; of a long one only the end."""
    listed = ",".join(told(element) for element in elements[-_LISTED_MAX:])
    return f"[{listed}]" if len(elements) <= _LISTED_MAX else f"[..,{listed}]"
