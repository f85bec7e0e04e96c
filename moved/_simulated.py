"""Members that classes of the simulation had before raftkv and the sockets were taken out.

Every package imports this module, so it loads theirs only when a member is used.
"""

from collections.abc import Callable
from importlib import import_module
from typing import Any

from labrys.moved._renamed import Adapter


def _given(**members: Any) -> Adapter:
    def adapt(cls: type) -> type:
        for name, member in members.items():
            setattr(cls, name, member)
        return cls

    return adapt


def _of_sockets(name: str) -> property:
    return property(lambda process: getattr(process.sockets, name))


def _of_raftkv(name: str) -> Callable[..., Any]:
    def call(network: Any, *args: Any, **named: Any) -> Any:
        raftkv = import_module("labrys.control.sim.raftkv.network")
        return getattr(raftkv.Network, name)(network, *args, **named)

    return call


def _connections(self: Any) -> tuple[Any, ...]:
    return () if self.sockets is None else tuple(self.sockets.connections.values())


def _take_datagram(self: Any, port: int, data: bytes, sender: tuple[str, int]) -> None:
    import_module("labrys.control.sim.kernel.sockets")._take_datagram(self, port, data, sender)


def with_messages(network: Any) -> Any:
    """`Network.queued_ns` took the message instead of its size."""
    encode_message = import_module("labrys.node.raft.messages").encode_message
    by_size = network.queued_ns

    def queued_ns(self: Any, target: str, message_bytes: Any = None, **named: Any) -> Any:
        sent = named.pop("message", message_bytes)
        size_bytes = sent if isinstance(sent, int) else len(encode_message(sent))
        return by_size(self, target, size_bytes, **named)

    network.queued_ns = queued_ns
    return network


own_environment = _given(by_host=property(lambda env: env.network.by_host))
own_machine = _given(connections=_connections, take_datagram=_take_datagram)
own_network = _given(
    processes={}, **{name: _of_raftkv(name) for name in ("has_ended", "queued_ns", "resent_ns")}
)
own_process = _given(**{name: _of_sockets(name) for name in ("connections", "listeners", "takers")})
