"""Writes `progress.jsonl` for `labrys show` and the viewer."""

import fcntl
import math
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from labrys.checkers.history import PHASE, SETUP
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.run.stage import Stage
from labrys.control.store.files.progress import PROGRESS, Tally
from labrys.control.store.files.samples import append_sample

_INTERVAL_S: Final = 1.0


class ProgressLog:
    """Counts the operations of a run, and writes a line each second and at each new phase."""

    def __init__(self, run_dir: Path) -> None:
        self._path = run_dir / PROGRESS
        self._stage: Stage | None = None
        self._phase = SETUP
        self._counts = dict.fromkeys(OpType, 0)
        self._is_open = False
        self._due_ns = math.inf
        """In a simulation, the time after which an operation writes the next line."""
        self._stop_thread = ExitStack()

    @contextmanager
    def published(self) -> Iterator[None]:
        """Keep the file while the block runs. Outside it, nothing is written."""
        with ExitStack() as stack:
            with suppress(OSError):  # A run does not depend on it.
                fcntl.flock(stack.enter_context(self._path.open("wb")), fcntl.LOCK_EX)
                self._is_open = True
            try:
                yield
            finally:
                self._stop_thread.close()
                self._is_open = False
                with suppress(OSError):
                    self._path.unlink()

    def begin(self, stage: Stage) -> None:
        """Count from zero, on the clock of this stage."""
        self._stop_thread.close()
        self._stage, self._counts = stage, dict.fromkeys(OpType, 0)
        self.enter(SETUP)
        if self._is_open and stage.is_real:
            self._start_thread()
        elif self._is_open:  # A simulation may fork, so it must not have threads.
            self._due_ns = 0

    def see(self, op: Op) -> None:
        """Take a recorded operation."""
        if op.process != NEMESIS:
            self._counts[op.type] += 1
        elif op.f == PHASE:
            self.enter(str(op.value))
        if op.time > self._due_ns:
            self._due_ns = op.time + _INTERVAL_S * 1e9
            self._write()

    def enter(self, phase: str) -> None:
        """Note that a phase begins."""
        self._phase = phase
        self._write()

    def begin_check(self) -> None:
        """Note that the check begins. The checkers may fork, so the thread ends here."""
        self._stop_thread.close()
        self.enter("check")

    def _start_thread(self) -> None:
        ended = threading.Event()

        def keep_writing() -> None:
            while not ended.wait(_INTERVAL_S):
                self._write()

        thread = threading.Thread(target=keep_writing, name="progress", daemon=True)
        thread.start()
        self._stop_thread.callback(thread.join)
        self._stop_thread.callback(ended.set)

    def _write(self) -> None:
        if self._is_open and self._stage is not None:
            counts = (self._counts[each] for each in (OpType.OK, OpType.FAIL, OpType.INFO))
            append_sample(self._path, Tally(1, self._stage.clock_ns(), self._phase, *counts))
