"""The numbered steps of a bug report: requests and faults in the order of their start."""

from collections.abc import Iterator
from itertools import starmap
from typing import Any, Final, NamedTuple

from labrys.checkers._promises.promise import KEY, call_text
from labrys.checkers._support.fault_effects import effects_of
from labrys.checkers.fault import _event_text
from labrys.checkers.history import RETURNED, Operation
from labrys.checkers.run.assertions import is_failed_assert
from labrys.checkers.text import counted
from labrys.control.report._bug_report.case import Case
from labrys.control.report._bug_report.markup import code, fenced, names, numbered, seconds
from labrys.control.report._bug_report.selection import Fault, last_event
from labrys.control.report._bug_report.shell import Shell
from labrys.control.report.labels import error_text, plan_text, value_text

_START_AGAIN: Final = "start {} again on the same data."
_BY_HAND: Final = {
    "kill": ("kill {} with SIGKILL (`kill -9`).", _START_AGAIN),
    "restart": ("stop {} with SIGTERM.", _START_AGAIN),
    "power": ("cut the power of {}, so that data which was not flushed can be lost.", _START_AGAIN),
    "pause": ("pause {} with SIGSTOP.", "resume {} with SIGCONT."),
}
"""How a reader begins and ends the faults that need no further details."""
_TIMING: Final = ("at", "within_s", "matching", "after_s", "seed", "targets", "role", "move")


class _Step(NamedTuple):
    at_ns: int
    what: Operation | str
    command: str = ""


class Steps:
    """The steps of one case."""

    def __init__(self, case: Case) -> None:
        self._case = case
        self._shell = Shell(case.transcript.nodes)
        steps = [step for fault in case.faults for step in _of_fault(fault, case)]
        steps += [_Step(each.invoke.time, each) for each in case.operations]
        self._steps = dict(enumerate(sorted(steps, key=lambda step: step.at_ns), 1))
        self._operations = {
            number: step.what
            for number, step in self._steps.items()
            if isinstance(step.what, Operation)
        }
        self.numbers = {
            index: number
            for number, each in self._operations.items()
            for index in (each.call, last_event(each).index)
        }
        """The step of each event of the history."""

    def blocks(self) -> Iterator[str]:
        """Yield the section as Markdown."""
        if not self._steps:
            yield "Starting the system is enough: no request or fault preceded the failure."
            return
        yield " ".join(self._remarks())
        has_jobs = False
        for number, (at_ns, what, command) in self._steps.items():
            when = f"At {seconds(at_ns)}"
            if running := self._running_at(number):
                when += f", during step{'s' * (len(running) > 1)} {', '.join(map(str, running))}"
            if isinstance(what, str):
                yield numbered(
                    number, [f"{when}, {what}", *[fenced(command, "sh")] * bool(command)]
                )
                continue
            requests = self._case.transcript.requests.get(what.call, [])
            is_overtaken = number + 1 in self._steps and number in self._running_at(number + 1)
            waits = has_jobs and bool(requests) and not running
            has_jobs = is_overtaken or (has_jobs and not waits)
            sent = self._shell.blocks(requests, in_background=is_overtaken, waits=waits)
            yield numbered(number, [f"{when}, {_call(what)} {_outcome(what)}", *sent])

    def _running_at(self, number: int) -> list[int]:
        return [
            earlier
            for earlier, each in self._operations.items()
            if earlier < number and last_event(each).time > self._steps[number].at_ns
        ]

    def _remarks(self) -> Iterator[str]:
        case = self._case
        yield "Times count from the start of the test."
        if any(map(self._running_at, self._steps)):
            yield (
                "Some steps overlap, so you may have to repeat the steps in a loop until the "
                "timing is right."
            )
        omitted = {"other operation": case.omitted_operations, "other fault": case.omitted_faults}
        if counts := [counted(count, noun) for noun, count in omitted.items() if count]:
            yield f"This is an excerpt: the test also had {' and '.join(counts)} until then."
        if any(KEY in _arguments(each) for each in case.operations):
            yield "Where a request has an id that the server chose, use the id that you received."
        if not all(case.transcript.requests.get(each.call) for each in case.operations):
            yield "Where a step shows no request, only the client's call was recorded."


def _arguments(operation: Operation) -> dict[str, Any]:
    return value if isinstance(value := operation.invoke.value, dict) else {}


def _call(operation: Operation) -> str:
    op = operation.invoke
    if isinstance(op.value, dict):
        call = call_text(op.f, op.value)
    else:
        call = f"{op.f}({'' if op.value is None else value_text(op.value)})"
    key = "" if op.key is None else f" for {code(op.key)}"
    node = f" on {names([op.node])}" if op.node else ""
    return f"client {op.process} calls {code(call)}{key}{node}."


def _outcome(operation: Operation) -> str:
    end = operation.completion
    if end is None:
        return "It gets no response."
    if is_failed_assert(end):
        return "**The response is wrong.**"
    after = f"after {(end.time - operation.invoke.time) / 1e6:.1f} ms"
    if not operation.is_ok:
        error = f": {code(error_text(end.error))}" if end.error else ""
        doubt = "" if operation.is_fail else ", but may have taken effect"
        return f"It fails {after}{doubt}{error}."
    if isinstance(end.value, dict) and RETURNED in end.value:
        result, has_result = end.value[RETURNED], end.value[RETURNED] is not None
    else:
        result, has_result = end.value, end.value != operation.invoke.value or end.f == "read"
    return f"It {f'returns {code(value_text(result))}' if has_result else 'succeeds'} {after}."


def _of_fault(fault: Fault, case: Case) -> Iterator[_Step]:
    planned, at = fault.planned, fault.applied.at
    if planned.kind in _BY_HAND and not planned.shadows_built_in:
        begin, end = (text.format(names(planned.targets)) for text in _BY_HAND[planned.kind])
    else:
        noun = effects_of(planned).noun.replace(planned.kind, names([planned.kind]))
        plan = {name: value for name, value in planned.plan.items() if name not in _TIMING}
        details = [f"{node} {text}" for node, text in fault.done.items()]
        if not (details and planned.kind == "partition"):
            details.append(plan_text(plan, case.nodes))
        what = ", ".join(map(code, filter(None, details))) or names(planned.targets)
        begin = f"cause {noun}: {what}."
        end = f"end the {names([planned.kind])} fault that began at {seconds(fault.applied.time)}."
    if "place" in at:
        begin += f" In the test, this happened {code(_event_text(at))}."
    yield _Step(fault.applied.time, begin)
    if fault.undone_ns is not None:
        starts = (each for each in case.transcript.later_starts if each.at_ns <= fault.undone_ns)
        changed = {each.node: each.words for each in starts if each.node in planned.targets}
        if not effects_of(planned).ends_process:
            changed = {}
        elif changed:
            end += f" The command for {names(changed)} has changed since the first start:"
        lines = starmap(Shell(case.transcript.nodes).command, changed.items())
        yield _Step(fault.undone_ns, end, "\n".join(lines))
