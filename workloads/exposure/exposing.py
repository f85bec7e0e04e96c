"""A generator that keeps the writes of a register workload from hiding losses.

A lost write is noticed only if its key is read before the next write. So three things are added to
the ordinary operations:

- Some writes go to spare keys, which are not written again before the final reads.
- After a disturbance the keys in use are held: their writes go to spare keys until they have been
  read. Then they are written again, because other bugs need a key that changes during a fault. A
  cas is never held, since it does not hide what it replaces.
- One worker at a time performs a script of `unusual` operations on a spare key.

A disturbance is a step of the nemesis, or the first failure of a worker after a success.

Every key costs a final read and some memory, so a long run gets few spare keys after its start.
"""

from collections.abc import Collection, Mapping
from typing import Final

import msgspec
from msgspec.structs import replace

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import is_answer
from labrys.workloads.exposure.unusual import LARGE_TEXTS, TEXTS, Script, Unusual, scripts_for
from labrys.workloads.generator import Generator, Pending, Source, Step, assign, template
from labrys.workloads.generator.context import CLIENTS_MASK, Context, Mask
from labrys.workloads.generator.independent import Keys
from labrys.workloads.promises.steering import Steering

_WRITE_ONCE_SHARE: Final = 0.08
_SCRIPT_SHARE: Final = 0.01
_LARGE_SCRIPT_SHARE: Final = 0.05
"""With large texts, so that some of them meet a fault."""
_FIRST_SCRIPT_SHARE: Final = 0.2
"""The share of operations that start a script until every script has had its turn."""
_SCRIPT_TRIES: Final = 10
"""How often the first operation of a script may fail before the next script has its turn."""
_READS_TO_RELEASE: Final = 2
_SPARE_KEYS: Final = 1000
_OPS_PER_SPARE_KEY: Final = 300
"""Besides `_SPARE_KEYS`, a run gets one more for this number of operations."""
_KEPT_FOR_HOLDS: Final = 20
_VALUE_MAX: Final = 100
"""Spare keys get no larger numbers than ordinary keys, which a store is known to take."""


class _Running(msgspec.Struct, frozen=True):
    """A script that has begun."""

    key: str
    rest: Script
    """The operation that is due or in flight, and those after it."""
    thread: Mask = 0
    """The worker that performs it; 0 until one begins the first operation."""
    has_progress: bool = False
    failures: int = 0


