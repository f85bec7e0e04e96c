"""What the player of moves needs of its nodes.

`sim.moved_nodes` provides it for a simulation, and `real_nodes` for Docker and network namespaces.
"""

import math
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any, Final, Protocol

if TYPE_CHECKING:
    from labrys.control.moves.watcher import Watcher

MS_NS: Final = 1_000_000
SECOND_NS: Final = 1000 * MS_NS


class World(Protocol):
    """Time and concurrency. Only one piece of work runs at a time, until it waits."""

    is_real: bool
    """Whether waiting costs real time."""
    latency_min_ns: int
    """The least time that a write is assumed to take."""

    @property
    def now_ns(self) -> int:
        """The time since the run began."""

    def call_at(self, at_ns: int, call: Callable[..., object], *args: Any) -> None:
        """Plan a call, which must not wait."""

    def spawn(self, work: Callable[[], object], worker: int) -> None:
        """Begin some work for the client of a worker."""

    def all_of(self, pieces: Sequence[tuple[Callable[[], object], int]]) -> None:
        """Do the same for several workers, and wait for the end."""

    def outside(self) -> AbstractContextManager[object]:
        """Return the context of code that waits for a node. Other work may run meanwhile."""

    def wait(self, until_ns: float = math.inf) -> None:
        """Let the player wait until `wake`, or until this time at the latest."""

    def wake(self) -> None:
        """End that wait."""


class Process(Protocol):
    """One life of the program on a node. Each start makes a new object."""

    @property
    def name(self) -> str:
        """Its node."""

    def stall_flushes(self) -> None:
        """Let none of its flushes complete, until the nodes are next told to `follow`."""


class Nodes(Protocol):
    """The nodes of one run."""

    @property
    def world(self) -> World:
        """The world in which they run."""

    def process(self, node: str) -> object:
        """Return the `Process` of a node; None if it has none."""

    def lives(self, node: str) -> int:
        """Return how often the program of a node has been started."""

    def has_exited(self, node: str) -> bool:
        """Whether the program of a node is certain to be dead."""

    def is_up(self, node: str) -> bool:
        """Whether its program has had the time to start."""

    def await_start(self, node: str, within_ns: int) -> None:
        """Wait for a new program, if asking it earlier would only slow its start down."""

    def can_tear(self, node: str, name: str) -> bool:
        """Whether a power failure could tear the flush of this file that is about to begin."""

    def is_flushed(self, node: str) -> bool:
        """Whether a node is known to have nothing that a power failure would lose."""

    def expect_power_failure(self, node: str) -> None:
        """Keep a node from flushing in the time that it takes to cut its power."""

    def note_crash(self, node: str) -> None:
        """Let the messages that a crashed node has not delivered be lost, and its disk work."""

    def connect(self, watcher: "Watcher", members: Sequence[str]) -> None:
        """Tell the watcher from now on what these nodes write and send."""

    def follow(self) -> None:
        """Let them continue, and report what the watcher now wants, also of new processes."""

    def hold(self) -> None:
        """Stop them, or at least their messages."""

    def release(self) -> None:
        """Let them continue."""

    def hurry(self) -> None:
        """Deliver at once what a partition has kept from arriving."""

    def disconnect(self) -> None:
        """Let them continue unobserved."""
