"""The anomalies of a run: the findings of its invalid checkers, explained, the strongest first.

Python computes all of it; the page and the terminal only draw. Ten keys that fail in the same way
are one story told ten times, so the shortest one comes first and the others are folded behind it.
"""

import shlex
from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from itertools import islice
from typing import Any, Final

import msgspec

from labrys.checkers.catalogue import names
from labrys.checkers.history import encode_op
from labrys.checkers.long.events import Events
from labrys.checkers.long.search import with_partners
from labrys.checkers.op import Op
from labrys.checkers.support.ranking import ranked_findings
from labrys.checkers.verdict import CheckResult, Finding
from labrys.control.report.anomaly import Anomaly, Cycle, Fact
from labrys.control.report.data import witness as _witness
from labrys.control.report.data.cycle import cycle, levels
from labrys.control.report.data.facts import facts
from labrys.control.report.data.linearizations import integers, origin, refused, ways, ways_cut
from labrys.control.report.data.long_lists import with_excerpts
from labrys.control.report.data.operations import Operation, Timeline
from labrys.control.report.labels import value_text
from labrys.control.report.schema import INFO, OPEN
from labrys.control.store.run_files import RunFiles

ANOMALIES_MAX: Final = 40
PAST_STEPS: Final = 6
"""Steps before an anomaly that are shown with it, as its past."""
WINDOW_OPS_MAX: Final = 200
"""Operations listed for one anomaly."""
_NEAR_EVENTS: Final = 20_000


class Told(msgspec.Struct, frozen=True):
    """The anomalies, and where the findings went."""

    anomalies: list[Anomaly]
    place: Mapping[tuple[str, int], int]
    """By checker and number of the finding: the place of its anomaly."""
    cut: int
    """Findings that could be explained, but are too many."""


def explained(run: RunFiles, timeline: Timeline, drawn: Sequence[Operation]) -> Told:
    """Explain what the invalid checkers of a run found. `timeline` knows the rows of `drawn`."""
    found: list[tuple[tuple[str, int], Anomaly]] = []
    cycles: dict[Hashable, tuple[int, Cycle]] = {}
    same: dict[tuple[str, int], int] = {}
    cut = 0
    ranked = ranked_findings(run.results.checkers)
    rows_of = _rows_by_key(drawn) if ranked else {}
    numbers: Counter[str] = Counter()  # The findings of each check are in ranked order too.
    for name, finding in ranked:
        number = numbers[name]
        numbers[name] += 1
        if len(found) >= ANOMALIES_MAX:
            cut += 1
            continue
        anomaly = _anomaly(name, finding, run, timeline, drawn, rows_of)
        if anomaly is None:
            continue
        if anomaly.cycle is not None:
            edges = tuple((e.source, e.kind, e.target) for e in anomaly.cycle.edges)
            ops = tuple(txn.op for txn in anomaly.cycle.txns)
            first, known = cycles.setdefault((ops, edges), (len(found), anomaly.cycle))
            if first < len(found):
                # The same cycle under another name is no other story.
                known.also.append(anomaly.kind)
                same[name, number] = first
                continue
        found.append(((name, number), anomaly))
    # The others of a kind are folded behind its first anomaly.
    kinds = [(anomaly.checker, anomaly.kind) for _, anomaly in found]
    order = sorted(range(len(found)), key=lambda place: kinds.index(kinds[place]))
    place_of = {old: new for new, old in enumerate(order)}
    place = {where: place_of[old] for old, (where, _) in enumerate(found)}
    place |= {where: place_of[old] for where, old in same.items()}
    return Told([found[old][1] for old in order], place, cut)


def named_indices(finding: Finding) -> list[int]:
    """Every history index that a finding names."""
    data = finding.data
    proof = data.get("proof")
    events = [one.get("event") for one in proof if isinstance(one, dict)] if proof else []
    more = ("prefix", "core", "alone")
    return [
        *finding.ops,
        *(index for name in more for index in integers(data.get(name))),
        *integers(events),
        *(index for index, _ in refused(data)),
    ]


def events_of_findings(events: Events, checkers: Mapping[str, CheckResult]) -> list[Op]:
    """Return the few events of a long history from which `explained` can tell its findings."""
    indices: set[int] = set()
    for _, finding in ranked_findings(checkers)[:ANOMALIES_MAX]:
        indices |= {*named_indices(finding), *integers([finding.moment])}
        for way in (finding.data, *finding.data.get("others", ())):
            indices |= {*integers(way.get("prefix"))}
            indices |= {
                *integers([one.get("op") for place in way.get("next", ()) for one in place])
            }
        if window := integers(finding.data.get("window")):
            since = min([*window, *integers(finding.data.get("prefix"))[-PAST_STEPS:]])
            start = max(since, max(window) - _NEAR_EVENTS)
            near = islice(events.since(start), max(window) - start + 1)
            indices |= {op.index for op in near if op.key == finding.key and op.is_client}
    found = {op.index: op for op in (*events.phases.marks, *with_partners(events.batches, indices))}
    return [found[index] for index in sorted(found)]


