"""When a message arrives, and how often: the standing latency, and the faults in force."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from labrys.control.errors import MachineError
from labrys.control.nemesis.network.net import Counters, Delay, Double, Mute, Rule, Shuffle
from labrys.control.sim.base_environment import nodes_by_host
from labrys.control.sim.network import BaseNetwork
from labrys.control.sim.simulator import MS_NS, World
from labrys.control.store.files.trace import CLIENTS

_TRANSIT_NS: Final = (50_000, 300_000)
"""How long a simulated message takes without any latency."""


@dataclass(slots=True)
class _Hits:
    rule: Double | Shuffle
    count: int = 0


class MessageNetwork(BaseNetwork):
    """Implements `Net` for whole messages: one that is dropped never comes.

    Faults act between two nodes. Services have only the standing latency, and clients none.
    Messages on one way keep their order, unless each has a latency of its own.
    """

    def __init__(
        self, world: World, nodes: Sequence[str], latency_ms: float, dist: str, *, is_real: bool
    ) -> None:
        """`dist` is the distribution of the latency, and `latency_ms` its mean."""
        super().__init__(world, nodes_by_host(nodes))
        self.has_had_faults = False
        self._peers = frozenset(nodes)
        self._mean_ns = latency_ms * MS_NS
        self._dist = dist
        self._is_real = is_real
        self._reordering: set[str] = set()
        self._hits: dict[tuple[str, str], _Hits] = {}
        """By node and kind of rule."""
        self._last_ns: dict[tuple[str, str], int] = {}
        self._held_ns: dict[tuple[str, str], int] = {}
        """By way: when the last message arrives that keeps its place, and the last of all."""

    def arrivals_ns(self, sender: str, target: str, line: bytes) -> Sequence[int]:
        """Return the times at which a message arrives that is sent now; none if it is lost."""
        if sender in self.muted and _is_muted(self.muted[sender], target, line):
            self.mute_counts[sender] += 1
            return ()
        at_ns, may_overtake = self.world.now_ns, False
        are_peers = sender != target and sender in self._peers and target in self._peers
        if are_peers and (self.drops(sender, target) or self.loses_packet(sender, target)):
            return ()
        if are_peers and target in self.lines:
            if (left_ns := self.lines[target].take(at_ns, len(line))) is None:
                return ()
            at_ns = left_ns
        if are_peers and target in self.delay:
            at_ns += self.latency_ns(sender, target)
            may_overtake = target in self._reordering
        if self._mean_ns and CLIENTS not in (sender, target):
            at_ns += self._standing_ns()
            may_overtake |= self._dist != "constant"
        if not self._is_real:
            at_ns += self.rng.randrange(*_TRANSIT_NS)
        way = sender, target
        if not may_overtake:
            at_ns = self._last_ns[way] = max(at_ns, self._last_ns.get(way, 0))
        return self._out_of_order(way, at_ns) if are_peers and self._hits else (at_ns,)

    def _out_of_order(self, way: tuple[str, str], at_ns: int) -> Sequence[int]:
        """Return the times of a message that may be held back, and of its copy."""
        if (shuffled := self._hits.get((way[1], Shuffle.kind))) is not None:
            at_ns += self._later_ns(shuffled.rule) or 0
            shuffled.count += at_ns < self._held_ns.get(way, 0)
            self._held_ns[way] = max(at_ns, self._held_ns.get(way, 0))
        doubled = self._hits.get((way[1], Double.kind))
        if doubled is None or (later_ns := self._later_ns(doubled.rule)) is None:
            return (at_ns,)
        doubled.count += 1
        return at_ns, at_ns + later_ns

    def _later_ns(self, rule: Double | Shuffle) -> int | None:
        """Draw whether a rule hits a message, and for how long."""
        if self.rng.random() * 100 >= rule.percent:
            return None
        return round(self.rng.uniform(0, rule.within_ms * MS_NS))

    def _standing_ns(self) -> int:
        match self._dist:
            case "uniform":
                return round(self.rng.uniform(0, 2 * self._mean_ns))
            case "exponential":
                return round(self.rng.expovariate(1 / self._mean_ns))
        return round(self._mean_ns)

    def prepare(self, kind: str) -> dict[str, str]:
        if kind == "reset":
            raise MachineError(
                "the reset fault is not available: Maelstrom nodes do not use connections"
            )
        self.close(kind)
        return dict.fromkeys(self.nodes.values(), "router")

    def impair(self, node: str, rule: Rule) -> None:
        self.has_had_faults = True
        super().impair(node, rule)
        if isinstance(rule, Delay) and rule.may_reorder:
            self._reordering.add(node)
        elif isinstance(rule, Double | Shuffle):
            self._hits[node, rule.kind] = _Hits(rule)

    def clear(self, node: str, kind: str) -> Counters:
        if (hits := self._hits.pop((node, kind), None)) is not None:
            return {"packets": hits.count}
        if kind == Delay.kind:
            self._reordering.discard(node)
        return super().clear(node, kind)

    def reset(self, node: str) -> dict[str, int]:
        """See `Net`: there are no connections."""
        return {}


def _is_muted(rule: Mute, target: str, line: bytes) -> bool:
    if rule.towards is None:
        return target == CLIENTS
    return target in rule.towards and b'"in_reply_to"' in line
