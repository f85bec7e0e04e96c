"""Work in forked processes, which inherit the function and its data without a copy.

Each worker has a pipe of its own and one item at a time. So the parent knows what a dead worker was
doing, and can kill any of them at any moment: they share no queue and no lock.

Signals are for the parent to act on. A child only counts them, and ends when its parent does.
"""

import gc
import os
import signal
import sys
import time
import traceback
import warnings
from collections.abc import Callable, Collection, Generator, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from threading import Event
from typing import TYPE_CHECKING, Any, Final, Generic, NoReturn, TypeAlias, TypeVar

import msgspec

from labrys.control.base.host.cores import usable_cores
from labrys.control.base.interruption import Interruption
from labrys.control.errors import InternalError, MachineError

if TYPE_CHECKING:
    from multiprocessing.connection import Connection

# What only forked work needs is imported where it is used: it would slow the check of a small file.

_A = TypeVar("_A")
_R = TypeVar("_R")
PipeEnd: TypeAlias = "Connection[Any, Any]"

_POLL_S: Final = 0.1
_GONE_WITHIN_S: Final = 1.0
"""How long to wait for killed processes; one that hangs in the kernel may never end."""
_CHUNKS_PER_CORE: Final = 8
_SIGNALS: Final = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
_PR_SET_PDEATHSIG: Final = 1

_shares_cores = False
"""Whether this process is one of several workers."""


class Died(msgspec.Struct, Generic[_A], frozen=True):
    """The result for an item whose process ended without an answer."""

    item: _A
    exit_code: int
    """Negative: ended by that signal."""

    def __str__(self) -> str:
        """Say how it ended."""
        if self.exit_code >= 0:
            return f"exit code {self.exit_code}"
        names = {each.value: each.name for each in signal.Signals}
        return f"signal {names.get(-self.exit_code, -self.exit_code)}"


def forked_map(
    work: Callable[[_A], _R],
    items: Iterable[_A],
    *,
    jobs: int,
    ordered: bool = True,
    stop: Event | None = None,
) -> Generator[_R | Died[_A], None, None]:
    """Yield `work(item)` for each item, computed by up to `jobs` forked processes.

    Results come in the order of the items or, unless `ordered`, as they end. An exception of `work`
    is raised in the place of its result. A worker that dies yields `Died` and is replaced. Setting
    `stop` or closing the iterator kills the workers, with all processes that they started.
    """
    with closing(Pool(work, jobs)) as pool:
        yield from pool.map(items, ordered=ordered, stop=stop)


