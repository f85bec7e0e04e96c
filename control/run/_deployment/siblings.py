"""Lets a branch start another branch of its snapshot, once its own nodes are gone.

Only the process that holds the snapshot can fork one. So the branch asks that process, and then
calls an object in its sibling through a pipe.
"""

from collections.abc import Callable
from typing import Any

from labrys.control.forking import _Pipe

Serve = Callable[[object], None]
"""In a sibling: lets the branch call the methods of an object, until it needs it no more."""


class Sibling:
    """The branch's end of the pipe."""

    def __init__(self, pipe: _Pipe) -> None:
        self._pipe = pipe

    def begin(self) -> bool:
        """Ask for a new sibling, and return whether it has started."""
        self._pipe.send(None)
        return bool(self._pipe.recv())

    def call(self, method: str, argument: object) -> Any:
        """Call a method of the sibling's object. If the sibling dies, this process is killed."""
        self._pipe.send((method, argument))
        return self._pipe.recv()

    def end(self) -> None:
        """Wait for the sibling to remove its nodes. A branch that ends first counts as dead."""
        self._pipe.send(None)
        self._pipe.recv()


def serve(pipe: _Pipe, served: object) -> None:
    """Be the other end of the pipe; see `Serve`."""
    pipe.send(True)
    while (request := pipe.recv()) is not None:
        method, argument = request
        pipe.send(getattr(served, method)(argument))
