"""The evidence for a loss in a power failure: the file operations, and the missing flush."""

from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath
from typing import Final

from labrys.checkers.run.facts.losses import FileLoss, PowerLoss
from labrys.checkers.text import counted
from labrys.control.report.bug_report.case import Case
from labrys.control.report.bug_report.markup import code, fenced, names, seconds
from labrys.control.report.bug_report.selection import Fault, events_of
from labrys.control.store.files.transcript import FileOperation

_LOSSES_MAX: Final = 3
_FILES_MAX: Final = 8
_STRACE: Final = (
    "strace -f -y -o trace.txt -e 'trace=/^(open|p?write|send|rename|unlink|f.*sync)' -p PID"
)


def power_failures(case: Case) -> Iterator[str]:
    """Yield what the power failures of a case did to the files, as Markdown."""
    faults = {fault.planned.id: fault for fault in case.faults}
    events = events_of(case.finding)
    since_ns = min((each.invoke.time for each in case.operations if each.call in events), default=0)
    losses = [loss for loss in case.losses if loss.fault in faults]
    later = [loss for loss in losses if since_ns and faults[loss.fault].applied.time >= since_ns]
    for loss in later[:_LOSSES_MAX] or losses[-_LOSSES_MAX:]:
        yield from _of_loss(case, loss, faults[loss.fault])
    if any(not faults[loss.fault].planned.plan.get("lie") for loss in losses):
        yield "### Checking this without a power failure"
        yield (
            "Killing the process does not have this effect, because the kernel keeps unflushed "
            "data. Instead, trace the server while you send the requests before the power failure, "
            "and look for the flush between the change of the file and the response:"
        )
        yield fenced(_STRACE, "sh")
        yield (
            "To see the consequence, kill the server, change the files as described above, and "
            "continue with the steps. To restore an earlier file, copy it before the request. "
            "Generated file names may differ."
        )


def _of_loss(case: Case, loss: PowerLoss, fault: Fault) -> Iterator[str]:
    yield f"### The power failure of {names([loss.node])} at {seconds(fault.applied.time)}"
    recorded = (
        each.operations
        for each in case.transcript.power_failures
        if each.node == loss.node and fault.planned.time <= each.at_ns <= fault.applied.time
    )
    files = loss.files[:_FILES_MAX]
    if operations := next(recorded, ()):
        yield (
            "These were the last writes, renames and flushes (`fsync` or an equivalent). A `!` "
            "marks the files that lost changes."
        )
        yield fenced(
            "\n".join(
                [*_recorded(operations, loss), f"  {seconds(fault.applied.time):>9}  power failure"]
            )
        )
    else:
        yield "A comparison of the files shows that these operations had not been flushed:"
        yield fenced("\n".join(map(_inferred, files)))
    if fault.planned.plan.get("lie"):
        yield "The disk ignored flushes in this test, so no flush could have prevented the loss."
    elif any(each.planned.kind == "disk" for each in case.faults):
        yield "The disk was faulty too, so the program may have asked for a flush that failed."
    yield "The failure had these effects, of which some may be harmless:"
    advice = "" if fault.planned.plan.get("lie") else " Missing flush: {}."
    lines = [f"- {code(file.in_words())}.{advice.format(_missing_flush(file))}" for file in files]
    if more := len(loss.files) + loss.more - len(files):
        lines.append(f"- {counted(more, 'other file')} also lost changes.")
    yield "\n".join(lines)


def _recorded(operations: Sequence[FileOperation], loss: PowerLoss) -> Iterator[str]:
    lost = {file.file for file in loss.files}
    for each in operations:
        text = f"{each.verb} {each.path or 'a file that was later removed'}"
        if each.verb == "respond":
            text = "send a response to a client"
        elif each.verb == "rename":
            text += f" to {each.final_path}"
        mark = "!" if each.final_path in lost else " "
        yield "  ..." if each.verb == "gap" else f"{mark} {seconds(each.at_ns):>9}  {text}"


def _inferred(loss: FileLoss) -> str:
    if loss.name:
        return f"rename {loss.name} to {loss.file}"
    verbs = {"gone": "create", "older": "replace", "back": "remove", "longer": "truncate"}
    return f"{verbs.get(loss.what, 'write')} {loss.file}"


def _missing_flush(loss: FileLoss) -> str:
    if loss.what in ("gone", "older", "back"):
        change = "rename" if loss.name else "change"
        return (
            f"`fsync` of the directory {code(PurePosixPath(loss.file).parent)} after the {change}"
        )
    return "`fsync` of this file after its last change"
