"""What network faults need of a network, and the rules that they give it.

The faults plan, describe and judge; a `Net` only treats packets and counts them. An environment
whose attribute `network` is a `Net` has all network faults by it. Any other gets iptables.

A rule acts on what a node receives from its peers: not on what clients send it or what it sends
itself. A node has at most one rule of each kind, and all of them act at once.
"""

from typing import Any, ClassVar, Protocol, runtime_checkable

from msgspec import Struct

Counters = dict[str, Any]
"""What a rule did on one node, as it goes into the ledger. Each rule names its fields."""


class Drop(Struct, frozen=True):
    """Nothing arrives from these peers. Counts `packets`, and the same by peer in `from`."""

    kind: ClassVar[str] = "partition"
    peers: frozenset[str]
    rejected: frozenset[str] = frozenset()
    """The peers that get "No route to host" in return, on a network that is `Rejecting`."""


class Lose(Struct, frozen=True):
    """Packets are lost at random. Counts as `Drop`."""

    kind: ClassVar[str] = "loss"
    percent: float


class Delay(Struct, frozen=True):
    """Packets arrive late. Counts `packets`, their delay `mean_ms`, and `asked_ms`."""

    kind: ClassVar[str] = "delay"
    delay_ms: float
    jitter_ms: float = 0
    may_reorder: bool = False
    seed: str = ""


class Limit(Struct, frozen=True):
    """Packets share one slow link, which drops those that would wait for more than a second.

    Counts `packets`, `queued`, `dropped`, the rate `kbit_s`, and `asked_kbit_s`.
    """

    kind: ClassVar[str] = "bandwidth"
    kbit_s: float


class Flap(Struct, frozen=True):
    """Links go down at once, then up and down, each time for 0.5 to 1.5 times `mean_ms`.

    Counts `cuts`, their length `cut_s`, and the `packets` dropped.
    """

    kind: ClassVar[str] = "flap"
    mean_ms: float
    seed: str = ""


class Mute(Struct, frozen=True):
    """A rule for what a node sends: its data from `port` to clients is dropped.

    Counts as `Drop`.
    """

    kind: ClassVar[str] = "answers"
    port: int
    towards: frozenset[str] | None = None
    """The peers that get no data, instead of the clients."""


class Cut(Mute, frozen=True):
    """Only in the simulation: those responses end in the middle, and so do their connections.

    Counts as `Drop`, with one packet for each response.
    """

    seed: str = ""


class Double(Struct, frozen=True):
    """Only for whole messages: some arrive again, later. Counts the copies as `packets`."""

    kind: ClassVar[str] = "duplicate"
    percent: float
    within_ms: float


class Shuffle(Struct, frozen=True):
    """Only for whole messages: some are held back. Counts those that overtake one as `packets`."""

    kind: ClassVar[str] = "reorder"
    percent: float
    within_ms: float


class Fragment(Struct, frozen=True):
    """Only in the simulation: data to and from the node, clients included, travels in pieces.

    Counts the `packets` that were split.
    """

    kind: ClassVar[str] = "fragment"
    to_clients: bool = True


class Silence(Struct, frozen=True):
    """One connection to a peer loses all its packets, in both directions, even after `clear`.

    Counts `connections`, by peer.
    """

    kind: ClassVar[str] = "silence"
    seed: str


Rule = Drop | Lose | Delay | Limit | Flap | Mute | Double | Shuffle | Fragment | Silence


@runtime_checkable
class Net(Protocol):
    """The network between the nodes. A `kind` is that of a rule, or `reset`."""

    is_remote: bool
    """Whether calls wait for the node. If so, they are made for all nodes in parallel."""

    def prepare(self, kind: str) -> dict[str, str]:
        """Get ready for a kind, and clear its rules. Return by node what will do the work.

        Raises MachineError if this network cannot do it.
        """

    def impair(self, node: str, rule: Rule) -> None:
        """Put `rule` in force on `node`, in place of one of its kind, and count from zero."""

    def clear(self, node: str, kind: str) -> Counters:
        """Remove the rule of a kind, even one that an earlier run left, and return its counters.

        They are empty if there was no rule, and may be if it met no packet.
        """

    def reset(self, node: str) -> dict[str, int]:
        """Break the connections of a node to its peers at both ends; return how many, by peer."""

    def close(self, kind: str) -> None:
        """Remove all that `prepare` and rules of a kind left. Safe at any time."""


@runtime_checkable
class Rejecting(Protocol):
    """A `Net` that may be able to tell a sender that its packet was dropped."""

    def can_reject(self) -> bool:
        """Whether that works on all nodes. Call it after `prepare`."""
