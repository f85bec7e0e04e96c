"""The state of a run in progress. It does not read the history, so it is quick for any run."""

from collections.abc import Iterator, Sequence
from datetime import timedelta
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.control.nemesis.ledger import GATES
from labrys.control.report.data.faults import fault_lives
from labrys.control.report.data.resources import resources
from labrys.control.report.labels import one_line
from labrys.control.store.files.kept_data import size_in_words
from labrys.control.store.files.progress import Tally, recent_tallies
from labrys.control.store.files.resources import read_usage
from labrys.control.store.files.samples import read_samples
from labrys.control.store.run_directory import RunDirectory

_RECENT_NS: Final = 10 * 10**9
_USAGE_BYTES: Final = 1 << 16


class ActiveFault(msgspec.Struct, frozen=True):
    """A fault that has been injected and not undone."""

    kind: str
    targets: list[str]
    plan: str
    since_s: float


class NodeStatus(msgspec.Struct, frozen=True):
    """The latest sample of a node."""

    at_s: float
    memory_bytes: int | None
    cpu_percent: int | None
    open_files: int | None
    data_bytes: int | None


class Status(msgspec.Struct, frozen=True):
    """The field `progress` of `labrys show --json`. None means that the run does not report it."""

    phase: str | None
    elapsed_s: float | None
    counts: dict[str, int] | None
    recent_per_s: dict[str, float] | None
    faults: list[ActiveFault]
    nodes: dict[str, NodeStatus]


def status_of(run_dir: Path) -> Status | None:
    """Return the state of a run, or None if it is not in progress."""
    run, tallies = RunDirectory(run_dir), recent_tallies(run_dir)
    if not tallies and not run.goes_on():
        return None
    nodes = {
        each.node: NodeStatus(
            each.at[-1] / 1e6,
            each.memory_bytes[-1],
            each.cpu_percent[-1],
            each.open_files[-1],
            each.data_bytes[-1],
        )
        for each in resources(read_usage(run_dir, _USAGE_BYTES))
    }
    faults = _active_faults(run.ledger, [*nodes])
    if not tallies:
        return Status(None, None, None, None, faults, nodes)
    last = tallies[-1]
    return Status(last.phase, last.time / 1e9, last.counts, _recent_rates(tallies), faults, nodes)


def status_facts(status: Status) -> list[tuple[str, str]]:
    """Return names and values for people to read."""
    return [(one_line(name), one_line(value)) for name, value in _facts(status)]


def _facts(status: Status) -> Iterator[tuple[str, str]]:
    if status.phase is not None:
        yield "phase", status.phase
    if status.elapsed_s is not None:
        yield "elapsed", _clock(status.elapsed_s)
    if status.counts:
        yield "operations", ", ".join(f"{n:,} {name}" for name, n in status.counts.items())
    if rates := status.recent_per_s:
        yield "rate", f"{sum(rates.values()):,.0f} ops/s recently, {rates['ok']:,.0f} of them ok"
    for fault in status.faults:
        what = f"{fault.kind} {','.join(fault.targets)} since {_clock(fault.since_s)}"
        yield "fault", f"{what}: {fault.plan}" if fault.plan else what
    if not status.faults:
        yield "faults", "none active"
    for name, node in status.nodes.items():
        yield name, f"{', '.join(_usage(node)) or 'down'} (at {_clock(node.at_s)})"


def _usage(node: NodeStatus) -> Iterator[str]:
    if node.memory_bytes is not None:
        yield f"memory {size_in_words(node.memory_bytes)}"
    if node.cpu_percent is not None:
        yield f"CPU {node.cpu_percent}%"
    if node.open_files is not None:
        yield f"open files {node.open_files}"
    if node.data_bytes is not None:
        yield f"data {size_in_words(node.data_bytes)}"


def _clock(seconds: float) -> str:
    return str(timedelta(seconds=int(seconds)))


def _recent_rates(tallies: Sequence[Tally]) -> dict[str, float] | None:
    """Return the rates of the last seconds of the present phase."""
    first = last = tallies[-1]
    for tally in reversed(tallies):
        if tally.phase != last.phase or last.time - first.time >= _RECENT_NS:
            break
        first = tally
    if (seconds := (last.time - first.time) / 1e9) <= 0:
        return None
    return {name: round((n - first.counts[name]) / seconds, 1) for name, n in last.counts.items()}


def _active_faults(ledger: Path, nodes: Sequence[str]) -> list[ActiveFault]:
    events: dict[int, list[FaultEvent]] = {}
    for event in read_samples(ledger, FaultEvent):
        if event.stage is FaultStage.UNDONE:
            events.pop(event.id, None)
        elif 0 <= event.time < 2**63 and event.kind != GATES:
            events.setdefault(event.id, []).append(event)
    return [
        ActiveFault(fault.kind, fault.targets, fault.plan, fault.applied / 1e6)
        for fault in fault_lives((event for own in events.values() for event in own), nodes)
        if fault.applied is not None
    ]
