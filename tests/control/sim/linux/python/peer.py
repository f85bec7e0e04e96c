"""The far end of a connection on another node, which a case uses as if it were at hand.

Within a node a guest may take a shortcut; between nodes everything passes through labrys.
"""

import pickle
import socket
import threading
from functools import partial

_PLACE = ("n2", 7000)


def pair():
    """Return the ends of a new connection to the other node."""
    far = _Far(socket.create_connection(_PLACE).makefile("rwb"))
    near = socket.create_connection((_PLACE[0], _receive(far.line)))
    _receive(far.line)
    return near, far


class _Far:
    def __init__(self, line):
        self.line = line

    def __getattr__(self, method):
        return partial(self._call, method)

    def _call(self, *call):
        _send(self.line, call)
        answer = _receive(self.line)
        if isinstance(answer, OSError):
            raise answer
        return answer


def serve():
    door = socket.create_server(("", _PLACE[1]))
    while True:
        threading.Thread(target=_obey, args=(door.accept()[0].makefile("rwb"),)).start()


def _obey(line):
    with socket.create_server(("", 0)) as door:
        _send(line, door.getsockname()[1])
        far = door.accept()[0]
    _send(line, "accepted")
    while line.peek(1):
        method, *args = _receive(line)
        try:
            _send(line, getattr(far, method)(*args))
        except OSError as error:
            _send(line, error)


def _send(line, value):
    data = pickle.dumps(value)
    line.write(len(data).to_bytes(4) + data)
    line.flush()


def _receive(line):
    return pickle.loads(line.read(int.from_bytes(line.read(4))))
