"""Turns a recorded run into a test whose steps can be changed one by one."""

from collections.abc import Iterator, Sequence

import msgspec
from msgspec.structs import replace

from labrys.control.environments.backends import backend_for, backend_of
from labrys.control.nemesis.timing.moves.moves import NEWCOMER, OTHER, Move
from labrys.control.scenario.plans import (
    PlayedMove,
    faults_in,
    moves_in,
    operations_in,
    time_limit_of,
)
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec, native_fields
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.registry import find_system
from labrys.workloads.planned_operation import PlannedOperation


def with_listed_steps(run: RunDirectory, operations: list[PlannedOperation] | None = None) -> Spec:
    """Return the test that repeats a run, with its faults and operations as lists.

    In the simulation that is the same run, up to the final reads, unless only some `operations`
    are given.
    """
    default = Spec()
    return replace(
        spec_of(run),
        faults=[],
        fault_plan=faults_in(run),
        operations=operations_in(run) if operations is None else operations,
        time_limit=time_limit_of(run),
        # Fields that have no effect on lists.
        fault_timing=default.fault_timing,
        fault_interval=default.fault_interval,
        fault_quiet=default.fault_quiet,
        faults_at_once=default.faults_at_once,
        fault_rounds=default.fault_rounds,
        pivots=default.pivots,
        moves=default.moves,
        rate=default.rate,
    )


def with_played_moves(run: RunDirectory, env: str) -> Spec | None:
    """Return the test that plays the moves of a run in `env`; None if that is not possible.

    Raises UsageError for any other part of the test that `env` does not have.
    """
    spec = spec_of(run)
    backend = backend_for(env, spec.system, find_system(spec.system))
    if spec.moves is None or not (backend.is_simulated or backend.has_gates):
        return None
    played = moves_in(run)
    listed = [each.move for each in played] if backend.runs_programs else [*_without_files(played)]
    return in_environment(replace(spec, moves=listed), env) if listed else None


def _without_files(played: Sequence[PlayedMove]) -> Iterator[Move]:
    """Yield moves for nodes without file operations: such a crash begins the next move instead."""
    crashed: Move | None = None
    for each in played:
        move = replace(each.move.without_file_crash(), slow_files=False)
        if crashed is not None:
            pivot = NEWCOMER if crashed.file_of == OTHER else crashed.pivot
            move = replace(move, restart=crashed.crash, pivot=pivot)
        crashed = each.move if each.has_ended_early and each.move.crash else None
        yield move if crashed is None else replace(move, read_last=False)


def in_environment(spec: Spec, env: str) -> Spec:
    """Return a resolved test for `env`, without the settings that it lacks. Raises UsageError."""
    lacking = [*native_fields(spec), "date"]
    if backend_of(env).is_simulated:
        lacking = ["capture_packets"]
    defaults = {field: getattr(Spec(), field) for field in lacking}
    return resolve(msgspec.to_builtins(spec) | defaults | {"env": env})


def with_clients(spec: Spec, at_least: int) -> Spec:
    """Return a test with enough clients. If it groups them by key, they all form one group."""
    clients, options = max(spec.concurrency, at_least), {**spec.workload_options}
    if "threads_per_key" in options:
        options["threads_per_key"] = clients
    return replace(spec, concurrency=clients, workload_options=options)


class PinnedWorkers:
    """Gives each operation that followed the leader a worker of the node that it was sent to."""

    def __init__(self, spec: Spec, client_nodes: Sequence[str]) -> None:
        self._nodes = client_nodes if spec.follow_leader else ()
        self._ranks: dict[str, dict[int, int]] = {node: {} for node in self._nodes}

    def worker_for(self, worker: int, node: str | None) -> int:
        """Return the worker that takes the place of `worker` on this node."""
        if node is None or node not in self._ranks:
            return worker
        rank = self._ranks[node].setdefault(worker, len(self._ranks[node]))
        return rank * len(self._nodes) + self._nodes.index(node)
