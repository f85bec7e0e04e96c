"""Puts the evidence beside each finding: the line of a crash, and what power failures took.

A run may have hundreds of power failures, and most took nothing that mattered. A process that
crashed has met only the files of its own node, as the failures before its start left them. What
clients saw may come from any node: there the failures between the finding's operations count, and
if there was none, the last ones before them.
"""

import re
from collections.abc import Mapping, Sequence
from itertools import islice
from pathlib import PurePosixPath
from typing import Final

import msgspec

from labrys.checkers import kinds
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FOREVER, History, Operation
from labrys.checkers.logs.marks import STARTED, without_time
from labrys.checkers.logs.own_line import NO_STACK, own_line, report_in
from labrys.checkers.run.facts.losses import FileLoss, PowerLoss
from labrys.checkers.run.facts.notes import Note, with_notes
from labrys.checkers.text import counted
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.checkers.wording import node_of
from labrys.control.judging.rules.in_force import LineTime

_OF_PROCESS: Final = (kinds.CRASH, kinds.ASSERTION)
_BY_FAULTY_CODE: Final = ("SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL")
_FINDINGS_MAX: Final = 20
"""How many findings of each checker get evidence."""
_BEFORE_LINES: Final = 4
"""A program may name a file so long before it crashes over it."""
_LOSSES_MAX: Final = 3
_FILES_MAX: Final = 4


def with_evidence(
    results: Mapping[str, CheckResult],
    history: History,
    faults: Sequence[FaultEvent],
    logs: Mapping[str, Sequence[str]],
    losses: Sequence[PowerLoss],
    line_time: LineTime,
) -> dict[str, CheckResult]:
    """Add evidence to the findings of invalid checks."""
    invalid = {name: each for name, each in results.items() if each.verdict is Verdict.INVALID}
    if not invalid:
        return dict(results)
    power = _PowerFailures(faults, losses)
    operations = _operations(history) if losses else {}

    def explained(finding: Finding) -> Finding:
        node, line = finding.data.get("node"), finding.data.get("line")
        if not isinstance(node, str) or not isinstance(line, int) or node not in logs:
            return with_notes(finding, _of_run(finding, power, operations))
        log = logs[node]
        if finding.kind not in _OF_PROCESS:
            until_ns = line_time(node, line) if losses else None
            return with_notes(finding, power.before(until_ns or FOREVER, [node]))
        report = report_in(log, line)
        notes = [*filter(None, [own_line(report)])]
        if not report and _lacks_stack(finding, invalid):
            notes.append(NO_STACK)
        if losses:
            life = sum(without_time(text).startswith(STARTED) for text in islice(log, line))
            words = "\n".join([*log[max(0, line - _BEFORE_LINES) : line - 1], *report])
            notes += power.of_process(node, life, line_time(node, line), words)
        return with_notes(finding, notes)

    def guarded(finding: Finding) -> Finding:
        try:
            return explained(finding)
        except Exception as error:  # a user's finding may have any data, and the verdict stands
            return with_notes(finding, [Note(f"No evidence: {type(error).__name__}: {error}")])

    return dict(results) | {
        name: msgspec.structs.replace(
            result,
            findings=(
                *map(guarded, result.findings[:_FINDINGS_MAX]),
                *result.findings[_FINDINGS_MAX:],
            ),
        )
        for name, result in invalid.items()
    }


