"""Why a cluster on real machines may be stuck without any fault of the database."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from time import monotonic, monotonic_ns
from typing import Final

from labrys.control.environments.base import Environment, Readdressing, on_nodes
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError
from labrys.control.run.diagnostics import node_probe
from labrys.control.run.diagnostics.on_node import run_module
from labrys.control.systems.process_system import ProcessSystem
from labrys.workloads.client import UnavailableError

_TICK_S: Final = 0.1
_STOOD_STILL_MAX: Final = 0.5
"""The part of a wait for which this machine may have run nothing."""
_STANDSTILL_MIN_S: Final = 0.3
"""A tick that is only this late is too short to look like an outage."""
_SHARE_MIN: Final = 0.1
"""The part of a core that a process on a node has to get."""
_PROBE_S: Final = 10.0
"""How long the probe of a node may take, for each of its peers."""


class Ticker:
    """Notices when this machine runs nothing, because it is overloaded or suspended."""

    def __init__(self, clock_ns: Callable[[], int] = monotonic_ns) -> None:
        self._clock_ns = clock_ns
        self.standstills: list[tuple[int, int]] = []
        """When it did not run, by that clock."""
        self._late_s = 0.0
        self._watched_s = 0.0

    @contextmanager
    def running(self) -> Iterator[None]:
        """Watch during this block."""
        ended = threading.Event()
        thread = threading.Thread(target=self._tick, args=(ended,), name="ticker", daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()

    def doubts(self) -> list[str]:
        """Say so if the machine stood still for much of the time."""
        if self._late_s <= self._watched_s * _STOOD_STILL_MAX:
            return []
        return [
            (
                f"this machine was overloaded or suspended for {self._late_s:.0f} of "
                f"{self._watched_s:.0f} s"
            )
        ]

    def _tick(self, ended: threading.Event) -> None:
        last_s = monotonic()
        is_last = False
        while not is_last:
            is_last = ended.wait(_TICK_S)
            now_s = monotonic()
            taken_s, last_s = now_s - last_s, now_s
            self._watched_s += taken_s
            self._late_s += max(0.0, taken_s - _TICK_S)
            if taken_s - _TICK_S >= _STANDSTILL_MIN_S:
                now_ns = self._clock_ns()
                self.standstills.append((now_ns - round(taken_s * 1e9), now_ns))


def doubts_of_nodes(system: ProcessSystem) -> list[str]:
    """Try every link, and the processor and disk of each node; return what is wrong with them."""
    addresses, has_links = {}, not system._speaks_lines
    for node in system.nodes:
        with suppress(UnavailableError):  # a dead container has no links
            addresses[node] = system.env.address(node)

    def problems(node: str) -> Iterator[str]:
        if system.state(node) is State.STOPPED:
            yield "is paused"
        if has_links and not node_probe.carries_packets(addresses[node], system.port):
            yield "is not reached by the clients"
        others = (peer for peer in addresses if peer != node and has_links)
        peers = [f"{peer}={to}" for peer in others for to in _links(system.env, node, peer)]
        words = system.home(node), _SHARE_MIN, system.port, *peers
        what, limit_s = "trying its links", _PROBE_S * len(addresses)
        said = run_module(system.env, node, node_probe, *words, what=what, timeout_s=limit_s)
        yield from said.splitlines()

    def of_node(node: str) -> list[str]:
        try:
            return [f"{node} {problem}" for problem in problems(node)]
        except ClusterError as error:
            return [str(error)]

    doubts = []
    for node, found in on_nodes(addresses, of_node).items():
        # The probes of nodes on one machine compete for its cores, so measure again without them.
        lacks_only_cpu = len(found) == 1 and node_probe.LITTLE_CPU in found[0]
        doubts += of_node(node) if lacks_only_cpu and len(addresses) > 1 else found
    return doubts


def _links(env: Environment, node: str, peer: str) -> list[str]:
    """Return the addresses of a living peer in the networks that a node shares with it."""
    if not isinstance(env, Readdressing):
        return [env.address(peer)]
    own = env.rule_addresses(node)
    return [address for network, address in env.rule_addresses(peer).items() if network in own]
