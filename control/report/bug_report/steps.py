"""The numbered steps of a bug report: requests and faults in the order of their start."""

from collections.abc import Iterator, Sequence
from itertools import starmap
from typing import Any, NamedTuple

from labrys.checkers.history import RETURNED, Operation
from labrys.checkers.promises.promise import KEY, call_text
from labrys.checkers.run.assertions import is_failed_assert
from labrys.checkers.run.preload import NAME as PRELOAD
from labrys.checkers.run.preload import Mismatch, Preloaded, example_of
from labrys.checkers.support.fault_effects import effects_of
from labrys.checkers.text import counted
from labrys.control.report.bug_report import preloading
from labrys.control.report.bug_report.case import Case
from labrys.control.report.bug_report.fault_commands import fault_commands
from labrys.control.report.bug_report.fault_words import beginning, ending, has_ending
from labrys.control.report.bug_report.markup import code, fenced, names, numbered, seconds
from labrys.control.report.bug_report.roles import Roles, aimed_leader
from labrys.control.report.bug_report.selection import Fault, last_event
from labrys.control.report.bug_report.shell import Shell
from labrys.control.report.labels import error_text, value_text


class _Step(NamedTuple):
    at_ns: int
    blocks: Sequence[str]
    """The first one continues the time of the step."""
    operation: Operation | None = None


class _Event(NamedTuple):
    """Something that becomes a step, once the roles of the nodes at that time are known."""

    at_ns: int
    what: Operation | Fault | Preloaded | Mismatch
    is_end: bool = False


class Steps:
    """The steps of one case."""

    def __init__(self, case: Case, shell: Shell) -> None:
        self._case = case
        self._shell = shell
        self._roles = Roles(case.leaders, case.nodes)
        self._steps = dict(enumerate(self._in_order(), 1))
        self._operations = {
            number: step.operation
            for number, step in self._steps.items()
            if step.operation is not None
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
        for number, (at_ns, (text, *blocks), what) in self._steps.items():
            when = f"At {seconds(at_ns)}"
            if running := self._running_at(number):
                when += f", during step{'s' * (len(running) > 1)} {', '.join(map(str, running))}"
            if what is None:
                yield numbered(number, [f"{when}, {text}", *blocks])
                continue
            requests = self._case.transcript.requests.get(what.call, [])
            is_overtaken = number + 1 in self._steps and number in self._running_at(number + 1)
            waits = has_jobs and bool(requests) and not running
            has_jobs = is_overtaken or (has_jobs and not waits)
            sent = self._shell.blocks(requests, in_background=is_overtaken, waits=waits)
            yield numbered(number, [f"{when}, {text}", *sent])

    def _in_order(self) -> Iterator[_Step]:
        last_ns = 0
        for event in sorted(_events(self._case), key=lambda each: each.at_ns):
            at_ns, what, is_end = event
            if isinstance(what, Fault) and not is_end:
                elections = self._roles.move_to(
                    max(last_ns, what.began_ns), aimed_leader(what.planned)
                )
            else:
                elections = self._roles.move_to(at_ns)
            for each in elections:
                text = f"wait until {names([each.node])} has become the new leader."
                yield _Step(max(last_ns, each.time), [text])
            yield _Step(at_ns, [*self._told(event)], what if isinstance(what, Operation) else None)
            last_ns = at_ns

    def _told(self, event: _Event) -> Iterator[str]:
        case, roles, what = self._case, self._roles, event.what
        if isinstance(what, Operation):
            yield f"{_call(what, roles)} {_outcome(what)}"
        elif isinstance(what, Preloaded):
            yield from preloading.writing(case, self._shell)
        elif isinstance(what, Mismatch):
            yield from preloading.reading(case, what, roles.words([what.node]), self._shell)
        else:
            yield ending(what, roles) if event.is_end else beginning(what, roles, case.nodes)
            if commands := fault_commands(what.planned, self._shell.machines)[event.is_end]:
                yield fenced(commands, "sh")
            if event.is_end and effects_of(what.planned).ends_process:
                yield from self._changed_starts(what.planned.targets, event.at_ns)

    def _changed_starts(self, nodes: Sequence[str], at_ns: int) -> Iterator[str]:
        starts = (each for each in self._case.transcript.later_starts if each.at_ns <= at_ns)
        if changed := {each.node: each.words for each in starts if each.node in nodes}:
            yield f"The command for {names(changed)} has changed since the first start:"
            yield fenced("\n".join(starmap(self._shell.on_node, changed.items())), "sh")

    def _running_at(self, number: int) -> list[int]:
        return [
            earlier
            for earlier, each in self._operations.items()
            if earlier < number and last_event(each).time > self._steps[number].at_ns
        ]

    def _remarks(self) -> Iterator[str]:
        case = self._case
        yield "Times count from the start of the test."
        if self._roles.named:
            yield (
                f"The first leader in these steps is {names(self._roles.named[:1])}. If your "
                "cluster elects other nodes, follow the roles, and swap the names and addresses in "
                "the commands."
            )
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


def _call(operation: Operation, roles: Roles) -> str:
    op = operation.invoke
    if isinstance(op.value, dict):
        call = call_text(op.f, op.value)
    else:
        call = f"{op.f}({'' if op.value is None else value_text(op.value)})"
    key = "" if op.key is None else f" for {code(op.key)}"
    node = f" on {roles.words([op.node])}" if op.node else ""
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


def _events(case: Case) -> Iterator[_Event]:
    if case.preloaded.written:
        yield _Event(case.preloaded.began_ns, case.preloaded)
    for fault in case.faults:
        yield _Event(fault.applied.time, fault)
        if has_ending(fault):
            yield _Event(fault.undone_ns or 0, fault, is_end=True)
    yield from (_Event(each.invoke.time, each) for each in case.operations)
    if case.checker == PRELOAD and (wrong := example_of(case.finding, case.preloaded)):
        yield _Event(case.preloaded.read_ns or 0, wrong)
