"""Threads as greenlets, of which one runs until it waits. Implements the module `_thread`.

asyncio keeps its running loop, and Python the hooks of asynchronous generators, in the operating
system's thread, of which there is only one here: both are saved at every change of greenlet.

A loop that polls, or sleeps for microseconds, would take many rounds for each simulated
millisecond. So a process has an allowance of polls in vain, which input and real waits renew. When
that is used up, a thread dozes instead: it loses its core for a moment, as it may on any machine,
and gets it back as soon as anything happens. Waits of a millisecond or more stay exact, because a
program may count them as ticks. The native kernel's `threads.c` has the same figures.
"""

import sys
from collections import deque
from collections.abc import Callable, Mapping
from heapq import heappop, heappush
from types import ModuleType
from typing import Any, Final, NoReturn
from weakref import WeakKeyDictionary

import greenlet

from labrys.control.sim.programs.guest import kernel
from labrys.control.sim.programs.guest.clock import facts

_hub = greenlet.getcurrent()
"""Continues when a thread has ended. One that waits lets the next one run by itself."""
ready: deque[greenlet.greenlet] = deque()
timers: list[tuple[int, int, "Wait"]] = []
_held: list[tuple[int, int, "Wait"]] = []
"""Timers that skipped time has passed, and that wait for their turn."""
_planned = 0
idents = 1

_POLLS_AT_FIRST: Final = 10_000
"""It is so large because a computation that polls between its steps looks like such a loop."""
_POLLS_FOR_NEWS: Final = 20
_POLLS_AFTER_DOZE: Final = 8
_POLLS_OF_SHORT_WAIT: Final = 5
_SHORT_NS: Final = 900_000
_DOZE_NS: Final = 5_000_000
_FAR_S: Final = 1e9
"""A timer of asyncio may be due after an infinite time."""
_polls_left = _POLLS_AT_FIRST
_dozing: list[tuple[int, int, "Wait"]] = []
"""The timers that these threads have asked for."""

PID = 100
"""Each incarnation sets its own. It is also the id that the kernel has for the main thread."""

_KEPT: Final = (
    *("error", "TIMEOUT_MAX", "_excepthook", "_ExceptHookArgs", "interrupt_main"),
    *("exit", "exit_thread"),
)
"""What stays of the real `_thread`."""


class Thread(greenlet.greenlet):
    ident = 1
    loop: Any = None
    """The running loop of asyncio, and below the hooks of generators, while it does not run."""
    hooks: tuple[Any, Any] = (None, None)
    sentinel: "Lock | None" = None
    """Held until the thread has ended."""


class Wait:
    """The current thread waits for something; see `pause`."""

    __slots__ = ("is_late", "is_over", "thread")

    def __init__(self) -> None:
        self.thread = greenlet.getcurrent()
        self.is_over = self.is_late = False

    def end(self, *, is_late: bool = False) -> None:
        """Let the thread continue."""
        if not self.is_over:
            self.is_over, self.is_late = True, is_late
            ready.append(self.thread)


def pause(wait: Wait, timeout_s: float | None = None) -> bool:
    """Let other threads run until `wait` is over; return False if the time was over before."""
    if timeout_s is not None:
        _plan(wait, max(0, int(timeout_s * 1e9)))
    me = wait.thread
    while not ready:
        _take_events()
    following = ready.popleft()
    if following is not me:
        _let_run(following, me)
    return not wait.is_late


def give_way() -> None:
    """Let the other threads run that can."""
    if ready:
        wait = Wait()
        wait.end()
        pause(wait)


def polled_in_vain() -> None:
    """Count a call that has found nothing and does not wait; after too many the thread dozes."""
    global _polls_left
    _polls_left -= 1
    if _polls_left < 0:
        pause(Wait(), 0)
        give_way()  # to the threads that have woken with it, and may have something for it


def awaits_files(timeout_s: float | None) -> None:
    """Renew the allowance of an event loop that really waits: it polls only when it has work."""
    global _polls_left
    if timeout_s is None or timeout_s * 1e9 >= _SHORT_NS:
        _polls_left = max(_polls_left, _POLLS_AT_FIRST)


def others_are_due() -> bool:
    """Whether another thread could run now."""
    if ready:
        return True
    while timers and timers[0][2].is_over:
        heappop(timers)
    return bool(timers) and timers[0][0] <= facts.mono_ns


def sleep(seconds: float) -> None:
    """Implements `time.sleep`."""
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    pause(Wait(), seconds)


def run(main: Callable[[], None]) -> NoReturn:
    """Run `main` as the main thread, and then all threads, for ever."""
    ready.append(Thread(main, _hub))
    while True:
        while not ready:
            _take_events()
        _let_run(ready.popleft(), _hub)


