"""The active faults of a run: which nodes each one holds, and how they affect each other.

A fault must not end another one without a record. Faults meet in three ways:

- Faults of one kind overlap in different *lanes*, and each undo spares the nodes of the others. If
  a node can have only one such fault, the newer one takes its place until it ends.
- Nothing can be done on a frozen node, so it is thawed for a step that needs it, and frozen again.
- A pause ends when its process does.

When a fault stops holding a node before its undo, the ledger gets evidence with `ended_by` for that
node. When it holds the node again, the evidence has `resumed`.
"""

import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field
from typing import Any

from labrys.checkers.fault import FaultStage
from labrys.checkers.fault_kinds import KINDS, fault_kind
from labrys.checkers.support.fault_effects import ENDED_BY
from labrys.control.environments.process import State
from labrys.control.nemesis.down import DownNodes
from labrys.control.nemesis.faults.own import OwnFault
from labrys.control.nemesis.faults.pause import Pause
from labrys.control.nemesis.ledger import Ledger
from labrys.control.nemesis.package import FaultPackage, Outcome, Planned, each
from labrys.control.nemesis.process.processes import ProcessFault


@dataclass(eq=False)
class ActiveFault:
    """A fault that may be in force."""

    id: int
    package: FaultPackage
    planned: Planned
    lane: int
    held: set[str] = field(default_factory=set)
    """The nodes on which it is in force now. Other threads read the set, so it is replaced."""
    is_over: bool = False
    """Whether the ledger calls it undone already, because other faults have ended it."""


