"""The simulation's own network faults: the usual ones work there through its `Net`."""

from labrys.control.nemesis.network.bandwidth import Bandwidth
from labrys.control.nemesis.network.delay import Delay
from labrys.control.nemesis.network.flap import Flap
from labrys.control.nemesis.network.loss import Loss
from labrys.control.nemesis.network.partition import Partition
from labrys.control.nemesis.network.reset import Reset
from labrys.control.nemesis.network.rule_fault import AimedRuleFault
from labrys.control.nemesis.package import Outcome, Planned
from labrys.control.sim.faults.wording import mechanism_and_undo
from labrys.control.sim.network import Flapper as Flapper


class _Replacing(AimedRuleFault):
    def apply(self, planned: Planned) -> Outcome:
        """End the previous fault on all nodes, and apply this one."""
        self._net.close(self._net_kind)
        return super().apply(planned)


class SimPartition(Partition):
    """See `Partition`."""

    mechanism, cure_word = mechanism_and_undo(Partition)


class SimFlap(_Replacing, Flap):
    """See `Flap`."""

    mechanism, cure_word = mechanism_and_undo(Flap)


class SimReset(Reset):
    """See `Reset`."""

    mechanism, cure_word = mechanism_and_undo(Reset)


class SimLoss(_Replacing, Loss):
    """See `Loss`."""

    mechanism, cure_word = mechanism_and_undo(Loss)


class SimDelay(_Replacing, Delay):
    """See `Delay`."""

    mechanism, cure_word = mechanism_and_undo(Delay)


class SimBandwidth(_Replacing, Bandwidth):
    """See `Bandwidth`."""

    mechanism, cure_word = mechanism_and_undo(Bandwidth)