class Exposing(Generator, frozen=True):
    """The ops of `keys`, with spare keys and holds. Endless."""

    keys: Keys
    accepted: frozenset[Unusual]
    scripts: tuple[Script, ...]
    spare_left: float = _SPARE_KEYS
    turn: int = 0
    """The number of scripts that have begun."""
    running: _Running | None = None
    writing_once: Mapping[str | None, int] = {}
    """The spare keys with a write in flight, and the value of that write."""
    unwritten: tuple[tuple[str | None, int], ...] = ()
    """Spare keys whose write was not acknowledged, each with a new value for another attempt."""
    last_written: Mapping[Mask, str | None] = {}
    """By worker: the ordinary key that it last tried to change."""
    held: Mapping[str | None, int] = {}
    """By key: the number of reads that it still needs."""
    outdated: Mask = 0
    """The workers whose operation began before the last disturbance."""
    succeeding: frozenset[tuple[Mask, str]] = frozenset()
    """Each worker with the functions that were answered when it last tried them."""
    fault_steps: int = 0
    steering: Steering | None = None
    """It asks for large values before a fault, and for writes to a leader that was cut off."""

    @classmethod
    def of(cls, keyed_ops: Source, accepted: Collection[Unusual] | None = ()) -> "Exposing":
        """Return the generator around `keyed_ops` for a system that takes these operations.

        With None it sends no unusual operation, not even a write of 0.
        """
        assert isinstance(keyed_ops, Keys), f"not made by keyed_ops: {keyed_ops!r}"
        scripts = () if accepted is None else scripts_for(accepted)
        return cls(keyed_ops, frozenset(accepted or ()), scripts)

    def sending(self, accepted: Collection[Unusual]) -> "Exposing":
        """Return a new generator like this one for a system that takes other operations."""
        return self.of(self.keys, accepted)

    def op(self, ctx: Context) -> Step | None:
        state = self if ctx._fault_steps == self.fault_steps else self._disturbed(ctx)
        if self.steering and self.steering.writers & ctx.free and state.spare_left >= 1:
            return state._write_once(ctx.only(self.steering.writers))
        running = state.running
        if running is not None and running.thread & ctx.free:
            return state._scripted(ctx.only(running.thread), running)
        if ctx.free & CLIENTS_MASK and state.keys.begun:
            draw, has_spare = ctx.rng.random(), state.spare_left > _KEPT_FOR_HOLDS
            if self.steering and has_spare and (large := self._large_texts(self.steering)):
                key, state = state._spare_key()
                return assign(ctx, template("write", ctx.rng.choice(large), key=key)), state
            if draw < _WRITE_ONCE_SHARE and has_spare:
                return state._write_once(ctx)
            share = state._script_share()
            if 1 - draw < share and running is None and has_spare and state.scripts:
                return state._start_script(ctx)
            if 1 - draw < share and running is not None and not running.thread:
                return state._scripted(ctx, running)
        return state._ordinary(ctx)

    def _large_texts(self, steering: Steering) -> list[str]:
        wanted = LARGE_TEXTS if steering.is_extreme else ()
        return [TEXTS[kind] for kind in wanted if kind in self.accepted]

    def _script_share(self) -> float:
        if self.turn <= len(self.scripts):
            return _FIRST_SCRIPT_SHARE
        return _LARGE_SCRIPT_SHARE if LARGE_TEXTS[0] in self.accepted else _SCRIPT_SHARE

    def _ordinary(self, ctx: Context) -> Step:
        step = self.keys.op(ctx)
        assert step is not None, "the keys never end"
        op, keys = step
        if type(op) is Pending:
            return op, replace(self, keys=keys)
        state = replace(self, keys=keys, spare_left=self.spare_left + 1 / _OPS_PER_SPARE_KEY)
        if op.f == "read":
            return op, state
        bit = ctx.bit_of(op.process)
        if op.f == "write" and op.key in self.held:
            if self.unwritten or self.spare_left >= 1:
                return state._write_once(ctx.only(bit))
            return replace(op, f="read", value=None), state
        if self.last_written.get(bit) != op.key:
            state = replace(state, last_written={**self.last_written, bit: op.key})
        return op, state

    def _spare_key(self) -> "tuple[str, Exposing]":
        key, keys = self.keys.spare_key()
        return key, replace(self, keys=keys, spare_left=self.spare_left - 1)

    def _write_once(self, ctx: Context) -> Step:
        if self.unwritten:
            (key, value), state = self.unwritten[0], replace(self, unwritten=self.unwritten[1:])
        else:
            # Different values for neighbouring keys show it if the store confuses them.
            value = 1 + self.keys.begun % (_VALUE_MAX // 2)
            key, state = self._spare_key()
        op = assign(ctx, template("write", value, key=key))
        return op, replace(state, writing_once={**self.writing_once, key: value})

    def _start_script(self, ctx: Context) -> Step:
        key, state = self._spare_key()
        running = _Running(key, self.scripts[self.turn % len(self.scripts)])
        return replace(state, turn=self.turn + 1)._scripted(ctx, running)

    def _scripted(self, ctx: Context, running: _Running) -> Step:
        op = assign(ctx, replace(running.rest[0], key=running.key))
        assert type(op) is not Pending, "a worker is free"
        return op, replace(self, running=replace(running, thread=ctx.bit_of(op.process)))

    def _disturbed(self, ctx: Context) -> "Exposing":
        """Hold the keys in use. A script ends, because its next step could hide a loss."""
        return replace(
            self,
            held=dict.fromkeys(self.last_written.values(), _READS_TO_RELEASE),
            outdated=ctx.threads & ~ctx.free,
            fault_steps=ctx._fault_steps,
            running=None if self.running and self.running.has_progress else self.running,
        )

    def update(self, ctx: Context, event: Op) -> Generator:
        keys = self.keys.update(ctx, event)
        state = self if keys is self.keys else replace(self, keys=keys)
        if event.type is OpType.INVOKE or not event.is_client:
            return state
        bit, is_ok = ctx.bit_of(event.process), event.type is OpType.OK
        is_answered = is_answer(event)
        if event.key in self.writing_once:
            others = dict(self.writing_once)
            value = others.pop(event.key)
            again = () if is_ok or value == _VALUE_MAX else ((event.key, value + 1),)
            state = replace(state, writing_once=others, unwritten=(*self.unwritten, *again))
        elif self.running is not None and event.key == self.running.key:
            state = replace(state, running=_after(self.running, event, is_answered=is_answered))
        if bit & self.outdated:
            state = replace(state, outdated=self.outdated ^ bit)
        elif is_ok and event.f == "read" and event.key in self.held:
            left = {key: count - (key == event.key) for key, count in self.held.items()}
            state = replace(state, held={key: count for key, count in left.items() if count})
        if is_answered == ((bit, event.f) in self.succeeding):
            return state
        state = replace(state, succeeding=self.succeeding ^ {(bit, event.f)})
        return state if is_answered else state._disturbed(ctx)


def _after(running: _Running, end: Op, *, is_answered: bool) -> _Running | None:
    """Return a script after one of its operations has ended, or None if the script is over."""
    if is_answered:
        rest = running.rest[1:]
        return replace(running, rest=rest, has_progress=True) if rest else None
    if running.has_progress or end.type is OpType.INFO or running.failures >= _SCRIPT_TRIES:
        return None
    return replace(running, thread=0, failures=running.failures + 1)