def _plan(wait: Wait, timeout_ns: int) -> None:
    global _planned, _polls_left
    _planned += 1
    timer = (facts.mono_ns + timeout_ns, _planned, wait)
    if timeout_ns >= _SHORT_NS:
        _polls_left += _POLLS_FOR_NEWS
    elif _polls_left >= 0:
        _polls_left -= _POLLS_OF_SHORT_WAIT
    else:
        _dozing.append(timer)
        timer = (facts.mono_ns + _DOZE_NS, _planned, wait)
    heappush(timers, timer)


def _take_events() -> None:
    """Talk to labrys, since all threads wait."""
    while timers and timers[0][2].is_over:
        heappop(timers)
    handle(kernel.exchange(timers[0][0] if timers else -1))
    while timers and timers[0][0] <= facts.mono_ns:
        heappop(timers)[2].end(is_late=True)


def _hold_timers(after_ns: int, until_ns: int) -> None:
    """Hold back the timers that are due in this period, and release all others."""
    pending = sorted(timer for timer in (*timers, *_held) if not timer[2].is_over)
    _held[:] = [timer for timer in pending if after_ns < timer[0] <= until_ns]
    timers[:] = [timer for timer in pending if not after_ns < timer[0] <= until_ns]


def _deadlines() -> list[int]:
    """Return when the timers are due, including those that an event loop of asyncio keeps."""
    found = []
    for due_ns, _, wait in (timer for timer in timers if not timer[2].is_over):
        loop = getattr(wait.thread, "loop", None)
        if wait.thread is greenlet.getcurrent() and "_asyncio" in sys.modules:
            loop = sys.modules["_asyncio"]._get_running_loop()
        handles = (each for each in getattr(loop, "_scheduled", ()) if not each.cancelled())
        found += [due_ns, *(int(each.when() * 1e9) for each in handles if each.when() < _FAR_S)]
    return found


kernel.handlers["hold_timers"] = _hold_timers
kernel.questions["timers"] = _deadlines


def hand_over() -> None:
    """Let labrys carry out the requests before another thread runs."""
    if ready:
        handle(kernel.exchange(0))


def handle(events: list[tuple[Any, ...]]) -> None:
    global _polls_left
    while _dozing:
        _polls_left = max(_polls_left, _POLLS_AFTER_DOZE)
        heappush(timers, _dozing.pop())
    for word, *args in events:
        if word != "tick":
            _polls_left += _POLLS_FOR_NEWS
        kernel.handlers[word](*args)


def _let_run(thread: Any, me: Any) -> None:
    """Let another thread run, with its own running loop and hooks."""
    if "_asyncio" in sys.modules:
        asyncio = sys.modules["_asyncio"]
        me.loop = asyncio._get_running_loop()
        me.hooks = sys.get_asyncgen_hooks()
        asyncio._set_running_loop(thread.loop)
        sys.set_asyncgen_hooks(*thread.hooks)
    thread.switch()


class Lock:
    """Implements `_thread.lock`."""

    def __init__(self) -> None:
        self._is_held = False
        self._waits: deque[Wait] = deque()

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if not self._is_held:
            self._is_held = True
            return True
        if not blocking:
            return False
        wait = Wait()
        self._waits.append(wait)
        return pause(wait, None if timeout < 0 else timeout)

    def release(self) -> None:
        if not self._is_held:
            raise RuntimeError("release unlocked lock")
        while self._waits:
            wait = self._waits.popleft()
            if not wait.is_over:
                wait.end()  # its thread holds the lock now
                return
        self._is_held = False

    def locked(self) -> bool:
        return self._is_held

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()

    def _at_fork_reinit(self) -> None:
        self._is_held = False
        self._waits.clear()


class RLock:
    """Implements `_thread.RLock`."""

    def __init__(self) -> None:
        self._lock = Lock()
        self.owner: int | None = None
        self._count = 0

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        me = get_ident()
        if self.owner == me:
            self._count += 1
            return True
        if self._lock.acquire(blocking, timeout):
            self.owner, self._count = me, 1
            return True
        return False

    def release(self) -> None:
        if self.owner != get_ident():
            raise RuntimeError("cannot release un-acquired lock")
        self._count -= 1
        if not self._count:
            self.owner = None
            self._lock.release()

    def locked(self) -> bool:
        return self._lock.locked()

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()

    # What threading.Condition uses.

    def _is_owned(self) -> bool:
        return self.owner == get_ident()

    def _recursion_count(self) -> int:
        return self._count if self._is_owned() else 0

    def _release_save(self) -> tuple[int, int | None]:
        state = self._count, self.owner
        self._count, self.owner = 0, None
        self._lock.release()
        return state

    def _acquire_restore(self, state: tuple[int, int | None]) -> None:
        self._lock.acquire()
        self._count, self.owner = state

    def _at_fork_reinit(self) -> None:
        self._lock._at_fork_reinit()
        self.owner, self._count = None, 0


