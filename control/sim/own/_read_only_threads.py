"""Gives some threads of the clients' program a read-only view of this machine.

A user's fault shares a process with the clients, because it may share their state. Clients on the
Python guest may write to the user's files, but a read-only fault must not. All simulated threads
are one real thread, so the process changes its mount namespace and its capabilities whenever
another of them begins to run. The native kernel needs none of this: its view is always read-only.
"""

import ctypes
import os
import stat
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, Final

from labrys.control.errors import ClusterError
from labrys.control.sim.own._read_only import FILE_CAPABILITIES, call_libc, make_read_only

_CLONE_NEWNS: Final = 0x20000
_CAPABILITIES_VERSION: Final = 0x20080522
_ESCAPES: Final = "labrys.control.sim.own.guest.escapes"
"""The guest has loaded this module without its parent packages."""
_OWN_MOUNTS: Final = "/proc/self/ns/mnt"


class ReadOnlyThreads:
    """Switches between the usual view and the read-only one."""

    def __init__(self, users: str, is_confined: Callable[[], bool]) -> None:
        """`users` is where the user's folder is mounted, in the folder of the run. Only the rest of
        that folder stays writable for a thread that `is_confined`. Raises OSError."""
        self._users, self._folder = users, os.path.dirname(users)
        self._is_confined = is_confined
        self._is_read_only = False
        self._header = (ctypes.c_uint32 * 2)(_CAPABILITIES_VERSION, 0)
        self._all = (ctypes.c_uint32 * 6)()  # two words each: effective, permitted, inheritable
        call_libc("capget", self._header, self._all)
        self._few = (ctypes.c_uint32 * 6)(*self._all)
        self._few[0], self._few[3] = self._all[0] & FILE_CAPABILITIES, 0
        self._usual = os.open(_OWN_MOUNTS, os.O_RDONLY)
        try:
            call_libc("unshare", _CLONE_NEWNS)
            make_read_only(self._folder, is_sealed=True)
            self._read_only = os.open(_OWN_MOUNTS, os.O_RDONLY)
        finally:
            _enter(self._usual)
        sys.modules["greenlet"].settrace(self._on_switch)

    def confine_this_thread(self) -> None:
        """Begin a call of a fault. Raises ClusterError if an open folder leads around the view.

        An open file, such as a log, leads only to itself, and the user has chosen to write to it.
        """
        self.choose()
        for name in self._open_folders():
            raise ClusterError(f"the system file keeps {name} open, so the fault could change it")

    def _on_switch(self, _event: str, threads: tuple[Any, Any]) -> None:
        if threads[1].parent is not None:  # The scheduler runs no code of the user.
            try:
                self.choose()
            except OSError as error:  # greenlet would go on without this function
                print(f"cannot change the view of this machine's files: {error}", flush=True)
                os.abort()

    def choose(self) -> None:
        """Give the current thread its view. Raises OSError."""
        if (is_confined := self._is_confined()) == self._is_read_only:
            return
        call_libc("capset", self._header, self._all)
        _enter(self._read_only if is_confined else self._usual)
        if is_confined:
            call_libc("capset", self._header, self._few)
        self._is_read_only = is_confined
        sys.modules[_ESCAPES]._set_dispensable(is_confined)

    def _open_folders(self) -> Iterator[str]:
        """Yield the open folders outside the run."""
        for number in sorted(os.listdir("/proc/self/fd")):
            link = f"/proc/self/fd/{number}"
            with suppress(OSError):  # The descriptor of the listing itself is closed by now.
                facts, path = os.stat(link), os.readlink(link)
                is_in_run = path.startswith(self._folder) and not path.startswith(self._users)
                if stat.S_ISDIR(facts.st_mode) and facts.st_nlink and not is_in_run:
                    yield os.path.basename(path)


def _enter(mounts: int) -> None:
    """Enter a mount namespace, and stay in the working directory, which Linux would reset."""
    folder = "/"
    with suppress(FileNotFoundError):
        folder = os.getcwd()
    call_libc("setns", mounts, _CLONE_NEWNS)
    with suppress(OSError):
        os.chdir(folder)
