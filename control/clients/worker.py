"""Workers: each carries out one op at a time, with a client or with the nemesis.

Real ones are threads, or greenlets of a `LoopCrew`; the simulation has another `Crew`.

A worker survives any error of a client or the nemesis, which becomes the completion of the op. Only
if an op never returns is the worker lost; the interpreter then creates a new one. An exception in
labrys's own code is also reported, so that the run ends as an error.
"""

import json
import queue
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any, Final, Protocol

import msgspec

from labrys.checkers.op import Op, OpType
from labrys.checkers.responses.calls import Call
from labrys.checkers.run.errors import ANSWERS, BAD_COMPLETION
from labrys.control.base.own_errors.watch import report_if_own
from labrys.control.base.transcript.traffic import current_process
from labrys.control.systems.user_code.own_file import in_words
from labrys.workloads.client import (
    REFUSALS,
    Client,
    DefiniteError,
    IndefiniteError,
    UnavailableError,
    completion_of_error,
)

REFUSED_PAUSE_S: Final = 0.1
"""How long a worker waits after a node was unavailable. The op, which had no effect, ends after it.
"""

FAILED_MAX: Final = 5
"""After this many ops in a row that failed, but not because of the data, a client is replaced."""

ABOUT_DATA: Final = ANSWERS | REFUSALS


# Not queue.SimpleQueue: in CPython 3.11 its get() with a timeout can wait for ever, when an item
# was taken by get_nowait() before and the thread is scheduled late.
Outbox = queue.Queue


class Worker(Protocol):
    """Carries out one op at a time until it is told to end."""

    def give(self, op: Op) -> None:
        """Start an op; the crew gets the answer."""

    def end(self) -> None:
        """Let the worker end after its current op."""

    def give_up(self) -> None:
        """The same, when nobody waits for the op any more: it may be cut short."""

    @property
    def is_alive(self) -> bool:
        """Whether it has not ended."""


class Crew(Protocol):
    """A worker pool, and the queue of its answers."""

    def worker(self, name: str, carry_out: "CarryOut") -> Worker:
        """Create a worker."""

    def take(self) -> "Answer | None":
        """Return an available answer, or None."""

    def wait(self, seconds: float) -> "Answer | None":
        """Return the next answer, or None after a timeout."""

    def dismiss(self, workers: Sequence[Worker], seconds: float) -> None:
        """Wait for the end of workers that were told to end, at most this long for all together."""


class _TakesAnswers(Protocol):
    def put(self, answer: "Answer", /) -> None: ...


class ThreadWorker:
    """A worker in a thread."""

    def __init__(self, name: str, carry_out: "CarryOut", outbox: _TakesAnswers):
        self._inbox: queue.SimpleQueue[Op | None] = queue.SimpleQueue()
        self._carry_out = carry_out
        self._outbox = outbox
        # A daemon: a stuck client must not keep the program from ending.
        self.thread = threading.Thread(target=self._work, name=name, daemon=True)
        self.thread.start()

    def give(self, op: Op) -> None:
        self._inbox.put(op)

    def end(self) -> None:
        self._inbox.put(None)

    def give_up(self) -> None:
        """Close the client from outside: a transaction would keep its locks until it ends."""
        self.end()
        threading.Thread(target=self._carry_out.close, name="labrys-closes", daemon=True).start()

    @property
    def is_alive(self) -> bool:
        return self.thread.is_alive()

    def _work(self) -> None:
        while (op := self._inbox.get()) is not None:
            self._outbox.put((self, self._carry_out(op)))
        self._carry_out.close()


class ThreadCrew:
    """Workers in threads."""

    def __init__(self) -> None:
        self._outbox: Outbox[Answer] = Outbox()

    def worker(self, name: str, carry_out: "CarryOut") -> ThreadWorker:
        return ThreadWorker(name, carry_out, self._outbox)

    def take(self) -> "Answer | None":
        try:
            return self._outbox.get_nowait()
        except queue.Empty:
            return None

    def wait(self, seconds: float) -> "Answer | None":
        try:
            return self._outbox.get(timeout=seconds)
        except queue.Empty:
            return None

    def dismiss(self, workers: Sequence[Worker], seconds: float) -> None:
        join(workers, seconds)


def join(workers: Sequence[Worker], seconds: float) -> None:
    """Wait for the workers that are threads, at most this long for all together."""
    until = time.monotonic() + seconds
    for worker in workers:
        if isinstance(worker, ThreadWorker):
            worker.thread.join(timeout=max(until - time.monotonic(), 0.0))


class CarryOut(Protocol):
    """Carries out ops and never raises."""

    def __call__(self, op: Op) -> tuple[Op, str | None]:
        """Return the completion, and the error of the nemesis if there was one."""

    def close(self) -> None:
        """Close the client, if there is one; from any thread. Never raises."""


Answer = tuple[Worker, tuple[Op, str | None]]


