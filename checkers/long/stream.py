"""The registers of a history, judged while it is written or read, without keeping its events."""

from collections.abc import Callable, Mapping
from itertools import islice
from typing import Any, Final, cast

from labrys.checkers.catalogue import Kind
from labrys.checkers.checker import DataChecker
from labrys.checkers.formats.streaming.validation import as_happened
from labrys.checkers.history import FOREVER, HistoryError, Operation
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.long.idle_registers import Shelf
from labrys.checkers.long.register import LiveRegister, Rest, Unfit
from labrys.checkers.models import MODELS
from labrys.checkers.models.registers import CasRegister
from labrys.checkers.op import Op, OpType
from labrys.checkers.text import as_key

_TIDY_EVERY: Final = 5_000
"""After this number of events, put registers away that were not used since."""
_RESTING_MAX: Final = 1_000
"""The number of a run's unused registers that are kept as objects."""
_INVOKE, _OK, _INFO = OpType.INVOKE, OpType.OK, OpType.INFO


class Stream:
    """Takes the events of a history one by one.

    It judges registers whose written values are distinct, as far as they can still be read. Its
    verdict on the events so far is that of the checker `linearizable`.
    """

    def __init__(
        self,
        functions: Mapping[str, str],
        initial: Any = None,
        *,
        nil_any: bool = False,
        resting_max: int | None = None,
    ) -> None:
        """`functions` says which `f` is a read, write, cas or delete. With `nil_any`, a read of
        null says nothing.

        If more registers than `resting_max` are out of use, the oldest are kept as text.
        """
        self._functions = functions
        self._nil_any = nil_any
        self._start = Rest((as_key(initial),), (), ())
        self._registers: dict[str | None, LiveRegister] = {}
        self._used: set[str | None] = set()
        self._resting: dict[str | None, Rest] = {}
        self._resting_max = resting_max
        self._shelf = Shelf()
        self.ignored: set[str | None] = set()
        self.see_failure: Callable[[LiveRegister, int, int, Operation], None] | None = None
        """Is called instead of `LiveRegister.failed`, with the process and the index."""
        self._open: dict[int, Op] = {}
        self._until_tidy = _TIDY_EVERY
        self.events = 0
        """How many were seen."""
        self.key: str | None = None
        """The register of the last event."""
        self.operations = 0
        """How many were begun."""
        self.observed = 0
        """How many reads or cas succeeded: without any, nothing is known."""

    @property
    def keys(self) -> int:
        """The number of registers."""
        return len(self._registers) + len(self._resting) + self._shelf.count + len(self.ignored)

    def see(self, op: Op) -> None:
        """Judge one more event.

        Raises Violated at the first event that no order of the operations explains, Unfit if the
        events cannot be judged one by one, and HistoryError if no run can have produced them.
        """
        at = op.index if op.index >= 0 else self.events
        if at >= FOREVER:
            raise Unfit("its indices are too large")
        self.events += 1
        if not isinstance(process := op.process, int):
            return
        if op.type is _INVOKE:
            self._invoke(op, process, at)
        else:
            self._complete(op, process, at)
        self._until_tidy -= 1
        if self._until_tidy < 0:
            self.tidy()

    def _invoke(self, op: Op, process: int, at: int) -> None:
        if process in self._open:
            raise HistoryError(
                f"op {at}: process {process} invokes {op.f} while its previous operation is in "
                "flight"
            )
        key = self.key = op.key
        self._used.add(key)
        register = self._registers.get(key) or self._wake(key, at)
        self._open[process] = op
        self.operations += 1
        match self._functions.get(op.f):
            case "read":
                register.read(process, at)
            case "write" if op.value is not None:
                register.write(process, at, plain(op.value))
            case "delete":
                register.write(process, at, as_key(None))
            case "cas" if isinstance(op.value, list) and len(op.value) == 2:
                register.write(process, at, plain(op.value[1]), plain(op.value[0]))
            case _:
                raise Unfit(f"op {at} is not a read, write or cas of a known value")

    def _complete(self, op: Op, process: int, at: int) -> None:
        invoke = self._open.pop(process, None)
        if invoke is None or invoke.f != op.f or op.key not in (None, invoke.key):
            raise HistoryError(
                f"op {at}: process {process} completes {op.f}, which it did not invoke"
            )
        self.key = invoke.key
        register, f = self._registers.get(invoke.key, _IGNORED), self._functions.get(op.f)
        if op.type is not _OK:
            if op.type is _INFO:
                register.crashed(process)
            elif self.see_failure is None:
                register.failed(process)
            else:
                self.see_failure(register, process, at, Operation(invoke, op))
        elif f == "read" and op.value is None and self._nil_any:
            register.dropped(process)
        elif f == "read":
            register.succeeded(process, at, plain(op.value))
            self.observed += 1
        elif f == "delete" and op.value is False:
            raise Unfit(f"op {at} ended ok with false")
        elif op.value is not invoke.value and as_happened(invoke, op) is not invoke:
            raise Unfit(f"op {at} ended ok with a value that differs from its invocation")
        else:
            register.succeeded(process, at)
            self.observed += f == "cas"

    def _wake(self, key: str | None, at: int) -> LiveRegister:
        if key in self.ignored:
            return _IGNORED
        rest = self._resting.pop(key, None) or self._shelf.take(key) or self._start
        register = self._registers[key] = LiveRegister(rest, at - 1)
        return register

    def ignore_key(self) -> None:
        """Stop judging the key of the last event, which has raised an error."""
        if self.key not in self.ignored:
            self._registers.pop(self.key).discard()
            self.ignored.add(self.key)

    def tidy(self) -> None:
        """Keep only the values of registers that are not in use."""
        self._until_tidy = _TIDY_EVERY
        for key in [key for key in self._registers if key not in self._used]:
            if self._registers[key].is_quiet:
                self._resting[key] = self._registers.pop(key).put_away()
        self._used.clear()
        if self._resting_max is not None:
            for key in [*islice(self._resting, max(0, len(self._resting) - self._resting_max))]:
                self._shelf.put(key, self._resting.pop(key))


