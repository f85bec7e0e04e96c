"""Disk: the file system under the data of some nodes returns errors, is full, slow or hangs.

The file system of `nemesis.disks` is mounted under the data of every node for the whole run. A
database may rightly stop itself after a failed write or flush, so the undo restarts dead ones.
One that met errors may also stop some seconds later, so it is watched for a while.
Its evidence says which processes met errors, since only they may stop (`checkers.logs.excuses`).
"""

import random
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.control.environments.base import Environment, on_nodes
from labrys.control.environments.process import State
from labrys.control.environments.supervisor import supervisor_of
from labrys.control.errors import UsageError
from labrys.control.nemesis.at_event import EventFault
from labrys.control.nemesis.disks import fuse, layer
from labrys.control.nemesis.disks.layer import Layer
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.events.events import FILE, MAINTENANCE
from labrys.control.nemesis.events.polling import poll_state
from labrys.control.nemesis.package import KEPT_DOWN, Outcome, Planned, deal, each
from labrys.control.systems.base import DataSystem, KeepsData
from labrys.control.systems.roles.stack import without_data

ALL: Final = "all"
OPERATIONS: Final = (fuse.READ, fuse.WRITE, fuse.FSYNC, fuse.NAME, ALL)
"""Operations that can fail with `error`. `name` creates, renames and removes files; `all` is all
four."""
_ROOM_BYTES: Final = 4096
"""A disk runs full after at most this number of bytes: the last write is a short one."""
_ROOM_AT_OPERATION_BYTES: Final = 16
"""The same for a fault that is aimed at one write."""
_STOPS_WITHIN_S: Final = 1.0
"""How long a database may take to stop itself after a failed operation."""
_POLL_S: Final = 0.02
_WATCHED_S: Final = 30.0
"""How long after a repair a process that met errors is restarted if it stops."""
_WORDS: Final[Mapping[str, str]] = {
    fuse.FULL: "disk is full",
    fuse.READONLY: "disk is read-only",
    fuse.HANG: "disk hangs",
    fuse.LOST_FLUSH: "next flush of each file fails",
}


class DiskOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {disk: ...}`."""

    modes: tuple[str, ...] = tuple(mode for mode in fuse.MODES if mode != fuse.LOST_FLUSH)
    """The kinds of disk failure, which take turns. `lost-flush` is used only if you name it, and by
    random moves unless you set any option."""
    operations: tuple[str, ...] = (fuse.WRITE, fuse.FSYNC, ALL)
    """Operations that fail with EIO in the mode `error`; each fault draws one."""
    slow_ms: tuple[float, ...] = (20.0, 100.0, 500.0)
    """Delay added to each write and flush in the mode `slow`; each fault draws one value."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for an invalid mode, operation or time."""
        super().check(nodes)
        self._check_words("modes", fuse.MODES)
        self._check_words("operations", OPERATIONS)
        if not self.slow_ms or not all(0 < one <= 60_000 for one in self.slow_ms):
            raise UsageError("slow_ms: give at least one value, each above 0 and at most 60000")


class Disk(EventFault):
    """Injects errors into the disks of the targets."""

    kind = "disk"
    start_f = "spoil-disk"
    stop_f = "mend-disk"
    undo_order = 1
    """Before processes are started: on a faulty disk they would die again."""
    strike_order = 2
    """Early: a database that was killed before would not notice."""
    mechanism = "a FUSE file system mounted on the data directory"
    evidence = "operations that failed or waited"
    undo_description = "ending the disk fault and restarting databases that exited"
    options_type = DiskOptions
    choices = "modes"
    is_one_per_node = True
    needs: ClassVar[frozenset[str]] = frozenset({layer.NEED})
    system_capability = KeepsData
    system: DataSystem
    options: DiskOptions

    def __init__(self, env: Environment, system: DataSystem, options: DiskOptions) -> None:
        super().__init__(env, system, options)
        self._layer = Layer(env, system)
        self._first_lives: dict[str, int] = {}
        """By node: the first process that can meet the fault."""

    @classmethod
    def obstacle(cls, environment: str) -> str | None:
        """See `layer.obstacle`."""
        return layer.obstacle(environment)

    @classmethod
    def out_of_reach(cls, system: type) -> Mapping[str, str]:
        return without_data(system)

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target and the disk fault."""
        rng = random.Random(f"{seed}/disk/{turn}")
        mode = deal([(mode,) for mode in self.options.modes], turn, f"{seed}/mode")
        more: dict[str, Any] = {"mode": mode}
        if mode == fuse.ERROR:
            more["operation"] = rng.choice(self.options.operations)
        elif mode == fuse.SLOW:
            more["slow_ms"] = rng.choice(self.options.slow_ms)
        elif mode == fuse.FULL:
            more["room_bytes"] = rng.randrange(_ROOM_BYTES)
        return {**super().plan(turn, seed), **more}

    def apply(self, planned: Planned) -> Outcome:
        """Inject the fault into the disks of the targets, in parallel."""
        command, word = _command(planned.plan)
        if self._sighting is not None and planned.plan["at"] in (FILE, MAINTENANCE):
            command, word = _at_operation(command, word)

        def inject(node: str) -> None:
            life = supervisor_of(self.env, self.system.process_name).life(node)
            self._first_lives[node] = life.number + (life.age_ms is None)
            self._layer.command(node, "fail", **command)

        done, errors = each(planned.targets, inject)
        return Outcome(done=dict.fromkeys(done, word), errors=errors)

    def undo(self) -> Outcome:
        """Repair all disks and start databases that stopped; counts failed and slow operations."""
        found, errors = each(self._undone_nodes, self._repair)
        observed = {node: facts for node, (_, facts) in found.items() if facts}
        return Outcome(
            done={node: state for node, (state, _) in found.items()},
            observed=observed,
            took_effect=any(
                facts["failed"] or facts["short"] or facts["held"] for facts in observed.values()
            ),
            errors=errors,
        )

    def set_up(self) -> None:
        """Mount a faulty disk under every node's data. Raises MachineError if that fails."""
        on_nodes(self.env.nodes, self._layer.mount)

    def tear_down(self) -> None:
        """Unmount the disks. One that is still in use stays, without faults."""
        on_nodes(self.env.nodes, self._layer.leave)

    def _repair(self, node: str) -> tuple[str, dict[str, Any]]:
        facts = self._layer.lift(node)
        if facts.get("failed") or facts.get("short"):
            life = supervisor_of(self.env, self.system.process_name).life(node)
            facts["lives"] = [self._first_lives.get(node, 1), life.number]
            if life.age_ms is not None:
                facts["age_ms"] = life.age_ms
        # It may be about to stop, and a start would do nothing until it has.
        within_s = _STOPS_WITHIN_S if facts.get("failed") else 0
        state = poll_state(self.system, node, State.DEAD, within_s, _POLL_S)
        if "lives" in facts and state is not State.DEAD and self.down.supervisor is not None:
            self.down.supervisor.expect_exit(node, _WATCHED_S)
        if not self.start(node):
            return f"disk works; database {KEPT_DOWN}", facts
        return "database had stopped, restarted" if state is State.DEAD else "disk works", facts


def _command(plan: Mapping[str, Any]) -> tuple[dict[str, Any], str]:
    """Return the command for the disk, and a short text about its effect."""
    mode = plan["mode"]
    command: dict[str, Any] = {"mode": mode}
    if mode == fuse.ERROR:
        operation = plan["operation"]
        if operation != ALL:
            command["operations"] = [operation]
        word = "every operation" if operation == ALL else f"every {operation}"
        return command, f"{word} fails"
    if mode == fuse.SLOW:
        command |= {"operations": [fuse.WRITE, fuse.FSYNC], "delay_ms": plan["slow_ms"]}
        return command, f"writes and flushes take {plan['slow_ms']:g} ms longer"
    if mode == fuse.FULL:
        command["room_bytes"] = plan["room_bytes"]
    return command, _WORDS[mode]


def _at_operation(command: dict[str, Any], word: str) -> tuple[dict[str, Any], str]:
    """Change a command so that it hits the file operation at which the program is waiting."""
    if command["mode"] == fuse.ERROR:
        changes = [fuse.WRITE, fuse.FSYNC, fuse.NAME]
        return command | {"operations": changes, "once": True}, "one operation fails"
    if command["mode"] == fuse.FULL:
        return command | {"room_bytes": command["room_bytes"] % _ROOM_AT_OPERATION_BYTES}, word
    return command, word
