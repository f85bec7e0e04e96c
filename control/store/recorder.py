"""Writes the history of a run."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec

from labrys.checkers.history import encode_op
from labrys.checkers.long.line_count import LineCount, remember
from labrys.checkers.long.long_history import LongHistory
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.responses.calls_file import line_of
from labrys.control.base.secrets.masking import Masker
from labrys.control.errors import MachineError
from labrys.control.store.files import originals
from labrys.control.store.files.history_files import HistoryFiles
from labrys.control.store.files.masked import masked_line, unmask_sent
from labrys.workloads.generator.core import MARKS

KEPT_BACK_MAX = 200
"""How many ops a recorder that is not prompt keeps in memory."""


class Recorder:
    """Appends ops to a history file, and passes each to the kernel at once.

    The calls that an op carries go to a second file beside it.

    After a failed write (a full disk) the run continues: the file is truncated to its last complete
    line, later ops are kept in memory, `failure` has the error, and `close` tries again to write
    them. So a history on disk never has a gap.

    The file is locked while it is open, which shows that the run is in progress; the kernel
    releases the lock however the run ends.

    With `prompt` false some ops stay in memory, up to `KEPT_BACK_MAX` or until `flush`. With
    `may_pack` both files are compressed once the history is long. `see_line` gets each line of
    the history before it is masked.
    """

    def __init__(
        self,
        path: Path,
        *,
        is_prompt: bool = True,
        may_pack: bool = False,
        see_line: Callable[[bytes], None] | None = None,
    ) -> None:
        """Create the file at `path`. Raises MachineError when that is impossible."""
        self._kept_back_max = 1 if is_prompt else KEPT_BACK_MAX
        self._path = path
        self._see_line = see_line
        self._count = 0
        self._line_count = LineCount()
        self._uncounted: list[bytes] = []
        self._masker = Masker(found=originals.found(path.parent))
        self._is_fault_pending = False
        self._unmasked: HistoryFiles | None = None
        """The same files with the real values, from the first line that masking changes."""
        self.failure: OSError | None = None
        """The first write that failed, if any."""
        try:
            self._stored = HistoryFiles(path, may_pack=may_pack)
        except OSError as error:
            raise MachineError(f"{path}: cannot create the history: {error.strerror}") from error

    def append(self, op: Op) -> Op:
        """Give `op` the next index, write it without its credentials, and return it with them."""
        indexed = msgspec.structs.replace(op, index=self._count)
        self._count += 1
        line = encode_op(indexed) + b"\n"
        calls = b"" if op._calls is None else line_of(indexed)
        masked, masked_calls = line, calls
        if op.process == NEMESIS or self._masker.may_change_line(line + calls):
            masked, masked_calls = self._masked(op, line, calls)
        if self._unmasked is not None:
            self._unmasked.add(line, calls)
        self._stored.add(masked, masked_calls)
        if self.failure is None and len(self._stored.unwritten) >= self._kept_back_max:
            self._flush()
        self._uncounted.append(line)
        if len(self._uncounted) >= KEPT_BACK_MAX:
            self._count_lines()
        if self._see_line is not None:
            self._see_line(line)
        return indexed

    def flush(self) -> None:
        """Write the ops in memory."""
        if self.failure is None and self._stored.unwritten:
            self._flush()

    def recorded(self) -> LongHistory:
        """Return what was recorded so far as the clients saw it, so that they can continue."""
        self.flush()
        return LongHistory(self._counted_path())

    def _counted_path(self) -> Path:
        """Return the unmasked history, whose readers then need not count its lines."""
        self._count_lines()
        remember(path := originals.original(self._path.parent, self._path), self._line_count)
        return path

    def _count_lines(self) -> None:
        self._line_count.add(b"".join(self._uncounted))
        self._uncounted.clear()

    def close(self) -> bytes:
        """Write the remaining lines; return those that still cannot be written."""
        self._see_line = None
        self._flush()
        self._stored.finish()
        with self._noting_failure():
            unmask_sent(self._path, self._masker)
        for files in filter(None, (self._unmasked, self._stored)):
            files.close()
        self._counted_path()
        return b"".join(self._stored.unwritten)

    def text_bytes(self) -> int:
        return self._stored.history.size_bytes

    @property
    def plain_path(self) -> Path:
        """The file at whose end the next lines belong."""
        return self._stored.history.plain_path

    def _masked(self, op: Op, line: bytes, calls: bytes) -> tuple[bytes, bytes]:
        """Mask the lines of an op. From the first change on, the real ones are kept too."""
        masked = masked_line(line, self._masker, is_sent=self._is_sent(op))
        masked_calls = calls and masked_line(calls, self._masker)
        is_changed = masked != line or masked_calls != calls
        if is_changed and self._unmasked is None and self.failure is None:
            with self._noting_failure():
                if place := originals.new_place(self._path):
                    self._unmasked = self._stored.copied_to(place)
        return masked, masked_calls

    def _is_sent(self, op: Op) -> bool:
        """Whether an op begins an operation or a fault, and so has the test's own data."""
        if op.process != NEMESIS or op.f in MARKS:
            return op.type is OpType.INVOKE
        self._is_fault_pending = not self._is_fault_pending  # the nemesis does one thing at a time
        return self._is_fault_pending

    def _flush(self) -> None:
        try:
            self._stored.flush()
            if self._unmasked is not None:
                self._unmasked.flush()
        except OSError as error:
            self.failure = self.failure or error

    @contextlib.contextmanager
    def _noting_failure(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            self.failure = self.failure or error
