"""Faults of a user's own, from the file of the system; see `systems.user_code.own_fault`."""

import threading
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final, cast

from labrys.checkers.logs.marks import OWN_FAULT, SCRIPT
from labrys.checkers.run.facts.roster import FORGETS
from labrys.checkers.support.fault_effects import COMMAND
from labrys.control.clients.worker import not_json
from labrys.control.environments.backends import backend_of
from labrys.control.environments.base import Environment
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import note_fault, supervisor_of
from labrys.control.errors import ClusterError, UsageError
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.events.background import BACKGROUND
from labrys.control.nemesis.package import FaultPackage, Outcome, Planned, each
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import as_written
from labrys.control.systems.user_code.fault_limits import (
    FaultThrough,
    acts_on_processes,
    erases_data,
    only_sends_requests,
    refusing_commands,
)
from labrys.control.systems.user_code.own_fault import Fault

_STOPS_WITHIN_MS: Final = 500
"""A script that is meant to stop a process does so within this time after its fault."""


class _OwnOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of a fault in the system's file."""

    every_writes: int | None = None
    """Send the fault after every N acknowledged writes, whichever other faults are active, instead
    of giving it turns in the schedule. A hunt sets this for maintenance commands."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for options that contradict `every_writes`."""
        super().check(nodes)
        if self.every_writes is None:
            return
        if self.every_writes < 1:
            raise UsageError(f"every_writes: must be at least 1, not {self.every_writes}")
        if self.interval_s or self.hold_s or self.weight != 1:
            raise UsageError(
                "every_writes: such a fault follows the writes, and ends when its apply returns; "
                "remove interval_s, hold_s and weight"
            )