class ByClient(CarryOut):
    """Carries out ops with a client, which it opens, closes and replaces."""

    def __init__(
        self,
        make: Callable[[], Client],
        is_read: Callable[[Op], bool],
        sleep: Callable[[float], None] = time.sleep,
    ):
        self._make = make
        self.is_read = is_read
        self._sleep = sleep
        self._client: Client | None = None
        self._process: int | str | None = None
        self._failed = 0
        """How many ops in a row failed, but not because of the data."""
        self._is_abandoned = False

    def __call__(self, op: Op) -> tuple[Op, str | None]:
        if op.process != self._process:
            self.close()  # the database may still be busy with the old process
            self._process = op.process
        only_reads = self.is_read(op)
        current_process.set(op.process)
        try:
            if self._client is None:
                self._client = _opened(self._make)
            if self._is_abandoned:
                raise DefiniteError("abandoned")
            completion = _checked(op, self._client.invoke(op), only_reads)
        except Exception as error:  # a client may raise anything; no error may end the worker
            report_if_own(error)
            if isinstance(error, UnavailableError):
                self._sleep(REFUSED_PAUSE_S)
            if self._needs_new_client(error):
                self.close()
            return completion_of_error(op, error, only_reads=only_reads), None
        finally:
            current_process.set(None)
        self._failed = 0
        return completion, None

    def abandon(self) -> tuple[Call, ...] | None:
        """Return the recorded calls of an op that is past its deadline, and allow no more."""
        self._is_abandoned = True
        client = self._client
        return () if client is None else getattr(client, "_abandon", lambda: None)()

    def _needs_new_client(self, error: Exception) -> bool:
        """Whether the connection may be dead, or may still bring the answer to this op, which would
        be taken for the next one's."""
        if isinstance(error, UnavailableError):
            return not error.reconnects
        if not isinstance(error, DefiniteError) or isinstance(error.__cause__, IndefiniteError):
            return True
        self._failed = 0 if error.code in ABOUT_DATA else self._failed + 1
        return self._failed >= FAILED_MAX

    def close(self) -> None:
        self._failed = 0
        client, self._client = self._client, None
        if client is not None:
            _close_quietly(client)


def _close_quietly(client: Client) -> None:
    try:
        client.close()
    except Exception:
        # close() promises not to raise. If it does, nothing is lost: the history has the outcome of
        # every op.
        return


def _opened(make: Callable[[], Client]) -> Client:
    """Return a new client that is open. Raises UnavailableError: nothing was sent."""
    client = None
    try:
        client = make()
        client.open()
    except Exception as error:
        if client is not None:
            _close_quietly(client)
        if isinstance(error, DefiniteError):
            raise UnavailableError(error.code, error.message) from error
        raise UnavailableError("open-failed", f"{type(error).__name__}: {error}") from error
    return client


def _checked(op: Op, completion: Op, only_reads: bool) -> Op:
    """Return `completion` if it is one of `op`; raises if not."""
    if not isinstance(completion, Op):
        raise IndefiniteError(BAD_COMPLETION, f"the client answered with {completion!r:.200}")
    problem = not_json(completion.value) or not_json(completion.error)
    if problem:
        raise IndefiniteError(BAD_COMPLETION, f"the client answered with {problem}")
    kind = completion.type
    if kind is OpType.INVOKE or (completion.process, completion.f) != (op.process, op.f):
        raise IndefiniteError(BAD_COMPLETION, f"the client answered {op} with {completion}")
    if kind is OpType.INFO and only_reads:
        return msgspec.structs.replace(completion, type=OpType.FAIL)
    return completion


def not_json(value: Any) -> str | None:
    """Return why the value cannot be in a history, or None.

    Bytes and NaN would be changed by JSON, and a correct database would look wrong. Half a
    surrogate pair cannot be written at all.
    """
    if value is None or isinstance(value, bool) or (isinstance(value, str) and value.isascii()):
        return None
    if type(value) is int and -(2**63) <= value < 2**63:
        return None
    if type(value) is list and all(type(each) is int and abs(each) < 2**63 for each in value):
        return None
    try:
        json.dumps(value, allow_nan=False)
        msgspec.json.encode(value)
    except (TypeError, ValueError, OverflowError, RecursionError) as error:
        return f"{value!r:.200}, which is not a JSON value: {error}"
    return None


class ByNemesis(CarryOut):
    """Carries out ops with the nemesis. Their type is always `info`."""

    def __init__(self, nemesis: Callable[[Op], Op]):
        self._nemesis = nemesis

    def __call__(self, op: Op) -> tuple[Op, str | None]:
        try:
            done = self._nemesis(op)
        except Exception as error:  # the run continues; the caller gets the error in the summary
            failed = msgspec.structs.replace(op, error=[type(error).__name__, str(error)])
            return failed, f"{op.f}: {in_words(error)}"
        return msgspec.structs.replace(done, type=OpType.INFO), None

    def close(self) -> None:
        """Nothing to close: the caller owns the nemesis."""
