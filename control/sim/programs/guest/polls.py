"""Waiting for many simulated files at once. Implements the module `select`."""

import errno
import select as real
import sys
from collections.abc import Iterable
from types import ModuleType
from typing import Any, Final, Self

from labrys.control.sim.programs.guest.clock import facts
from labrys.control.sim.programs.guest.endpoints import Endpoint, fail, files
from labrys.control.sim.programs.guest.escapes import refuse
from labrys.control.sim.programs.guest.threads import (
    Wait,
    awaits_files,
    give_way,
    pause,
    polled_in_vain,
)

_ALWAYS: Final = real.EPOLLERR | real.EPOLLHUP
_AT_ONCE_MAX: Final = 50
"""After so many polls without a wait some time passes: otherwise a loop that polls until a time
comes would never end."""
_POLL_S: Final = 500e-6

_polls = 0
"""The number of polls since the last wait."""


def _number(file: Any) -> int:
    number: int = file if isinstance(file, int) else file.fileno()
    return number


class Epoll:
    """Implements `select.epoll`."""

    watches_open_files = True
    """On Linux, as opposed to their numbers."""

    def __init__(self, sizehint: int = -1, flags: int = 0) -> None:
        self.closed = False
        self._asked: dict[int, int] = {}
        """The events that it waits for, by file."""
        self._hot: dict[int, None] = {}
        """The files that may have something to report."""
        self._spent: set[int] = set()
        """Those that have reported their one shot."""
        self._waits: list[Wait] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def fileno(self) -> int:
        """See `select.epoll`, as for all methods without a leading underscore, up to `poll`."""
        return 999

    def close(self) -> None:
        self.closed = True
        for number in list(self._asked):
            self.forget(number, files.get(number))

    def register(self, file: Any, events: int = real.EPOLLIN | real.EPOLLOUT) -> None:
        number = _number(file)
        if number < 0:
            raise ValueError(f"file descriptor cannot be a negative integer ({number})")
        if number not in files:
            refuse("waits for a real file, e.g. for standard input")()
        if number in self._asked:
            fail(errno.EEXIST)
        files[number].polls[self, number] = None
        self._asked[number] = events
        self.look_at(number)

    def modify(self, file: Any, events: int) -> None:
        number = _number(file)
        if number not in self._asked:
            fail(errno.ENOENT)
        self._asked[number] = events
        self._spent.discard(number)
        self.look_at(number)

    def unregister(self, file: Any) -> None:
        number = _number(file)
        if number not in self._asked:
            fail(errno.ENOENT)
        self.forget(number, files.get(number))

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        global _polls
        found = self._found(maxevents)
        if found or timeout == 0:
            if not found:
                polled_in_vain()
            _polls += 1
            if _polls > _AT_ONCE_MAX:
                _polls = 0
                pause(Wait(), _POLL_S)
            else:
                give_way()
            return found or self._found(maxevents)
        _polls = 0
        timeout = None if timeout is None or timeout < 0 else timeout
        awaits_files(timeout)
        return self._wait_for_some(timeout, maxevents)

    def look_at(self, number: int) -> None:
        """Look whether a file has something to report."""
        self._hot[number] = None
        for wait in self._waits:
            wait.end()

    def forget(self, number: int, end: Endpoint | None) -> None:
        """Wait no longer for a file, which may be closed already."""
        if self._asked.pop(number, None) is not None and end is not None:
            end.polls.pop((self, number), None)
        self._hot.pop(number, None)
        self._spent.discard(number)

    def _wait_for_some(self, timeout: float | None, most: int) -> list[tuple[int, int]]:
        until_ns = None if timeout is None else facts.mono_ns + timeout * 1e9
        while True:
            self._waits.append(wait := Wait())
            is_in_time = pause(wait, None if until_ns is None else (until_ns - facts.mono_ns) / 1e9)
            self._waits.remove(wait)
            found = self._found(most)
            if found or not is_in_time:
                return found

    def _found(self, most: int) -> list[tuple[int, int]]:
        """Return what there is to report; those files come last the next time."""
        found: list[tuple[int, int]] = []
        for number in list(self._hot):
            if len(found) == most:
                break
            del self._hot[number]
            end, asked = files.get(number), self._asked.get(number)
            if end is None or asked is None or number in self._spent:
                continue
            if events := end.events() & (asked | _ALWAYS):
                found.append((number, events))
                if asked & real.EPOLLONESHOT:
                    self._spent.add(number)
                elif not asked & real.EPOLLET:
                    self._hot[number] = None
        return found


class Poll(Epoll):
    """Implements `select.poll`, whose events have the same numbers.

    Unlike `epoll` it still knows a file that was closed.
    """

    watches_open_files = False

    def __init__(self) -> None:
        super().__init__()
        self._closed: set[int] = set()

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> list[tuple[int, int]]:
        """See `select.poll`."""
        return super().poll(None if timeout is None or timeout < 0 else timeout / 1e3)

    def register(self, file: Any, events: int = real.POLLIN | real.POLLOUT) -> None:
        """See `select.poll`."""
        if _number(file) in self._asked:
            self.modify(file, events)
        else:
            super().register(file, events)

    def unregister(self, file: Any) -> None:
        """See `select.poll`."""
        number = _number(file)
        if number not in self._asked and number not in self._closed:
            raise KeyError(number)
        self.forget(number, files.get(number))
        self._closed.discard(number)

    def forget(self, number: int, end: Endpoint | None) -> None:
        super().forget(number, end)
        self._closed.add(number)


def _select(
    readers: Iterable[Any], writers: Iterable[Any], others: object, timeout: float | None = None
) -> tuple[list[Any], list[Any], list[Any]]:
    readers, writers = list(readers), list(writers)
    asked: dict[int, int] = {}
    for those, event in ((readers, real.EPOLLIN), (writers, real.EPOLLOUT)):
        for each in those:
            asked[_number(each)] = asked.get(_number(each), 0) | event
    poll = Epoll()
    poll.watches_open_files = False
    for number, events in asked.items():
        poll.register(number, events)
    found = dict(poll.poll(timeout))
    poll.close()

    def ready(those: list[Any], events: int) -> list[Any]:
        return [each for each in those if found.get(_number(each), 0) & events]

    return ready(readers, real.EPOLLIN | _ALWAYS), ready(writers, real.EPOLLOUT | _ALWAYS), []


def install() -> None:
    """Replace `select`."""
    fake: Any = ModuleType("select")
    for name, value in vars(real).items():
        if name.isupper() or name == "error":
            setattr(fake, name, value)
    fake.epoll, fake.poll, fake.select = Epoll, Poll, _select
    sys.modules["select"] = fake
