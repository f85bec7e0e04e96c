"""A run as Chrome trace events, which Perfetto (ui.perfetto.dev) and chrome://tracing draw.

Three groups of tracks: the faults, the roles and logs of the nodes, and the processes of the
clients. The format is Google's "Trace Event Format"; its times are microseconds.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain
from typing import Any, Final

import msgspec

from labrys.checkers.formats.streaming.spool import in_batches
from labrys.checkers.long.events import Events, events_of
from labrys.control.report.data.faults import fault_lives
from labrys.control.report.data.leaders import node_tracks
from labrys.control.report.data.long_logs import logs_with_all_roles
from labrys.control.report.data.operations import (
    OUTCOME_NAMES,
    Operation,
    Pairing,
    with_calls_marked,
)
from labrys.control.report.data.tracks import UNTOLD
from labrys.control.report.labels import error_text
from labrys.control.report.schema import OPEN, FaultData
from labrys.control.store.files.roles import read_roles
from labrys.control.store.run_files import RunFiles
from labrys.control.store.timed_logs import LOG_LINE_CHARS_MAX, timed_logs

_BATCH: Final = 10_000
_FAULTS, _NODES, _CLIENTS = 1, 2, 3
_COLOR: Final = {"ok": "good", "fail": "grey", "info": "terrible"}


def trace(run: RunFiles) -> Iterator[bytes]:
    """Yield the trace of a run as pieces of JSON. Missing parts are empty, never an error."""
    events, results = events_of(run.ops), run.results
    end_ns = max([0, events.end_ns, *(event.time for event in run.faults)])
    faults = fault_lives(run.faults, results.nodes)
    about = {
        "name": results.name or run.spec.get("name"),
        "seed": results.seed,
        "verdict": results.verdict,
        "rerun": results.rerun,
    }
    head = [*_names(_FAULTS, "faults"), *_names(_NODES, "nodes"), *_names(_CLIENTS, "clients")]
    whole = {"displayTimeUnit": "ms", "otherData": about, "traceEvents": head}
    yield msgspec.json.encode(whole).removesuffix(b"]}")
    rest = chain(
        _phases(events),
        _faults(faults, end_ns),
        _nodes(run, faults, end_ns),
        _operations(events, end_ns),
    )
    for batch in in_batches(rest, _BATCH):
        yield b"," + msgspec.json.encode(batch)[1:-1]
    yield b"]}\n"


def _names(group: int, name: str) -> Iterator[dict[str, Any]]:
    yield {"ph": "M", "pid": group, "name": "process_name", "args": {"name": name}}
    yield {"ph": "M", "pid": group, "name": "process_sort_index", "args": {"sort_index": group}}


def _track(group: int, track: int, name: str) -> dict[str, Any]:
    return {"ph": "M", "pid": group, "tid": track, "name": "thread_name", "args": {"name": name}}


def _slice(
    group: int, track: int, name: str, span_ns: tuple[int, int], args: dict[str, Any]
) -> dict[str, Any]:
    start, end = span_ns
    return {
        "ph": "X",
        "pid": group,
        "tid": track,
        "name": name,
        "ts": start / 1000,
        "dur": max(0, end - start) / 1000,
        "args": {key: value for key, value in args.items() if value not in (None, "", [])},
    }


def _phases(events: Events) -> Iterator[dict[str, Any]]:
    for op in events.phases.marks:
        yield {
            **{"ph": "i", "s": "g", "pid": _FAULTS, "tid": 0},
            **{"name": f"phase {op.value}", "ts": op.time / 1000},
        }


def _faults(faults: Sequence[FaultData], end_ns: int) -> Iterator[dict[str, Any]]:
    """A track for each kind; where two of a kind overlap, the later one gets one of its own."""
    tracks: dict[tuple[str, int], tuple[int, int]] = {}
    """By kind and lane: number of the track, and when its last fault ended."""
    for fault in faults:
        start = _ns(fault.applied, fault.planned)
        end = end_ns if fault.undone is None else fault.undone * 1000
        lane = 0
        while (fault.kind, lane) in tracks and tracks[fault.kind, lane][1] > start:
            lane += 1
        number = tracks.get((fault.kind, lane), (len(tracks), 0))[0]
        if (fault.kind, lane) not in tracks:
            yield _track(_FAULTS, number, fault.kind)
        tracks[fault.kind, lane] = (number, end)
        yield _slice(_FAULTS, number, _fault_name(fault), (start, end), _fault_args(fault))


def _ns(*moments_us: int | None) -> int:
    """Return the first moment that is known."""
    return next((at * 1000 for at in moments_us if at is not None), 0)


def _fault_name(fault: FaultData) -> str:
    return " ".join((fault.kind, ",".join(fault.targets))).strip()


def _fault_args(fault: FaultData) -> dict[str, Any]:
    return {
        "id": fault.id,
        "targets": fault.targets,
        "plan": fault.plan,
        "took effect": fault.took_effect,
        "evidence": fault.evidence,
        "error": fault.error,
    }


def _nodes(run: RunFiles, faults: Sequence[FaultData], end_ns: int) -> Iterator[dict[str, Any]]:
    """A track for the roles of each node, and one for each log."""
    tracks = node_tracks(
        run, read_roles(run.path), logs_with_all_roles(run), faults, end_ns // 1000
    )
    for number, track in enumerate(tracks):
        yield _track(_NODES, number, " in ".join(filter(None, (track.node, track.group))))
        for role in track.roles:
            term = None if role.term == UNTOLD else role.term
            name = role.role if term is None else f"{role.role} {term}"
            yield _slice(_NODES, number, name, (role.start * 1000, role.end * 1000), {"term": term})
    for number, log in enumerate(
        timed_logs(run.path, run.zero, run.faults, extra=True), len(tracks)
    ):
        yield _track(_NODES, number, f"log of {log.name}")
        with suppress(OSError):
            for line in log.lines():
                if line.at_ns is not None:
                    yield {
                        **{"ph": "i", "s": "t", "pid": _NODES, "tid": number, "cat": "log"},
                        **{"name": line.text[:LOG_LINE_CHARS_MAX], "ts": line.at_ns / 1000},
                    }


def _operations(events: Events, end_ns: int) -> Iterator[dict[str, Any]]:
    processes: set[int] = set()
    for batch in in_batches(Pairing(chain.from_iterable(events.batches())), _BATCH):
        for operation in with_calls_marked(batch):
            if (process := int(operation.invoke.process)) not in processes:
                processes.add(process)
                yield _track(_CLIENTS, process, f"process {process}")
            yield _operation(operation, end_ns)


def _operation(operation: Operation, end_ns: int) -> dict[str, Any]:
    invoke, done = operation.invoke, operation.completion
    outcome = OUTCOME_NAMES[operation.outcome]
    args = {
        "index": invoke.index,
        "outcome": "open" if operation.outcome == OPEN else outcome,
        "f": invoke.f,
        "key": invoke.key,
        "value": invoke.value,
        "result": operation.result,
        "error": error_text(done.error) if done and done.error else None,
        "node": invoke.node,
    }
    name = operation.label if invoke.key is None else f"{invoke.key} {operation.label}"
    span = (invoke.time, end_ns if done is None else done.time)
    track = int(invoke.process)
    return {
        **_slice(_CLIENTS, track, name, span, args),
        **{"cat": outcome, "cname": _COLOR[outcome]},
    }
