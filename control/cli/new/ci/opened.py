"""Records the files that a process and all its descendants open or execute.

Only Linux sees all of them: a test has programs in any language, in two simulators, and some live
for only a millisecond. A seccomp filter makes each `open` and `execve` wait until a thread of this
process has read its path; see seccomp_unotify(2). That needs Linux 5.5, but no privileges, and
other programs on the machine are not recorded. The filter cannot be removed, so the work is forked.
"""

import ctypes
import errno
import fcntl
import filecmp
import os
import re
import select
import socket
import struct
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import Event, Thread
from typing import Final, NamedTuple, TypeVar

from labrys.control.base.forking import Died, forked_map
from labrys.control.errors import MachineError

_R = TypeVar("_R")


class _Calls(NamedTuple):
    """The system call numbers of a processor."""

    seccomp: int
    execve: int
    open: tuple[int, ...]
    """Newer processors have only `openat`."""
    with_folder: tuple[int, ...]
    """`openat`, `openat2` and `execveat`, whose path follows a file descriptor."""


_CALLS: Final = {
    "x86_64": _Calls(317, 59, (2,), (257, 437, 322)),
    "aarch64": _Calls(277, 221, (), (56, 437, 281)),
}
_LINUX_MIN: Final = (5, 5)
_PR_SET_NO_NEW_PRIVS, _SET_MODE_FILTER, _NEW_LISTENER = 38, 1, 8
_LOAD, _JUMP_IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_ALLOW, _NOTIFY = 0x7FFF0000, 0x7FC00000
_RECEIVE, _SEND, _CONTINUE = 0xC0502100, 0xC0182101, 1
_REQUEST: Final = struct.Struct("QI4xi12xQQ32x")
"""The id, the thread, the system call and its first two arguments."""
_RESPONSE: Final = struct.Struct("Q12xI")
_AT_FDCWD: Final = -100
_PATH_BYTES_MAX: Final = 4096
_POLL_MS: Final = 50
_TOOLS: Final = ("cc", "git")
"""labrys runs these itself, and every CI runner has them. Their files are not recorded."""


def watch(work: Callable[[], _R], into: set[Path], within_s: float) -> _R:
    """Return `work()`, computed by a forked process, and add the real paths of its files to `into`.

    Raises what `work` raises, and MachineError if it cannot be watched, dies or takes too long.
    """
    ours, theirs = socket.socketpair()
    stop = Event()

    def watched(_: None) -> _R:
        try:
            listener = _install_filter()
        except OSError as error:
            raise MachineError(f"cannot watch which files it opens: {error.strerror}") from error
        socket.send_fds(theirs, [b"\0"], [listener])
        os.close(listener)
        return work()

    recorder = Thread(target=_Recorder(into).serve, args=(ours, stop, within_s), daemon=True)
    with ours, theirs:
        recorder.start()
        try:
            results = [*forked_map(watched, [None], jobs=1, stop=stop)]
        finally:
            stop.set()
            theirs.shutdown(socket.SHUT_WR)
            recorder.join()
    if not results:
        raise MachineError(f"it did not end within {within_s:g} s")
    if isinstance(result := results[0], Died):
        raise MachineError(f"it ended with {result}")
    return result


def _install_filter() -> int:
    """Return the file descriptor that receives the calls of this process. Raises OSError."""
    machine = os.uname()
    release = tuple(map(int, re.findall(r"\d+", machine.release)[:2]))
    if sys.platform != "linux" or release < _LINUX_MIN or machine.machine not in _CALLS:
        raise OSError(errno.ENOSYS, "that needs Linux 5.5 on x86-64 or ARM64")
    calls = _CALLS[machine.machine]
    rules = [(_LOAD, 0, 0, 0)]
    for number in (calls.execve, *calls.open, *calls.with_folder):
        rules += [(_JUMP_IF_EQUAL, 0, 1, number), (_RETURN, 0, 0, _NOTIFY)]
    rules.append((_RETURN, 0, 0, _ALLOW))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    program = struct.pack("HP", len(rules), ctypes.addressof(code))
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(*map(ctypes.c_ulong, (_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)))
    numbers = map(ctypes.c_long, (calls.seccomp, _SET_MODE_FILTER, _NEW_LISTENER))
    if (listener := int(libc.syscall(*numbers, program))) < 0:
        raise OSError(ctypes.get_errno(), f"seccomp: {os.strerror(ctypes.get_errno())}")
    return listener


class _Recorder:
    """Notes the file of each call that the filter reports, and lets the call continue."""

    def __init__(self, files: set[Path]) -> None:
        self._files = files
        self._is_tool: dict[int, bool] = {}
        """By thread id: whether it belongs to one of the tools, or to a child of a tool."""

    def serve(self, channel: socket.socket, stop: Event, within_s: float) -> None:
        """Receive the listener and serve it until `stop` is set, which happens after `within_s`."""
        until_s = time.monotonic() + within_s
        for listener in socket.recv_fds(channel, 1, 1)[1]:
            poll = select.poll()
            poll.register(listener, select.POLLIN)
            try:
                while not stop.is_set() and time.monotonic() < until_s:
                    for _, events in poll.poll(_POLL_MS):
                        if not events & select.POLLIN:
                            return  # All watched processes have ended.
                        self._answer(listener)
                stop.set()
                # Until the processes are killed, closing the listener would make their calls fail.
                channel.recv(1)
            finally:
                os.close(listener)

    def _answer(self, listener: int) -> None:
        with suppress(OSError):  # The caller was killed meanwhile.
            fcntl.ioctl(listener, _RECEIVE, request := bytearray(_REQUEST.size))
            identifier, thread, call, first, second = _REQUEST.unpack(request)
            with suppress(OSError, OverflowError):  # The file does not exist, or the call is wrong.
                if not self._belongs_to_tool(thread):
                    self._note(thread, call, first, second)
            fcntl.ioctl(listener, _SEND, _RESPONSE.pack(identifier, _CONTINUE))

    def _note(self, thread: int, call: int, first: int, second: int) -> None:
        process, calls = f"/proc/{thread}", _CALLS[os.uname().machine]
        folder, address = _AT_FDCWD, first
        if call in calls.with_folder:
            folder, address = ctypes.c_int(first).value, second
        with open(f"{process}/mem", "rb", buffering=0) as memory:
            name = os.pread(memory.fileno(), _PATH_BYTES_MAX, address).partition(b"\0")[0]
        path = os.fsdecode(name)
        if call == calls.execve and os.path.basename(path) in _TOOLS:
            self._is_tool[thread] = True
            return
        start = "root" if path[:1] == "/" else "cwd" if folder == _AT_FDCWD else f"fd/{folder}"
        opened = os.open(f"{process}/{start}/{path}", os.O_PATH)
        try:
            real = os.readlink(f"/proc/self/fd/{opened}")
            # A node has its own mounts, so the same path may be another file here.
            if os.path.isfile(real) and filecmp.cmp(real, f"/proc/self/fd/{opened}"):
                self._files.add(Path(real))
        finally:
            os.close(opened)

    def _belongs_to_tool(self, thread: int) -> bool:
        if thread not in self._is_tool:
            status = Path(f"/proc/{thread}/status").read_bytes()
            relatives = map(int, re.findall(rb"^(?:Tgid|PPid):\s+(\d+)", status, re.MULTILINE))
            self._is_tool[thread] = any(map(self._is_tool.get, relatives))
        return self._is_tool[thread]