def _rows_by_key(drawn: Sequence[Operation]) -> dict[str | None, list[int]]:
    rows: dict[str | None, list[int]] = {}
    for row, operation in enumerate(drawn):
        rows.setdefault(operation.invoke.key, []).append(row)
    return rows


def _anomaly(
    checker: str,
    finding: Finding,
    run: RunFiles,
    timeline: Timeline,
    drawn: Sequence[Operation],
    rows_of: Mapping[str | None, Sequence[int]],
) -> Anomaly | None:
    """Explain a finding; None when nothing of what it names can be shown."""
    data = finding.data
    key = finding.key
    if key is None and isinstance(data.get("key"), str):
        key = data["key"]
    found = [] if "cycle" in data else ways(data, timeline, drawn)
    told = [] if found else facts(finding, timeline, drawn, run.logs)
    of_txns = cycle(data, timeline)
    if not (found or told or of_txns):
        return None
    if told and all(fact.at is None and fact.line is not None for fact in told):
        return None  # the lines were cut away, or nobody knows when they were written
    start, end = _span(finding, timeline, [fact.at for fact in told if fact.at is not None])
    core = timeline.rows(integers(data.get("core")))
    if found:
        # The window of a contradiction can be so tight that what set its state lies before it.
        window = [*integers(data.get("window")), *integers(data.get("core")), *finding.ops]
        past = [drawn[step.op].invoke.index for step in found[0].steps[-PAST_STEPS:]]
        window += [index for index, _ in refused(data)]
        window += past
        ops = _around(rows_of.get(key, ()), min(window), max(window), drawn)
    else:
        rows = [*(fact.op for fact in told), *timeline.rows(finding.ops), *core]
        ops = sorted({row for row in rows if row is not None})
    alone = timeline.rows(integers(data.get("alone")))
    if found or (core and "proof" not in data):
        witness = _witness.of_order(finding, found, timeline)
    else:
        witness = [] if of_txns else _witness.of_facts(finding, told, timeline)
    witness, omitted = _witness.with_open_calls(witness, finding, drawn, rows_of)
    kind = str(data.get("anomaly") or (f"not {checker}" if found else checker))
    return Anomaly(
        checker=checker,
        kind=kind,
        key=key,
        title=finding.headline,
        message=finding.message,
        start=start,
        end=end,
        moment=_moment(finding, timeline, told, end),
        ways=found,
        ways_cut=ways_cut(data) if found else None,
        origin=origin(data, timeline),
        cycle=of_txns,
        levels=levels(kind, run.results.checkers[checker].data.get("survives", [])),
        facts=[] if of_txns else told,
        core=core,
        alone=alone,
        pasted=_pasted([drawn[row] for row in alone]),
        recheck=_recheck(data.get("model")),
        ops=ops[-WINDOW_OPS_MAX:],
        ops_cut=max(0, len(ops) - WINDOW_OPS_MAX),
        witness=with_excerpts(witness, finding, drawn),
        witness_omits=omitted,
    )


def _moment(finding: Finding, timeline: Timeline, told: Sequence[Fact], end: int) -> int:
    """Return when a finding matters most: as it says, or its last log line, or its end."""
    if (at := timeline.time_us(finding.moment)) is not None:
        return at
    return max((fact.at for fact in told if fact.at is not None and fact.line), default=end)


def _span(finding: Finding, timeline: Timeline, moments: Sequence[int]) -> tuple[int, int]:
    """Return the window of a finding: what it says, what it names, or the end of the run."""
    data = finding.data
    span = timeline.span([*integers(data.get("window")), *integers(data.get("core"))])
    span = span or timeline.span(named_indices(finding))
    if moments and (span is None or "proof" in data):
        return min(moments), max(moments)
    return span or (timeline.end_us, timeline.end_us)


def _around(rows: Sequence[int], first: int, last: int, drawn: Sequence[Operation]) -> list[int]:
    """Return those of `rows` that may have happened between two events."""
    return [
        row
        for row in rows
        for operation in [drawn[row]]
        if operation.invoke.index <= last
        and (
            operation.outcome in (INFO, OPEN)
            or operation.completion is None
            or operation.completion.index >= first
        )
    ]


def _recheck(model: Any) -> str | None:
    """Return the command that judges a file by the model of a finding; None if it has no name."""
    if not isinstance(model, dict) or model.get("name") not in names():
        return None
    flags = []
    for name in ("initial", "nil_read", "failed_cas"):
        if name in model:
            told = value_text(model[name]) if name == "initial" else str(model[name])
            flags.append(f"--{name.replace('_', '-')} {shlex.quote(told)}")
    return " ".join([f"labrys check FILE --model {model['name']}", *flags])


def _pasted(operations: Sequence[Operation]) -> str:
    """Return the events of some operations as lines of a history file."""
    ops = [op for one in operations for op in (one.invoke, one.completion) if op is not None]
    lines = [encode_op(op).decode() for op in sorted(ops, key=lambda op: op.index)]
    return "".join(f"{line}\n" for line in lines)
