"""The exercise checker: what a run did not try, and how many of its writes could show a loss."""

import zlib
from bisect import bisect_right
from collections.abc import Collection, Hashable, Iterator, Sequence
from typing import Any, Final

import msgspec

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import MAIN, OK, Operation, Phases
from labrys.checkers.logs.skim import batches
from labrys.checkers.op import Op
from labrys.checkers.run.errors import was_answered
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Verdict

_REGISTERS: Final = ("register", "cas-register")
_OVERWRITING: Final = (*_REGISTERS, "rw-register")
"""The models in which a read shows one write."""
_ACCUMULATING: Final = ("set-full", "append", "counter", "list-append")
"""The models in which a read shows all earlier writes of its key."""
_TRANSACTIONS: Final = ("rw-register", "list-append")
_KEYS_MAX: Final = 4_000
"""With more keys, the share is estimated from a sample of them."""
_VALUES_MAX: Final = 16
"""Only this number of the latest writes of a key can still count as read."""
_LONG_TEXT_CHARS: Final = 256
_TEXTS: Final = ("empty texts", "long texts", "non-ASCII texts")
_ZERO: Final = "the value 0"
_CAS_ON_MISSING: Final = "a cas on a missing key"
_encode: Final = msgspec.json.Encoder(enc_hook=repr).encode


@reads_run
class Exercise(Measuring):
    """Reports what the run did not exercise, and the share of writes read after a later fault.

    It shows how much a verdict is worth, and is always valid.
    """

    name = "exercise"
    _can_convict = False

    def __init__(
        self,
        model: object,
        functions: Collection[str],
        offers: Collection[str],
        _snapshot_logs: Collection[str] = (),
    ) -> None:
        """The workload has this model and these functions; the rest describes the system."""
        self._snapshot_logs = _snapshot_logs
        self._model = model
        self._functions = functions
        self._offers = offers

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        faults_ns = sorted(one.time for one in evidence.faults if one.stage is FaultStage.APPLIED)
        snapshots = self._count_snapshots(evidence) if self._snapshot_logs else None
        return _Exercised(
            self._model,
            self._functions,
            self._offers,
            faults_ns,
            snapshots,
            has_spared_leader=_has_spared_leader(evidence),
        )

    def _count_snapshots(self, evidence: Evidence) -> int:
        texts = ("\n".join(batch) for log in evidence.logs.values() for batch in batches(log))
        return sum(text.count(words) for text in texts for words in self._snapshot_logs)


class _Exercised:
    def __init__(
        self,
        model: object,
        functions: Collection[str],
        offers: Collection[str],
        faults_ns: list[int],
        snapshots: int | None,
        *,
        has_spared_leader: bool,
    ) -> None:
        self._has_spared_leader = has_spared_leader
        self._snapshots = snapshots
        self._model = model
        self._offers = offers
        self._faults_ns = faults_ns
        self._unsuccessful = {*functions}
        self._largest_bytes = 0
        self._is_register = model in _REGISTERS
        self._untried = {_ZERO, *_TEXTS} if self._is_register else set()
        if self._is_register and "cas" in functions:
            self._untried.add(_CAS_ON_MISSING)
        is_measured = model in (*_OVERWRITING, *_ACCUMULATING)
        self._survivors = _Survivors(model in _OVERWRITING) if is_measured else None

    def see(self, operation: Operation, phase: str) -> None:
        invoke, end = operation.invoke, operation.completion
        if _CAS_ON_MISSING in self._untried and invoke.f == "cas" and was_answered(operation):
            assert self._survivors is not None, "registers are measured"
            if self._survivors.is_unwritten(invoke.key):
                self._untried.remove(_CAS_ON_MISSING)
        if end is None or end.type is not OK:
            return
        self._unsuccessful.discard(invoke.f)
        if invoke.value is not None and (size := _size_bytes(invoke.value)) > self._largest_bytes:
            self._largest_bytes = size
        if (survivors := self._survivors) is None:
            return
        for is_read, key, value in self._accesses(invoke, end.value):
            if is_read:
                survivors.read(key, value, bisect_right(self._faults_ns, invoke.time))
            elif phase == MAIN:
                faults = bisect_right(self._faults_ns, end.time)
                survivors.write(key, value, faults, counts=faults < len(self._faults_ns))
                if self._untried:
                    self._untried.difference_update(_kinds_of(value))

    def _accesses(self, invoke: Op, result: Any) -> Sequence[tuple[bool, Any, Any]]:
        """Return whether it reads, the key and the value for each access of a successful op."""
        if self._model in _TRANSACTIONS:
            return [
                (micro[0] == "r", str(micro[1]), micro[2])
                for micro in (result if isinstance(result, list) else ())
                if isinstance(micro, list) and len(micro) == 3
            ]
        if invoke.f == "read":
            return ((True, invoke.key, result),)
        if invoke.f == "cas" and isinstance(invoke.value, list) and len(invoke.value) == 2:
            return (True, invoke.key, invoke.value[0]), (False, invoke.key, invoke.value[1])
        return ((False, invoke.key, invoke.value),)

    def result(self) -> CheckResult:
        missing = [*self._missing()]
        says = f"not exercised: {', '.join(missing)}" if missing else "everything was exercised"
        if self._snapshots:
            says += f"; the nodes took {counted(self._snapshots, 'snapshot')}"
        elif not missing:
            says = "every operation was exercised; labrys cannot see this system's snapshots"
        data: dict[str, Any] = {
            "not_exercised": missing,
            "largest_value_bytes": self._largest_bytes,
            "snapshots": self._snapshots,
        }
        share = None if self._survivors is None else self._survivors.share()
        if share is not None:
            says += f"; {share:.1%} of the acknowledged writes were read after a later fault"
            data["read_after_fault"] = round(share, 4)
        return CheckResult(Verdict.VALID, says, data=data)

    def _missing(self) -> Iterator[str]:
        if not self._faults_ns:
            yield "faults"
        if self._has_spared_leader:
            yield "isolating the leader"
        for f in sorted(self._unsuccessful):
            is_lacking = f == "delete" and f not in self._offers
            yield "deletes (the system does not offer them)" if is_lacking else f"a successful {f}"
        yield from (kind for kind in (_CAS_ON_MISSING, _ZERO) if kind in self._untried)
        texts = [kind for kind in _TEXTS if kind in self._untried]
        yield from ["texts"] if len(texts) == len(_TEXTS) else texts
        if self._snapshots == 0:
            yield "a snapshot (see --preload)"


