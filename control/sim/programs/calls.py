"""How the program of the clients gets the calls of labrys and answers them, on either guest."""

import os
import struct
import sys
import time
from collections.abc import Callable
from typing import Any, Final, NoReturn

_GUEST: Final[Any] = sys.modules.get("labrys.control.sim.programs.guest.kernel")
"""None on the native kernel, which has a device for this."""
_DEVICE: Final = "/dev/labrys"
_HEAD: Final = struct.Struct("qq")
"""The number of a call, and the size of its bytes."""
_device = -1


def serve(take: Callable[[int, bytes], None]) -> NoReturn:
    """Pass each call to `take`, which must not wait."""
    global _device
    if _GUEST is not None:
        _GUEST.handlers["call"] = take
        while True:
            time.sleep(1e6)
    with open(_DEVICE, "rb") as calls:
        _device = calls.fileno()
        while True:
            call, size = _HEAD.unpack(calls.read(_HEAD.size))
            take(call, calls.read(size))


def answer(call: int, told: bytes) -> None:
    """Send the answer to a call; with a negative number, a call to labrys."""
    if _GUEST is None:
        os.writev(_device, [struct.pack("q", call), told])
    else:
        _GUEST.requests.append(("answer", call, told))
