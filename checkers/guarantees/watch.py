"""The watch checker: is what watchers are told a gapless piece of the one order of changes?

Every change has a revision, and a watcher asks for what came after the last one that it knows. So
each answer is a claim: between what was asked and the end of the answer there were these changes,
in this order, and no others. All answers together make the order, and each is held against it. The
promises are those that etcd gives to its watchers, by its names for them.

An answer with the revision alone, a *bookmark*, claims that everything up to there was told.

What nobody was told may be missing or still to come. A write that was acknowledged is lost only if
all revisions at which it could stand are claimed: those between what was known before it began and
what began after its end. Hence runs should end with watchers that follow until they are told of a
write that began after all others.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate, groupby
from typing import Any, ClassVar, Final, NamedTuple

import msgspec

from labrys.checkers import kinds
from labrys.checkers.by_key import ByKey, Tally
from labrys.checkers.checker import Evidence
from labrys.checkers.history import FINAL, FOREVER, History, Operation
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import began, ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import as_key, json_text, told
from labrys.checkers.verdict import Cause, CheckResult, Verdict
from labrys.checkers.wording import began_at, by, client, ended_at

UNEXPECTED: Final = "unexpected"
LOST: Final = "lost"
DISAGREED: Final = "disagreed"
REAL_TIME: Final = "against-real-time"
BROKEN: Final = {
    "ordered": "not-ordered",
    "unique": "not-unique",
    "atomic": "not-atomic",
    "reliable": "not-reliable",
    "resumable": "not-resumable",
    "bookmarkable": "not-bookmarkable",
}
"""By promise: what a finding is called that breaks it."""
KINDS: Final = (*BROKEN.values(), LOST, UNEXPECTED, DISAGREED, REAL_TIME)
_NAMED_MAX: Final = 10


class _Piece(NamedTuple):
    """What an answer tells of one revision; without values it is a bookmark."""

    revision: int
    values: tuple[Any, ...]


class _Answer(NamedTuple):
    """An answer as it was given."""

    watch: Operation
    after: int
    pieces: Sequence[_Piece]


class _Change:
    """A write that watchers were told of."""

    def __init__(self, revision: int, write: Operation, by: Operation) -> None:
        self.revision = revision
        self.write = write
        self.by = by
        """Who was told first."""

    @property
    def known(self) -> int:
        """Since which event it has certainly happened."""
        return min(_ret(self.write), _ret(self.by))

    @property
    def name(self) -> str:
        """What was written, and as which revision."""
        return f"{_written(self.write)} (revision {self.revision})"


class WatchGuarantees(ByKey):
    """Checks that all watchers receive every change once, in one order that respects real time.

    `write` writes a value, or a list of values at once. `watch` is invoked with the last revision
    that is known, 0 for none, and returns [[revision, value], ...]; a [revision] says that there is
    nothing else up to there.
    """

    name = "watch"
    functions: ClassVar[Mapping[str, str]] = {"write": "write", "watch": "watch"}
    _collections = frozenset({"watch"})

    def assert_sound(self, operation: Operation) -> None:
        if operation.f == "write":
            if operation.invoke.value == []:
                raise wanted(operation, "a value, or several", [])
            return
        after = operation.invoke.value
        if type(after) is not int or after < 0:
            raise wanted(operation, "the last known revision, 0 for none", after)
        if not operation.is_ok:
            return
        changes = operation.value
        if not isinstance(changes, list) or not all(
            isinstance(one, list) and len(one) in (1, 2) and type(one[0]) is int for one in changes
        ):
            raise wanted(operation, "[[revision, value], ...] as its result", changes)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        answers = [operation.value for operation in _ok(operations) if operation.f == "watch"]
        if not any(len(entry) == 2 for answer in answers for entry in answer):
            return "no watcher received any change"
        if not any(operation.f == "write" for operation in _ok(operations)):
            return "no write succeeded"
        return None

    def check_portions(self, portions: Iterable[History], evidence: Evidence) -> CheckResult:
        """Judge each key by itself; who did not catch up at the end has seen too little.

        That is no violation, since nothing says how soon a watcher has to be told.
        """
        behind: list[Operation] = []

        def watched() -> Iterator[History]:
            for history in portions:
                behind.extend(_behind(history))
                yield history

        result = super().check_portions(watched(), evidence)
        if not behind or result.verdict is not Verdict.VALID:
            return result
        last = behind[-1]
        return msgspec.structs.replace(
            result,
            verdict=Verdict.UNKNOWN,
            summary=f"{len(behind)} watchers did not catch up after recovery: process "
            f"{last.process} did not receive its own write of {_written(last)} (op {last.call})",
            hint="check whether the last watch requests of that process got any response",
            cause=Cause.NOT_SERVING,
        )

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        writers: dict[Any, Operation] = {}
        for write in operations:
            for value in _values(write) if write.f == "write" else ():
                other = writers.setdefault(value, write)
                if other is not write:
                    return CheckResult(
                        Verdict.UNKNOWN,
                        f"{told(value)} is written twice (by op {other.call} and op {write.call}): "
                        "it is unknown which of them a watcher received",
                        hint="make the workload write distinct values",
                        cause=Cause.UNSUITABLE,
                    )
        answers = [_answer(one) for one in _ok(operations) if one.f == "watch"]
        order = _Order(writers, tally)
        marks: set[int] = set()
        for answer in paced(sorted(answers, key=lambda one: _ret(one.watch)), tally.budget):
            _look_at_sequence(answer, order.take(answer), marks, tally)
        revisions = sorted(order.changes)
        changes = paced(map(order.changes.__getitem__, revisions), tally.budget)
        for answer in answers:
            tally.budget.spend(1 + len(answer.pieces))
            _look_for_gaps(answer, order.changes, revisions, tally)
        _look_at_real_time(changes, tally)
        acknowledged = [one for one in _ok(operations) if one.f == "write"]
        unseen = paced((w for w in acknowledged if w.call not in order.places), tally.budget)
        open_ended = _look_for_lost(unseen, changes, answers, tally)
        return _result(tally, answers, changes, len(acknowledged), open_ended)


def _result(
    tally: Tally,
    answers: Sequence[_Answer],
    changes: Sequence[_Change],
    acknowledged: int,
    open_ended: int,
) -> CheckResult:
    counts = {kind: tally.counts[kind] for kind in KINDS if tally.counts[kind]}
    watchers = len({answer.watch.process for answer in answers})
    seen = f"{len(changes)} changes, delivered to {watchers} processes in {len(answers)} answers"
    verdict, hint = (Verdict.INVALID if counts else Verdict.VALID), None
    parts = [", ".join(f"{count} {kind}" for kind, count in counts.items())] if counts else []
    if open_ended:
        parts.append(
            f"{open_ended} acknowledged writes may be in revisions that no watcher covered"
        )
        if not counts:
            verdict, hint = (
                Verdict.UNKNOWN,
                "keep the watchers running until they have caught up with the last write",
            )
    return CheckResult(
        verdict,
        "; ".join([*parts, seen]),
        hint=hint,
        findings=tally.findings(KINDS),
        data={
            "changes": len(changes),
            "answers": len(answers),
            "acknowledged": acknowledged,
            "not_reached": open_ended,
            "held": [name for name, kind in BROKEN.items() if kind not in counts],
            **{kind.replace("-", "_"): tally.counts[kind] for kind in KINDS},
        },
        cause=Cause.INCOMPLETE,
    )


# --- One answer -----------------------------------------------------------------------------------


def _answer(watch: Operation) -> _Answer:
    pieces = []
    for (revision, is_bookmark), entries in groupby(
        watch.value or (), key=lambda entry: (entry[0], len(entry) == 1)
    ):
        values = () if is_bookmark else tuple(as_key(value) for _, value in entries)
        pieces.append(_Piece(revision, values))
    return _Answer(watch, watch.invoke.value, pieces)


def _look_at_sequence(
    answer: _Answer, whole: Mapping[int, _Change], marks: set[int], tally: Tally
) -> None:
    """Look at the order in which an answer tells its changes: those in `whole`, by place.

    `marks` are the bookmarks of all answers before, which watchers may go on from.
    """
    watch, after = answer.watch, answer.after
    mark = after if after in marks else -1
    top = after
    seen: set[int] = set()
    broken: dict[str, tuple[_Change, str]] = {}
    for place, piece in enumerate(answer.pieces):
        revision = piece.revision
        if not piece.values:
            mark = max(mark, revision)
            if revision > top:
                marks.add(revision)
            continue
        change = whole.get(place)
        if change is None:
            continue
        if revision in seen or len(set(piece.values)) < len(piece.values):
            broken.setdefault("unique", (change, "again"))
        elif revision <= mark:
            how = f"after a bookmark had confirmed delivery of all changes up to revision {mark}"
            broken.setdefault("bookmarkable", (change, how))
        elif revision <= after:
            how = f"again, although it asked only for changes after revision {after}"
            broken.setdefault("unique", (change, how))
        elif revision < top:
            broken.setdefault("ordered", (change, f"after revision {top}"))
        seen.add(revision)
        top = max(top, revision)
    for promise, (change, how) in broken.items():
        _tell(tally, promise, watch, change, f"received {change.name} {how}")


def _tell(tally: Tally, promise: str, watch: Operation, change: _Change, says: str) -> None:
    """Tell that a watcher was told of a change as it should not have been."""
    facts = [began(change.write, f"began to write {_written(change.write)}")]
    if change.by is not watch:
        facts.append(ended(change.by, f"was the first to receive {change.name}"))
    facts += [began(watch, _asked(watch)), ended(watch, says)]
    ops = [change.write.call, watch.call]
    tally.tell(
        BROKEN[promise], _sentence(BROKEN[promise], watch, says), ops, facts, moment=watch.ret
    )


def _sentence(kind: str, watch: Operation, says: str) -> str:
    """Return what is wrong with an answer: `Not unique: process 5, watching n3, received ...`."""
    node = watch.invoke.node
    where = "" if node is None else f", watching {node},"
    title = kind.replace("-", " ").capitalize()
    return f"{title}: process {watch.process}{where} {says}{ended_at(watch)}."


def _asked(watch: Operation) -> str:
    after = watch.invoke.value
    return f"asked for changes after revision {after}" if after else "asked for all changes"


# --- The one order --------------------------------------------------------------------------------


class _Order:
    """The changes by revision, as watchers were told of them, those who were answered first."""

    def __init__(self, writers: Mapping[Any, Operation], tally: Tally) -> None:
        self.changes: dict[int, _Change] = {}
        self.places: dict[int, _Change] = {}
        """The same, by the call of the write."""
        self._writers = writers
        self._tally = tally

    def take(self, answer: _Answer) -> dict[int, _Change]:
        """Add what an answer tells, and return by place what fits: changes that are whole."""
        whole: dict[int, _Change] = {}
        for place, piece in enumerate(paced(answer.pieces, self._tally.budget)):
            writes = self._writes(answer.watch, piece)
            if not writes:
                continue
            change = self._put(answer.watch, piece.revision, writes[0])
            for write in writes[1:]:
                self._put(answer.watch, piece.revision, write)
            if change is None:
                continue
            written, got = _values(change.write), set(piece.values)
            self._tally.budget.spend(len(written))
            missing = [value for value in written if value not in got]
            if missing:
                says = f"received revision {piece.revision} without {told(missing[0])}"
                _tell(self._tally, "atomic", answer.watch, change, says)
            else:
                whole[place] = change
        return whole

    def _writes(self, watch: Operation, piece: _Piece) -> list[Operation]:
        """Return who wrote what is told; what nobody can have written is a finding."""
        writes: dict[int, Operation] = {}
        for value in piece.values:
            write = self._writers.get(value)
            if write is None:
                says = f"received {told(value)}, which was never written"
                facts = [ended(watch, says)]
                message = _sentence(UNEXPECTED, watch, says)
                self._tally.tell(
                    UNEXPECTED,
                    message,
                    [watch.call],
                    facts,
                    moment=watch.ret,
                    precisely=kinds.UNWRITTEN,
                )
            elif write.is_fail:
                says = f"received {told(value)}, whose write was reported as failed {by(write)},"
                message = _sentence(UNEXPECTED, watch, says)
                facts = [
                    began(write, f"began to write {told(value)}"),
                    ended(write, "failed: it certainly wrote nothing"),
                    ended(watch, f"received {told(value)} as revision {piece.revision}"),
                ]
                ops = [write.call, watch.call]
                self._tally.tell(
                    UNEXPECTED, message, ops, facts, moment=watch.ret, precisely=kinds.FAILED_WRITE
                )
            elif write.call > _ret(watch):
                says = f"received {told(value)}, which {client(write)} began to write only"
                says += f"{began_at(write)},"
                message = _sentence(UNEXPECTED, watch, says)
                facts = [
                    ended(watch, f"had received {told(value)}"),
                    began(write, f"began to write {told(value)} only now"),
                ]
                ops = [watch.call, write.call]
                self._tally.tell(
                    UNEXPECTED, message, ops, facts, moment=watch.ret, precisely=kinds.TOO_EARLY
                )
            else:
                writes[write.call] = write
        return list(writes.values())

    def _put(self, watch: Operation, revision: int, write: Operation) -> _Change | None:
        """Return the change that a write is; None if somebody was told otherwise."""
        there, known = self.changes.get(revision), self.places.get(write.call)
        if there is not None and there is known:
            return there
        if there is None and known is None:
            made = _Change(revision, write, watch)
            self.changes[revision] = self.places[write.call] = made
            return made
        other = there if there is not None else known
        assert other is not None, "one of them is there"
        kind = DISAGREED if there is not None else BROKEN["unique"]
        mine = f"{_written(write)} as revision {revision}"
        says = f"received {mine}, but process {other.by.process} received {other.name},"
        facts = [
            ended(other.by, f"received {other.name}"),
            ended(watch, f"received {mine}"),
        ]
        if kind is not DISAGREED:
            facts.insert(0, began(write, f"began to write {_written(write)}, once"))
        ops = {write.call, other.write.call, other.by.call, watch.call}
        self._tally.tell(kind, _sentence(kind, watch, says), ops, facts, moment=watch.ret)
        return None


def _look_for_gaps(
    answer: _Answer, changes: Mapping[int, _Change], revisions: Sequence[int], tally: Tally
) -> None:
    """Find what an answer leaves out: at its beginning, in between, or before its bookmark."""
    own = {piece.revision for piece in answer.pieces if piece.values} & changes.keys()
    mark = max((piece.revision for piece in answer.pieces if not piece.values), default=-1)
    later = [revision for revision in own if revision > answer.after]
    first, last = min(later, default=answer.after), max(later, default=answer.after)
    for promise, start, end in (
        ("resumable", answer.after, first - 1),
        ("reliable", first, last),
        ("bookmarkable", last, mark),
    ):
        begin, stop = bisect_right(revisions, start), bisect_right(revisions, end)
        left_out = stop - begin - sum(start < revision <= end for revision in own)
        if left_out > 0:
            missing = next(
                one for one in map(revisions.__getitem__, range(begin, stop)) if one not in own
            )
            says = {
                "resumable": f"received revision {first} next",
                "reliable": f"received the changes before and after revision {missing}",
                "bookmarkable": "received a bookmark that covers all changes up to revision "
                f"{mark}",
            }[promise]
            _tell_of_gap(promise, answer.watch, changes[missing], says, left_out, tally)


def _tell_of_gap(
    promise: str, watch: Operation, change: _Change, says: str, left_out: int, tally: Tally
) -> None:
    write = change.write
    more = f" and {left_out - 1} more" if left_out > 1 else ""
    says += f", but not {change.name}{more}"
    facts = [began(write, f"began to write {_written(write)}")]
    if write.is_ok:
        facts.append(ended(write, "the write was acknowledged"))
    facts += [
        ended(change.by, f"received {change.name}"),
        began(watch, _asked(watch)),
        ended(watch, says),
    ]
    tally.tell(
        BROKEN[promise],
        _sentence(BROKEN[promise], watch, f"{_asked(watch)} and {says},"),
        [write.call, change.by.call, watch.call],
        facts,
        moment=watch.ret,
        left_out=left_out,
    )


def _look_at_real_time(changes: Sequence[_Change], tally: Tally) -> None:
    """Find changes that were known before another one began that stands before them."""
    latest: _Change | None = None
    for change in changes:
        if latest is not None and change.known < latest.write.call:
            how = "acknowledged" if change.known == _ret(change.write) else "delivered"
            message = f"Against real time: {latest.name} has a lower revision than {change.name}, "
            message += f"which was {how} before {client(latest.write)} began to write "
            message += f"{_written(latest.write)}{began_at(latest.write)}."
            facts = [
                began(change.write, f"began to write {_written(change.write)}"),
                {"event": change.known, "says": f"{_written(change.write)} was {how}"},
                began(latest.write, f"began to write {_written(latest.write)} only now"),
                ended(latest.by, f"received {latest.name}"),
                ended(change.by, f"received {change.name}, which has a higher revision"),
            ]
            ops = [change.write.call, latest.write.call]
            tally.tell(REAL_TIME, message, ops, facts, moment=latest.write.call)
        if latest is None or change.write.call > latest.write.call:
            latest = change


def _look_for_lost(
    unseen: Sequence[Operation],
    changes: Sequence[_Change],
    answers: Sequence[_Answer],
    tally: Tally,
) -> int:
    """Tell which acknowledged writes have no place left in the order; count the others."""
    by_known = sorted(changes, key=lambda change: change.known)
    known = [change.known for change in by_known]
    before = [0, *accumulate((change.revision for change in by_known), max)]
    by_call = sorted(changes, key=lambda change: change.write.call)
    calls = [change.write.call for change in by_call]
    behind = [*accumulate(reversed(by_call), _earlier)][::-1]
    claimed = _claimed(answers)
    starts = [start for start, _ in claimed]
    open_ended = 0
    for write in unseen:
        place = bisect_right(calls, _ret(write))
        if place == len(behind):
            open_ended += 1
            continue
        low, later = before[bisect_left(known, write.call)], behind[place]
        span = bisect_right(starts, low) - 1
        if span < 0 or claimed[span][1] < later.revision:
            open_ended += 1
            continue
        written = _written(write)
        tally.tell(
            LOST,
            f"Lost: {written}, acknowledged {by(write)}, was never reported to a watcher, "
            f"although the later write {later.name} was.",
            [write.call, later.write.call, later.by.call],
            [
                began(write, f"began to write {written}"),
                ended(write, "the write was acknowledged, so watchers must receive it"),
                began(later.write, f"began to write {_written(later.write)}"),
                ended(later.by, f"received {later.name}, but no process ever received {written}"),
            ],
            moment=write.ret,
        )
    return open_ended


def _earlier(one: _Change, other: _Change) -> _Change:
    return one if one.revision < other.revision else other


def _claimed(answers: Sequence[_Answer]) -> list[tuple[int, int]]:
    """Return the revisions of which watchers claim to know all: (after, up to), apart, in order."""
    spans: list[tuple[int, int]] = []
    for start, end in sorted(
        (answer.after, max(piece.revision for piece in answer.pieces))
        for answer in answers
        if answer.pieces
    ):
        if spans and start <= spans[-1][1]:
            spans[-1] = (spans[-1][0], max(spans[-1][1], end))
        else:
            spans.append((start, end))
    return spans


# --- Operations -----------------------------------------------------------------------------------


def _behind(history: History) -> list[Operation]:
    """Return the last writes after recovery of which their own processes were not told."""
    waiting: dict[tuple[str | None, int | str], Operation] = {}
    values: dict[tuple[str | None, int | str], set[Any]] = {}
    for operation in history.operations if history.phases.marks else ():
        if not operation.is_ok or history.phase_of(operation.call) != FINAL:
            continue
        who = operation.key, operation.process
        if operation.f == "write":
            waiting[who], values[who] = operation, set(_values(operation))
        elif who in waiting and any(
            values[who].intersection(piece.values) for piece in _answer(operation).pieces
        ):
            del waiting[who]
    return list(waiting.values())


def _ok(operations: Sequence[Operation]) -> Iterator[Operation]:
    return (operation for operation in operations if operation.is_ok)


def _ret(operation: Operation) -> int:
    return FOREVER if operation.ret is None else operation.ret


def _values(write: Operation) -> tuple[Any, ...]:
    """Return what a write writes at once."""
    value = write.invoke.value
    return tuple(map(as_key, value)) if isinstance(value, list) else (as_key(value),)


def _written(write: Operation) -> str:
    """Return what a write writes in words: of many values only the first ones."""
    value = write.invoke.value
    values = value if isinstance(value, list) else [value]
    more = [f"{len(values) - _NAMED_MAX} more"] * (len(values) > _NAMED_MAX)
    return " and ".join([*map(json_text, values[:_NAMED_MAX]), *more])
