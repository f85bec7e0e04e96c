"""Records the operations of your test's clients, as a history for `labrys check`.

    from labrys_record import Recorder

    with Recorder("history.jsonl") as history:
        client = history.client()              # one for each thread
        with client.op("write", 1, key="x"):
            database.put("x", 1)
        with client.op("read", key="x") as op:
            op.value = database.get("x")

An operation that returns normally is `ok`. After an exception it is `info`: its outcome is unknown.
`op.fail("conflict")` records that it certainly had no effect, and so do the exceptions in
`definite`. Exceptions are passed on to your test.

This module needs only Python: `labrys record` puts a copy of it into your project.
"""

import json
import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from types import TracebackType
from typing import Any

OBSERVERS = frozenset({"contains", "dequeue", "drain", "generate", "get", "pop", "read", "txn"})
"""Operations with a result: these are `ok` only after their value was set."""


class Recorder:
    """A history file with one line per event, written at once.

    Recorded events survive the end of the process; a line that was cut by a crash is ignored when
    reading. Several threads may use it, but only one process.
    """

    def __init__(
        self, path: str | os.PathLike[str], *, definite: tuple[type[BaseException], ...] = ()
    ) -> None:
        """Create the history file `path`.

        `definite` are exceptions after which an operation certainly had no effect, such as a
        conflict or a refused connection. Raises FileExistsError if the file exists, so that two
        histories are never mixed.
        """
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND | os.O_CLOEXEC
        self._fd = os.open(path, flags, 0o666)
        self._lock = threading.Lock()
        self._owner = os.getpid()
        self._begun_ns = time.monotonic_ns()
        self._index = 0
        self._size_bytes = 0
        self._processes = 0
        self._is_open = True
        self.definite = definite

    def __enter__(self) -> "Recorder":
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    def close(self) -> None:
        """Close the history; operations in progress stay without a completion."""
        with self._lock:
            if self._is_open:
                self._is_open = False
                os.close(self._fd)

    def client(self) -> "Client":
        """Return a client, which does one operation at a time."""
        return Client(self)

    def new_process(self) -> int:
        """Return a new process number."""
        with self._lock:
            self._processes += 1
            return self._processes - 1

    def write(self, event: dict[str, Any]) -> None:
        """Append an event with the current time. Raises OSError if the disk is full; then nothing
        is written."""
        if os.getpid() != self._owner:  # Two processes would use the same numbers.
            raise RuntimeError(
                f"this history belongs to process {self._owner}; other processes cannot record in "
                "it"
            )
        with self._lock:
            if not self._is_open:
                raise ValueError("the history is closed")
            stamp = {"index": self._index, "time": time.monotonic_ns() - self._begun_ns}
            text = json.dumps({**stamp, **event}, allow_nan=False, ensure_ascii=False)
            line = memoryview(f"{text}\n".encode())  # Raises ValueError for half a character.
            try:
                written = 0
                while written < len(line):
                    written += os.write(self._fd, line[written:])
            except OSError:
                os.ftruncate(self._fd, self._size_bytes)  # Remove a partly written line.
                raise
            self._size_bytes += len(line)
            self._index += 1


class Client:
    """Does one operation after the other, under a process number.

    After an unknown outcome it continues with a new number, because the database may still be busy
    with the old operation.
    """

    def __init__(self, history: Recorder) -> None:
        self._history = history
        self._process: int | None = None
        self._turn = threading.Lock()

    @contextmanager
    def op(self, f: str, value: Any = None, *, key: str | None = None) -> "Iterator[Operation]":
        """Record the operation in this block: its invocation at the beginning, its completion at
        the end.

        `f` and `value` are those of the model, e.g. "write" and 1, or "cas" and [1, 2]; `key` names
        the object if there are several. Raises RuntimeError while another operation of this client
        is in progress, and TypeError or ValueError for a value that JSON does not have.
        """
        if not isinstance(f, str) or not f:
            raise TypeError(f"the operation must have a name such as 'write', not {f!r}")
        if not self._turn.acquire(blocking=False):
            raise RuntimeError(
                "this client is busy: use one client per thread, from history.client()"
            )
        try:
            if self._process is None:
                self._process = self._history.new_process()
            about = {"process": self._process, "f": f, **({} if key is None else {"key": key})}
            self._history.write({"type": "invoke", **about, "value": value})
            operation = Operation(f, value)
            process, self._process = self._process, None  # The default, until the outcome is known.
            try:
                yield operation
            except BaseException as error:
                if operation.type == "ok":
                    is_definite = isinstance(error, self._history.definite)
                    operation.end("fail" if is_definite else "info", _told(error))
                raise
            finally:
                self._complete(about, operation)
                if operation.type != "info":
                    self._process = process
        finally:
            self._turn.release()

    def _complete(self, about: dict[str, Any], operation: "Operation") -> None:
        try:
            self._history.write({"type": operation.type, **about, **operation.outcome()})
        except (TypeError, ValueError) as problem:
            # The result cannot be recorded, so the outcome counts as unknown.
            operation.end("info", _told(problem))
            self._history.write({"type": operation.type, **about, **operation.outcome()})
            raise


class Operation:
    """An operation in progress."""

    def __init__(self, f: str, invoked: Any) -> None:
        self.type = "ok"
        self._f = f
        self._invoked = self._value = invoked
        self._is_told = f not in OBSERVERS
        self._error: list[str] = []

    @property
    def value(self) -> Any:
        """Its result, which your test sets; before that, the value of its invocation."""
        return self._value

    @value.setter
    def value(self, value: Any) -> None:
        self._value, self._is_told = value, True

    def fail(self, error: str = "failed") -> None:
        """Record that it certainly had no effect, and why."""
        self.end("fail", [error])

    def unknown(self, error: str = "unknown") -> None:
        """Record that its outcome is unknown, for instance after a timeout."""
        self.end("info", [error])

    def end(self, how: str, error: list[str]) -> None:
        """Set the outcome: `fail` or `info`."""
        self.type = how
        self._error = [str(part).encode(errors="backslashreplace").decode() for part in error]

    def outcome(self) -> dict[str, Any]:
        """Return value and error of the completion; raises ValueError if the value was not set."""
        if self.type != "ok":
            return {"value": self._invoked, "error": self._error}
        if not self._is_told:
            raise ValueError(
                f"the result of {self._f} is missing: set the operation's `value` attribute"
            )
        return {"value": self._value}


def _told(error: BaseException) -> list[str]:
    return [type(error).__name__, str(error)]
