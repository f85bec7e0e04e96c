"""What a simulated node is doing at one moment: its threads, and its connections."""

from collections.abc import Iterator, Sequence
from enum import StrEnum
from itertools import groupby
from typing import Final

import msgspec

from labrys.checkers.text import counted

_NAMES_MAX: Final = 4
"""Of threads with the same stack, so many are named."""


class Frame(msgspec.Struct, frozen=True, omit_defaults=True):
    """One call on a stack."""

    function: str
    file: str = ""
    """The source file; without a line, the program or library with the address in it."""
    line: int = 0
    is_library: bool = False
    """Whether it is in the standard library of its language."""

    @property
    def place(self) -> str:
        """FILE:LINE, as far as it is known."""
        return f"{self.file}:{self.line}" if self.line else self.file


class Wait(StrEnum):
    """What can end the wait of a thread."""

    OTHER = "other"
    """Input, or something that is not known."""
    ENDS_BY_ITSELF = "ends-by-itself"
    """The thread is ready to run, or its wait has a deadline."""
    FOR_THREAD = "for-thread"
    """Only another thread can end it, through a lock, a condition or the like."""


class Thread(msgspec.Struct, frozen=True, omit_defaults=True):
    """A thread, a goroutine, or a task of asyncio."""

    name: str
    doing: str
    """What it waits for, in words that continue its name."""
    frames: tuple[Frame, ...] = ()
    """The innermost first."""
    wait: Wait = Wait.OTHER


class Inspection(msgspec.Struct, frozen=True, omit_defaults=True):
    """A node. All texts come from the program: escape them before they are printed."""

    node: str
    state: str
    """In words that continue its name: `is running`, `is paused`, `is down`."""
    threads: tuple[Thread, ...] = ()
    connections: tuple[str, ...] = ()

    def lines(self, frames_max: int | None = None, *, is_brief: bool = False) -> Iterator[str]:
        """Yield it as text; threads that do the same at the same place stand together.

        If it `is_brief`, calls within the library are only counted.
        """
        yield f"{self.node} {self.state}"
        alike: dict[tuple[str, tuple[Frame, ...]], list[str]] = {}
        for thread in self.threads:
            alike.setdefault((thread.doing, thread.frames), []).append(thread.name)
        for (doing, frames), names in alike.items():
            yield f"  {_listed(names)}: {doing}"
            shown = frames[:frames_max]
            yield from (f"      {line}" for line in _calls(shown, is_brief=is_brief))
            if len(shown) < len(frames):
                yield f"      ... {counted(len(frames) - len(shown), 'more call')}"
        yield from (f"  {connection}" for connection in self.connections)


def _calls(frames: Sequence[Frame], *, is_brief: bool) -> Iterator[str]:
    own = {place for place, frame in enumerate(frames) if not (is_brief and frame.is_library)}
    shown = {*own, *(place - 1 for place in own)} or {0}  # with what the program has called
    for is_shown, places in groupby(range(len(frames)), shown.__contains__):
        if is_shown:
            yield from (f"{frames[at].function}  {frames[at].place}".rstrip() for at in places)
        else:
            yield f"... {counted(len([*places]), 'call')} in the library"


def _listed(names: Sequence[str]) -> str:
    more = f" and {len(names) - _NAMES_MAX} more" if len(names) > _NAMES_MAX else ""
    return ", ".join(names[:_NAMES_MAX]) + more