class ActiveFaults:
    """Keeps the active faults, and writes what happens to them to the ledger."""

    def __init__(self, packages: Sequence[FaultPackage], ledger: Ledger) -> None:
        self._ledger = ledger
        self._by_kind: dict[str, list[ActiveFault]] = {package.kind: [] for package in packages}
        """Oldest first. A lane has one fault, unless an undo failed."""
        self._lock = threading.Lock()
        """For pauses, which a restart storm ends from its own threads."""
        self.missed: frozenset[int] = frozenset()
        """The faults that found a target waiting for its supervisor, and have had no effect."""
        self.down = DownNodes()
        self.down.on_keep = self._end_pauses

    def __iter__(self) -> Iterator[ActiveFault]:
        return iter([fault for faults in self._by_kind.values() for fault in faults])

    def of(self, kind: str, lane: int | None = None) -> list[ActiveFault]:
        """Return the faults of a kind, or of one of its lanes."""
        return [fault for fault in self._by_kind[kind] if lane in (None, fault.lane)]

    def record(self, fault: ActiveFault, stage: FaultStage, **more: Any) -> None:
        """Write an event of a fault to the ledger."""
        package = fault.package
        if isinstance(package, OwnFault):
            more["shadows_built_in"] = package.kind in KINDS
            if package.is_command and stage is FaultStage.PLANNED:
                more["is_command"] = True
            elif stage is FaultStage.UNDONE and package.ended.intersection(fault.planned.targets):
                more["is_command"] = False
        self._ledger.record(fault.id, stage, package.kind, **more)

    def plan(self, package: FaultPackage, lane: int, settle: Callable[[], Planned]) -> ActiveFault:
        """Record a new fault. It is active from now on: a half-applied one must be undone too."""
        self._set_aside(package, lane)
        with self._beside_others(package, lane, self._spared(package, lane)):
            planned = settle()
        fault = ActiveFault(self._ledger.new_id(), package, planned, lane)
        self.record(fault, FaultStage.PLANNED, targets=planned.targets, plan=planned.plan)
        self._by_kind[package.kind].append(fault)
        return fault

    @contextmanager
    def applying(self, fault: ActiveFault) -> Iterator[None]:
        """Make way for a fault, which the block applies and records."""
        package, nodes = fault.package, {*fault.package.acts_on(fault.planned)}
        with self._thawed(package, nodes):
            if package.is_one_per_node:
                for older in self._others(package, fault.lane):
                    self._suspend(older, nodes, package.kind)
            if not isinstance(package, Pause):
                fault.held = nodes
            with self._beside_others(package, fault.lane):
                yield

    def note_applied(self, fault: ActiveFault, outcome: Outcome) -> None:
        """Record the evidence of a fault that has just been applied."""
        self._record_evidence(fault, outcome)
        if isinstance(fault.package, Pause):
            missed = {
                node for node, seen in outcome.observed.items() if seen["after"] != State.STOPPED
            }
            fault.held = outcome.done.keys() - missed
        self._check_pauses(fault.package)
        if not outcome.took_effect and self._has_exited_target(fault, outcome):
            self.missed |= {fault.id}

    def _has_exited_target(self, fault: ActiveFault, outcome: Outcome) -> bool:
        """Whether a target was dead, although no other fault kept it down."""
        supervisor, package = self.down.supervisor, fault.package
        nodes = [
            node
            for node in fault.planned.targets
            if supervisor is not None and supervisor.is_watched(node)
            if not self.down.is_kept(node, package.kind) and node not in self.frozen_nodes()
        ]
        if isinstance(package, ProcessFault):
            return any(outcome.observed.get(node, {}).get("before") == State.DEAD for node in nodes)
        return State.DEAD in each(nodes, package.system.state, in_parallel=False)[0].values()

    @contextmanager
    def undoing(self, package: FaultPackage, lane: int | None, *, resumes: bool) -> Iterator[None]:
        """Make way for the undo of a lane, which the block does and records.

        The undo of all lanes is the final one. It goes to every node, whatever the ledger says.
        """
        self._set_aside(package, lane)
        self.release(package.kind, lane)
        if lane is None:
            yield
            return
        spared = self._spared(package, lane)
        nodes = {node for fault in self.of(package.kind, lane) for node in fault.held}
        with self._thawed(package, nodes if package.needs_undo and resumes else set()):
            with self._beside_others(package, lane, spared):
                yield
            if package.is_one_per_node and resumes and not self.of(package.kind, lane):
                for older in reversed(self.of(package.kind)):
                    own = nodes.intersection(package.acts_on(older.planned))
                    self._resume(older, own)
                    nodes -= own
            if not isinstance(package, Pause):
                self._check_pauses(package)

    def note_undo(self, faults: Sequence[ActiveFault], outcome: Outcome) -> None:
        """Record the undo of these faults. After an error they stay active for the next undo."""
        last = faults[-1]
        for fault in faults:
            fault.held = fault.held & outcome.errors.keys()
        shared = self._spared(last.package, last.lane)
        # An undo has seen nothing on the nodes that it has spared.
        if outcome.took_effect or shared.isdisjoint(last.package.acts_on(last.planned)):
            self._record_evidence(last, outcome)
        if outcome.errors:
            self.record(last, FaultStage.FAILED, error=error_text(outcome.errors))
            return
        with self._lock:
            for fault in faults:
                if not fault.is_over:
                    self.record(fault, FaultStage.UNDONE)
                self._by_kind[fault.package.kind].remove(fault)

    def release(self, kind: str, lane: int | None = None) -> None:
        """Let the faults of a kind, or of one of its lanes, keep no node down any more."""
        for name in (kind, *(_name_of(fault) for fault in self.of(kind, lane))):
            self.down.release(name)

    def _record_evidence(self, fault: ActiveFault, outcome: Outcome) -> None:
        """Record what a step has read back, if it can know whether the fault took effect."""
        if outcome.took_effect:
            self.missed -= {fault.id}
        if outcome.took_effect is not None:
            facts = {"observed": outcome.observed, "took_effect": outcome.took_effect}
            self.record(fault, FaultStage.EVIDENCE, targets=fault.planned.targets, **facts)

    # ---- faults of one kind -------------------------------------------------------------------

    def _others(self, package: FaultPackage, lane: int | None) -> list[ActiveFault]:
        return [fault for fault in self.of(package.kind) if lane not in (None, fault.lane)]

    def _spared(self, package: FaultPackage, lane: int | None) -> set[str]:
        """Return the nodes that other lanes hold, unless `DownNodes` protects them anyway."""
        if fault_kind(package.kind, is_own=isinstance(package, OwnFault)).keeps_process_down:
            return set()
        return {node for fault in self._others(package, lane) for node in fault.held}

    def _set_aside(self, package: FaultPackage, lane: int | None) -> None:
        """Keep the nodes of the latest fault down under its own name, if another lane acts now."""
        faults = self.of(package.kind)
        if faults and lane not in (None, faults[-1].lane) and not package.is_one_per_node:
            self.down.hand_over(package.kind, _name_of(faults[-1]))

    def _beside_others(
        self, package: FaultPackage, lane: int | None, spared: Collection[str] = ()
    ) -> AbstractContextManager[None]:
        others = [fault.planned for fault in self._others(package, lane)]
        return package.beside(others, frozen=self.frozen_nodes(package), spared=spared)

    # ---- interruptions ------------------------------------------------------------------------

    def _freezes(self, beside: FaultPackage | None) -> list[ActiveFault]:
        return [fault for fault in self if fault.package.bars_undo and fault.package is not beside]

    def frozen_nodes(self, beside: FaultPackage | None = None) -> set[str]:
        return {node for freeze in self._freezes(beside) for node in freeze.held}

    @contextmanager
    def _thawed(self, package: FaultPackage, nodes: set[str]) -> Iterator[None]:
        thawed = [(freeze, nodes & freeze.held) for freeze in self._freezes(package)]
        for freeze, own in thawed:
            self._suspend(freeze, own, package.kind)
        try:
            yield
        finally:
            for freeze, own in thawed:
                if freeze in self.of(freeze.package.kind):  # The final heal may not have waited.
                    self._resume(freeze, own)

    def _suspend(self, fault: ActiveFault, nodes: set[str], by: str) -> None:
        """Undo a fault on each of these nodes that it holds."""
        if not (nodes := nodes & fault.held):
            return
        package = fault.package
        with package.beside((), spared={*package.env.nodes} - nodes):
            outcome = package.undo()
        fault.held = fault.held - (nodes - outcome.errors.keys())
        self._record_change(fault, nodes, outcome, {ENDED_BY: by})

    def _resume(self, fault: ActiveFault, nodes: set[str]) -> None:
        if nodes:
            fault.held = fault.held | nodes
            outcome = fault.package.apply(Planned(tuple(sorted(nodes)), fault.planned.plan))
            self._record_change(fault, nodes, outcome, {"resumed": True})

    def _record_change(
        self, fault: ActiveFault, nodes: Iterable[str], outcome: Outcome, change: dict[str, Any]
    ) -> None:
        changed = [node for node in sorted(nodes) if node not in outcome.errors]
        self.record(
            fault,
            FaultStage.EVIDENCE,
            targets=changed,
            observed={node: outcome.observed.get(node, {}) | change for node in changed},
            took_effect=outcome.took_effect or None,
            error=error_text(outcome.errors) or None,
        )

    # ---- pauses -------------------------------------------------------------------------------

    def _check_pauses(self, after: FaultPackage) -> None:
        """Look for paused processes that a step has ended without keeping their nodes down."""
        for pause in self._by_kind.get(Pause.kind, ()):
            if not pause.planned.plan.get("thread"):
                nodes = sorted(pause.held - self.frozen_nodes())
                states, _ = each(nodes, pause.package.system.state, in_parallel=False)
                for node, state in states.items():
                    if state is not State.STOPPED:
                        self._end_pauses(node, after.kind)

    def _end_pauses(self, node: str, by: str) -> None:
        """Record that another fault ends the process of a node, if that is paused."""
        with self._lock:
            for pause in self._by_kind.get(Pause.kind, ()):
                # A restart storm also tries to kill on frozen nodes, where it cannot.
                if node in pause.held - self.frozen_nodes():
                    pause.held = pause.held - {node}
                    self._record_change(pause, [node], Outcome(), {ENDED_BY: by})
                    if not pause.held:
                        self.record(pause, FaultStage.UNDONE)
                        pause.is_over = True


def error_text(errors: dict[str, str]) -> str:
    """Return the errors of several nodes as one line."""
    return "; ".join(f"{node}: {error}" for node, error in errors.items())


def _name_of(fault: ActiveFault) -> str:
    """Return the name under which `DownNodes` knows the lane of a fault."""
    return f"{fault.package.kind} {fault.lane}"
