"""Notes which files the code of a system reads, and what it does to its nodes.

A system is code, and may take its program from anywhere. Only the interpreter sees all of that, so
this uses its audit hook.
"""

import os
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any

_listening: list[set[str]] = []
_action_listeners: list[Callable[..., None]] = []


@contextmanager
def files_read(into: set[str]) -> Iterator[None]:
    """Add the absolute paths that any thread tries to open for reading during this block."""
    _install()
    _listening.append(found := set[str]())
    try:
        yield
    finally:
        _listening[:] = [each for each in _listening if each is not found]
        into |= found


@contextmanager
def actions_noted(listener: Callable[..., None]) -> Iterator[None]:
    """Pass the calls of `note_action` from any thread to `listener` during this block."""
    _action_listeners.append(listener)
    try:
        yield
    finally:
        _action_listeners.remove(listener)


def note_action(node: str, kind: str, words: Iterable[str]) -> None:
    """Note an upload, a script or a start for a bug report; see `store.files.transcript`.

    The kinds `probe` and `probed` enclose a health check, which the report leaves out.
    """
    for listener in _action_listeners[-1:]:
        listener(node, kind, words)


@cache
def _install() -> None:
    sys.addaudithook(_note)  # it cannot be removed


def _note(event: str, args: tuple[Any, ...]) -> None:
    if _listening and event == "open":
        path, _, flags = args
        if not isinstance(path, int) and flags & os.O_ACCMODE == os.O_RDONLY:
            for found in _listening:
                found.add(os.path.abspath(os.fsdecode(path)))