def stream_for(
    model: Kind,
    initial: Any,
    nil_read: str | None = None,
    failed_cas: str | None = None,
    resting_max: int | None = None,
) -> Stream:
    """Return what judges a history of this model event by event. Raises Unfit for most models."""
    known = MODELS.get(model) if isinstance(model, str) else None
    is_register = isinstance(known, type) and issubclass(known, CasRegister)
    if not is_register or failed_cas == "asserted":
        raise Unfit("only registers can be checked incrementally")
    functions = cast(type[CasRegister], known).functions
    return Stream(functions, initial, nil_any=nil_read == "any", resting_max=resting_max)


def stream_of(checker: DataChecker, *, of_run: bool = False) -> Stream:
    """Return the same in place of a checker. Raises Unfit for most.

    With `of_run`, an old key takes only a few bytes: a workload hardly uses it again.
    """
    if not isinstance(checker, Linearizable) or type(checker.model) not in MODELS.values():
        raise Unfit("only registers can be checked incrementally")
    how = checker.how
    resting_max = _RESTING_MAX if of_run else None
    return stream_for(
        how["name"], how.get("initial"), how.get("nil_read"), how.get("failed_cas"), resting_max
    )


class _Ignored(LiveRegister):
    """A register that accepts every event."""

    def _accept(self, *arguments: Any, **named: Any) -> None:
        pass

    read = write = succeeded = failed = crashed = dropped = refused = _accept


_IGNORED: Final = _Ignored(Rest((), (), ()))


def plain(value: Any) -> Any:
    """Return a value as it is compared. A list may be a key with its value, or a version."""
    if type(value) is int:
        return value
    if isinstance(value, list):
        raise Unfit("its values are lists")
    return as_key(value)
