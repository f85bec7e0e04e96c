"""Lets runs with the same set-up continue from a snapshot of it, instead of repeating it.

A branch makes the same system calls as the same run without a snapshot. So whenever a snapshot
cannot be taken or returned to, or its branch dies, the run simply starts from nothing.
"""

import importlib
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from multiprocessing.connection import Pipe, wait
from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from labrys.control._own_errors.watch import ErrorWatch
from labrys.control.errors import LabrysError
from labrys.control.forking import Died, _Child, _Pipe, _ready
from labrys.control.interruption import Interruption
from labrys.control.run._deployment.deployment import Deployment
from labrys.control.run._deployment.siblings import Serve, Sibling, serve
from labrys.control.spec._scenario import set_up
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory
from labrys.control.temporary import temporary_folder

if TYPE_CHECKING:
    from labrys.control.sim.own.stage import OwnStage

_Result = TypeVar("_Result")

_SNAPSHOTS_MAX: Final = 3
"""The seeds of a hunt alternate between a few set-ups. Each holds the memory of all nodes."""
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
        rest: Callable[[Deployment, Sibling], _Result],
        of_sibling: Callable[[Deployment, Serve], None],
        interruption: Interruption,
        timeout_s: float,
    ) -> _Result | None:
        """Call `rest` in a forked process, with a deployment that has booted within `timeout_s`.

        Each sibling that it asks for calls `of_sibling`. Returns None if the run has to start from
        nothing.
        """
        scenario = Scenario.of(spec)
        if not set_up.can_be_shared(scenario) or interruption.asked.is_set():
            return None
        if (held := self._set_up_for(scenario, interruption, timeout_s)) is None:
            return None
        result = None
        try:
            result = held.branch(rest, of_sibling, interruption)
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
        if (key := _key_of(scenario.spec)) in self._impossible:
            return None
        for held in self._held:
            if held.key == key and held.stage._has_guests_of(scenario.spec):
                self._held.remove(held)
                if held.restore():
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
                self._snapshot = Snapshot(self.stage._env)
            self._core = os.sched_getaffinity(0)
            self._left = left.pop_all()

    def branch(
        self,
        rest: Callable[[Deployment, Sibling], _Result],
        of_sibling: Callable[[Deployment, Serve], None],
        interruption: Interruption,
    ) -> _Result | None:
        """Return the result of a branch, or None if it has died or was interrupted."""
        of_branch, of_siblings = Pipe()

        def play() -> tuple[_Result, list[str]]:
            known = {*sys.modules}
            result = rest(self._deployment, Sibling(of_branch))
            return result, [name for name in sys.modules if name not in known]

        with of_branch, of_siblings, self._forked(play) as child:

            def is_over() -> bool:
                return interruption.asked.is_set() or child.has_ended()

            while not _ready([child], 0):
                if interruption.asked.is_set():
                    return None
                if of_siblings in wait([child.pipe, of_siblings], _POLL_S):
                    of_siblings.recv()
                    if not self._play_sibling(of_sibling, of_siblings, is_over):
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

    def _play_sibling(
        self, work: Callable[[Deployment, Serve], None], pipe: _Pipe, is_over: Callable[[], bool]
    ) -> bool:
        """Play another branch while the first one waits. Return False if it has not ended well."""
        if not self.restore():
            pipe.send(False)
            return True
        with self._forked(lambda: work(self._deployment, partial(serve, pipe))) as child:
            while not _ready([child], _POLL_S):
                if is_over():
                    return False
            if isinstance(child.answer(None), Died):
                return False
        pipe.send(None)
        return True

    @contextmanager
    def _forked(self, work: Callable[[], object]) -> Iterator[_Child]:
        """Begin a branch in a process that answers with the result of `work`."""

        def play(pipe: _Pipe, signals: Interruption) -> None:
            os.sched_setaffinity(0, self._core)
            with suppress(Exception):  # The same run from nothing reports an error properly.
                self._snapshot.begin_branch()
                pipe.send(work())

        child = _Child(play)
        try:
            yield child
        finally:
            child.kill()

    def restore(self) -> bool:
        """Put the files back for the next branch. Return False if the snapshot is used up."""
        from labrys.control.sim._snapshots.files import SnapshotError

        with suppress(SnapshotError, OSError):
            self._snapshot.restore_files()
            return True
        return False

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
