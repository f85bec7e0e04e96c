"""Waits for the event at which a fault is to fall.

The watches here work on any nodes: they look again and again, so the fault falls a little after its
event. Only a faulty disk stops the program right there. Those for simulated programs are exact; see
`labrys.control.sim.programs.watches`.
"""

import random
import re
import threading
from collections import defaultdict, deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple

from labrys.checkers.op import Op, OpType
from labrys.control.environments.base import Environment
from labrys.control.environments.supervisor import supervisor_of
from labrys.control.errors import ClusterError
from labrys.control.nemesis.disks.layer import Layer
from labrys.control.nemesis.disks.places import Places, without_numbers
from labrys.control.nemesis.package import each
from labrys.control.systems.base import System

_ACK_POLL_S: Final = 0.0005
_POLL_S: Final = 0.02
_LINES_MAX: Final = 1000
"""How many new lines of a log are read at one look."""
_DURATIONS_KEPT: Final = 8
_FIRST_DURATION_S: Final = 0.002
"""How long a request is assumed to take before one of its kind has succeeded."""
_AT_READS: Final = 0.2
"""How often a fault also accepts a read, which may fill a cache, say."""


class Wish(NamedTuple):
    """What one fault waits for."""

    nodes: Sequence[str]
    """Its targets."""
    within_s: float
    matching: str | None
    seed: str
    after_s: float | None = None
    within_writes: int | None = None
    prefer: str | None = None
    only_as_server: bool = False
    """Whether a request or a response counts only if a target is the server."""
    during: str | None = None
    """The activity that the fault is to interrupt, if it happens only once."""

    def matches(self, place: str) -> bool:
        """Whether an event at this place may be the one."""
        return bool(re.search(self.matching or "", place))

    def takes_ack(self, op: Op, waited_s: float) -> bool:
        """Whether this acknowledgement is the one. Targets such as followers may never give one."""
        is_near = op.node in self.nodes or waited_s >= self.within_s / 2
        return is_near and self.matches(op.f)


class Sighting(NamedTuple):
    """An event that has come."""

    node: str
    place: str
    after_s: float | None = None
    """For a request: how long it has been in flight."""
    caller: str | None = None
    port: int = 0
    """For a call or a reply: the node that asks, or None for a client, and the server's port."""


class Watch:
    """Waits for events of one kind, for one fault after the other."""

    def wait(self, wish: Wish) -> Sighting | None:
        """Return when the fault is to fall; None: the event has not come in time."""
        raise NotImplementedError

    def end(self) -> None:
        """Let go of the nodes, after the fault has fallen."""

    def detain(self) -> Callable[[], None]:
        """Keep only the thread or connection of the event waiting, also after `end`.

        Returns the function that lets it continue. Only for the events `OF_ONE_THREAD`.
        """
        raise NotImplementedError

    def occurs_on(self, node: str) -> bool:
        """Whether this node has been seen to have such events, or any node can have them."""
        return True

    def last_seen_s(self) -> Mapping[str, float]:
        """Return when each node last had such an event, if that is known outside of a wait."""
        return {}

    def facts(self) -> dict[str, Any]:
        """Return what else the ledger says about the last wait."""
        return {}

    def acknowledged(self, op: Op) -> None:
        """Learn, during `wait`, that a write has succeeded. May be called from another thread."""

    def see(self, op: Op, *, is_write: bool) -> None:
        """Learn of each invocation and completion. May be called from another thread."""


class _Request(NamedTuple):
    op: Op
    began_s: float
    is_write: bool

    @property
    def place(self) -> str:
        return place_of_request(self.op.f, self.op.key)


def place_of_request(f: str, key: str | None) -> str:
    """Return the words for a request that the option `matching` of a fault is compared with."""
    return f if key is None else f"{f} on {key}"


