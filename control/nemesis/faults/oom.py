"""Out of memory: the kernel kills the database because the node has no memory left.

The node is limited to slightly more memory than it uses, and `hog`, a process on it, takes the
rest. The database is the first process to be killed. Unlike with a plain kill, the node stays out
of memory: its caches are dropped, and a database started before the undo may be killed again.

It needs an environment that can limit a node's memory (`MemoryLimited`). Without one the whole
machine would have to run out of memory. A limit on the address space of the process (`ulimit -v`)
has hardly any effect: few allocations need new address space.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from labrys.checkers.logs.marks import OOM
from labrys.control.environments import process
from labrys.control.environments.base import Environment, MemoryLimited, on_nodes
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import note_fault
from labrys.control.errors import ClusterError, MachineError, UsageError
from labrys.control.nemesis.aimed import AimedFault, AimedOptions
from labrys.control.nemesis.disks import layer
from labrys.control.nemesis.events.polling import poll_state
from labrys.control.nemesis.helper import Helper
from labrys.control.nemesis.package import Outcome, Planned, each
from labrys.control.nemesis.process import hog
from labrys.control.systems.base import System

DIES_WITHIN_S: Final = 2.0
"""How long to wait for the kill; the kernel may also kill the process later."""
_WITH_DISK_S: Final = 20.0
"""The same on a faulty disk, where the shortage ends with this wait."""
_POLL_S: Final = 0.02
_HOG_MORE_MIB: Final = 64
"""How much more than `room_mib` the hog may take: the kernel frees caches first."""


class OomOptions(AimedOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {oom: ...}`."""

    room_mib: tuple[float, ...] = (4.0, 16.0, 64.0)
    """How much memory the node has left; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid sizes."""
        super().check(nodes)
        if not self.room_mib or not all(1 <= one <= 1024 for one in self.room_mib):
            raise UsageError("room_mib: give at least one value, each from 1 to 1024")


class Oom(AimedFault):
    """Makes the kernel's OOM killer kill the database on the targets. When the fault ends, every
    dead database is restarted."""

    kind = "oom"
    start_f = "run-out-of-memory"
    stop_f = "lift-memory-limit"
    undo_order = 1
    """Before kills: their undo starts processes, which need memory."""
    mechanism = "a cgroup memory limit, and a process that uses up the free memory"
    evidence = "processes killed by the kernel"
    undo_description = "removing the limit, starting the database"
    needs_process = True
    is_one_per_node = True
    options_type = OomOptions
    _drawn_option = "room_mib"
    capability = MemoryLimited
    without = (
        "this environment cannot limit the memory of a node; use --env docker, or --faults kill"
    )

    def __init__(self, env: Environment, system: System, options: OomOptions) -> None:
        super().__init__(env, system, options)
        self._hog = Helper(env, "hog", hog.__file__)
        self._killed: dict[str, int] = {}
        """By limited node: how many processes had been killed before the fault."""

    def apply(self, planned: Planned) -> Outcome:
        """Limit the memory of the targets and use it up, in parallel."""
        room_mib = planned.plan["room_mib"]
        found, errors = each(planned.targets, lambda node: self._fill(node, room_mib))
        done = {
            node: f"limited to {room_mib:g} MiB more memory; the database is {now}"
            for node, now in found.items()
        }
        return Outcome(done=done, errors=errors)

    def undo(self) -> Outcome:
        """Remove all limits and start dead databases; the outcome has the number of kills."""

        def revert(node: str) -> Mapping[str, Any]:
            facts = self._let_go(node)
            self.start(node)
            return facts

        found, errors = each(self._undone_nodes, revert)
        observed = {node: facts for node, facts in found.items() if facts}
        return Outcome(
            done={node: "memory not limited" for node in found},
            observed=observed,
            took_effect=any(facts["oom_kills"] > 0 for facts in observed.values())
            if observed
            else None,
            errors=errors,
        )

    def set_up(self) -> None:
        """Undo what an earlier run may have left, and upload the hog to every node."""

        def prepare(node: str) -> None:
            self._let_go(node)
            self._hog.install(node)

        on_nodes(self.env.nodes, prepare)

    def tear_down(self) -> None:
        """Remove all limits and hogs."""
        on_nodes(self.env.nodes, self._let_go)

    def _fill(self, node: str, room_mib: float) -> str:
        """Use up the memory of one node; wait for the kill and return the database's state."""
        name = self.system.process_name
        note_fault(self.env, name, node, OOM, is_in_force=True)
        if self.system.state(node) is not State.DEAD:
            mib_max = str(round(room_mib) + _HOG_MORE_MIB)
            self._hog.start(node, process.pid_file(self.env, node, name), mib_max)
        self._killed[node] = self._limit(node, round(room_mib * (1 << 20)))
        has_disk = layer.NEED in getattr(self.env, "_needs", ())
        within_s = _WITH_DISK_S if has_disk else DIES_WITHIN_S
        try:
            return str(poll_state(self.system, node, State.DEAD, within_s, _POLL_S))
        except ClusterError:  # The node's shell is out of memory too. The undo counts the kills.
            return "on a node that does not respond"
        finally:
            if has_disk:
                self._limit(node, None)  # The server of the faulty disk would be the next victim.

    def _let_go(self, node: str) -> Mapping[str, Any]:
        """Remove the limit of one node; return how many processes were killed, if it had one."""
        killed = self._limit(node, None)
        facts = self._hog.stop(node)
        before = self._killed.pop(node, None)
        if before is not None:
            note_fault(self.env, self.system.process_name, node, OOM, is_in_force=False)
        return {} if before is None else {**facts, "oom_kills": killed - before}

    def _limit(self, node: str, room_bytes: int | None) -> int:
        if not isinstance(self.env, MemoryLimited):
            raise MachineError(f"oom: not available with --env {self.env.name}: {self.without}")
        return self.env.limit_memory(node, room_bytes)
