"""Lets runs with the same set-up continue from a snapshot of it, instead of repeating it.

If several runs also begin with the same operations, there is a second snapshot before their first
fault; see `lead_in`. A node can have only one snapshot, so that costs another set-up.

A branch makes the same system calls as the same run without a snapshot. So whenever a snapshot
cannot be taken or returned to, or its branch dies, the run simply starts from nothing.
"""

import importlib
import os
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from hashlib import sha256
from typing import TYPE_CHECKING, Final, Generic, NamedTuple, TypeVar

import msgspec

from labrys.control.base.forking import Child, Died, PipeEnd, ready_children
from labrys.control.base.interruption import Interruption
from labrys.control.base.own_errors.watch import ErrorWatch
from labrys.control.base.temporary import temporary_folder
from labrys.control.errors import LabrysError
from labrys.control.run.branches.shared_stop import SharedStop
from labrys.control.run.deployment.deployment import Deployment
from labrys.control.scenario import lead_in, set_up
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory

if TYPE_CHECKING:
    from labrys.control.sim.programs.stage import OwnStage

_Result = TypeVar("_Result")

_SNAPSHOTS_MAX: Final = 3
"""The seeds of a hunt alternate between a few set-ups. Each holds the memory of all nodes."""
_REPEATED_OPERATIONS: Final = 200
"""An estimate of how many operations of an application cost as much as its set-up."""
_POLL_S: Final = 0.1


class Parts(NamedTuple, Generic[_Result]):
    """The parts of a run. Each gets a deployment that has booted."""

    lead_in: Callable[[Deployment, RunDirectory, float, Callable[[], bool]], None]
    """Plays the test up to a time, unless it is told to stop, and pauses the deployment."""
    rest: Callable[[Deployment], _Result]


class Branches:
    """The snapshots of one process, which plays one branch at a time."""

    def __init__(self) -> None:
        self._held: list[_SetUp] = []
        """The most recently used one is last."""
        self._impossible: set[bytes | None] = set()
        self._lead_ins: Counter[bytes | None] = Counter()
        """How many operations have been played in each lead-in, in all runs together."""
        self.set_ups = 0
        """How many snapshots were attempted."""
        self.count = 0
        """How many runs have been branches."""
        self.skipped_s = 0.0
        """The length of the lead-ins that they did not have to play."""

    def play(
        self, spec: Spec, parts: Parts[_Result], interruption: Interruption, timeout_s: float
    ) -> _Result | None:
        """Play the rest of a run in a forked process. Its system has to boot within `timeout_s`.

        Returns None if the run has to start from nothing.
        """
        scenario = Scenario(spec)
        if not set_up.can_be_shared(scenario) or interruption.asked.is_set():
            return None
        make = partial(_SetUp, scenario, parts, interruption, timeout_s)
        if (held := self._set_up_for(spec, make, interruption)) is None:
            return None
        result = None
        try:
            result = held.branch(parts, interruption)
        finally:
            if result is None:
                held.close()
            else:
                self._held.append(held)
                self.count += 1
                self.skipped_s += held.until_s
        if result is None and not interruption.asked.is_set():
            self._impossible.add(held.key)
        return result

    def close(self) -> None:
        """End all snapshots, and remove their files."""
        while self._held:
            self._held.pop().close()

    def _set_up_for(
        self, spec: Spec, make: Callable[[float], "_SetUp"], interruption: Interruption
    ) -> "_SetUp | None":
        """Take the latest snapshot that fits a test out of the list, or make one."""
        if _key_of(spec, 0.0) in self._impossible:
            return None
        fitting = {held.until_s: held for held in self._held if held.fits(spec)}
        latest_s = max(fitting, default=0.0) or self._worthwhile_s(spec)
        for until_s in dict.fromkeys((latest_s, 0.0)):
            if (held := fitting.get(until_s)) is not None:
                self._held.remove(held)
                if held.restore():
                    return held
                held.close()
            spare = [each for each in self._held if each not in fitting.values()]
            if spare and len(self._held) >= _SNAPSHOTS_MAX:
                self._held.remove(spare[0])
                spare[0].close()
            self.set_ups += 1
            with suppress(Exception, SystemExit):  # The run meets the same error, and reports it.
                return make(until_s)
            if interruption.asked.is_set():
                break
            self._impossible.add(_key_of(spec, until_s))
        return None

    def _worthwhile_s(self, spec: Spec) -> float:
        """Return the end of a test's lead-in if it has been repeated often enough, or else 0."""
        until_s = lead_in.end_s(spec)
        key, operations = _key_of(spec, until_s), len(lead_in.operations_before(spec, until_s))
        is_due = self._lead_ins[key] >= _REPEATED_OPERATIONS and key not in self._impossible
        self._lead_ins[key] += operations
        return until_s if is_due else 0.0


