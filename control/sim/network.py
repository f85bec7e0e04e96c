"""The network between nodes, and its faults: how long packets take, and which are lost.

What that does to a connection is up to the transport above it, such as `kernel.tcp`.
"""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Mapping
from math import log
from random import Random
from typing import Any, Final, Protocol

from labrys.control.nemesis.network.grudge import Grudge
from labrys.control.nemesis.network.net import Counters, Delay, Drop, Flap, Limit, Lose, Mute, Rule
from labrys.control.sim.simulator import MS_NS, SECOND_NS, Timer, World
from labrys.control.sim.slow_link import Line

BASE_NS: Final = (100_000, 500_000)
"""The range of the minimal latency of a link, which is drawn once per link."""
TAIL_NS: Final = 150_000
"""The mean of the additional latency, which is exponential."""

Counts = dict[str, dict[str, int]]
"""Numbers of packets, by receiver and sender."""


class _StepObserver(Protocol):
    """Sees the steps of nodes that are objects inside labrys. Programs have an `Observer`."""

    def has_written(self, node: str) -> None:
        """A node has written to its disk."""

    def has_told(self, node: str, target: str) -> None:
        """A node has sent a message to a peer."""


class BaseNetwork(ABC):
    """The links between all nodes, and the faults in force. Implements `Net`."""

    is_remote = False

    def __init__(self, world: World, nodes: Mapping[str, str]) -> None:
        """`nodes` are the node names by host."""
        self.world = world
        self.nodes = nodes
        self.grudge: Grudge = {}
        self.flapped: set[str] = set()
        """Nodes whose links are down at this moment, because they flap."""
        self.lines: dict[str, Line] = {}
        """By node: the slow link that packets from peers have to take."""
        self.delay: dict[str, tuple[int, int]] = {}
        """By node: the delay of packets from peers, and its jitter."""
        self.loss: dict[str, float] = {}
        """By node: the fraction of packets from peers that is lost."""
        self.muted: dict[str, Mute] = {}
        """By node: which of its answers are dropped. That is up to the transport."""
        self.mute_counts: Counter[str] = Counter()
        self.cut_counts: Counts = {}
        """Packets dropped because of a grudge."""
        self.flap_counts: Counts = {}
        """Packets dropped by flapping links."""
        self.loss_counts: Counts = {}
        """Packets that were lost."""
        self.held: dict[str, tuple[int, int]] = {}
        """By node: the number of delayed packets, and their total delay."""
        self._flappers: dict[str, Flapper] = {}
        self.observer: _StepObserver | None = None
        self._retries: dict[tuple[str, str], list[Timer]] = {}
        """By sender and target: the retransmissions that may still be waiting."""
        self.rng = world.stream("network")
        self._base_ns = {
            (a, b): world.stream(f"network/{a}-{b}").randrange(*BASE_NS)
            for a in nodes.values()
            for b in nodes.values()
        }

    def drops(self, sender: str, target: str) -> bool:
        """Whether a packet is dropped on this way; counts it if so."""
        if target in self.grudge and sender in self.grudge[target]:
            _count(self.cut_counts, sender, target)
            return True
        if target in self.flapped:
            _count(self.flap_counts, sender, target)
            return True
        return False

    def latency_ns(self, sender: str, target: str) -> int:
        """Return the latency of a packet that is neither lost nor queued."""
        rng = self.rng
        taken_ns = self._base_ns[sender, target] + int(-log(1.0 - rng.random()) * TAIL_NS)
        if target in self.delay:
            delay_ns, jitter_ns = self.delay[target]
            held_ns = delay_ns + int(rng.uniform(-1.0, 1.0) * jitter_ns)
            count, all_ns = self.held.get(target, (0, 0))
            self.held[target] = count + 1, all_ns + held_ns
            taken_ns += held_ns
        return taken_ns

    def loses_packet(self, sender: str, target: str) -> bool:
        """Whether a packet is lost on this way; counts it if so."""
        if target not in self.loss or self.rng.random() >= self.loss[target]:
            return False
        _count(self.loss_counts, sender, target)
        return True

    def retry(self, sender: str, target: str, at_ns: int, call: Callable[[], object]) -> Timer:
        """Plan a retransmission, which `_hurry` can bring forward."""
        timer = self.world.timer(at_ns, call)
        waiting = self._retries.get((sender, target), ())
        self._retries[sender, target] = [*(each for each in waiting if each.call), timer]
        return timer

    def hurry(self) -> None:
        """Retransmit now wherever no partition is in the way, instead of in up to a second."""
        for (sender, target), timers in self._retries.items():
            if sender in self.grudge.get(target, ()) or target in self.grudge.get(sender, ()):
                continue
            for timer in timers:
                self.world.call_at(self.world.now_ns + MS_NS, timer.fire)

    def prepare(self, kind: str) -> dict[str, str]:
        self.close(kind)
        return dict.fromkeys(self.nodes.values(), "simulation")

    def impair(self, node: str, rule: Rule) -> None:
        self.clear(node, rule.kind)
        match rule:
            case Drop():
                self.grudge = {**self.grudge, node: rule.peers}
            case Lose():
                self.loss[node] = rule.percent / 100
            case Delay():
                self.delay[node] = round(rule.delay_ms * MS_NS), round(rule.jitter_ms * MS_NS)
            case Limit():
                self.lines[node] = Line(rule.kbit_s * 1000)
            case Flap():
                self._flappers[node] = Flapper(self, node, rule.mean_ms, rule.seed)
            case Mute():
                self.muted[node] = rule

    def clear(self, node: str, kind: str) -> Counters:
        match kind:
            case Drop.kind:
                self.grudge = {each: peers for each, peers in self.grudge.items() if each != node}
                return _dropped(self.cut_counts.pop(node, {}))
            case Lose.kind:
                self.loss.pop(node, None)
                return _dropped(self.loss_counts.pop(node, {}))
            case Delay.kind if node in self.delay:
                asked_ns, _ = self.delay.pop(node)
                return _delayed(*self.held.pop(node), asked_ns) if node in self.held else {}
            case Limit.kind if node in self.lines:
                line = self.lines.pop(node)
                return line.facts() if line.packets else {}
            case Flap.kind if node in self._flappers:
                packets = sum(self.flap_counts.pop(node, {}).values())
                return self._flappers.pop(node).end() | {"packets": packets}
            case Mute.kind if self.muted.pop(node, None) and node in self.mute_counts:
                return _dropped({node: self.mute_counts.pop(node)})
        return {}

    @abstractmethod
    def reset(self, node: str) -> dict[str, int]:
        """See `Net`."""

    def close(self, kind: str) -> None:
        for node in self.nodes.values():
            self.clear(node, kind)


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


def _dropped(by_sender: Mapping[str, int]) -> Counters:
    if not by_sender:
        return {}
    return {"packets": sum(by_sender.values()), "from": dict(sorted(by_sender.items()))}


def _delayed(count: int, held_ns: int, asked_ns: int) -> Counters:
    return {
        "packets": count,
        "mean_ms": round(held_ns / count / MS_NS, 3),
        "asked_ms": round(asked_ns / MS_NS, 3),
    }


def _count(counts: Counts, sender: str, target: str) -> None:
    by_sender = counts.setdefault(target, {})
    by_sender[sender] = by_sender.get(sender, 0) + 1
