"""Describes a short run line by line: the faults, the reactions of the cluster, and the operations.

There is one line for each event, in order of time, in seconds since the main phase began, as in the
lists of the spec. This works only for a simulated run, because its nodes' logs have one clock.
Of a long run it has what shows the failure, and around that as much as can be read.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import datetime
from enum import IntEnum
from typing import Final, NamedTuple

from labrys.checkers.history import FINAL, HEAL, PHASE, RETURNED, History, Operation
from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.promises.promise import Promise, shown, with_object
from labrys.checkers.run.assertions import is_failed_assert
from labrys.checkers.run.facts.calm import GRADUAL
from labrys.checkers.run.facts.losses import PowerLoss
from labrys.checkers.text import counted
from labrys.control.experiments.moments import main_began_s
from labrys.control.experiments.promises import phases_of, promise_of
from labrys.control.experiments.shrinking.leaders import Leaders, raftkv_roles
from labrys.control.experiments.shrinking.size import counted_operations
from labrys.control.experiments.sightings import Sighting
from labrys.control.nemesis.ledger import read_ledger, read_losses
from labrys.control.nemesis.registry import PACKAGES
from labrys.control.nemesis.timing.moves.marks import number_of
from labrys.control.report.labels import error_text, one_line, value_text
from labrys.control.store.files.roles import read_roles
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads.generator import MARKS

LINES_MAX: Final = 50
"""Maximal number of lines beside those that show the failure."""
MESSAGE_MAX: Final = 160
"""Maximal length of the checker's message. A sentence in the user's own words is not cut."""
OPERATIONS_MAX: Final = 20
"""If there are more operations, those on other keys than the failing one are only counted."""
_LOST_FILES_MAX: Final = 3
"""How many damaged files are described for one power failure."""
_AT: Final = re.compile(r"( starting)? at \d+\.\d+ s\b|, until \d+\.\d+ s\b")
_PHASES: Final = {HEAL: "all faults are undone", FINAL: "the final checks begin"}


class Weight(IntEnum):
    """What a line says about the failure: the lightest are left out first."""

    OPERATION = 0
    EVENT = 1
    """A fault, or a reaction of the cluster."""
    EVIDENCE = 2


class Line(NamedTuple):
    """What happened at a time, in seconds since the run began."""

    at_s: float
    text: str
    weight: Weight = Weight.EVENT


def story(run: RunDirectory, results: Results, sighting: Sighting) -> list[str]:
    """Return the description of a failed run."""
    history = run.read_history()
    main_s = main_began_s(history)
    zero = results.zero
    leaders = _leaders_of(run, zero)
    roles = [Line(*event) for event in leaders.events()]
    before = [line for line in roles if line.at_s < main_s]
    after = roles[len(before) :]
    lines = [Line(main_s, f"before: {before[-1].text}")] if before else []
    promise = promise_of(run)
    operations, untold = _of_interest(history, sighting, promise)
    lines += _faults(history, read_losses(run.ledger), leaders)
    lines += [*after, *_operations(operations, sighting.ops, promise)]
    # Its times are counted from the start of the run.
    message = _AT.sub("", sighting.headline)
    if promise is None and len(message) > MESSAGE_MAX:
        message = f"{message[: MESSAGE_MAX - 1]}…"
    failed_s = main_s + sighting.ended_s
    lines.append(Line(failed_s, message, Weight.EVIDENCE))
    lines.sort(key=lambda line: line.at_s)  # events at the same time stay in the order above
    lines = [line for line in lines if line.at_s <= failed_s or line.weight is Weight.EVIDENCE]
    told = []
    place = 0
    for number in _chosen(lines, failed_s):
        told += _left_out(number - place)
        at_s, text, _ = lines[number]
        told.append(f"{max(0.0, at_s - main_s):8.3f} s  {one_line(text)}")
        place = number + 1
    told += _left_out(len(lines) - place)
    return told + [
        f"... and {counted(count, noun)}{rest}" for (noun, rest), count in untold.items()
    ]


def _chosen(lines: Sequence[Line], failed_s: float) -> list[int]:
    """Return which lines to show: all evidence, and of the others those nearest to the failure."""
    evidence = [number for number, line in enumerate(lines) if line.weight is Weight.EVIDENCE]
    others = [number for number, line in enumerate(lines) if line.weight is not Weight.EVIDENCE]
    others.sort(key=lambda number: (-lines[number].weight, abs(lines[number].at_s - failed_s)))
    return sorted(evidence + others[:LINES_MAX])


def _left_out(count: int) -> list[str]:
    return [f"... {count} more"] if count else []


def _leaders_of(run: RunDirectory, zero: datetime) -> Leaders:
    changes = read_roles(run.path) or raftkv_roles(run.node_logs(), zero)
    return Leaders(changes, read_ledger(run.ledger))


def _faults(history: History, losses: Sequence[PowerLoss], leaders: Leaders) -> Iterator[Line]:
    """Describe the moves and the faults, each with the nodes that led when it began."""

    def with_leaders(text: str, time_ns: int, fault: int | None = None) -> str:
        return f"{text}, while {leading}" if (leading := leaders.before(time_ns, fault)) else text

    kinds = {package.start_f: kind for kind, package in PACKAGES.items()}
    ends = {package.stop_f: kind for kind, package in PACKAGES.items()}
    is_completion, began_ns = False, 0
    for op in history.ops:
        if op.process != NEMESIS:
            continue
        if op.f in MARKS:
            if op.f == PHASE and op.value in _PHASES:
                yield Line(op.time / 1e9, _PHASES[op.value])
            elif (number := number_of(op)) is not None:
                yield Line(op.time / 1e9, with_leaders(f"move {number}", op.time))
            continue
        # The nemesis does one thing at a time: one line begins it, one line ends it.
        if is_completion:
            is_start = op.f in kinds
            word = kinds[op.f] if is_start else f"end of {ends.get(op.f, op.f)}"
            done = _done(op, is_start=is_start)
            at_ns = began_ns if kinds.get(op.f) in GRADUAL else op.time
            text = f"{word}: {done}" if done else word
            fault = op.value.get("fault") if isinstance(op.value, dict) else None
            yield Line(at_ns / 1e9, with_leaders(text, at_ns, fault) if is_start else text)
            if is_start:
                own = [loss for loss in losses if loss.fault == fault]
                yield from (Line(op.time / 1e9, f"  {text}") for text in _lost_files(own))
        is_completion, began_ns = not is_completion, op.time


def _lost_files(losses: Sequence[PowerLoss]) -> list[str]:
    """Describe what one power failure did to the files of the nodes."""
    files = [f"{loss.node}: {file.in_words()}" for loss in losses for file in loss.files]
    lines = [one_line(text) for text in files[:_LOST_FILES_MAX]]
    if more := len(files) + sum(loss.more for loss in losses) - len(lines):
        lines.append(f"and {counted(more, 'more file')}; see losses.jsonl")
    return lines


def _done(op: Op, *, is_start: bool) -> str:
    value = op.value if isinstance(op.value, dict) else {}
    by_text: dict[str, list[str]] = {}
    for node, text in (value.get("done") or {}).items():
        by_text.setdefault(str(text), []).append(node)
    by_text.pop("is running", None)  # a node that the fault had spared
    grudge = value.get("grudge")
    cut = _cut(grudge) if grudge and is_start else None
    if cut is not None:
        words = [cut]
    elif len(by_text) == 1 and not is_start:
        words = []  # the same for all nodes
    else:
        words = [f"{', '.join(nodes)} ({text})" for text, nodes in by_text.items()]
    return "; ".join(words + ([error_text(op.error)] if op.error else []))


def _cut(grudge: Mapping[str, list[str]]) -> str | None:
    """Return a text for a grudge that fully separates some nodes from others, in both
    directions."""
    drops = {node: frozenset(peers) for node, peers in grudge.items() if peers}
    sides = sorted(
        {frozenset(n for n in drops if drops[n] == peers) for peers in drops.values()},
        key=lambda side: (len(side), sorted(side)),
    )
    if len(sides) != 2 or any(drops[node] != sides[1] for node in sides[0]):
        return None
    if any(drops[node] != sides[0] for node in sides[1]):
        return None
    one, other = (", ".join(sorted(side)) for side in sides)
    return f"cut {one} from {other}"


def _of_interest(
    history: History, sighting: Sighting, promise: Promise | None
) -> tuple[list[Operation], Counter[tuple[str, str]]]:
    """Return the operations to tell, and count the others by a noun and the words after it."""
    operations = [*counted_operations(history, sighting, promise)]
    has_other_keys = len(operations) > OPERATIONS_MAX and sighting.key is not None
    told: list[Operation] = []
    untold: Counter[tuple[str, str]] = Counter()
    answers: set[str] = set()
    """Of the final reads so far."""
    phase_of = phases_of(promise, history)
    for each in operations:
        is_evidence = each.call in sighting.ops
        is_final = phase_of(each.call) == FINAL
        end = each.completion or each.invoke
        answer = repr((each.f, each.key, end.type, end.value))
        if has_other_keys and each.key != sighting.key and not is_evidence:
            untold["operation", " on other keys"] += 1
        elif end.type is OpType.FAIL and not is_evidence:
            untold["operation", " that failed"] += 1
        elif is_final and answer in answers:
            untold["final read", " with the same result"] += 1
        else:
            told.append(each)
            if is_final:
                answers.add(answer)
    return sorted(told, key=lambda each: each.call), untold


def _operations(
    operations: Sequence[Operation], evidence: Collection[int], promise: Promise | None
) -> Iterator[Line]:
    for operation in operations:
        invoke = operation.invoke
        where = f"{invoke.node or '?'}: client {invoke.process}"
        what = _call(invoke) if promise is None else with_object(operation)
        weight = Weight.EVIDENCE if operation.call in evidence else Weight.OPERATION
        outcome = _outcome(operation, promise)
        if weight is Weight.EVIDENCE and is_failed_assert(operation.completion or invoke):
            outcome = ", failed its assertion"  # The line of the failure quotes it.
        yield Line(invoke.time / 1e9, f"{where}: {what}{outcome}", weight)


def _call(invoke: Op) -> str:
    asked = "" if invoke.value is None else f" {value_text(invoke.value)}"
    return f"{invoke.f} {invoke.key or ''}".rstrip() + asked


def _outcome(operation: Operation, promise: Promise | None) -> str:
    invoke, completion = operation.invoke, operation.completion
    if completion is None:
        return ", no response"
    taken = f"after {(completion.time - invoke.time) / 1e6:.1f} ms"
    if completion.type is OpType.OK and promise is not None:
        returned = completion.value[RETURNED]
        return f", ok {taken}" if returned is None else f" -> {shown(returned)}, ok {taken}"
    if completion.type is OpType.OK:
        result = f" -> {value_text(completion.value)}" if completion.value != invoke.value else ""
        if not result and invoke.value is None:
            result = " -> null"
        return f"{result}, ok {taken}"
    error = f" ({error_text(completion.error)})" if completion.error else ""
    return f", {'failed' if operation.is_fail else 'outcome unknown'} {taken}{error}"
