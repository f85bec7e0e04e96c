"""The set checker: what became of every element, and how long it took to be seen.

After Jepsen's set-full. An element is *known* from the moment its add was acknowledged or a read
returned with it, whichever came first. What a read that began later lacks is lost, unless some read
that has it may have come after that one: then it was only stale. At the level `eventual` the final
reads have the last word: see `checkers.eventual.convergence`.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.budget import Budget
from labrys.checkers.by_key import LOST_AT, ByKey, Tally
from labrys.checkers.eventual import convergence, final_reads
from labrys.checkers.history import FOREVER, History, Operation
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import Fact, began, ended
from labrys.checkers.run.quantiles import quantiles_ms
from labrys.checkers.support.pace import paced
from labrys.checkers.text import as_key, counted, told
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.checkers.wording import (
    answered,
    before_it_began,
    by,
    failed_before,
    failed_writes,
    shortened,
    shown,
    unwritten,
    unwritten_kind,
)

EVENTUAL: Final = final_reads.EVENTUAL
LINEARIZABLE: Final = final_reads.LINEARIZABLE
_KINDS: Final = ("lost", "stale", "unexpected", "duplicated")


class Element:
    """What happened to one element."""

    def __init__(self) -> None:
        self.adds: list[Operation] = []
        """Those that did not fail."""
        self.known = FOREVER
        """Since which event it has to be there."""
        self.known_ns = -1
        self.known_by: Operation | None = None
        """The add that was acknowledged then, or the read that had it."""
        self.last_seen: Operation | None = None
        """The read with it that returned last."""
        self.missed: Operation | None = None
        """The read without it that began last."""

    def note(self, operation: Operation) -> None:
        """From the end of this operation on it has to be there."""
        completion = operation.completion
        assert completion is not None, "it succeeded"
        if completion.index < self.known:
            self.known, self.known_ns = completion.index, completion.time
            self.known_by = operation

    @property
    def is_missed(self) -> bool:
        """Whether some read began when it had to be there and did not have it."""
        return self.missed is not None and self.missed.call > self.known

    @property
    def came_back(self) -> bool:
        """Whether a read with it may have come after the last one without it."""
        seen, missed = self.last_seen, self.missed
        return seen is not None and missed is not None and (seen.ret or 0) > missed.call

    @property
    def hidden_ns(self) -> int:
        """How long after it was known a read could still begin and not have it."""
        if self.missed is None or not self.is_missed:
            return 0
        return max(0, self.missed.invoke.time - self.known_ns)


class SetFull(ByKey):
    """Checks that no added element is lost. With `linearizable`, it must be visible at once.

    Lost, unexpected and repeated elements are violations; stale ones only where reads have to be
    linearizable. Runs should end in reads after recovery: what the last of them lacks is lost.
    """

    name = "set-full"
    functions: ClassVar[Mapping[str, str]] = {"add": "add", "read": "read", "broadcast": "add"}
    levels = (EVENTUAL, LINEARIZABLE)
    _gaps = convergence.GAPS
    _collections = frozenset({"read"})

    def assert_sound(self, operation: Operation) -> None:
        if operation.f == "read" and operation.is_ok and not isinstance(operation.value, list):
            raise wanted(operation, "a list of elements as its result", operation.value)

    def is_final(self, finding: Finding) -> bool:
        """Whether a set with this finding stays invalid: what a read lacks may be in a later one.

        Then it was only stale.
        """
        repairable = (kinds.STALE, *convergence.REPAIRABLE)
        return self.level == LINEARIZABLE or finding.data["anomaly"] not in repairable

    def missing(self, operations: Sequence[Operation]) -> str | None:
        reads = [one for one in operations if one.f == "read" and one.is_ok]
        adds = [one for one in operations if one.f != "read" and one.is_ok]
        if not reads:
            return "no read succeeded"
        if not adds:
            return "no add succeeded"
        last = reads[-1]
        found = set(map(as_key, last.value))
        unseen = sum(
            one.completion is not None
            and one.completion.index > last.call
            and as_key(one.invoke.value) not in found
            for one in adds
        )
        if 2 * unseen > len(adds):
            return f"{unseen} of {len(adds)} elements were added after the last read"
        return None

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        return self._judge(operations, tally, may_come_back=False)

    def _judge_in(self, history: History) -> Callable[[Sequence[Operation], Tally], CheckResult]:
        if self.level == LINEARIZABLE:
            return self._judge_of_key()
        since = final_reads.final_phase(history)
        return lambda operations, tally: self._judge_eventual(operations, since, tally)

    def _convicts(self, kind: str) -> bool:
        return kind != "stale" or self.level == LINEARIZABLE

    def _judge_eventual(
        self, operations: Sequence[Operation], since: int | None, tally: Tally
    ) -> CheckResult:
        end = final_reads.final_reads(operations, since)
        if end.asked is not None or (since is not None and not end.reads):
            during = self._judge(operations, tally, may_come_back=True)
        else:
            # Nobody promised to read again, so what is in no later read is lost.
            during = self._judge_of_key()(operations, tally)
            if since is not None and during.data.get("lost"):
                return msgspec.structs.replace(during, hint=convergence.NOT_REPEATED)
            if during.verdict is Verdict.INVALID or not (
                end.reads or _ends_stale(operations, tally.budget)
            ):
                return during
        judged = convergence.judge_end(_Sets(), operations, since, tally.budget)
        return convergence.with_end(during, judged)

    def _judge(
        self, operations: Sequence[Operation], tally: Tally, *, may_come_back: bool
    ) -> CheckResult:
        elements, reads = _elements(operations), _reads(operations)
        failed = failed_writes(operations)
        doubled: set[Any] = set()
        may_repeat = any(one.f == "broadcast" for one in operations)  # it may arrive twice
        for read, seen, values in reads:
            tally.budget.spend(1 + len(values))
            if len(values) > len(seen) and not may_repeat:
                for value, count in Counter(map(as_key, values)).items():
                    if count > 1 and value not in doubled:
                        doubled.add(value)
                        _tell_of_duplicate(value, count, elements.get(value), read, tally)
            _look(elements, failed, read, seen, tally)
        _look_for_absence(elements, reads, tally.budget)
        latest = max((read.call for read, _, _ in reads), default=-1)
        stable = never_read = absent = 0
        visible_ns: list[int] = []
        for value, element in paced(elements.items(), tally.budget):
            if element.known == FOREVER:
                continue  # never acknowledged and never read: it need not have happened
            if element.is_missed:
                if may_come_back and not element.came_back:
                    absent += 1
                else:
                    _tell_of(value, element, tally)
            elif element.last_seen is None and latest < element.known:
                never_read += 1
                continue
            else:
                stable += 1
            if element.last_seen is not None and element.known_ns >= 0:
                visible_ns.append(element.hidden_ns)
        bad = list(filter(self._convicts, _KINDS))
        counts = {"stable": stable, "never read": never_read} | {
            kind: tally.counts[kind] for kind in _KINDS
        }
        shown_counts = counts | {"not in the last read": absent}
        what = ", ".join(f"{count} {kind}" for kind, count in shown_counts.items() if count)
        return CheckResult(
            Verdict.INVALID if any(tally.counts[kind] for kind in bad) else Verdict.VALID,
            f"{what or 'nothing known'} of {len(elements)} elements",
            findings=tally.findings(bad),
            data={
                **{kind.replace(" ", "_"): count for kind, count in counts.items()},
                "attempts": len(elements),
                LOST_AT: tally.moments.get("lost", []),
                "visible_after_ms": quantiles_ms(visible_ns) if visible_ns else {},
            },
        )


class _Sets:
    """What a set has to be in the end; implements `_convergence.Data`."""

    def state(self, read: Operation) -> frozenset[Any]:
        return frozenset(map(as_key, read.value))

    def difference(self, read: Operation, other: Operation) -> str:
        found = self.state(read)
        lacking = [value for value in other.value if as_key(value) not in found]
        without = f" without {shown(lacking)}" if lacking else ""
        return f"{counted(len(found), 'element')}{without}"

    def look_for_loss(
        self, operations: Sequence[Operation], reads: Sequence[Operation], tally: Tally
    ) -> None:
        found = frozenset[Any]().union(*map(self.state, reads))
        for value, element in _known(operations, tally.budget, without=found).items():
            if element.known < reads[0].call:
                element.missed = reads[-1]
                _tell_of_loss(value, element, tally)

    def may_be_late(
        self, operations: Sequence[Operation], reads: Sequence[Operation], budget: Budget
    ) -> bool:
        states = [self.state(read) for read in reads]
        everywhere, somewhere = frozenset.intersection(*states), frozenset.union(*states)
        return all(
            element.known > reads[0].call or value not in somewhere
            for value, element in _known(operations, budget, without=everywhere).items()
        )


def _ends_stale(operations: Sequence[Operation], budget: Budget) -> bool:
    """Whether the read that began last lacks an element that was known by then."""
    return any(
        element.known < last.call
        for last in [one for one in operations if one.f == "read" and one.is_ok][-1:]
        for element in _known(operations, budget, without=_Sets().state(last)).values()
    )


def _known(
    operations: Sequence[Operation], budget: Budget, *, without: frozenset[Any]
) -> dict[Any, Element]:
    """Return the other elements that were added, with when they were known and last seen."""
    elements = {value: one for value, one in _elements(operations).items() if value not in without}
    for read, seen, _ in _reads(operations) if elements else ():
        budget.spend(1 + len(seen))
        for value in seen & elements.keys():
            elements[value].note(read)
            elements[value].last_seen = read
    return elements


def settled(operations: Sequence[Operation], budget: Budget) -> dict[Any, Element]:
    """Return the elements that all reads have from some time on, with the last one that had not."""
    elements = _known(operations, budget, without=frozenset())
    reads = _reads(operations)
    _look_for_absence(elements, reads, budget)
    last = {read.call for read in final_reads.last_of_each([read for read, _, _ in reads])}
    return {
        value: element
        for value, element in elements.items()
        if element.last_seen is not None and not (element.missed and element.missed.call in last)
    }


def _tell_of(value: Any, element: Element, tally: Tally) -> None:
    """Say of an element that was missing whether it came back."""
    missed, seen = element.missed, element.last_seen
    assert missed is not None, "it was missing"
    if seen is None or not element.came_back:
        _tell_of_loss(value, element, tally)
        return
    message = f"Stale read: {answered(missed, counted(len(missed.value), 'element'))} without "
    message += f"{introduced(value, element)} before the read began; "
    message += f"{_name(value)} was returned again {by(seen)}."
    ops = [element.adds[0].call, missed.call, seen.call]
    tally.tell("stale", message, ops, proof(told(value), element), moment=missed.ret)


def _tell_of_duplicate(
    value: Any, count: int, element: Element | None, read: Operation, tally: Tally
) -> None:
    """Say that a read is the first to have an element more than once."""
    times = "twice" if count == 2 else f"{count} times"
    message = f"Duplicate: {answered(read, f'a set that has {_name(value)} {times}')}"
    adds = [] if element is None else element.adds
    if len(adds) == 1:
        message += f"; it was added once, by op {adds[0].call}"
    facts = [began(add, f"began to add {told(value)}") for add in adds[:1]]
    facts.append(ended(read, f"read {told(value)} {times}"))
    ops = [*(add.call for add in adds[:1]), read.call]
    tally.tell("duplicated", f"{message}.", ops, facts, moment=read.ret)


def _tell_of_loss(value: Any, element: Element, tally: Tally) -> None:
    missed, seen = element.missed, element.last_seen
    assert missed is not None, "it was missing"
    name = introduced(value, element)
    if seen is None or seen is element.known_by:
        message = f"Lost: {name} is missing from all later reads."
    else:
        message = f"Lost: {name} was last returned {by(seen)} and is missing from all later reads."
    ops = [element.adds[0].call, missed.call, *(() if seen is None else (seen.call,))]
    tally.tell("lost", message, ops, proof(told(value), element), moment=element.known)


def introduced(value: Any, element: Element) -> str:
    known_by = element.known_by
    assert known_by is not None, "it had to be there"
    how = "first returned" if known_by.f == "read" else "acknowledged"
    return f"{_name(value)}, {how} {by(known_by)},"


def _name(value: Any) -> str:
    return shortened(told(value))


def proof(name: str, element: Element) -> Iterator[Fact]:
    """Yield the life of an element that was missing, event by event."""
    add, missed, seen = element.adds[0], element.missed, element.last_seen
    assert missed is not None, "it was missing"
    yield began(add, f"began to add {name}")
    if add.ret == element.known:
        yield ended(add, "the add was acknowledged, so later reads must include the element")
    else:
        if add.ret is None:
            yield ended(add, "the outcome of the add is unknown")
        says = f"{name} was read or its add was acknowledged, so later reads must include it"
        yield {"event": element.known, "says": says}
    yield began(missed, "began to read")
    yield ended(missed, f"read {len(missed.value)} elements, and {name} was not among them")
    if seen is not None:
        is_last = (seen.ret or 0) < missed.call
        yield ended(seen, f"read {name}{', the last one that did' if is_last else ' again'}")


def _elements(operations: Sequence[Operation]) -> dict[Any, Element]:
    elements: dict[Any, Element] = {}
    for operation in operations:
        if operation.f != "read" and not operation.is_fail:
            element = elements.setdefault(as_key(operation.invoke.value), Element())
            element.adds.append(operation)
            if operation.is_ok:
                element.note(operation)
    return elements


def _reads(operations: Sequence[Operation]) -> list[tuple[Operation, set[Any], list[Any]]]:
    """Return the reads that succeeded: (read, what it has, the same as it was answered)."""
    reads = []
    for operation in operations:
        if operation.f == "read" and operation.is_ok:
            values = operation.value
            is_plain = set(map(type, values)) <= {int, str}
            reads.append((operation, set(values if is_plain else map(as_key, values)), values))
    return reads


def _look(
    elements: dict[Any, Element],
    failed: Mapping[Any, Operation],
    read: Operation,
    seen: set[Any],
    tally: Tally,
) -> None:
    """Note what a read has."""
    completion = read.completion
    assert completion is not None, "it succeeded"
    for value in seen:
        element = elements.get(value)
        if element is None:
            add = failed_before(failed, value, read)
            message = unwritten("added", answered(read, _name(value)), add)
            fact = ended(read, f"read {told(value)}, which was never added")
            moment = (add or read).ret
            tally.tell(
                "unexpected",
                message,
                [read.call],
                [fact],
                moment=moment,
                precisely=unwritten_kind(add),
            )
            continue
        early = element.adds[0].call
        if early > completion.index:
            found = f"Read too early: {answered(read, _name(value))}"
            message = before_it_began(found, element.adds[0], "add it")
            facts = [
                ended(read, f"had read {told(value)}"),
                began(element.adds[0], f"began to add {told(value)} only now"),
            ]
            tally.tell(
                "unexpected",
                message,
                [read.call, early],
                facts,
                moment=read.ret,
                precisely=kinds.TOO_EARLY,
            )
        element.note(read)
        if element.last_seen is None or completion.index > (element.last_seen.ret or 0):
            element.last_seen = read


def _look_for_absence(
    elements: dict[Any, Element],
    reads: Sequence[tuple[Operation, set[Any], list[Any]]],
    budget: Budget,
) -> None:
    """Find the last read without each element: going back in time, what is found is done with."""
    rest = set(elements)
    for read, seen, _ in sorted(reads, key=lambda one: -one[0].call):
        budget.spend(len(rest))
        missing = rest - seen
        rest &= seen
        for value in missing:
            elements[value].missed = read
        if not rest:
            break