def spread(function: Callable[[int], _R], count: int) -> Iterator[_R]:
    """Yield `function(0)`, `function(1)`, ... in order, computed on all cores at once.

    Closing the iterator stops the remaining calls. Raises MemoryError if the kernel kills one of
    the processes, and MachineError if one dies in another way.
    """
    cores = min(usable_cores(), count)
    if cores < 2 or _shares_cores:
        yield from map(function, range(count))
        return
    size = max(1, count // (_CHUNKS_PER_CORE * cores))
    chunks = (range(start, min(start + size, count)) for start in range(0, count, size))
    with closing(forked_map(lambda chunk: [*map(function, chunk)], chunks, jobs=cores)) as results:
        for result in results:
            if isinstance(result, Died):
                error = MemoryError if result.exit_code == -signal.SIGKILL else MachineError
                raise error(f"a checker process died: {result}")
            yield from result


def apart(work: Callable[[], _R]) -> _R:
    """Return `work()`, computed by a forked process, so that its memory is free afterwards.

    Raises MemoryError if that process dies: C code may crash when it gets no more memory.
    """
    (result,) = forked_map(lambda _: work(), [None], jobs=1)
    if isinstance(result, Died):
        raise MemoryError(f"the machine has too little memory for this history ({result})")
    return result


@contextmanager
def forking() -> Iterator[None]:
    """Let this block fork without Python's warning that the child may wait for ever.

    Children of labrys use nothing of other threads, so they wait for none of their locks.
    """
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
        yield


def end_with_parent(number: signal.Signals) -> None:
    """Have this process get a signal when its parent ends, for whatever reason.

    Only Linux can do that. Elsewhere a worker ends when it finds its pipe closed.
    """
    with suppress(AttributeError):  # the C library has no prctl
        prctl(_PR_SET_PDEATHSIG, number)


# ---- workers -------------------------------------------------------------------------------------


class Pool(Generic[_A, _R]):
    """Workers for one map after the other. Each is forked when there is an item for it."""

    def __init__(self, work: Callable[[_A], _R], jobs: int, *, on_own_cores: bool = False) -> None:
        """With `on_own_cores` each worker and its children have one to themselves: a simulated
        program stays on a single core, and two of them should not choose the same one."""
        assert jobs > 0, f"{jobs} workers can do nothing"
        self._work = work
        self._jobs = jobs
        self._on_own_cores = on_own_cores and jobs > 1 and hasattr(os, "sched_setaffinity")
        self._workers: dict[int, Child] = {}
        """By their slots, from 0 to `jobs` - 1."""

    def map(
        self, items: Iterable[_A], *, ordered: bool = True, stop: Event | None = None
    ) -> Generator[_R | Died[_A], None, None]:
        """See `forked_map`; idle workers stay."""
        to_do = enumerate(items)
        busy: dict[Child, tuple[int, _A]] = {}
        answers: dict[int, _R | Died[_A] | Raised] = {}
        """By their turns to be yielded."""
        turn = 0
        try:
            while stop is None or not stop.is_set():
                if turn in answers:
                    answer = answers.pop(turn)
                    turn += 1
                    yield answer.again() if isinstance(answer, Raised) else answer
                    continue
                free = [slot for slot in range(self._jobs) if self._workers.get(slot) not in busy]
                # A worker that is still alive may hold something useful, such as a snapshot.
                free.sort(key=lambda at: at not in self._workers or self._workers[at].has_ended())
                for slot, (place, item) in zip(free, to_do, strict=False):
                    busy[self._hand_out(slot, item)] = place, item
                if not busy:
                    return
                for worker in ready_children(busy, _POLL_S):
                    place, item = busy.pop(worker)
                    answers[place if ordered else turn + len(answers)] = worker.answer(item)
        finally:
            for worker in busy:
                worker.kill()

    def close(self) -> None:
        """Kill all workers."""
        for worker in self._workers.values():
            worker.kill()

    def _hand_out(self, slot: int, item: _A) -> "Child":
        if slot in self._workers and self._workers[slot].has_ended():
            self._workers.pop(slot).join()
        if slot not in self._workers:
            self._workers[slot] = Child(partial(self._serve, slot))
        with suppress(ConnectionError):  # it has just died, which its answer will say
            self._workers[slot].pipe.send(item)
        return self._workers[slot]

    def _serve(self, slot: int, pipe: PipeEnd, interruption: Interruption) -> NoReturn:
        import pickle

        global _shares_cores
        gc.freeze()  # or each full collection would search all that the parent has imported
        _shares_cores |= self._jobs > 1
        if self._on_own_cores:
            cores = sorted(os.sched_getaffinity(0))
            os.sched_setaffinity(0, {cores[slot % len(cores)]})
        while True:
            item = pipe.recv()
            try:
                answer = pickle.dumps(self._work(item))
            except SystemExit:
                raise
            except BaseException as error:
                answer = pickle.dumps(Raised(error))
            flush()
            pipe.send_bytes(answer)


class Raised:
    """An exception on its way to the parent."""

    def __init__(self, error: BaseException) -> None:
        import pickle

        self._traceback = "".join(traceback.format_exception(error))
        try:
            self._error: BaseException = pickle.loads(pickle.dumps(error))
        except Exception:
            self._error = InternalError(f"{type(error).__name__}: {error}")

    def again(self) -> NoReturn:
        raise self._error from ChildProcessError(self._traceback)


# ---- one child -----------------------------------------------------------------------------------


class Child:
    """A forked process, and a pipe to it."""

    def __init__(
        self,
        run: Callable[[PipeEnd, Interruption], None],
        *,
        when_orphaned: signal.Signals = signal.SIGKILL,
    ) -> None:
        """Let it call `run` with the other end of the pipe and the count of its own signals."""
        from multiprocessing import Pipe

        import labrys.control.base.temporary  # noqa: F401 - child and parent need the same names

        self.pipe, theirs = Pipe()
        self._exit_code: int | None = None
        parent = os.getpid()
        flush()
        # A signal before the child installs its handlers would run a copy of the parent's handlers.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)
        try:
            with forking():
                self._pid = os.fork()
            if self._pid == 0:
                with Interruption().installed() as interruption, _then_exit():
                    self.pipe.close()
                    end_with_parent(when_orphaned)
                    if os.getppid() != parent:  # It was killed before that.
                        sys.exit(1)
                    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
                    run(theirs, interruption)
        finally:
            theirs.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def answer(self, item: object) -> Any:
        """Wait for what it sends next; `Died` with this item if it ends instead."""
        while not ready_children([self], _POLL_S):
            pass
        with suppress(EOFError, OSError):
            if self.pipe.poll():
                return self.pipe.recv()
        return Died(item, self.join())

    def has_ended(self) -> bool:
        self._reap(os.WNOHANG)
        return self._exit_code is not None

    def interrupt(self) -> None:
        if not self.has_ended():
            os.kill(self._pid, signal.SIGINT)

    def kill(self) -> None:
        """End it at once, with all processes that it started."""
        if not self.has_ended():
            kill_tree(self._pid)
        self.join()

    def join(self) -> int:
        """Wait for its end, remove the temporary folders that it left, and return its exit code."""
        from labrys.control.base.temporary import is_any_in_use, remove_left_folders

        self._reap(0)
        assert self._exit_code is not None, "it has ended"
        if not self.pipe.closed:
            self.pipe.close()
            _wait_while(lambda: is_any_in_use(self._pid))  # its descendants end only after it
            remove_left_folders(only_own=True)
        return self._exit_code

    def _reap(self, options: int) -> None:
        if self._exit_code is not None:
            return
        try:
            pid, status = os.waitpid(self._pid, options)
        except ChildProcessError:  # With an ignored SIGCHLD the kernel keeps no exit code.
            pid, status = self._pid, 0
        if pid:
            self._exit_code = os.waitstatus_to_exitcode(status)


def ready_children(children: Collection[Child], seconds: float) -> list[Child]:
    """Return the children that have sent something or have ended; none after `seconds`."""
    from multiprocessing.connection import wait

    readable = wait([child.pipe for child in children], seconds)
    # The pipe of a dead child stays open for as long as a process lives that it forked.
    return [child for child in children if child.pipe in readable or child.has_ended()]


@contextmanager
def _then_exit() -> Iterator[None]:
    """End this child with the block: it must never return into the code of its parent."""
    code = 1
    try:
        yield
        code = 0
    except SystemExit as done:
        code = done.code % 256 if isinstance(done.code, int) else int(done.code is not None)
    except (EOFError, ConnectionError):
        pass  # The parent has ended.
    except BaseException:
        traceback.print_exc()
    finally:
        flush()
        os._exit(code)


def kill_tree(pid: int) -> None:
    """Kill a process and its descendants, also those in other groups and sessions."""
    tree = [pid]
    try:
        for each in tree:
            with suppress(ProcessLookupError, PermissionError):
                os.kill(each, signal.SIGSTOP)  # so that it starts no more of them
            tree += children(each)
    finally:
        for each in reversed(tree):
            with suppress(ProcessLookupError, PermissionError):
                os.kill(each, signal.SIGKILL)
    # Until they are gone they hold the locks of their temporary folders.
    _wait_while(lambda: any(map(_is_running, tree[1:])))


def _wait_while(is_there: Callable[[], bool]) -> None:
    until_s = time.monotonic() + _GONE_WITHIN_S
    while is_there() and time.monotonic() < until_s:
        time.sleep(0.002)


def _is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[0] != b"Z"
    except OSError:
        return False


def children(pid: int) -> list[int]:
    found: list[int] = []
    with suppress(OSError):  # it has ended
        if os.readlink("/proc/self") != str(os.getpid()):
            return []  # This /proc has the numbers of another PID namespace.
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):
                found += map(int, (thread / "children").read_text().split())
    return found


def prctl(option: int, value: int) -> None:
    import ctypes  # Imported here, because it takes long.

    if ctypes.CDLL(None, use_errno=True).prctl(option, *map(ctypes.c_ulong, (value, 0, 0, 0))):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def flush() -> None:
    """Empty the buffers that a fork would duplicate, and a kill would lose."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):  # closed or full, which whoever prints next is told
            stream.flush()