class _SetUp:
    """A deployment that has booted and played until `until_s`, and its snapshot."""

    def __init__(
        self,
        scenario: Scenario,
        parts: Parts[_Result],
        interruption: Interruption,
        timeout_s: float,
        until_s: float,
    ) -> None:
        """Raises whatever prevents the set-up or the snapshot."""
        from labrys.control.sim.snapshots.files import SnapshotError
        from labrys.control.sim.snapshots.snapshot import Snapshot

        self.key, self.until_s = _key_of(scenario.spec, until_s), until_s
        events: list[object] = []
        with _same_cores(), ExitStack() as left:
            folder = RunDirectory(left.enter_context(temporary_folder("set-up")))
            self._deployment = deployment = Deployment(
                scenario,
                folder,
                lambda line: None,
                lambda: events.append("stop"),
                interruption.asked.is_set,
                events.append,
            )
            left.callback(deployment.discard)
            self.stage: OwnStage = deployment.stage  # type: ignore[assignment]
            self.stage.guests.records = True
            (errors := ErrorWatch()).start()
            with self.stage.entered(), ExitStack() as watching:
                watching.callback(errors.stop)
                if not deployment.boot(timeout_s) or events:
                    raise SnapshotError("the set-up belongs in the history of a run")
                if until_s:
                    parts.lead_in(deployment, folder, until_s, interruption.asked.is_set)
                    if deployment.paused is None:
                        raise SnapshotError("the run has ended before its first fault")
                self._snapshot = Snapshot(self.stage.own_env)
            self._core = os.sched_getaffinity(0)
            self._left = left.pop_all()

    def fits(self, spec: Spec) -> bool:
        """Whether a test would have come to the same state."""
        return self.key == _key_of(spec, self.until_s) and self.stage.has_guests_of(spec)

    def branch(self, parts: Parts[_Result], interruption: Interruption) -> _Result | None:
        """Return the result of a branch, or None if it has died or was interrupted."""

        def play() -> tuple[_Result, list[str]]:
            known = {*sys.modules}
            result = parts.rest(self._deployment)
            return result, [name for name in sys.modules if name not in known]

        with self._forked(play) as child:
            while not ready_children([child], _POLL_S):
                # A branch sees a shared stop, and then ends in order.
                if interruption.asked.is_set() and not isinstance(interruption, SharedStop):
                    return None
            answer = child.answer(None)
        if isinstance(answer, Died):
            return None
        result: _Result
        result, imported = answer
        for name in imported:  # or each branch would import them again
            if name.startswith("labrys."):
                importlib.import_module(name)
        return result

    @contextmanager
    def _forked(self, work: Callable[[], object]) -> Iterator[Child]:
        """Begin a branch in a process that answers with the result of `work`."""

        def play(pipe: PipeEnd, signals: Interruption) -> None:
            os.sched_setaffinity(0, self._core)
            with suppress(Exception):  # The same run from nothing reports an error properly.
                self._snapshot.begin_branch()
                pipe.send(work())

        child = Child(play)
        try:
            yield child
        finally:
            child.kill()

    def restore(self) -> bool:
        """Put the files back for the next branch. Return False if the snapshot is used up."""
        from labrys.control.sim.snapshots.files import SnapshotError

        with suppress(SnapshotError, OSError):
            self._snapshot.restore_files()
            return True
        return False

    def close(self) -> None:
        with _same_cores(), suppress(LabrysError):
            self._left.close()


def _key_of(spec: Spec, until_s: float) -> bytes | None:
    """Return what is equal for two tests that make the same system calls until this time."""
    from labrys.control.sim.native.guest import schedule_of_set_up

    key = msgspec.json.encode([set_up.facts_of(spec), schedule_of_set_up(spec)])
    if not until_s:
        return key
    start = lead_in.key_of(spec, until_s)
    return start and sha256(key + start).digest()


@contextmanager
def _same_cores() -> Iterator[None]:
    """A simulation keeps its process on one core while it exists, but a snapshot should not."""
    cores = os.sched_getaffinity(0)
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)
