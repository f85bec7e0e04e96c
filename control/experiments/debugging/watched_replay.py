"""A replay of a simulated run that can be traced, and stopped at a moment.

It runs in a temporary folder, so it adds no run and `latest` stays what it was.
"""

import hashlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Any, Final, NamedTuple

from labrys.checkers.history import encode_op
from labrys.checkers.op import Op
from labrys.control.base.interruption import Interrupted, Interruption
from labrys.control.base.temporary import temporary_folder
from labrys.control.errors import ClusterError, LabrysError
from labrys.control.experiments.replay.replay import compared, difference_between
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.sim.base_environment import BaseEnvironment, simulated
from labrys.control.sim.base_machine import BaseMachine
from labrys.control.sim.base_stage import SPECTATOR, BaseStage
from labrys.control.sim.inspection.debugging import Session
from labrys.control.sim.inspection.tracer import Tracer
from labrys.control.spec.spec import Spec
from labrys.control.store.files.digests import read_digests
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory

_WITHOUT_CHECK: Final = 2
"""After so many requests to stop, a run only cleans up."""


class Stop(NamedTuple):
    """Where a replay stops, and what is done there."""

    at_ns: int
    is_at_invariant: bool
    """Whether it stops earlier, at the call that breaks an invariant of the nodes."""
    act: Callable[[BaseEnvironment[Any], Session], bool]
    """Returns whether the replay goes on, until the session stops it."""
    at_first_line: Callable[[BaseMachine[Any], Session], None] | None = None
    """Is called whenever the program of a node is about to begin, also before `at_ns`."""


class Replayed(NamedTuple):
    """A replay that has ended."""

    run: RunDirectory
    tracer: Tracer | None
    stopped_ns: int | None
    """None: it has come to its end."""
    difference: str | None
    """From the stored run, in words."""


@contextmanager
def replayed(
    run: RunDirectory,
    spec: Spec,
    *,
    span: tuple[int, int] | None = None,
    stop: Stop | None = None,
) -> Iterator[Replayed]:
    """Repeat a run, tracing what happens in `span`. Raises LabrysError, and Interrupted.

    What the test needs has to be there; see `fetch_for`.
    """
    read_digests(run.path)  # a damaged file is refused before the run
    with temporary_folder("replay") as folder:
        with Interruption().installed() as interruption, ExitStack() as left:
            spectator = _Spectator(span, stop, interruption, left)
            left.callback(SPECTATOR.reset, SPECTATOR.set(spectator.attach))
            outcome = run_test(
                spec,
                folder,
                RunOptions(
                    interruption=interruption,
                    draw=False,
                    to_the_end=not run.stored_results().ended_at_violation,
                    is_judged=False,
                ),
            )
        again, stopped_ns = outcome.run, spectator.stopped_ns
        if spectator.error is not None:
            raise spectator.error
        if stopped_ns is None and interruption.count:
            raise Interrupted
        if stopped_ns is None:
            _assert_no_new_error(run, outcome.results)
            is_same = difference_between(run, again) is None
        else:
            is_same = _before(run, stopped_ns) == _before(again, stopped_ns)
        difference = None if is_same else compared(run, again)
        yield Replayed(again, spectator.tracer, stopped_ns, difference)


class _Spectator:
    def __init__(
        self,
        span: tuple[int, int] | None,
        stop: Stop | None,
        interruption: Interruption,
        left: ExitStack,
    ) -> None:
        self.tracer: Tracer | None = None
        self.stopped_ns: int | None = None
        self.error: LabrysError | None = None
        self._span = span
        self._stop = stop
        self._interruption = interruption
        self._left = left

    def attach(self, stage: BaseStage) -> None:
        self._env = simulated(stage.env)
        world = stage.world
        if self._span is not None:
            self.tracer = world.tracer = Tracer(stage.clock_ns, *self._span)
        if self._stop is not None:
            world.call_at(self._stop.at_ns, self._arrive)
            if self._stop.is_at_invariant:
                world.on_violation = self._arrive
            if self._stop.at_first_line is not None:
                world.on_first_line = partial(self._begin, self._stop.at_first_line)

    def _arrive(self) -> None:
        stop, self._stop = self._stop, None
        try:
            if stop is not None and not stop.act(self._env, Session(self._end, self._left)):
                self._end()
        except LabrysError as error:
            self._fail(error)

    def _begin(self, act: Callable[[BaseMachine[Any], Session], None], node: str) -> None:
        try:
            if self.stopped_ns is None and node in self._env.machines:
                act(self._env.machines[node], Session(self._end, self._left))
        except LabrysError as error:
            self._fail(error)

    def _fail(self, error: LabrysError) -> None:
        """Keep an error for later: the run would take it for one of its own."""
        self.error = error
        self._end()

    def _end(self) -> None:
        if self.stopped_ns is None:
            self.stopped_ns = self._env.world.now_ns
            if self.tracer is not None:
                self.tracer.close()
            self._interruption.count += _WITHOUT_CHECK
            self._interruption.asked.set()


def _assert_no_new_error(run: RunDirectory, results: Results) -> None:
    if results.errors and not run.stored_results().errors:
        raise ClusterError(f"the replay of {run.path} failed: {results.errors[0]}")


def _before(run: RunDirectory, at_ns: int) -> object:
    """Return the history, the faults and the system calls of a run up to a time."""
    lives = read_digests(run.path)

    def digest(events: Iterable[Op]) -> bytes:
        hashed = hashlib.sha256()
        for op in events:
            if op.time < at_ns:
                hashed.update(encode_op(op))
        return hashed.digest()

    return (
        run.from_events(digest),
        [event for event in read_ledger(run.ledger) if event.time < at_ns],
        [(each.node, mark) for each in lives for mark in each.marks if mark.at_ns < at_ns],
    )
