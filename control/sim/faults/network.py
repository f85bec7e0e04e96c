"""Network faults in the simulation, each a subclass of the real one."""

from random import Random
from typing import Any

from labrys.control.nemesis.network import grudge as grudges
from labrys.control.nemesis.network.bandwidth import Bandwidth
from labrys.control.nemesis.network.delay import Delay
from labrys.control.nemesis.network.flap import Flap
from labrys.control.nemesis.network.loss import Loss
from labrys.control.nemesis.network.partition import Partition
from labrys.control.nemesis.network.reset import Reset
from labrys.control.nemesis.package import FaultPackage, Outcome, Planned
from labrys.control.sim.base_environment import simulated
from labrys.control.sim.network import BaseNetwork, Counts
from labrys.control.sim.simulator import MS_NS, SECOND_NS
from labrys.control.sim.slow_link import Line


def _network(package: FaultPackage) -> BaseNetwork:
    return simulated(package.env).network


def _counted(nodes: tuple[str, ...], done: str, counts: Counts) -> Outcome:
    """Return the outcome of an undo: the packets that did not arrive, by node and sender."""
    return Outcome(
        done=dict.fromkeys(nodes, done),
        observed={
            node: {
                "packets": sum(counts[node].values()),
                "from": dict(sorted(counts[node].items())),
            }
            for node in nodes
            if node in counts
        },
        bit=bool(counts),
    )


class SimPartition(Partition):
    """Drops packets according to the grudge."""

    mechanism = "packets that do not arrive"
    cure_word = "delivering packets again"

    def apply(self, planned: Planned) -> Outcome:
        """See `Partition`."""
        network, grudge = _network(self), grudges.from_json(planned.plan["grudge"])
        network.cut_counts.clear()
        network.grudge = grudge
        return Outcome(
            done={
                node: f"drops packets from {', '.join(sorted(drops))}"
                for node, drops in grudge.items()
            }
        )

    def undo(self) -> Outcome:
        """See `Partition`."""
        network = _network(self)
        outcome = _counted(self.env.nodes, "receives from all peers", network.cut_counts)
        network.grudge = {}
        network.cut_counts.clear()
        return outcome

    def set_up(self) -> None:
        """Nothing to prepare."""
        self.backends = dict.fromkeys(self.env.nodes, "simulation")

    def tear_down(self) -> None:
        """Nothing to clean up."""


class SimLoss(Loss):
    """Delays a part of the packets until they are retransmitted."""

    mechanism = "packets that are retransmitted"
    cure_word = "losing no more packets"

    def apply(self, planned: Planned) -> Outcome:
        """See `Loss`."""
        network, percent = _network(self), planned.plan["percent"]
        network.loss_counts.clear()
        network.loss = dict.fromkeys(planned.targets, percent / 100)
        return Outcome(done=dict.fromkeys(planned.targets, f"loses {percent:g} % of packets"))

    def undo(self) -> Outcome:
        """See `Loss`."""
        network = _network(self)
        outcome = _counted(self.env.nodes, "loses no packets", network.loss_counts)
        network.loss = {}
        network.loss_counts.clear()
        return outcome

    def set_up(self) -> None:
        """Nothing to prepare."""

    def tear_down(self) -> None:
        """Nothing to clean up."""


class SimDelay(Delay):
    """Delays packets. They stay in order, as over TCP."""

    mechanism = "packets that arrive later"
    cure_word = "delivering packets at once"

    def apply(self, planned: Planned) -> Outcome:
        """See `Delay`."""
        network, plan = _network(self), planned.plan
        network.held.clear()
        network.delay = dict.fromkeys(
            planned.targets, (round(plan["delay_ms"] * MS_NS), round(plan["jitter_ms"] * MS_NS))
        )
        done = f"receives {plan['delay_ms']:g} ms late"
        return Outcome(done=dict.fromkeys(planned.targets, done))

    def undo(self) -> Outcome:
        """See `Delay`."""
        network = _network(self)
        observed = {
            node: {
                "packets": count,
                "mean_ms": round(held_ns / count / MS_NS, 3),
                "asked_ms": round(network.delay[node][0] / MS_NS, 3),
            }
            for node, (count, held_ns) in sorted(network.held.items())
            if node in network.delay
        }
        network.delay = {}
        network.held.clear()
        return Outcome(
            done=dict.fromkeys(self.env.nodes, "receives without delay"),
            observed=observed,
            bit=any(facts["mean_ms"] >= facts["asked_ms"] / 2 for facts in observed.values()),
        )

    def set_up(self) -> None:
        """Nothing to prepare."""

    def tear_down(self) -> None:
        """Nothing to clean up."""