class ThreadHandle:
    """Implements `_thread._ThreadHandle` of Python 3.13."""

    def __init__(self, ident: int | None = None) -> None:
        self.ident = ident
        self._runs = Lock()
        self._runs.acquire()

    def is_done(self) -> bool:
        """Whether the thread has ended."""
        return not self._runs.locked()

    def _set_done(self) -> None:
        if self._runs.locked():
            self._runs.release()

    def join(self, timeout: float | None = None) -> None:
        """Wait until the thread has ended."""
        if self._runs.acquire(timeout=-1 if timeout is None or timeout < 0 else timeout):
            self._runs.release()


class Local:
    """Implements `_thread._local`: each thread has attributes of its own."""

    __slots__ = ("__dict__", "__weakref__", "_arguments", "_by_thread")

    def __new__(cls, /, *args: Any, **more: Any) -> "Local":
        self = object.__new__(cls)
        object.__setattr__(self, "_arguments", (args, more))
        own = WeakKeyDictionary({greenlet.getcurrent(): object.__getattribute__(self, "__dict__")})
        object.__setattr__(self, "_by_thread", own)
        return self

    def __getattribute__(self, name: str) -> Any:
        _take_own(self)
        return object.__getattribute__(self, name)

    def __setattr__(self, name: str, value: Any) -> None:
        _take_own(self)
        object.__setattr__(self, name, value)

    def __delattr__(self, name: str) -> None:
        _take_own(self)
        object.__delattr__(self, name)


def _take_own(local: Local) -> None:
    """Let an object have the attributes of the current thread."""
    by_thread = object.__getattribute__(local, "_by_thread")
    thread = greenlet.getcurrent()
    is_new = thread not in by_thread
    object.__setattr__(local, "__dict__", by_thread.setdefault(thread, {}))
    if is_new:  # a subclass may have an __init__, which runs in each thread
        args, more = object.__getattribute__(local, "_arguments")
        type(local).__init__(local, *args, **more)


_handles: list[ThreadHandle] = []
"""The threads that the process waits for before it ends, since Python 3.13."""


def get_ident() -> int:
    """See `threading.get_ident`."""
    return getattr(greenlet.getcurrent(), "ident", 1)


def start_new_thread(
    function: Callable[..., object], args: tuple[Any, ...], kwargs: Mapping[str, Any] | None = None
) -> int:
    """See `_thread.start_new_thread`."""
    global idents

    def work() -> None:
        try:
            function(*args, **(kwargs or {}))
        except SystemExit:
            pass
        except BaseException:
            sys.excepthook(*sys.exc_info())
        finally:
            if thread.sentinel is not None and thread.sentinel.locked():
                thread.sentinel.release()

    idents += 1
    thread = Thread(work, _hub)
    thread.ident = idents
    ready.append(thread)
    return idents


def _start_joinable_thread(
    function: Callable[[], object], handle: ThreadHandle | None = None, daemon: bool = True
) -> ThreadHandle:
    handle = handle or ThreadHandle()

    def work() -> None:
        try:
            function()
        finally:
            handle._set_done()

    if not daemon:
        _handles.append(handle)
    handle.ident = start_new_thread(work, ())
    return handle


def _join_all() -> None:
    for handle in _handles:
        handle.join()


def _set_sentinel() -> Lock:
    """Return a lock that is released when the current thread ends: until Python 3.12."""
    lock = Lock()
    greenlet.getcurrent().sentinel = lock  # type: ignore[attr-defined]
    return lock


def install() -> None:
    """Replace `_thread`, also for the modules that are imported already."""
    import _thread as real

    fake: Any = ModuleType("_thread")
    for name in _KEPT:
        setattr(fake, name, getattr(real, name))
    fake.allocate_lock = fake.allocate = fake.LockType = fake.lock = Lock
    fake.RLock = RLock
    Lock.__module__ = RLock.__module__ = "_thread"  # Trio looks whether threading has real ones
    fake._local = Local
    fake.get_ident = get_ident
    fake.get_native_id = lambda: PID + get_ident() - 1
    fake.start_new_thread = fake.start_new = start_new_thread
    fake._set_sentinel = _set_sentinel
    fake.start_joinable_thread = _start_joinable_thread
    fake._ThreadHandle = fake._make_thread_handle = ThreadHandle
    fake._get_main_thread_ident = lambda: 1
    fake._shutdown = _join_all
    fake._is_main_interpreter = fake.daemon_threads_allowed = lambda: True
    fake.stack_size = lambda size=0: 0
    fake._count = lambda: 1
    # Since Python 3.14 ctypes imports it; programs need one on top of what is replaced here.
    sys.modules.pop("threading", None)
    sys.modules["_thread"] = fake
    sys.modules["_frozen_importlib"]._thread = fake  # type: ignore[attr-defined]  # locks modules
    for module in list(sys.modules.values()):
        for name in ("RLock", "allocate_lock", "get_ident"):
            if getattr(module, name, None) is getattr(real, name) and module is not real:
                setattr(module, name, getattr(fake, name))
    sys.modules["_queue"] = None  # type: ignore[assignment]  # has real locks; queue does without
