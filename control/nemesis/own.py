"""Faults of a user's own, from the file of the system; see `labrys.control.systems.own_fault`."""

from collections.abc import Collection, Mapping
from typing import Any, ClassVar

from labrys.checkers.run._logs.marks import OWN_FAULT
from labrys.control.clients.worker import not_json
from labrys.control.environments._backends.table import backend_of
from labrys.control.environments.base import Environment
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import _note_fault
from labrys.control.errors import ClusterError
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.package import FaultPackage, Outcome, Planned, each
from labrys.control.systems._programs.fault_needs import needs_pid, uses_machines
from labrys.control.systems._roles.stack import as_written
from labrys.control.systems.own_fault import Fault
from labrys.control.systems.process_system import ProcessSystem


class OwnFault(AimedFault):
    """Calls the methods of a user's class on the nodes."""

    undo_order = 3
    """After the network and processes: an undo may need the database."""
    shade = "#c4c4a0"
    mechanism = "its method apply"
    evidence = "the result of its evidence method"
    cure_word = "its method undo"
    without = "it calls pid(), but simulated processes are not real ones; use --env netns or docker"
    fault: ClassVar[type[Fault]]
    _needs_pid: ClassVar[bool] = False

    @classmethod
    def is_offered(cls, environment: str) -> bool:
        """Whether its processes are real, if it needs that."""
        return not (cls._needs_pid and backend_of(environment).is_simulated)

    @classmethod
    def not_in_all(cls, system: type) -> str | None:
        """See `FaultPackage`. Commands may not work in a simulation, so they must be named."""
        by_name = (
            "it runs commands on the nodes; name it in --faults" if cls.needs_process else None
        )
        return super().not_in_all(system) or by_name

    def __init__(self, env: Environment, system: ProcessSystem, options: AimedOptions) -> None:
        super().__init__(env, system, options)
        in_clients = getattr(system, "_fault_in_clients", None)  # Only a simulated system has it.
        self._fault = in_clients(self.kind) if in_clients else self.fault(as_written(system))
        self._applied: Collection[str] = ()
        self._targets: tuple[str, ...] = ()
        self._stopped: set[str] = set()
        self._mark = f"{OWN_FAULT}:{self.kind}"

    def apply(self, planned: Planned) -> Outcome:
        """Call `apply` for each target; databases that it stops stay down until the undo."""

        def inject(node: str) -> None:
            _note_fault(self.env, self.system.process_name, node, self._mark, is_in_force=True)
            was = self.system.state(node)
            self._fault.apply(node)
            is_stopped = was is not State.DEAD and self.system.state(node) is State.DEAD
            if is_stopped and not self.down.is_kept(node, self.kind):
                self.down.keep(node, self.kind)
                self._stopped.add(node)

        self._targets = planned.targets
        done, errors = each(planned.targets, inject)
        self._applied = done.keys()
        return Outcome(done=dict.fromkeys(done, "applied"), errors=errors)

    def undo(self) -> Outcome:
        """Call `evidence` for each target, then `undo` for each node."""
        seen, blind = each(self._targets, self._evidence)

        def revert(node: str) -> None:
            self._fault.undo(node)
            if node in self._targets:
                _note_fault(self.env, self.system.process_name, node, self._mark, is_in_force=False)
            if node in self._stopped:
                self.start(node)
                self._stopped.discard(node)

        done, errors = each(self.env.nodes, revert)
        observed = {node: fact for node, fact in seen.items() if fact is not None}
        bit = bool(observed) if self._targets else None
        self._targets = ()
        return Outcome(dict.fromkeys(done, "undone"), observed, bit, blind | errors)

    def _evidence(self, node: str) -> Any:
        if self.fault.evidence is Fault.evidence:
            return "applied" if node in self._applied else None
        found = self._fault.evidence(node)
        problem = not_json(found)
        if problem:
            raise ClusterError(f"evidence returned {problem}")
        return found


def package_of(kind: str, fault: type[Fault], _system: type = object) -> type[FaultPackage]:
    """Return the kind of fault that calls a user's class."""
    names: Mapping[str, Any] = {
        "kind": kind,
        "start_f": f"start-{kind}",
        "stop_f": f"stop-{kind}",
        "fault": fault,
        "needs_process": uses_machines(fault, _system),
        "_needs_pid": needs_pid(fault, _system),
        "__doc__": fault.__doc__,
    }
    return type(fault.__name__, (OwnFault,), dict(names))
