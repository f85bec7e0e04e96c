"""Disk faults in the simulation; see `labrys.control.nemesis.faults.disk` and `power`."""

from typing import Any, Protocol, runtime_checkable

from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis.disks import volume
from labrys.control.nemesis.disks.layer import Layer
from labrys.control.nemesis.faults.disk import Disk, DiskOptions
from labrys.control.nemesis.faults.power import Power, PowerOptions
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.simulator import SECOND_NS
from labrys.control.systems.base import DataSystem


@runtime_checkable
class _HasRealFiles(Protocol):
    """A machine for programs that were not written for the simulation."""

    def _flush_set_up(self, *, with_data: bool) -> None:
        """Make the names of all files durable, and their data if it is asked for."""

    def _write_back_every(self, period_ns: int) -> None:
        """Make everything durable after each period from now on."""


class SimLayer(Layer):
    """Controls the disks of simulated machines."""

    def __init__(self, env: Environment, system: DataSystem) -> None:
        super().__init__(env, system)
        self._machines = simulated(env)

    def mount(self, node: str) -> None:
        """Nothing to do: every simulated disk can fail."""

    def leave(self, node: str) -> None:
        """Repair the disk."""
        self.restore(node)
        self.lift(node)

    def command(self, node: str, do: str, **more: Any) -> dict[str, Any]:
        """Send the disk a command."""
        machine = self._machines.awake(node)
        match do:
            case "fail":
                machine.spoil(more)
            case "cut":
                machine.cut_power()
            case "lie":
                machine.lie(more["writeback_s"])
            case "keep":
                machine.keep_names(more["names"])
            case _:
                raise ValueError(f"unknown disk command {do!r}")
        return {}

    def lift(self, node: str) -> dict[str, Any]:
        """Repair the disk and release waiting operations; return the counts of the fault."""
        return self._machines.awake(node).mend()

    def restore(self, node: str, unsynced: str = volume.LOSE, seed: str = "") -> dict[str, Any]:
        """Restore the power of the disk, if it has none; return what was lost."""
        return self._machines.awake(node).restore_power(unsynced, seed)

    def root(self, node: str) -> str:
        return self._env.home(node)


class SimDiskFault(Disk):
    """Injects errors into the disks of the targets."""

    def __init__(self, env: Environment, system: DataSystem, options: DiskOptions) -> None:
        super().__init__(env, system, options)
        self._layer = SimLayer(env, system)


class SimPower(Power):
    """Cuts the power of machines, which lose their unflushed writes."""

    default_names = volume.POSIX

    def __init__(self, env: Environment, system: DataSystem, options: PowerOptions) -> None:
        super().__init__(env, system, options)
        self._layer = SimLayer(env, system)
        machines = simulated(env).machines.values()
        self._as_real = [machine for machine in machines if isinstance(machine, _HasRealFiles)]
        if self._as_real:  # as on real nodes: correct programs rely on a journal
            self._names = options.names or volume.JOURNAL
        elif options.expire_s is not None:
            raise UsageError(
                "power: expire_s: not available for the simulated raftkv, because its disk has no "
                "background writeback; remove this option"
            )

    def begin(self) -> None:
        """Make the set-up of a program durable, as on real nodes.

        raftkv is not flushed: it must survive the loss of unflushed writes at any time.
        """
        for machine in self._as_real:
            machine._flush_set_up(with_data=self._flush_set_up)
            if self._given_expire_s is not None:
                machine._write_back_every(round(self._given_expire_s * SECOND_NS))
