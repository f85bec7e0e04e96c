"""What the threads of a real node would wait for, in the state of a simulated one."""

import traceback
from collections.abc import Iterator
from types import FrameType
from typing import TYPE_CHECKING

from labrys.checkers.text import counted
from labrys.control.sim.base_machine import Hold
from labrys.control.store.files.inspection import Frame, Thread

if TYPE_CHECKING:
    from labrys.control.sim.raftkv.process import Process


def threads_of(process: "Process") -> Iterator[Thread]:
    """Yield them. Between two events no call of the engine is on a stack."""
    if process.engine is None:
        return
    if (calls := process.machine.violated_at) is not None:
        frames = [_frame(frame, line) for frame, line in traceback.walk_tb(calls)]
        yield Thread("this call", "has broken the invariant", tuple(reversed(frames)))
    raft = process.engine.raft
    what = "the disk" if Hold.DISK in process.holds else "an event"
    yield Thread(
        "event loop",
        f"waits for {what}; {raft.role} in term {raft.term}, leader: {raft.leader}, committed "
        f"{raft.commit} of {raft.log.last_index} entries, "
        f"{counted(len(process.exchanges), 'request')} unanswered",
    )
    if (writer := process.writer) is not None:
        jobs = len(writer.under_way) + len(writer.waiting)
        doing = f"waits for the disk, with {counted(jobs, 'job')}" if jobs else "waits for a job"
        yield Thread("log writer", doing)
    if process.asides:
        yield Thread("snapshots", "waits for the disk")


def connections_of(process: "Process") -> Iterator[str]:
    """Yield its links in words."""
    for link in process.links.outgoing():
        stuck = f": {counted(len(link.unsent), 'message')} not delivered" if link.unsent else ""
        yield f"connection to {link.target.name}{stuck}"
    yield from (f"connection from {link.source.name}" for link in process.links.incoming())


def _frame(frame: FrameType, line: int) -> Frame:
    module = frame.f_globals["__name__"].removeprefix("labrys.")
    return Frame(frame.f_code.co_qualname, f"{module.replace('.', '/')}.py", line)
