"""What cases share. A case yields what it sees: nothing that differs between correct runs."""

import errno
import os
import select
import socket
import threading
import time

CASES = {}
HERE = "127.0.0.1"
MOMENT_S = 0.02
"""For a wait that is meant to run out."""
LONG_S = 25
"""For a wait that is not."""
_EVENTS = ("IN", "PRI", "OUT", "ERR", "HUP", "NVAL", "RDHUP")
_ALL_EVENTS = select.POLLIN | select.POLLPRI | select.POLLOUT | select.POLLRDHUP


def case(function):
    """Make a function a case. One with the arguments `near, far` gets the two ends of a TCP
    connection, and runs a second time with `far` on another node."""
    CASES[f"{function.__module__}.{function.__name__}"] = function
    return function


def word_for(error):
    return errno.errorcode.get(getattr(error, "errno", None), type(error).__name__)


def tried(function, *args, **more):
    """Return the result of a call, or the name of its error."""
    try:
        return function(*args, **more)
    except (OSError, ValueError, OverflowError, RuntimeError) as error:
        return word_for(error)


def error_of(function, *args, **more):
    """Return the name of the error of a call whose result may differ, or `ok`."""
    return tried(lambda: (function(*args, **more), "ok")[1])


def settle():
    """Wait until what was sent has arrived."""
    time.sleep(MOMENT_S)


def later(function, *args):
    """Call a function in a moment, in another thread; return that thread."""
    thread = threading.Timer(MOMENT_S, function, args)
    thread.daemon = True
    thread.start()
    return thread


def named(events):
    return "+".join(name for name in _EVENTS if events & getattr(select, f"POLL{name}"))


def events(file):
    """Return what `poll` says of a file now."""
    poll = select.poll()
    poll.register(file, _ALL_EVENTS)
    return "".join(named(found) for _, found in poll.poll(0))


def listener(host=HERE):
    return socket.create_server((host, 0))


def pair():
    with listener() as door:
        return socket.create_connection(door.getsockname()), door.accept()[0]


def bound(kind=socket.SOCK_STREAM, host=HERE):
    end = socket.socket(type=kind)
    end.bind((host, 0))
    return end


def fill(write):
    """Write without blocking until there is no room; return how many bytes were taken."""
    size = 0
    while isinstance(taken := tried(write, bytes(1 << 16)), int):
        size += taken
        if size > 32 << 20:
            raise OverflowError("it never fills up")
    assert taken == "EAGAIN", taken
    return size


def opened(content=b"", name="file", flags=os.O_RDWR):
    """Make a file, and open it."""
    with open(name, "wb") as file:
        file.write(content)
    return os.open(name, flags)


def content(name="file"):
    with open(name, "rb") as file:
        return file.read()
