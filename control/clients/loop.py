"""The event loop on which the built-in clients run as greenlets, in the interpreter's thread.

A greenlet runs until it waits for a socket or for a time, and `Loop.turn` resumes it. A socket
stays registered between two waits, because it nearly always waits for the same event again.
"""

import errno
import math
import os
import select
import threading
import time
from contextlib import suppress
from typing import Final

from greenlet import getcurrent, greenlet

from labrys.control.systems.clients.operation import operation

_SELECT_FD_MAX: Final = 1023


class Loop:
    """Implements `sockets.Waits`. Other threads may only call `wake`."""

    def __init__(self) -> None:
        self._owner = getcurrent()
        self._epoll = select.epoll()
        self._wake_fd = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)
        self._epoll.register(self._wake_fd, select.POLLIN)
        self._closing = threading.Lock()
        self._registered: dict[int, int] = {}
        """The event that epoll watches, by socket."""
        self._waiters: dict[int, greenlet] = {}
        self._deadlines_s: dict[greenlet, float] = {}
        self._due_s = math.inf
        """No deadline is earlier than this."""
        self.slept_s = 0.0
        """The total time for which nothing was ready."""

    def wait_for(self, fd: int, event: int, timeout_s: float) -> None:
        if self._registered.get(fd) != event:
            if fd < 0:
                raise OSError(errno.EBADF, os.strerror(errno.EBADF))
            watch = self._epoll.modify if fd in self._registered else self._epoll.register
            watch(fd, event)
            self._registered[fd] = event
        self._waiters[fd] = getcurrent()
        try:
            if not self._suspend(timeout_s):
                raise TimeoutError("timed out")
        finally:
            del self._waiters[fd]

    def sleep(self, seconds: float) -> None:
        self._suspend(seconds)

    def forget(self, fd: int) -> None:
        if self._registered.pop(fd, None) is not None:
            with suppress(OSError):  # The kernel has removed a socket that is closed already.
                self._epoll.unregister(fd)

    def turn(self, timeout_s: float) -> None:
        """Resume the greenlets that can continue. If there are none, wait at most this long."""
        now_s = time.monotonic()  # Taken first, so that no response that was in time is missed.
        events = self._epoll.poll(0)
        if not events and (timeout_s := min(timeout_s, self._due_s - now_s)) > 0:
            events = self._await_events(timeout_s)
            self.slept_s += time.monotonic() - now_s
        # Looked up in advance: a greenlet may close one of these sockets and reuse its number.
        ready = []
        for fd, _ in events:
            if fd in self._waiters:
                ready.append(self._waiters[fd])
            elif fd == self._wake_fd:
                os.eventfd_read(fd)
            else:
                self.forget(fd)
        for waiter in ready:
            waiter.switch(True)
        if self._due_s <= now_s:
            for waiter in [each for each, due_s in self._deadlines_s.items() if due_s <= now_s]:
                waiter.switch(False)
            self._due_s = min(self._deadlines_s.values(), default=math.inf)

    def wake(self) -> None:
        """End the wait of the current or the next `turn`."""
        with self._closing:
            if not self._epoll.closed:
                os.eventfd_write(self._wake_fd, 1)

    def close(self) -> None:
        """Release the loop's files. No greenlet may be waiting."""
        with self._closing:
            self._registered.clear()
            self._epoll.close()
            os.close(self._wake_fd)

    def _suspend(self, timeout_s: float) -> bool:
        """Let the others run, and return whether the wait ended before its deadline."""
        waiter = getcurrent()
        self._deadlines_s[waiter] = deadline_s = time.monotonic() + timeout_s
        self._due_s = min(self._due_s, deadline_s)
        sent, operation.sent = operation.sent, None  # All greenlets share this thread-local value.
        try:
            return bool(self._owner.switch())
        finally:
            operation.sent = sent
            del self._deadlines_s[waiter]

    def _await_events(self, timeout_s: float) -> list[tuple[int, int]]:
        if self._epoll.fileno() > _SELECT_FD_MAX:
            return self._epoll.poll(timeout_s)
        # epoll would round the time up to a millisecond, which would distort the schedule.
        is_ready = select.select([self._epoll], [], [], timeout_s)[0]
        return self._epoll.poll(0) if is_ready else []