class _PowerFailures:
    """What the power failures of a run took."""

    def __init__(self, faults: Sequence[FaultEvent], losses: Sequence[PowerLoss]) -> None:
        self._times = {
            event.id: event.time for event in faults if event.stage is FaultStage.APPLIED
        }
        self._losses = [loss for loss in losses if loss.fault in self._times]

    def of_process(self, node: str, life: int, at_ns: int | None, words: str) -> list[Note]:
        """Return those before a crash, the latest first; before all, those of files in `words`.

        `life` is 0 if the log does not count them, and `at_ns` None if it has no times.
        """
        earlier = [
            loss
            for loss in reversed(self._losses)
            if loss.node == node
            and (loss.life < life if life else self._times[loss.fault] <= (at_ns or FOREVER))
        ]
        earlier.sort(key=lambda loss: not any(_is_named(file, words) for file in loss.files))
        return self._notes(earlier, words)

    def of_nodes(self, nodes: Sequence[str], words: str) -> list[Note]:
        """Return those of some nodes, the latest first."""
        return self._notes([loss for loss in reversed(self._losses) if loss.node in nodes], words)

    def before(self, until_ns: float, nodes: Sequence[str | None]) -> list[Note]:
        """Return the last ones before a time; of one failure, `nodes` come first."""
        earlier = [loss for loss in self._losses if self._times[loss.fault] <= until_ns]
        return self._notes(sorted(earlier, key=lambda loss: (-loss.fault, loss.node not in nodes)))

    def between(self, from_ns: int, until_ns: float, nodes: Sequence[str | None]) -> list[Note]:
        """Return the first ones in a time; of one failure, `nodes` come first."""
        during = [loss for loss in self._losses if from_ns <= self._times[loss.fault] <= until_ns]
        return self._notes(sorted(during, key=lambda loss: (loss.fault, loss.node not in nodes)))

    def _notes(self, losses: Sequence[PowerLoss], words: str = "") -> list[Note]:
        notes = []
        for loss in losses[:_LOSSES_MAX]:
            files = sorted(loss.files, key=lambda file: not _is_named(file, words))
            lines = [file.in_words() for file in files[:_FILES_MAX]]
            if more := len(files) + loss.more - len(lines):
                lines.append(f"and {counted(more, 'more file')}; see losses.jsonl")
            title = f"Power failure of {loss.node} at {self._times[loss.fault] / 1e9:.3f} s"
            notes.append(Note(title, tuple(lines)))
        if (more := len(losses) - len(notes)) > 0:
            notes.append(Note(f"Files were lost {counted(more, 'more time')}; see losses.jsonl"))
        return notes


def _of_run(
    finding: Finding, power: _PowerFailures, operations: Mapping[int | None, Operation]
) -> list[Note]:
    """Return the power failures that bear on a finding that names no line of a log."""
    if finding.kind == kinds.NOT_RECOVERED:
        return power.of_nodes(finding.data.get("nodes", ()), finding.message)
    named = [operations[op] for op in (*finding.ops, finding.moment) if op in operations]
    if not named:
        return power.before(FOREVER, [finding.data.get("node")])
    nodes = [node_of(operation) for operation in named]
    from_ns = min(operation.invoke.time for operation in named)
    until_ns = max((operation.completion or operation.invoke).time for operation in named)
    notes = power.between(from_ns, until_ns, nodes)
    if not notes and finding.kind in (kinds.LOST, kinds.MISSING):  # it may name only the write
        notes = power.between(from_ns, FOREVER, nodes) if len({*finding.ops}) < 2 else []
    return notes or power.before(from_ns, nodes)


def _operations(history: History) -> dict[int | None, Operation]:
    """Return the operations by the index of each of their events."""
    return {
        event.index: operation
        for operation in history.operations
        for event in (operation.invoke, operation.completion)
        if event is not None
    }


def _lacks_stack(end: Finding, results: Mapping[str, CheckResult]) -> bool:
    """Whether a signal for faulty code ended a process, and its node reported nothing else."""
    of_node = (
        finding
        for result in results.values()
        for finding in result.findings
        if finding.kind in _OF_PROCESS and finding.data.get("node") == end.data["node"]
    )
    return all(str(each.data.get("text")).endswith(_BY_FAULTY_CODE) for each in of_node)


def _is_named(file: FileLoss, words: str) -> bool:
    return bool(re.search(rf"(?<!\w){re.escape(PurePosixPath(file.file).name)}(?!\w)", words))
