"""Power: a power failure on some nodes, which lose all writes that were not flushed.

A killed process loses no writes, since the kernel still has them. So the data is on the file system
of `nemesis.disks`, which knows what was flushed. First the disks of all targets stop, so that no
write reaches them and no request is answered. Then the processes are killed, and the disks are
reset to what survives. The undo starts the database on that.
"""

import random
import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, ClassVar

import msgspec

from labrys.checkers.run.facts.losses import FileLoss, PowerLoss
from labrys.control.base.choices import check_choice
from labrys.control.environments.backends import backend_of
from labrys.control.environments.base import Environment, on_nodes
from labrys.control.environments.process import GATE, State
from labrys.control.environments.supervisor import next_life
from labrys.control.errors import MachineError, UsageError
from labrys.control.nemesis import shim
from labrys.control.nemesis.disks import layer, volume
from labrys.control.nemesis.disks import losses as _losses
from labrys.control.nemesis.disks.layer import Layer
from labrys.control.nemesis.events.event_options import EventOptions
from labrys.control.nemesis.events.events import ACK, FILE, TIME, UNFLUSHED
from labrys.control.nemesis.package import Outcome, Planned, each
from labrys.control.nemesis.process.crash import CrashFault
from labrys.control.systems.base import DataSystem, KeepsData
from labrys.control.systems.roles.stack import without_data