def _has_spared_leader(evidence: Evidence) -> bool:
    """Whether the test has partitions and the system has a leader, which none of them cut off."""
    faults, leaders = evidence.faults, evidence.leaders
    has_leader = bool(leaders) or any(event.plan.get("no_leader") for event in faults)
    if not has_leader or "partition" not in evidence.planned_faults:
        return False
    applied = {event.id for event in faults if event.stage is FaultStage.APPLIED}
    return not any(
        _isolates(event, leaders[event.id])
        for event in faults
        if event.kind == "partition" and event.id in applied and event.id in leaders
    )


def _isolates(partition: FaultEvent, node: str) -> bool:
    """Whether a plan cuts off the node in both directions, alone or with a minority."""
    grudge, side = partition.plan.get("grudge", {}), {*partition.targets}
    shape, others = str(partition.plan.get("shape")), {*grudge.get(node, ())}
    if not others or any(node not in grudge.get(other, ()) for other in others):
        return False
    is_between_roles = "/" in shape and "leader" not in shape
    is_in_minority = node in side and side.isdisjoint(others) and not is_between_roles
    return is_in_minority or shape.endswith("isolate-leader")


def _size_bytes(value: Any) -> int:
    """Return the size in bytes. Strings are encoded as UTF-8, and other values as JSON."""
    if isinstance(value, str):
        return len(value.encode(errors="replace"))
    return len(_encode(value))


def _kinds_of(value: Any) -> tuple[str, ...]:
    if not isinstance(value, str):
        return (_ZERO,) if value == 0 else ()
    applies = not value, len(value) >= _LONG_TEXT_CHARS, not value.isascii()
    return tuple(kind for kind, is_so in zip(_TEXTS, applies, strict=True) if is_so)


class _Key:
    """The acknowledged writes of one key before the last fault."""

    __slots__ = ("read", "unread", "written")

    def __init__(self) -> None:
        self.written = 0
        self.read = 0
        """How many of them were read after a later fault."""
        self.unread: dict[Hashable, tuple[int, int]] = {}
        """The others, grouped by the read that shows them: the earlier faults, and the count."""


class _Survivors:
    """Counts the writes that were read after a later fault, in bounded memory."""

    def __init__(self, is_overwriting: bool) -> None:
        self._is_overwriting = is_overwriting
        self._keys: dict[str | None, _Key] = {}
        self._one_in = 1
        """The sample has the keys whose checksum is a multiple of this number."""

    def is_unwritten(self, key: str | None) -> bool:
        """Whether the key is known to have had no acknowledged write."""
        return key not in self._keys and self._is_sampled(key)

    def write(self, key: str | None, value: Any, faults: int, *, counts: bool) -> None:
        """Take a write that was acknowledged after this number of faults."""
        writes = self._keys.get(key)
        if writes is None:
            if not self._is_sampled(key):
                return
            writes = self._keys[key] = _Key()
            if len(self._keys) > _KEYS_MAX:
                self._one_in *= 2
                self._keys = {k: each for k, each in self._keys.items() if self._is_sampled(k)}
        if not counts:
            return
        writes.written += 1
        group = _token(value) if self._is_overwriting else faults
        _, count = writes.unread.pop(group, (0, 0))
        writes.unread[group] = faults, 1 if self._is_overwriting else count + 1
        if len(writes.unread) > _VALUES_MAX:
            del writes.unread[next(iter(writes.unread))]

    def read(self, key: str | None, value: Any, faults: int) -> None:
        """Take a read that began after this number of faults."""
        writes = self._keys.get(key)
        if writes is None or not writes.unread:
            return
        for group in [_token(value)] if self._is_overwriting else [*writes.unread]:
            if group in writes.unread and writes.unread[group][0] < faults:
                writes.read += writes.unread.pop(group)[1]

    def share(self) -> float | None:
        """Return the share; None if no write came before a fault."""
        written = sum(writes.written for writes in self._keys.values())
        return sum(writes.read for writes in self._keys.values()) / written if written else None

    def _is_sampled(self, key: str | None) -> bool:
        return self._one_in == 1 or zlib.crc32(repr(key).encode()) % self._one_in == 0


def _token(value: Any) -> Hashable:
    """Return a small stand-in for a value."""
    return value if type(value) is int else hash(repr(value))