class RequestWatch(Watch):
    """Waits until a request of a client is partly done.

    It follows one request after the other, each for a random part of the time that such requests
    have taken. So every step of their handling is hit, in proportion to its length.
    """

    def __init__(self, system: System) -> None:
        self._system = system
        self._in_flight: dict[int | str, _Request] = {}
        """By process."""
        self._durations_s: defaultdict[str, deque[float]] = defaultdict(
            lambda: deque(maxlen=_DURATIONS_KEPT)
        )
        self._asked_nodes: set[str | None] = set()
        self._has_begun = threading.Event()

    def see(self, op: Op, *, is_write: bool) -> None:
        now_s = self._time_of(op)
        if op.type is OpType.INVOKE:
            self._in_flight[op.process] = _Request(op, now_s, is_write)
            self._asked_nodes.add(op.node)
            self._wake()
        elif (request := self._in_flight.pop(op.process, None)) and op.type is OpType.OK:
            self._durations_s[op.f].append(now_s - request.began_s)

    def wait(self, wish: Wish) -> Sighting | None:
        rng, clock = random.Random(wish.seed), self._system.monotonic_s
        takes_reads = wish.matching is not None or rng.random() < _AT_READS
        until_s, tried = clock() + wish.within_s, set[int]()
        while (left_s := round(until_s - clock(), 6)) > 0:
            # A target that no client talks to, such as a database, works for all requests.
            is_behind = self._asked_nodes.isdisjoint(wish.nodes)
            fitting = [
                each
                for each in list(self._in_flight.values())
                if each.op.index not in tried and (each.is_write or takes_reads)
                if (is_behind or each.op.node in wish.nodes) and wish.matches(each.place)
            ]
            if not fitting:
                self._await_request(left_s)
                continue
            request = rng.choice(fitting)
            tried.add(request.op.index)
            after_s = self._draw_s(request.op.f, rng) if wish.after_s is None else wish.after_s
            sleep_s = round(request.began_s + after_s - clock(), 9)
            if 0 <= sleep_s <= left_s or after_s == 0:
                self._system.sleep(max(sleep_s, 0))
                if wish.after_s is not None or self._in_flight.get(request.op.process) is request:
                    return Sighting(str(request.op.node), request.place, after_s)
        return None

    def _draw_s(self, f: str, rng: random.Random) -> float:
        """Draw a moment within a request."""
        return round(rng.random() * rng.choice([*self._durations_s[f]] or [_FIRST_DURATION_S]), 6)

    def _time_of(self, op: Op) -> float:
        """Return when an event of the history has happened, on the clock of the system."""
        return self._system.monotonic_s()

    def _wake(self) -> None:
        self._has_begun.set()

    def _await_request(self, within_s: float) -> None:
        """Wait up to `within_s` for a request to begin. It may return early."""
        self._has_begun.wait(within_s)
        self._has_begun.clear()


class AckWatch(Watch):
    """Waits until a client has got the acknowledgement of a write."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._acks: list[Op] = []

    def acknowledged(self, op: Op) -> None:
        self._acks.append(op)

    def wait(self, wish: Wish) -> Sighting | None:
        def look(waited_s: float) -> Sighting | None:
            while self._acks:
                if wish.takes_ack(op := self._acks.pop(0), waited_s):
                    return Sighting(str(op.node), op.f)
            return None

        return _poll(self._system, look, wish.within_s, _ACK_POLL_S)

    def end(self) -> None:
        self._acks = []


class LogWatch(Watch):
    """Waits for a new line in the log of a target."""

    def __init__(self, env: Environment, system: System) -> None:
        self._env = env
        self._system = system
        self._places = Places()

    def wait(self, wish: Wish) -> Sighting | None:
        logs = supervisor_of(self._env, self._system.process_name)
        ends, _ = each(wish.nodes, logs.log_end)
        self._places.begin(wish.within_s, wish.matching, wish.seed)

        def look(waited_s: float) -> Sighting | None:
            for node, since in ends.items():
                with suppress(ClusterError):  # a frozen node logs nothing
                    ends[node] = logs.log_end(node)
                    for line in logs.log(node, _LINES_MAX, since) if ends[node] != since else ():
                        if is_the_line(line, wish, self._places, waited_s):
                            return Sighting(node, line)
            return None

        return _poll(self._system, look, wish.within_s, _POLL_S)


class DiskWatch(Watch):
    """Lets the faulty disks of the targets stop before an operation of their choice."""

    def __init__(self, layer: Layer, system: System) -> None:
        self._layer = layer
        self._system = system
        self._nodes: list[str] = []

    def wait(self, wish: Wish) -> Sighting | None:
        def watch(node: str) -> None:
            how = {"within_s": wish.within_s, "matching": wish.matching}
            self._layer.command(node, "watch", **how, seed=f"{wish.seed}/{node}")

        def look(_: float) -> Sighting | None:
            facts, _errors = each(self._nodes, lambda node: self._layer.command(node, "status"))
            stopped = (node for node in facts if facts[node]["stopped"])
            return next((Sighting(node, facts[node]["stopped"]) for node in stopped), None)

        self._nodes = list(each(wish.nodes, watch)[0])  # without those that are frozen
        return _poll(self._system, look, wish.within_s, _POLL_S)

    def end(self) -> None:
        each(self._nodes, lambda node: self._layer.command(node, "unwatch"))


def is_the_line(line: str, wish: Wish, places: Places, waited_s: float) -> bool:
    """Whether a fault falls at this line of a log; those that differ in numbers are one place."""
    return places.chooses(without_numbers(line) if wish.matching is None else line, waited_s)


def _poll(
    system: System, look: Callable[[float], Sighting | None], within_s: float, pause_s: float
) -> Sighting | None:
    began_s = system.monotonic_s()
    while True:
        waited_s = system.monotonic_s() - began_s
        if (seen := look(waited_s)) is not None or waited_s >= within_s:
            return seen
        system.sleep(pause_s)
