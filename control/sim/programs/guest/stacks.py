"""Tells labrys what each thread and each task of asyncio waits for, and where."""

import gc
import sys
from collections.abc import Iterator
from types import FrameType
from typing import Any, Final

import greenlet

from labrys.control.sim.programs.guest import kernel, threads
from labrys.control.sim.programs.guest.endpoints import files
from labrys.control.sim.programs.guest.escapes import frames_from
from labrys.control.sim.programs.guest.sockets import Socket

_GUEST: Final = __file__.rpartition("/")[0]
_WORDS: Final = {
    **dict.fromkeys(("acquire", "__enter__", "_acquire_restore"), "waits for a lock"),
    **dict.fromkeys(("__call__", "_operate"), "waits for the disk"),
    **dict.fromkeys(("poll", "_select"), "waits in select"),
    **{"sleep": "sleeps", "_join_all": "waits in join", "look": "is stalled by a fault"},
}
"""By the function of the guest that the program has called."""

Told = tuple[str, str, int, int, list[tuple[str, str, int]]]
"""Name, what it does, the link of its socket or 0, the end of its wait or 0, and its calls."""


def stacks() -> Iterator[tuple[Any, list[FrameType]]]:
    """Yield each thread with its frames, the innermost first."""
    found = (each for each in gc.get_objects() if type(each) is threads.Thread and not each.dead)
    for thread in sorted(found, key=lambda each: each.ident):
        is_current = thread is greenlet.getcurrent()
        yield thread, list(frames_from(sys._getframe(1) if is_current else thread.gr_frame))


def is_of_program(frame: FrameType) -> bool:
    """Whether a real interpreter would have this frame too."""
    return not frame.f_code.co_filename.startswith((_GUEST, "<frozen runpy>"))


def tasks() -> list[tuple[str, str, list[FrameType]]]:
    """Return each task of asyncio: its name, what it does, and its frames."""
    kind = getattr(sys.modules.get("asyncio"), "Task", ())
    found = (each for each in gc.get_objects() if issubclass(type(each), kind) and not each.done())
    return sorted(map(_task, found), key=lambda each: (len(each[0]), each[0]))


def _describe() -> list[Told]:
    told = [_thread(thread, frames) for thread, frames in stacks()]
    return told + [(name, doing, 0, 0, _calls(frames)) for name, doing, frames in tasks()]


def _thread(thread: Any, frames: list[FrameType]) -> Told:
    own = [frame for frame in frames if is_of_program(frame)]
    called = frames[frames.index(own[0]) - 1] if own else None
    doing, link, until_ns = "is ready to run", 0, 0
    if called is not None and thread not in threads.ready:
        function, subject = called.f_code.co_name, called.f_locals.get("self")
        doing = _WORDS.get(function, f"waits in {function.lstrip('_')}")
        if isinstance(subject, threads.RLock) and subject.owner is not None:
            doing += f" that {name_of(subject.owner)} holds"
        elif isinstance(subject, Socket) and subject._file in files:
            link = files[subject._file].link or 0
        for due_ns, _, wait in threads.timers:
            if wait.thread is thread and not wait.is_over:
                until_ns = due_ns
    return name_of(thread.ident), doing, link, until_ns, _calls(own)


def name_of(ident: int) -> str:
    """Return the name of a thread."""
    known = getattr(sys.modules.get("threading"), "_active", {})
    return known[ident].name if ident in known else f"thread {ident}"


def _task(task: Any) -> tuple[str, str, list[FrameType]]:
    frames, awaited = [], task.get_coro()
    while (frame := getattr(awaited, "cr_frame", None)) is not None:
        frames.append(frame)
        awaited = awaited.cr_await
    doing = "is ready to run" if awaited is None else "awaits"
    return f"task {task.get_name()}", doing, frames[::-1]


def _calls(frames: list[FrameType]) -> list[tuple[str, str, int]]:
    return [(f.f_code.co_qualname, f.f_code.co_filename, f.f_lineno or 0) for f in frames]


kernel.questions["inspect"] = _describe
