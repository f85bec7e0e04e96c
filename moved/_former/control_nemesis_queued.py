"""For programs of earlier releases: faults that name their own queue and arguments of `delayer`."""

from abc import abstractmethod
from collections.abc import Mapping
from typing import Any, ClassVar, Final

from labrys.control.environments.base import on_nodes
from labrys.control.nemesis.network.iptables import PLACES, Place, Queue, delayer_arguments
from labrys.control.nemesis.network.net import Counters
from labrys.control.nemesis.network.rule_fault import AimedRuleFault

_TRIALS: Final = {
    "delay": {"delay_ms": 1, "jitter_ms": 0, "order": "keep", "seed": ""},
    "bandwidth": {"kbit_s": 1024},
}


class QueuedFault(AimedRuleFault):
    """Delays or drops what the targets receive from their peers; see `Place` for its attributes."""

    mechanism = "iptables NFQUEUE and a process in the node"
    cure_word = "emptying the chain, ending the process"
    what: ClassVar[str]
    chain: ClassVar[str]
    hook: ClassVar[str]
    queue: ClassVar[int]
    process: ClassVar[str]
    trial: ClassVar[Mapping[str, Any]]
    """A plan that `set_up` tries on each node."""
    _net_kind = "queued"

    @abstractmethod
    def words(self, plan: Mapping[str, Any]) -> tuple[str, ...]:
        """Return the arguments of `delayer` for a plan, after the number of its queue."""

    @property
    def _net(self) -> Any:
        return _OneQueue(self)

    def _rule(self, node: str, plan: Mapping[str, Any]) -> Any:
        return self.words(plan)


class _OneQueue:
    """Stands in for a `Net`; its rules are the arguments of `delayer`."""

    is_remote = True

    def __init__(self, fault: QueuedFault) -> None:
        place = Place(fault.what, fault.chain, fault.hook, fault.process, fault.queue)
        self._queue = Queue(fault.env, place, fault.words(fault.trial))
        self._nodes = fault.env.nodes
        self.impair = self._queue.start

    def prepare(self, kind: str) -> dict[str, str]:
        return self._queue.prepare()

    def clear(self, node: str, kind: str) -> Counters:
        return self._queue.clear(node)

    def close(self, kind: str) -> None:
        on_nodes(self._nodes, self._queue.clear)
        self._queue.chain.remove()


def _as_queued(fault: Any) -> Any:
    """Make `Delay` or `Bandwidth` a `QueuedFault`, whose members subclasses can replace."""

    def words(self: Any, plan: Mapping[str, Any]) -> tuple[str, ...]:
        return delayer_arguments(fault._rule(self, "", plan))

    def init_subclass(cls: Any) -> None:
        if any(getattr(cls, name) != value for name, value in members.items()):
            cls._net, cls._rule = QueuedFault._net, QueuedFault._rule

    members = {**PLACES[fault.kind]._asdict(), "trial": _TRIALS[fault.kind], "words": words}
    for name, value in members.items():
        setattr(fault, name, value)
    fault.__init_subclass__ = classmethod(init_subclass)
    return QueuedFault.register(fault)
