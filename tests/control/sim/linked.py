"""Three stand-ins for processes of raftkv, with links between them."""

from collections.abc import Callable
from typing import Any

from labrys.control.sim.raftkv.links import Links
from labrys.control.sim.raftkv.network import Network
from labrys.control.sim.simulator import MS_NS, SECOND_NS, Timer, World
from labrys.node.raft.messages import Message, TimeoutNow

HOSTS = {"10.0.0.1": "n1", "10.0.0.2": "n2", "10.0.0.3": "n3"}
ADDRESSES = {node: (host, 7000) for host, node in HOSTS.items()}


class Process:
    """What a link needs of a process."""

    def __init__(self, network: Network, name: str) -> None:
        self.name = name
        self.network = network
        self.is_alive = True
        self.heard: list[tuple[int, str, int]] = []
        """(when in ms, from whom, which number)"""
        self.lost: list[str] = []
        self.links = Links(network, self, ADDRESSES[name])  # type: ignore[arg-type]
        network.processes[name] = self  # type: ignore[assignment]

    def deliver(self, call: Callable[..., object], *args: Any) -> None:
        if self.is_alive:
            call(*args)

    def call_later(self, delay: float, call: Callable[[], object]) -> Timer:
        world = self.network.world
        return world.timer(world.now_ns + int(delay * SECOND_NS), call)

    def say(self, **facts: object) -> None: ...

    def on_message(self, sender: str, message: Message) -> None:
        assert isinstance(message, TimeoutNow)
        self.heard.append((self.network.world.now_ns // MS_NS, sender, message.term))

    def on_lost(self, peer: str) -> None:
        self.lost.append(peer)

    def die(self) -> None:
        self.is_alive = False
        del self.network.processes[self.name]
        self.network.has_ended(self)  # type: ignore[arg-type]

    def say_numbers(self, peer: str, count: int) -> list[bool]:
        return [self.links.send(peer, TimeoutNow(number)) for number in range(count)]

    def numbers(self) -> list[int]:
        return [number for _, _, number in self.heard]


class Rig:
    def __init__(self) -> None:
        self.world = World(1)
        self.network = Network(self.world, HOSTS)
        self.n1, self.n2, self.n3 = (Process(self.network, node) for node in HOSTS.values())
        for process in (self.n1, self.n2, self.n3):
            process.links.update(ADDRESSES)
        self.world.sleep(0.1)