class SimReset(Reset):
    """Breaks all connections between the targets and their peers."""

    mechanism = "connections that break"

    def apply(self, planned: Planned) -> Outcome:
        """See `Reset`."""
        died = {node: _network(self).reset(node) for node in planned.targets}
        observed = {node: {"connections": by} for node, by in died.items() if by}
        return Outcome(
            done={node: f"lost {sum(by.values())} connections" for node, by in died.items()},
            observed=observed,
            bit=bool(observed),
        )

    def set_up(self) -> None:
        """Nothing to prepare."""


class Flapper:
    """Cuts and restores the links to one node, with the same timing as the real flapper."""

    def __init__(self, network: BaseNetwork, node: str, mean_ms: float, seed: str) -> None:
        self._network, self._node = network, node
        self._mean_ms = mean_ms
        self._rng = Random(seed)
        self._has_ended = False
        self.cuts = 0
        self._cut_ns = 0
        self._begun_ns = 0
        self._turn()

    def end(self) -> dict[str, Any]:
        """Restore the links; return how often and how long they were cut."""
        self._has_ended = True
        if self._node in self._network.flapped:
            self._toggle()
        return {"cuts": self.cuts, "cut_s": round(self._cut_ns / SECOND_NS, 3)}

    def _turn(self) -> None:
        if not self._has_ended:
            self._toggle()
            world = self._network.world
            due_ns = world.now_ns + round(self._rng.uniform(0.5, 1.5) * self._mean_ms * MS_NS)
            world.call_at(due_ns, self._turn)

    def _toggle(self) -> None:
        flapped, now_ns = self._network.flapped, self._network.world.now_ns
        if self._node in flapped:
            flapped.discard(self._node)
            self._cut_ns += now_ns - self._begun_ns
        else:
            flapped.add(self._node)
            self.cuts += 1
            self._begun_ns = now_ns


class SimFlap(Flap):
    """Repeatedly cuts the links from all peers to the targets."""

    mechanism = "packets that do not arrive, on and off"
    cure_word = "delivering packets again"

    def apply(self, planned: Planned) -> Outcome:
        """See `Flap`."""
        network, plan = _network(self), planned.plan
        self._stop_flapping()
        self._flappers = {
            node: Flapper(network, node, plan["flap_ms"], f"{plan['seed']}/{node}")
            for node in planned.targets
        }
        done = f"links from peers go up and down every {plan['flap_ms']:g} ms"
        return Outcome(done=dict.fromkeys(planned.targets, done))

    def undo(self) -> Outcome:
        """See `Flap`."""
        observed = self._stop_flapping()
        return Outcome(
            done=dict.fromkeys(self.env.nodes, "receives from all peers"),
            observed=observed,
            bit=any(facts["packets"] for facts in observed.values()),
        )

    def set_up(self) -> None:
        """Nothing to prepare."""
        self._flappers = {}

    def tear_down(self) -> None:
        """Restore all links."""
        self._stop_flapping()

    def _stop_flapping(self) -> dict[str, Any]:
        counts = _network(self).flap_counts
        facts = {
            node: flapper.end() | {"packets": sum(counts.get(node, {}).values())}
            for node, flapper in self._flappers.items()
        }
        self._flappers = {}
        counts.clear()
        return facts


class SimBandwidth(Bandwidth):
    """Limits the rate at which the targets receive from their peers."""

    mechanism = "packets that wait for a slow link"
    cure_word = "removing the limit"

    def apply(self, planned: Planned) -> Outcome:
        """See `Bandwidth`."""
        network, plan = _network(self), planned.plan
        network.lines = {node: Line(plan["kbit_s"] * 1000) for node in planned.targets}
        return Outcome(done=dict.fromkeys(planned.targets, self.hurt_word(plan)))

    def undo(self) -> Outcome:
        """See `Bandwidth`."""
        network = _network(self)
        observed = {node: line.facts() for node, line in network.lines.items() if line.packets}
        network.lines = {}
        return Outcome(
            done=dict.fromkeys(self.env.nodes, self.healed_word),
            observed=observed,
            bit=any(self.bites(facts) for facts in observed.values()),
        )

    def set_up(self) -> None:
        """Nothing to prepare."""

    def tear_down(self) -> None:
        """Remove all limits."""
        _network(self).lines = {}