class PowerOptions(EventOptions, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {power: ...}`."""

    unsynced: tuple[str, ...] = (volume.LOSE, volume.TEAR)
    """What happens to writes and file names that were not flushed; each fault draws one: `lose`,
    `tear`, `always-tear` or `holes`. Not even a correct database has to survive `holes`."""
    names: str | None = None
    """When new file names become durable. With `journal`, the default, any later flush that
    changes metadata makes them durable, as on ext4 and XFS. With `posix`, only a flush of their
    directory does, which is stricter than all common file systems. The simulated raftkv defaults to
    `posix`."""
    expire_s: float | None = None
    """How long the kernel waits before it writes unflushed changes to disk (default: 30 s).
    Simulated disks write them back only if you set this option, and never for raftkv."""
    lie: bool = False
    """Whether flushes do nothing, as on a disk with a volatile cache. Such a disk loses
    acknowledged writes, so if a majority fails, even a correct database loses data."""
    writeback_ms: float = 500.0
    """With `lie`: how long it takes until a write is really on disk."""
    flush_set_up: bool = True
    """Whether the files that the database wrote during the set-up are durable when the test begins,
    as on a machine that has been running for a while. With false they can be lost too."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for invalid values."""
        super().check(nodes)
        self._check_words("unsynced", volume.UNSYNCED)
        if self.names is not None:
            check_choice("names", self.names, volume.NAMES)
        if self.expire_s is not None and not 0 < self.expire_s <= 3_600:
            raise UsageError(f"expire_s: must be above 0 and at most 3600, not {self.expire_s:g}")
        if not 0 < self.writeback_ms <= 3_600_000:
            raise UsageError(
                f"writeback_ms: must be above 0 and at most 3600000, not {self.writeback_ms:g}"
            )


class Power(CrashFault):
    """Cuts the power of the targets. When the fault ends, all nodes are powered on and started."""

    kind = "power"
    start_f = "power-off"
    stop_f = "power-on"
    undo_order = 2
    mechanism = "SIGKILL, and a FUSE file system that drops unflushed writes"
    evidence = "process state, disk activity and the number of bytes lost"
    undo_description = "starting the database"
    options_type = PowerOptions
    _mix = (TIME, FILE, ACK, UNFLUSHED)
    applied_state = State.DEAD
    applied_text = "lost power"
    needs: ClassVar[frozenset[str]] = frozenset({layer.NEED})
    system_capability = KeepsData
    system: DataSystem
    default_names: ClassVar[str] = volume.JOURNAL

    @classmethod
    def out_of_reach(cls, system: type) -> Mapping[str, str]:
        return {role: f"{lack}; use kill" for role, lack in without_data(system).items()}

    def __init__(self, env: Environment, system: DataSystem, options: PowerOptions) -> None:
        super().__init__(env, system, options)
        self._unsynced = options.unsynced
        self._writeback_s = options.writeback_ms / 1e3 if options.lie else None
        self._names = options.names or self.default_names
        self._given_names = options.names
        self._expire_s = options.expire_s or volume.WRITEBACK_S
        self._flush_set_up = options.flush_set_up
        self._given_expire_s = options.expire_s
        self._layer = Layer(env, system)
        self._maybe_alive: set[str] = set()
        """The nodes whose disks have stopped, but whose kills were not confirmed."""

    @classmethod
    def obstacle(cls, environment: str) -> str | None:
        """See `layer.obstacle`."""
        return layer.obstacle(environment)

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the target, and what happens to writes that were not flushed."""
        unsynced = random.Random(f"{seed}/unsynced/{turn}").choice(self._unsynced)
        more: dict[str, Any] = {} if self._given_names is None else {"names": self._given_names}
        if self._writeback_s is not None:
            more |= {"lie": True, "writeback_ms": self._writeback_s * 1e3}
        if not self._flush_set_up:
            more["flush_set_up"] = False
        if self._given_expire_s is not None:
            more["expire_s"] = self._given_expire_s
        return {**super().plan(turn, seed), "unsynced": unsynced, "seed": f"{seed}/{turn}", **more}

    def apply(self, planned: Planned) -> Outcome:
        """Stop the disks of the targets, kill their databases, and drop unflushed writes."""
        _, unreachable = each(planned.targets, lambda node: self._layer.command(node, "cut"))
        killed = super().apply(planned)
        self._maybe_alive.update(killed.errors)
        gone = [node for node in killed.done if node not in unreachable]
        plan = planned.plan

        def lose(node: str) -> dict[str, Any]:
            return self._layer.restore(node, plan["unsynced"], f"{plan['seed']}/{node}")

        lost, errors = each(gone, lose)
        files = {node: facts.pop(_losses.FILES, None) for node, facts in lost.items()}
        losses, _ = each(  # in order: in the simulation that takes no turn
            filter(files.get, files), lambda node: self._loss(node, files[node]), in_parallel=False
        )
        return Outcome(
            done=killed.done,
            observed={
                node: {**states, **lost.get(node, {})} for node, states in killed.observed.items()
            },
            took_effect=killed.took_effect,
            errors={**killed.errors, **unreachable, **errors},
            losses=tuple(losses.values()),
        )

    def _loss(self, node: str, files: Mapping[str, Any]) -> PowerLoss:
        """Return what the disk of a dead node has listed; see `_losses.listed`."""
        home, root = self.env.home(node), self._layer.root(node)
        first = [_losses.seen_from(home, loss, root) for loss in files["first"]]
        life = next_life(self.env, self.system.process_name, node) - 1
        return PowerLoss(0, node, life, msgspec.convert(first, tuple[FileLoss, ...]), files["more"])

    def hurt(self, node: str) -> None:
        """Kill the process and wait until it is gone; its disk has stopped."""
        self.kill(node)

    def cure(self, node: str) -> bool:
        """Restore the disk, and start the process if it is dead."""
        if node in self._maybe_alive:  # No process may see its own writes disappear.
            self.system.kill(node)
            self._maybe_alive.discard(node)
        self._layer.restore(node)
        return self.start(node)

    def _has_disks(self) -> bool:
        return True

    def set_up(self) -> None:
        """Mount a faulty disk under every node's data. Raises MachineError if that fails."""

        def prepare(node: str) -> None:
            self._layer.mount(node)
            self._layer.command(node, "lie", writeback_s=self._writeback_s)
            self._layer.command(node, "keep", names=self._names, writeback_s=self._expire_s)

        on_nodes(self.env.nodes, prepare)
        if not backend_of(self.env.name).is_simulated:
            with suppress(MachineError):  # Without a compiler, the disks see no sync or syncfs.
                on_nodes(self.env.nodes, partial(self._install_gate, shim.build_gate()))

    def _install_gate(self, program: bytes, node: str) -> None:
        """Install it, unless the node has another kind of processor."""
        self.env.upload(node, {GATE: program})
        path = shlex.quote(f"{self.env.home(node)}/{GATE}")
        self.env.run(node, f"chmod +x {path} && {path} true || rm {path}")

    def begin(self) -> None:
        """Make the data durable that was written before the test began."""
        if self._flush_set_up:
            on_nodes(self.env.nodes, lambda node: self._layer.command(node, "sync"))

    def tear_down(self) -> None:
        """Unmount the disks. One that is still in use stays, without faults."""
        on_nodes(self.env.nodes, self._layer.leave)
