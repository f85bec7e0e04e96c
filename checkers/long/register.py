"""One register, judged event by event in constant memory.

Gibbons and Korach's zones, as in `linearizability.distinct.register`, kept up to date. Values that
follow each other by cas form a *chain*, which must stand together in every order. A chain holds
the register from the first return in it to the last call in it, and no two chains may do so at the
same time. `first_return` is set once, when no later call is known, so a conflict can only begin
when the `last_call` of a chain grows.

What no operation can touch any more without being wrong by that alone is forgotten. So values need
to be distinct only among those that can still be read.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from typing import Any, Final, NamedTuple

from labrys.checkers.history import FOREVER
from labrys.checkers.text import told

_SWEEP_EVERY: Final = 256
"""After this number of completions, look for what can be forgotten."""
_BEFORE: Final = -2
"""The call of what was written before the first event: earlier than all that returned, also before
it."""


class Violated(Exception):
    """The events up to this one are not linearizable."""

    def __init__(self, message: str, ops: Iterable[int]) -> None:
        """`ops`: the invocations that show it."""
        super().__init__(message)
        self.ops = tuple(sorted({op for op in ops if op != _BEFORE}))


class Unfit(Exception):
    """These events cannot be judged one by one; nothing is known of their verdict."""


class _Plain:
    """What a write expects: anything."""


_ANYTHING: Final = _Plain()


class _Value:
    """A value that was written, or may have been."""

    __slots__ = ("before", "call", "chain", "expects", "replaced_at", "successor", "value")

    def __init__(self, value: Any, call: int, expects: Any = _ANYTHING) -> None:
        self.value = value
        self.call = call
        self.expects = expects
        """The value that the cas which wrote this one replaced."""
        self.chain: _Chain | None = None
        """None until somebody has seen that the write took effect."""
        self.before: _Value | None = None
        self.successor: _Value | None = None
        self.replaced_at = FOREVER
        """The first return of anything that comes later in the chain."""

    def forget(self) -> None:
        """Break the cycles, because garbage collection is off during a check."""
        self.chain = self.before = self.successor = None


class _Chain:
    """Values that follow each other by cas."""

    __slots__ = ("first_return", "last_call", "over_at", "values")

    def __init__(self, first: _Value, first_return: int) -> None:
        self.values = [first]
        self.first_return = first_return
        self.last_call = first.call
        self.over_at = FOREVER
        """An operation that was called later is too late for this chain."""


class Rest(NamedTuple):
    """All that later operations can depend on, at a moment without open operations."""

    states: tuple[Any, ...]
    writes: tuple[Any, ...]
    """Of crashed operations which may still take effect, as `cas` is."""
    cas: tuple[tuple[Any, Any], ...]


class LiveRegister:
    """Judges reads, writes and cas. Values are given as `as_key` makes them."""

    def __init__(self, rest: Rest, at: int = -1) -> None:
        """Go on from what was left `at` an earlier event."""
        self._open: dict[int, tuple[int, _Value | None, Any]] = {}
        """By process, in order of their calls: call, value written, value expected by a read."""
        self._values: dict[Any, _Value] = {}
        self._chains: list[_Chain] = []
        self._first_returns: list[int] = []
        """Of each chain: they rise."""
        self._current: list[_Chain] = []
        """The chains that nothing has replaced yet."""
        self._crashed: list[_Value] = []
        """Writes with unknown outcome that nobody has seen."""
        self._late_writes = set(rest.writes)
        """The values of such writes once nothing but the value matters."""
        self._late_cas = dict(rest.cas)
        self._until_sweep = _SWEEP_EVERY
        for state in rest.states:
            value = self._values[state] = _Value(state, _BEFORE)
            self._begin(value, at)

    @property
    def is_quiet(self) -> bool:
        """Whether no operation is open."""
        return not self._open

    def read(self, process: int, call: int) -> None:
        """A process asks for the value."""
        self._open[process] = (call, None, None)

    def write(self, process: int, call: int, new: Any, expects: Any = _ANYTHING) -> None:
        """A process writes a value, by cas if it `expects` one.

        Raises Unfit if an equal one can still be read.
        """
        if new == expects:  # it changes nothing, so it is a read of that value
            self._open[process] = (call, None, expects)
            return
        if self._is_known(new):
            self.sweep()
            if self._is_known(new):
                raise Unfit(f"{told(new)} is written twice")
        value = self._values[new] = _Value(new, call, expects)
        self._open[process] = (call, value, None)

    def succeeded(self, process: int, at: int, found: Any = None) -> None:
        """The open operation of a process took effect; a read `found` a value. Raises Violated."""
        call, value, expected = self._open.pop(process)
        if value is None:
            seen = found if expected is None else expected
            value = self._values.get(seen) or self._took_effect_late(seen, call)
        if value.chain is None:
            self._place(value, at)
        if call > value.replaced_at:
            raise Violated(f"{told(value.value)} had been replaced by a cas", [call, value.call])
        assert value.chain is not None, "just placed"
        if call > value.chain.last_call:
            self._extend(value.chain, call)
        self._until_sweep -= 1
        if self._until_sweep < 0:
            self.sweep()

    def failed(self, process: int) -> None:
        """The open operation of a process had no effect. Raises Violated."""
        call, value, _ = self._open.pop(process)
        if value is None:
            return
        if value.chain is not None:
            raise Violated(f"{told(value.value)} was found, but its write failed", [call])
        del self._values[value.value]

    def crashed(self, process: int) -> None:
        """Nobody knows whether the open operation of a process took effect, or will."""
        _, value, _ = self._open.pop(process)
        if value is not None and value.chain is None:
            self._crashed.append(value)

    def dropped(self, process: int) -> None:
        """The open read of a process says nothing."""
        del self._open[process]

    def refused(self, process: int, at: int, found: Any) -> None:
        """The open operation of a process had no effect, but read a value. Raises Violated."""
        call = self._open[process][0]
        self.failed(process)
        self.read(process, call)
        self.succeeded(process, at, found)

    def _is_known(self, value: Any) -> bool:
        return value in self._values or value in self._late_writes or value in self._late_cas

    def _took_effect_late(self, seen: Any, call: int) -> _Value:
        """Return a value of a crashed write whose call is so old that it does not matter."""
        if seen in self._late_writes:
            self._late_writes.remove(seen)
            value = _Value(seen, _BEFORE)
        elif seen in self._late_cas:
            value = _Value(seen, _BEFORE, self._late_cas.pop(seen))
        else:
            raise Violated(f"{told(seen)} was never written, or had been replaced", [call])
        self._values[seen] = value
        return value

    def _place(self, value: _Value, at: int) -> None:
        """Somebody saw `at` first that a write took effect: then so did the cas below it."""
        if value.expects is _ANYTHING:
            self._begin(value, at)
            return
        path: list[_Value] = []
        while value.chain is None:
            path.append(value)
            if value.expects is _ANYTHING:
                break
            expected = value.expects
            before = self._values.get(expected) or self._took_effect_late(expected, value.call)
            if before.successor is not None:
                raise Violated(
                    f"{told(before.value)} was replaced twice", [before.successor.call, value.call]
                )
            if before in path:
                raise Violated(f"{told(before.value)} comes only from itself", [before.call])
            before.successor, value.before = value, before
            value = before
        if value.chain is None:
            self._begin(value, at)
            path.pop()
        for value in reversed(path):
            earlier = value.before
            assert earlier is not None, "it is on the path"
            chain = value.chain = earlier.chain
            assert chain is not None, "placed before this one"
            chain.values.append(value)
            while earlier is not None and earlier.replaced_at == FOREVER:
                earlier.replaced_at = at
                earlier = earlier.before
            if value.call > chain.last_call:
                self._extend(chain, value.call)

    def _begin(self, value: _Value, at: int) -> None:
        chain = value.chain = _Chain(value, at)
        earlier, self._current = self._current, []
        for other in earlier:
            if other.first_return < value.call:
                other.over_at = at
            else:
                self._current.append(other)
        self._current.append(chain)
        self._first_returns.append(at)
        self._chains.append(chain)

    def _extend(self, chain: _Chain, call: int) -> None:
        """An operation of the chain was called later than all others of it."""
        if call > chain.over_at:
            raise Violated(
                f"{told(chain.values[-1].value)} had been replaced",
                [call, chain.values[-1].call],
            )
        if self._first_returns[-1] <= chain.last_call:  # no chain has begun since
            chain.last_call = call
            return
        start = bisect_right(self._first_returns, chain.last_call)
        end = bisect_left(self._first_returns, call)
        for other in self._chains[start:end]:
            if other is chain or chain.first_return >= other.over_at:
                continue
            if other.last_call > chain.first_return:
                raise Violated(
                    f"the reads require {told(other.values[-1].value)} to come both before and "
                    f"after {told(chain.values[-1].value)}",
                    [other.last_call, call],
                )
            if other.over_at == FOREVER:
                self._current.remove(other)
            other.over_at = chain.first_return
        chain.last_call = call

    def sweep(self) -> None:
        """Forget what no operation can touch that is open now or will be called later."""
        self._until_sweep = _SWEEP_EVERY
        oldest = next(iter(self._open.values()))[0] if self._open else FOREVER - 1
        unseen = [value for value in self._crashed if value.chain is None]
        kept = []
        for chain in self._chains:
            values = chain.values
            over = len(values) if chain.over_at < oldest else 0
            while over < len(values) and values[over].replaced_at < oldest:
                over += 1
            for value in values[:over]:
                del self._values[value.value]
                value.forget()
            del values[:over]
            if values:
                values[0].before = None
                kept.append(chain)
        self._chains = kept
        self._first_returns = [chain.first_return for chain in kept]
        self._crashed = [value for value in unseen if value.call >= oldest]
        for value in unseen:
            if value.call < oldest:
                del self._values[value.value]
                if value.expects is _ANYTHING:
                    self._late_writes.add(value.value)
                else:
                    self._late_cas[value.value] = value.expects

    def put_away(self) -> Rest:
        """Return what is left of the register, which has to be quiet. It cannot be used again."""
        assert self.is_quiet, "an operation is open"
        self.sweep()
        states = tuple(chain.values[-1].value for chain in self._chains)
        self.discard()
        return Rest(states, tuple(self._late_writes), tuple(self._late_cas.items()))

    def discard(self) -> None:
        for value in self._values.values():
            value.forget()