class OwnFault(AimedFault):
    """Calls the methods of a user's class on the nodes."""

    undo_order = 3
    """After the network and processes: an undo may need the database."""
    mechanism = "its method apply"
    evidence = "the result of its evidence method"
    undo_description = "its method undo"
    options_type = _OwnOptions
    fault: ClassVar[type[Fault]]

    def __init__(self, env: Environment, system: ProcessSystem, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        self.every_writes = options.every_writes if isinstance(options, _OwnOptions) else None
        self._fault = self._caller(system)
        self._applied: set[str] = set()
        self._targets: tuple[str, ...] = ()
        self._targets_lock = threading.Lock()
        """Commands on several nodes run at once."""
        self._before_command: dict[str, State] = {}
        self._stopped: set[str] = set()
        self._paused: set[str] = set()
        is_requests = only_sends_requests(self.fault, type(system))
        self.is_command = is_requests and self.fault.undo is Fault.undo
        self._spares: dict[str, bool] = dict.fromkeys(env.nodes if is_requests else (), True)
        """By node: whether this fault is known to leave its process running."""
        self._marks = [OWN_FAULT] if is_requests else [OWN_FAULT, SCRIPT]
        if acts_on_processes(self.fault, type(system)):
            self._spares, self._marks = dict.fromkeys(env.nodes, False), [OWN_FAULT]
        self._erases_data = erases_data(self.fault, type(system))
        self._met_ms: dict[tuple[str, int], int] = {}
        """By node and life: the age at which a process first outlived a script."""
        self.ended: set[str] = set()
        """The nodes whose processes have ended during their latest fault."""

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Choose the targets, and note whether they will lose their data."""
        planned = super().settle(plan)
        if self._erases_data:
            return Planned(planned.targets, {**planned.plan, FORGETS: True})
        return planned

    def _caller(self, system: ProcessSystem) -> Any:
        """Return the user's fault, or a proxy that calls it within the limits of its nodes."""
        if in_clients := getattr(system, "_fault_in_clients", None):  # A simulated system has it.
            return in_clients(self.kind)
        written = as_written(system)
        has_image = getattr(written, "image", None) is not None
        if has_image or not backend_of(self.env.name).owns_processes:
            return FaultThrough(self.fault(written), refusing_commands(written))
        fault, env = self.fault(written), cast(Any, self.env)
        if not hasattr(env, "folders"):
            return fault
        return FaultThrough(fault, lambda work: env.view.call(work))  # It sees the nodes' files.

    def apply(self, planned: Planned) -> Outcome:
        """Call `apply` for each target; databases that it stops stay down until the undo."""
        is_among_writes = bool(planned.plan.get(COMMAND))

        def inject(node: str) -> None:
            self._mark(node, is_in_force=True)
            self.ended.discard(node)
            was = self.system.state(node)
            try:
                self._fault.apply(node)
            finally:
                if is_among_writes or self.is_command:  # Its node may exit a moment later.
                    self._before_command[node] = was
                if not is_among_writes:
                    self._note_change(node, was)

        with self._targets_lock:
            self._targets = tuple(dict.fromkeys([*self._targets, *planned.targets]))
        done, errors = each(planned.targets, inject)
        # An episode interrupts a fault on purpose, and then it fails.
        is_interrupted = planned.plan.get(BACKGROUND) and not is_among_writes
        self._applied.update(planned.targets if is_interrupted else done)
        return Outcome(done=dict.fromkeys(done, "applied"), errors=errors)

    def _mark(self, node: str, *, is_in_force: bool) -> None:
        """Let the record of an exit name this fault, unless it leaves the process running."""
        if not (is_in_force and self._spares.get(node)):
            for mark in self._marks:
                name, what = self.system.process_name, f"{mark}:{self.kind}"
                note_fault(self.env, name, node, what, is_in_force=is_in_force)

    def _watch_script(self, node: str) -> None:
        """Note whether the process that has met a script is still running a while later."""
        life = supervisor_of(self.env, self.system.process_name).life(node)
        if life.age_ms is not None and self.system.state(node) is State.RUNNING:
            met_ms = self._met_ms.setdefault((node, life.number), life.age_ms)
            if life.age_ms - met_ms >= _STOPS_WITHIN_MS:
                self._spares[node] = True

    def _note_change(self, node: str, was: State, *, may_have_paused: bool = True) -> None:
        """Remember what labrys has to repair when the fault ends."""
        now = self.system.state(node)
        if now is State.DEAD and was is not now and not self.down.is_kept(node, self.kind):
            self.down.keep(node, self.kind)
            self._stopped.add(node)
            self.ended.add(node)
        has_paused = now is State.STOPPED and was is not now and may_have_paused
        if has_paused and self.fault.undo is Fault.undo:
            self._paused.add(node)

    def undo(self) -> Outcome:
        """Call `evidence` for each target, then `undo` for each node."""
        targets = [node for node in self._targets if node not in self._left_alone]
        seen, blind = each(targets, self._evidence)

        def revert(node: str) -> None:
            if (was := self._before_command.pop(node, None)) is not None:
                self._note_change(node, was, may_have_paused=False)  # Other faults have gone on.
            self._fault.undo(node)
            if node in self._targets:
                self._mark(node, is_in_force=False)
            if node in self._applied and node not in self._spares:
                self._watch_script(node)
            if node in self._paused:
                self.system.resume(node)
                self._paused.discard(node)
            if node in self._stopped:
                self.start(node)
                self._stopped.discard(node)

        done, errors = each(self._undone_nodes, revert)
        observed = {node: fact for node, fact in seen.items() if fact is not None}
        took_effect = bool(observed) if targets else None
        with self._targets_lock:
            self._targets = tuple(node for node in self._targets if node not in targets)
        self._applied.difference_update(targets)
        return Outcome(dict.fromkeys(done, "undone"), observed, took_effect, blind | errors)

    def _evidence(self, node: str) -> Any:
        if self.fault.evidence is Fault.evidence:
            return "applied" if node in self._applied else None
        found = self._fault.evidence(node)
        problem = not_json(found)
        if problem:
            raise ClusterError(f"evidence returned {problem}")
        return found


def package_of(kind: str, fault: type[Fault], system: type = object) -> type[FaultPackage]:
    """Return the kind of fault that calls a user's class. `system` is ignored."""
    names: Mapping[str, Any] = {
        "kind": kind,
        "start_f": f"start-{kind}",
        "stop_f": f"stop-{kind}",
        "fault": fault,
        "__doc__": fault.__doc__,
    }
    return type(fault.__name__, (OwnFault,), dict(names))
