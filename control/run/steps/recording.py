"""Writes the history of a run, and passes each operation to the parts that follow it."""

import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from labrys.checkers.history import FAIL, INFO, INVOKE, MAIN, OK, PHASE
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.clients.write_watch import WriteWatch
from labrys.control.judging.rules.remarks import LOG, Remark
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.deployment.deployment import Deployment
from labrys.control.run.final.recap import Recap
from labrys.control.run.steps.capacity import Capacity
from labrys.control.run.steps.journal import Journal
from labrys.control.run.steps.stop import Reason, Stop
from labrys.control.store.leaders import recorded_roster
from labrys.control.store.recorder import Recorder
from labrys.control.store.run_directory import RunDirectory


class Recording:
    """The history of one run while it grows."""

    def __init__(
        self,
        directory: RunDirectory,
        deployment: Deployment,
        journal: Journal,
        stop: Stop,
        watch: Callable[[Op], None],
    ) -> None:
        """`watch` gets every recorded operation."""
        self._path = path = directory.history
        self._stage = deployment.stage
        self._system = deployment.system
        self._nemesis = deployment.nemesis
        self._workload = deployment.scenario.workload
        self._promise = deployment.scenario.declared.promise
        self._journal = journal
        self._stop = stop
        self._watch = watch
        may_pack = deployment.scenario.spec.is_flat_out
        faults = partial(read_ledger, directory.ledger)
        self.recap = Recap(
            deployment.scenario, faults, roster=partial(recorded_roster, directory.path)
        )
        see = self.recap.see
        self._recorder = Recorder(path, is_prompt=False, may_pack=may_pack, see_line=see)
        self._capacity = (
            Capacity(deployment.scenario, path.parent, self._recorder.text_bytes, journal.say, stop)
            if self._stage.is_real
            else None
        )
        if self._capacity is not None:
            self._capacity.warn_before_start()
        limit_s = deployment.scenario.progress_within_s
        self.writes = WriteWatch(limit_s) if limit_s else None
        self.main_began_ns = 0
        self.failed_count = 0
        """The number of client operations that have not succeeded."""

    def record(self, op: Op) -> Op:
        """Append an operation to the history, and return it with its index.

        A client's operation may stay in memory until `flush`.
        """
        is_client = op.is_client
        is_write = is_client and not self._workload.has_no_effect(op)
        recorded = self._append(op, is_client=is_client, is_write=is_write)
        if (leader := self._system._observed_leader) is not None:
            leader.see(recorded, is_write=is_write)
        if self.writes is not None:
            self.writes.see(recorded, is_write=is_write)
        if is_client and op.type is not INVOKE:
            if is_write:
                self._stage.note_write(has_succeeded=op.type is OK)
            elif self._promise and self._promise.is_condition(op.f):
                self._stage.note_job(is_done=op.type is OK)
        return recorded

    def flush(self) -> None:
        """Pass the recorded operations to the kernel, so that they survive the death of labrys."""
        self._recorder.flush()
        if self._recorder.failure is not None and self._stop.detail(Reason.FULL_DISK) is None:
            why = str(self._recorder.failure.strerror)
            self._journal.say(f"recording failed: {why}; stopping the run")
            self._stop.request(Reason.FULL_DISK, why)

    def catch_up(self, op: Op) -> None:
        """Append an operation from before a snapshot. The system and the stage have seen it."""
        self._append(op, is_client=op.is_client, is_write=self.is_write(op))

    def catch_up_writes(self, op: Op) -> None:
        """Show such an operation to `writes`, at its turn among the steps of the generator."""
        if self.writes is not None:
            self.writes.see(op, is_write=self.is_write(op))

    def mark(self, value: Any, f: str = PHASE) -> None:
        """Append an operation of the nemesis, by default the beginning of a phase."""
        now_ns = self._stage.clock_ns()
        self.record(Op(type=OpType.INFO, process=NEMESIS, f=f, value=value, time=now_ns))

    def remark(self, remark: Remark) -> None:
        """Append a remark."""
        self.mark(remark.as_value(), LOG)

    def is_write(self, op: Op) -> bool:
        """Whether this is a client's operation that may change data."""
        return op.is_client and not self._workload.has_no_effect(op)

    def so_far(self) -> LongHistory:
        """Return the history as the clients saw it."""
        return self._recorder.recorded()

    def close(self) -> None:
        """Write the rest of the history. A full disk is an error of the run."""
        self.__dict__.pop("recap", None)  # The check needs the memory.
        rest = self._recorder.close()
        full = self._recorder.failure.strerror if self._recorder.failure else None
        if rest:
            self._journal.failures.append(
                f"{self._path}: {full}: the last {len(rest.splitlines())} operations "
                f"{_saved_elsewhere(rest, self._recorder.plain_path)}"
            )
        elif full:
            self._journal.failures.append(
                f"{self._path}: {full}: the run ended early; every recorded operation "
                "was saved once there was space again"
            )

    def _append(self, op: Op, *, is_client: bool, is_write: bool) -> Op:
        recorded = self._recorder.append(op)
        if self._recorder.failure is not None or (not is_client and self._stage.is_real):
            self.flush()
        if is_client:
            self.failed_count += op.type in (FAIL, INFO)
            self._nemesis.see(recorded, is_write=is_write)
        elif op.f == PHASE and op.value == MAIN:
            self.main_began_ns = op.time
        if self._capacity is not None:
            self._capacity.see(recorded)
        self._watch(recorded)
        return recorded


def _saved_elsewhere(rest: bytes, history: Path) -> str:
    """Save the end of the history where there may be disk space, and return where."""
    try:
        with tempfile.NamedTemporaryFile(
            prefix="labrys-history-", suffix=".jsonl", delete=False
        ) as file:
            file.write(rest)
    except OSError as error:
        return f"are lost: {error}"
    return f"are in {file.name}; free some disk space and append that file to {history.name}"
