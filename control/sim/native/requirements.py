"""What the native kernel needs from this machine, found out by trying it."""

import marshal
import platform
import re
import socket
import subprocess
from functools import cache
from typing import Final

from labrys.control.base.temporary import MEMORY
from labrys.control.errors import MachineError
from labrys.control.sim.native.build import MARSHAL_VERSION, Schedule, first_frame, kernel

_OLDEST_LINUX: Final = (5, 11)
"""The first with syscall user dispatch."""
_TIMEOUT_S: Final = 30.0
_CODE: Final = 42
_WISH: Final = {
    **dict.fromkeys(("mono_ns", "wall_ns", "random"), 1),
    **{"node": "n1", "host": "10.0.0.1", "hosts": {}, "home": "/", "data": ""},
    **{"environ": {}, "asks": False},
}


@cache
def obstacle() -> str | None:
    """Return why the native kernel cannot run on this machine, or None."""
    if platform.machine() != "x86_64":
        return f"it needs an x86-64 processor, not {platform.machine()}"
    release = platform.release()
    if tuple(map(int, re.findall(r"\d+", release)[:2])) < _OLDEST_LINUX:
        return f"it needs Linux {'.'.join(map(str, _OLDEST_LINUX))} or newer, not {release}"
    try:
        return _tried()
    except MachineError as error:
        return str(error)
    except PermissionError as error:
        return (
            f"it cannot be started: {error}; set XDG_CACHE_HOME to a folder from which you can run "
            "programs"
        )
    except OSError as error:
        return f"it cannot be built or started: {error}"


def _tried() -> str | None:
    """Let a shell exit on the kernel; return what went wrong."""
    told = first_frame(_WISH, ["/bin/sh", "-c", f"exit {_CODE}"], str(MEMORY), Schedule())
    ours, theirs = socket.socketpair()
    with ours, ours.makefile("rb") as frames:
        ours.settimeout(_TIMEOUT_S)
        with theirs:
            real = subprocess.Popen([kernel()], stdin=theirs.fileno(), stderr=subprocess.DEVNULL)
        try:
            while True:
                ours.sendall(len(told).to_bytes(4, "little") + told)
                if not (head := frames.read(5)):
                    break
                until_ns, requests = marshal.loads(frames.read(int.from_bytes(head[:4], "little")))
                for word, *args in requests:
                    if word == "exit":
                        return None if args == [_CODE] else f"a shell failed on it: {args[0]}"
                    if word == "unsupported":
                        return _refused(f"a program on it {args[0]}")
                told = marshal.dumps((until_ns, until_ns, []), MARSHAL_VERSION)
        except ConnectionError:
            pass  # the same as an end without a word
        finally:
            real.kill()
            real.wait()
    return _refused(f"it ended at once (status {real.returncode})")


def _refused(what: str) -> str:
    return f"{what}; a container or sandbox around labrys has to allow syscall user dispatch"
