"""The messages checker: for nodes whose messages all pass through labrys, as lines of JSON.

The router writes what it has seen into the log of each node:

    labrys: no message, line 7: it is not JSON: `hello`
    labrys: flood: n1 has logged 300 MiB
    labrys: messages: nodes=120 services=8 clients=40 lost=3 doubled=0 since_fault=90 ...
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from labrys.checkers.checker import Evidence
from labrys.checkers.history import MAIN, Operation, Phases
from labrys.checkers.run.measure import Measure, Measuring
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict

NO_MESSAGE: Final = "labrys: no message, line "
FLOOD: Final = "labrys: flood: "
FLOOD_HINT: Final = (
    "look for a loop that keeps writing output, or for a message that is forwarded forever"
)
_COUNTS: Final = "labrys: messages:"
_NUMBER: Final = re.compile(r" (\w+)=(\d{1,18})\b")


class Counts(msgspec.Struct):
    """The messages of one node."""

    nodes: int = 0
    """Sent to nodes."""
    services: int = 0
    """Sent to services, and their answers."""
    clients: int = 0
    """Of clients, and sent to them."""
    lost: int = 0
    """Of these by a fault, and of all others while this node was between two lives."""
    doubled: int = 0
    since_fault: int = 0
    """Sent to other nodes after the first fault of the network began."""
    bad_lines: int = 0

    def line(self) -> str:
        """Return the line for the log."""
        numbers = msgspec.structs.asdict(self)
        return " ".join([_COUNTS, *(f"{name}={count}" for name, count in numbers.items())])


@reads_run
class Messages(Measuring):
    """Counts messages. Invalid if a node wrote a line that is none, or if there are too many."""

    name = "messages"

    def __init__(self, per_op_max: float | None = None) -> None:
        """`per_op_max` limits those that are not of clients, by operation of the main phase."""
        self._per_op_max = per_op_max

    def measure(self, evidence: Evidence, phases: Phases) -> Measure:
        return _PerOperation(evidence.logs, self._per_op_max)


def are_nodes_silent(logs: Mapping[str, Sequence[str]]) -> bool:
    """Whether all messages were counted, and none went to a node after the first network fault."""
    counts = (_read(node, lines).counts for node, lines in logs.items())
    return bool(logs) and all(each is not None and not each.since_fault for each in counts)


class _PerOperation:
    def __init__(self, logs: Mapping[str, Sequence[str]], per_op_max: float | None) -> None:
        self._logs = logs
        self._per_op_max = per_op_max
        self._operations = 0

    def see(self, operation: Operation, phase: str) -> None:
        self._operations += phase == MAIN

    def result(self) -> CheckResult:
        read = [_read(node, lines) for node, lines in self._logs.items()]
        findings = [each.mistake for each in read if each.mistake is not None]
        counts = [each.counts for each in read if each.counts is not None]
        if not counts or len(counts) < len(read):
            return CheckResult(
                Verdict.INVALID if findings else Verdict.UNKNOWN,
                "not counted: the node logs do not end with the message counts",
                findings=tuple(findings),
                cause=Cause.INCOMPLETE,
            )
        data: dict[str, Any] = {
            name: sum(getattr(each, name) for each in counts) for name in Counts.__struct_fields__
        }
        between = data["nodes"] + data["services"]
        per_op = between / self._operations if self._operations else None
        data |= {"operations": self._operations, "per_op": per_op and round(per_op, 3)}
        summary = _summary(data)
        if self._per_op_max is not None and per_op is not None and per_op > self._per_op_max:
            sentence = (
                f"Too many messages: {per_op:.2f} per operation ({between} messages for "
                f"{self._operations} operations), but at most {self._per_op_max:g} are allowed."
            )
            findings.append(Finding(sentence, kind="too-many-messages"))
        if findings:
            hint = "standard output is reserved for protocol messages; log to standard error"
            hinted = hint if data["bad_lines"] else None
            return CheckResult(Verdict.INVALID, summary, hinted, tuple(findings), data)
        if flood := next((each.flood for each in read if each.flood), None):
            says = f"the run was stopped: {flood}"
            return CheckResult(Verdict.UNKNOWN, says, FLOOD_HINT, data=data, cause=Cause.FLOOD)
        if self._per_op_max is not None and per_op is None:
            why = f"{summary}; no operation to count them by"
            return CheckResult(
                Verdict.UNKNOWN, why, data=data, saw_too_little=True, cause=Cause.TOO_LITTLE
            )
        return CheckResult(Verdict.VALID, summary, data=data)


def _summary(data: Mapping[str, Any]) -> str:
    summary = f"{data['nodes']} between nodes, {data['services']} with services"
    if data["per_op"] is not None:
        summary += f": {data['per_op']:.2f} per operation"
    summary += f"; {data['clients']} with clients; {data['lost'] or 'none'} lost"
    if data["doubled"]:
        summary += f", {data['doubled']} doubled"
    if data["bad_lines"]:
        summary += f"; no message: {counted(data['bad_lines'], 'line')}"
    return summary


class _Marks(NamedTuple):
    counts: Counts | None
    mistake: Finding | None
    """The first line that was no message."""
    flood: str


def _read(node: str, lines: Sequence[str]) -> _Marks:
    """Return what the router has written into a log.

    A mark need not begin its line: the program may have been in the middle of one.
    """
    counts, finding, flood = None, None, ""
    for place, line in enumerate(lines, start=1):
        if finding is None and NO_MESSAGE in line:
            number, _, why = line.partition(NO_MESSAGE)[2].partition(": ")
            finding = Finding(
                f"Line {number} of the standard output of {node} is not a valid message, because "
                f"{why}",
                data={"node": node, "line": place, "text": why},
                kind="no-message",
            )
        elif FLOOD in line:
            flood = line.partition(FLOOD)[2]
        elif _COUNTS in line:
            numbers = dict(_NUMBER.findall(line.rpartition(_COUNTS)[2]))
            counts = Counts(*(int(numbers.get(name, 0)) for name in Counts.__struct_fields__))
    return _Marks(counts, finding, flood)
