"""Lets runs with the same set-up continue from a snapshot of it, instead of repeating it.

A branch makes the same system calls as the same run without a snapshot. So whenever a snapshot
cannot be taken or returned to, or its branch dies, the run simply starts from nothing.
"""

import importlib
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from labrys.control._own_errors.watch import ErrorWatch
from labrys.control.errors import LabrysError
from labrys.control.forking import Died, _Child, _Pipe, _ready
from labrys.control.interruption import Interruption
from labrys.control.run._deployment.deployment import Deployment
from labrys.control.spec._scenario import set_up
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory
from labrys.control.temporary import temporary_folder

if TYPE_CHECKING:
    from labrys.control.sim.own.stage import OwnStage

_Result = TypeVar("_Result")

_SNAPSHOTS_MAX: Final = 3
"""The seeds of a hunt alternate between a few set-ups, and each one holds the memory of all nodes."""
_POLL_S: Final = 0.1


class Branches:
    """The snapshots of one process, which plays one branch at a time."""

    def __init__(self) -> None:
        self._held: list[_SetUp] = []
        """The most recently used one is last."""
        self._impossible: set[bytes] = set()
        self.set_ups = 0
        """How many snapshots were attempted."""
        self.count = 0
        """How many runs have been branches."""

    def play(
        self,
        spec: Spec,
        rest: Callable[[Deployment], _Result],
        interruption: Interruption,
        timeout_s: float,
    ) -> _Result | None:
        """Call `rest` in a forked process, with a deployment that has booted within `timeout_s`.

        Returns None if the run has to start from nothing.
        """
        scenario = Scenario.of(spec)
        if not set_up.can_be_shared(scenario) or interruption.asked.is_set():
            return None
        if (held := self._set_up_for(scenario, interruption, timeout_s)) is None:
            return None
        result = None
        try:
            result = held.branch(rest, interruption)
        finally:
            if result is None:
                held.close()
            else:
                self._held.append(held)
        if result is None and not interruption.asked.is_set():
            self._impossible.add(held.key)
        self.count += result is not None
        return result

    def close(self) -> None:
        """End all snapshots, and remove their files."""
        while self._held:
            self._held.pop().close()

    def _set_up_for(
        self, scenario: Scenario, interruption: Interruption, timeout_s: float
    ) -> "_SetUp | None":
        """Take the set-up of a test out of the list, or make it."""
        from labrys.control.sim._snapshots.files import SnapshotError

        if (key := _key_of(scenario.spec)) in self._impossible:
            return None
        for held in self._held:
            if held.key == key and held.stage._has_guests_of(scenario.spec):
                self._held.remove(held)
                with suppress(SnapshotError, OSError):
                    held.snapshot.restore_files()
                    return held
                held.close()
                break
        if len(self._held) >= _SNAPSHOTS_MAX:
            self._held.pop(0).close()
        self.set_ups += 1
        try:
            return _SetUp(scenario, key, interruption, timeout_s)
        except (Exception, SystemExit):  # The run meets the same error, if any, and reports it.
            if not interruption.asked.is_set():
                self._impossible.add(key)
            return None


class _SetUp:
    """A deployment that has booted, and its snapshot."""

    def __init__(
        self, scenario: Scenario, key: bytes, interruption: Interruption, timeout_s: float
    ) -> None:
        """Raises whatever prevents the set-up or the snapshot."""
        from labrys.control.sim._snapshots.files import SnapshotError
        from labrys.control.sim._snapshots.snapshot import Snapshot

        self.key = key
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
            self.stage._guests.records = True
            (errors := ErrorWatch()).start()
            with self.stage.entered(), ExitStack() as watching:
                watching.callback(errors.stop)
                if not deployment.boot(timeout_s) or events:
                    raise SnapshotError("the set-up belongs in the history of a run")
                self.snapshot = Snapshot(self.stage._env)
            self._core = os.sched_getaffinity(0)
            self._left = left.pop_all()

    def branch(
        self, rest: Callable[[Deployment], _Result], interruption: Interruption
    ) -> _Result | None:
        """Return the result of a branch, or None if it has died or was interrupted."""

        def play(pipe: _Pipe, signals: Interruption) -> None:
            os.sched_setaffinity(0, self._core)
            known = {*sys.modules}
            with suppress(Exception):  # The same run from nothing reports an error properly.
                self.snapshot.begin_branch()
                result = rest(self._deployment)
                pipe.send((result, [name for name in sys.modules if name not in known]))

        child = _Child(play)
        try:
            while not _ready([child], _POLL_S):
                if interruption.asked.is_set():
                    return None
            answer = child.answer(None)
        finally:
            child.kill()
        if isinstance(answer, Died):
            return None
        result: _Result
        result, imported = answer
        for name in imported:  # or each branch would import them again
            if name.startswith("labrys."):
                importlib.import_module(name)
        return result

    def close(self) -> None:
        with _same_cores(), suppress(LabrysError):
            self._left.close()


def _key_of(spec: Spec) -> bytes:
    """Return what is equal for two tests whose set-ups make the same system calls."""
    from labrys.control.sim._native.guest import schedule_of_set_up

    return msgspec.json.encode([set_up.facts_of(spec), schedule_of_set_up(spec)])


@contextmanager
def _same_cores() -> Iterator[None]:
    """A simulation keeps its process on one core while it exists, but a snapshot should not."""
    cores = os.sched_getaffinity(0)
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)
