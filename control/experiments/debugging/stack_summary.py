"""Arranges the stacks that `--until` prints so that the user's own code comes first.

The file `stacks.txt` and the JSON output keep every frame in its true order.
"""

import re
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from labrys.checkers.logs.frames import Owner, owner_of
from labrys.control.store.files.inspection import Frame, Inspection, Thread

_LIBRARY_FRAMES_MAX: Final = 3
"""The number of frames to show for a thread that runs none of the user's code."""
_SIMULATOR: Final = re.compile(r"(^|/)control/sim/")


def own_code_first(nodes: Iterable[Inspection], suspect: str | None) -> list[Inspection]:
    """Sort the nodes, their threads and their frames. The node `suspect` comes first."""

    def rank(node: Inspection) -> tuple[bool, Owner]:
        return node.node != suspect, min(map(_best_owner, node.threads), default=Owner.LANGUAGE)

    return [
        replace(node, threads=tuple(map(_arranged, sorted(node.threads, key=_rank))))
        for node in sorted(nodes, key=rank)
    ]


def _rank(thread: Thread) -> tuple[Owner, int, int]:
    """Prefer threads that are deep in the user's code, since idle threads rarely are."""
    own = [at for at, frame in enumerate(thread.frames) if _owner(frame) is Owner.PROGRAM]
    return _best_owner(thread), -len(own), own[0] if own else 0


def _arranged(thread: Thread) -> Thread:
    """Move the most relevant frames to the front, and mark the rest as library frames."""
    best = _best_owner(thread)
    if best is Owner.LANGUAGE:
        return replace(thread, frames=tuple(replace(f, is_library=True) for f in thread.frames))
    shown = [at for at, frame in enumerate(thread.frames) if _owner(frame) is best]
    if best is Owner.LIBRARY:
        del shown[_LIBRARY_FRAMES_MAX:]
    rest = (replace(f, is_library=True) for at, f in enumerate(thread.frames) if at not in shown)
    doing = thread.doing
    called = thread.frames[shown[0] - 1] if shown[0] > 0 else None
    # A function of libc would only repeat the system call that `doing` names.
    if called is not None and called.line and not called.file.endswith((".c", ".h", ".S")):
        doing += f" (inside {called.function})"
    return Thread(thread.name, doing, (*(thread.frames[at] for at in shown), *rest))


def _best_owner(thread: Thread) -> Owner:
    return min(map(_owner, thread.frames), default=Owner.LANGUAGE)


def _owner(frame: Frame) -> Owner:
    if frame.is_library or _SIMULATOR.search(frame.file):
        return Owner.LANGUAGE
    # Without debug information, the program cannot be told apart from a third-party library.
    return owner_of(frame.file, frame.function) if frame.line else Owner.LIBRARY
