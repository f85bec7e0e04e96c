"""Waits for events of simulated programs; see `labrys.control.nemesis.events.watches`.

While a fault waits, the guests of its targets report each operation on their data before it begins.
So a program that is stopped at an event has done nothing that comes after it.
"""

import random
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from typing import Any, Final

from labrys.checkers.op import Op
from labrys.control.base.node_names import NO_ROLE, role_of
from labrys.control.base.secrets.masking import masked
from labrys.control.nemesis.disks.places import Places, Steps, without_numbers
from labrys.control.nemesis.events.events import (
    ACK,
    CALL,
    FILE,
    FIRST_START,
    LOG,
    MAINTENANCE,
    OF_FILES,
    REPLY,
    REQUEST,
    SEND,
    STALL,
    UNFLUSHED,
)
from labrys.control.nemesis.events.passed import Passed
from labrys.control.nemesis.events.watches import Sighting, Watch, Wish, is_the_line
from labrys.control.nemesis.timing.episodes.activity_places import PlacesOfActivity
from labrys.control.nemesis.timing.maintenance_places import MaintenancePlaces
from labrys.control.sim.base_machine import Hold
from labrys.control.sim.kernel.programs.exchanges import Exchange
from labrys.control.sim.kernel.programs.observer import Observer
from labrys.control.sim.kernel.programs.process import GuestProcess
from labrys.control.sim.kernel.tcp import CLIENTS, Connection
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.simulator import MS_NS, SECOND_NS, Signal, World

_ANSWER_NS: Final = 2 * MS_NS
"""How long an answer may need to reach its client."""
_SPREAD_NS: Final = (MS_NS, 8 * MS_NS)
"""How long the others get to act on what was sent too early."""
_SEND_CHANCE_MAX: Final = 0.6
"""Of one message. Few of them follow each other."""
_STALL_NS: Final = 200 * MS_NS
_LOOK_NS: Final = 100 * MS_NS
"""How long places are collected before the first is chosen."""
_CHOICE_NS: Final = 30 * MS_NS
"""If no chosen place is passed for so long, one more is chosen."""
_TIME_OF_DAY: Final = "time of day"
"""In the places of the native kernel. Runtimes rarely read it, so these are the program's own."""
_OWN_SHARE: Final = 0.8
"""Of the stalls. Most other places are in the scheduler of a runtime."""


def watches(
    world: World, machines: Mapping[str, OwnMachine], *, has_data: bool
) -> dict[str, Watch]:
    """Return a watch for each event that can be seen."""
    kinds = {ACK: _Ack, LOG: _Log, FILE: _File, SEND: _Send, UNFLUSHED: _Unflushed, STALL: _Stall}
    kinds |= {MAINTENANCE: _Maintenance, CALL: _Call, REPLY: _Reply}
    return {
        event: kind(world, machines)
        for event, kind in kinds.items()
        if has_data or event not in OF_FILES
    }


class _Watch(Watch, Observer):
    def __init__(self, world: World, machines: Mapping[str, OwnMachine]) -> None:
        self._world = world
        self._machines = machines
        self._known_places: dict[tuple[str | None, frozenset[str]], Places] = {}
        """By activity and by the roles of the targets."""
        self._passed_by_activity: defaultdict[str | None, Passed] = defaultdict(Passed)

    def _new_places(self) -> Places:
        return Places()

    def wait(self, wish: Wish) -> Sighting | None:
        self._wish, self._rng, self._began_ns = wish, random.Random(wish.seed), self._world.now_ns
        self._news = Signal()
        self._seen: Sighting | None = None
        self._places = self._known_places.setdefault(
            (wish.during, frozenset(map(role_of, wish.nodes))),
            self._new_places()
            if wish.during is None
            else PlacesOfActivity(
                repeats=wish.during == REQUEST, is_long=wish.during == FIRST_START
            ),
        )
        self._passed_places = self._passed_by_activity[wish.during]
        self._places.begin(wish.within_s, wish.matching, wish.seed)
        self._processes = [each for node in wish.nodes if (each := self._machines[node].process)]
        for process in self._processes:
            process.observe(self)
        self._wait(wish.within_s * SECOND_NS)
        return self._seen

    def end(self) -> None:
        for process in self._processes:
            process.observe(None)

    def facts(self) -> dict[str, Any]:
        return self._passed_places.facts()

    def _wait(self, within_ns: float) -> None:
        self._world.wait(self._news, within_ns)

    @property
    def _waited_s(self) -> float:
        return (self._world.now_ns - self._began_ns) / SECOND_NS

    def _see(self, node: str, place: str) -> None:
        self._seen = self._seen or Sighting(node, place)
        self._world.set(self._news)


class _Ack(_Watch):
    """Only the client knows what an answer means, so its sender stands still until it is there."""

    def has_sent(self, process: GuestProcess, target: str, unflushed: list[str]) -> None:
        if target == CLIENTS:
            process.hold(Hold.EVENT)
            self._world.call_at(self._world.now_ns + _ANSWER_NS, process.release, Hold.EVENT)

    def acknowledged(self, op: Op) -> None:
        if self._wish.takes_ack(op, self._waited_s):
            self._see(str(op.node), op.f)


class _Log(_Watch):
    def has_logged(self, process: GuestProcess, line: str) -> None:
        if self._seen is None and is_the_line(line, self._wish, self._places, self._waited_s):
            process.hold(Hold.EVENT)
            self._see(process.name, line)


class _AtFile(_Watch):
    """The base of watches that stop a program before an operation on its data."""

    def occurs_on(self, node: str) -> bool:
        return self._machines[node].unflushed.number > 0

    def detain(self) -> Callable[[], None]:
        return self._held.detain_operation()

    def _stop(self, process: GuestProcess, place: str) -> None:
        self._held = process
        process.hold(Hold.EVENT)
        self._see(process.name, place)


class _File(_AtFile):
    def _wait(self, within_ns: float) -> None:
        self._steps: defaultdict[str, Steps] = defaultdict(Steps)
        super()._wait(within_ns)

    def will_operate(self, process: GuestProcess, verb: str, name: str) -> None:
        steps = self._steps[process.name]
        can_tear = verb == "flush" and self._machines[process.name].can_tear(name)
        place = steps.before(verb, name, can_tear=can_tear)
        self._passed_places.add(FILE, process.name, place)
        if not self._seen and self._places.chooses(place, self._waited_s, is_poor=steps.is_first):
            self._stop(process, place)


class _Maintenance(_AtFile):
    def __init__(self, world: World, machines: Mapping[str, OwnMachine]) -> None:
        super().__init__(world, machines)
        self._maintenance = MaintenancePlaces()

    def wait(self, wish: Wish) -> Sighting | None:
        self._maintenance.begin(wish.matching, wish.prefer)
        self._writes_before = self._maintenance.writes
        return super().wait(wish)

    def acknowledged(self, op: Op) -> None:
        self._maintenance.writes += 1
        if self._maintenance.writes - self._writes_before == self._wish.within_writes:
            self._world.set(self._news)

    def will_operate(self, process: GuestProcess, verb: str, name: str) -> None:
        if not self._seen and (place := self._maintenance.chosen(process.name, verb, name)):
            self._stop(process, place)

    def facts(self) -> dict[str, Any]:
        return self._maintenance.facts()


class _Send(_Watch):
    """A message that follows a change of the files is a promise, such as a vote: is it kept?"""

    def _new_places(self) -> Places:
        return Places(_SEND_CHANCE_MAX)

    def _wait(self, within_ns: float) -> None:
        self._changed: defaultdict[str, set[str]] = defaultdict(set)
        """By node: the files that it has changed since its last message to a peer."""
        super()._wait(within_ns)

    def will_operate(self, process: GuestProcess, verb: str, name: str) -> None:
        if verb != "flush":
            self._changed[process.name].add(without_numbers(name))

    def has_sent(self, process: GuestProcess, target: str, unflushed: list[str]) -> None:
        if target != CLIENTS and (names := self._changed.pop(process.name, None)):
            place = f"to a peer, having changed {', '.join(sorted(names))}"
            if not self._seen and self._places.chooses(place, self._waited_s):
                process.hold(Hold.EVENT)
                self._see(process.name, place)


class _AtExchange(_Watch):
    """Stops a process before it sends a request or a response that a target takes part in."""

    _event: str

    def __init__(self, world: World, machines: Mapping[str, OwnMachine]) -> None:
        super().__init__(world, machines)
        self._exchanges = next(iter(machines.values())).network.exchanges
        self._held: tuple[GuestProcess, Connection] | None = None

    def _wait(self, within_ns: float) -> None:
        self._exchanges.listener = self._will_send
        super()._wait(within_ns)

    def end(self) -> None:
        held, self._held, self._exchanges.listener = self._held, None, None
        super().end()
        if held is not None:
            held[0].release(Hold.EVENT)

    def detain(self) -> Callable[[], None]:
        assert self._held is not None, "the event has come"
        connection = self._held[1]
        return connection.sides[connection.ends[self._event == REPLY]].outward.detain()

    def _place(self, exchange: Exchange) -> str | None:
        """Return the place of an exchange, or None if it is not an event of this watch."""
        raise NotImplementedError

    def _will_send(self, process: GuestProcess, connection: Connection, exchange: Exchange) -> None:
        sides = [exchange.server] + [exchange.caller] * (not self._wish.only_as_server)
        node = next((each for each in sides if each in self._wish.nodes), None)
        if self._seen or node is None or (place := self._place(exchange)) is None:
            return
        place = masked(place)
        self._passed_places.add(self._event, node, place)
        if self._places.chooses(place, self._waited_s):
            self._held = process, connection
            process.hold(Hold.EVENT)
            caller = None if exchange.caller == CLIENTS else exchange.caller
            self._seen = Sighting(node, place, caller=caller, port=exchange.port)
            self._world.set(self._news)


class _Call(_AtExchange):
    _event = CALL

    def occurs_on(self, node: str) -> bool:
        return node in self._exchanges.called_ns

    def last_seen_s(self) -> Mapping[str, float]:
        times = self._exchanges.called_ns.items()
        return {node: at_ns / SECOND_NS for node, at_ns in times if node in self._machines}

    def _place(self, exchange: Exchange) -> str | None:
        if exchange.is_reply or exchange.caller == CLIENTS:
            return None
        return f"call from {_who(exchange.caller)} to {_who(exchange.server)}: {exchange.summary}"


class _Reply(_AtExchange):
    _event = REPLY

    def occurs_on(self, node: str) -> bool:
        return node in self._exchanges.servers or node in self._exchanges.called_ns

    def _place(self, exchange: Exchange) -> str | None:
        is_of_other_activity = self._wish.during not in (None, REQUEST)
        if not exchange.is_reply or (is_of_other_activity and exchange.caller == CLIENTS):
            return None
        return f"reply from {_who(exchange.server)} to {_who(exchange.caller)}: {exchange.summary}"


def _who(machine: str) -> str:
    """Return a name that is the same for all nodes of a role."""
    if machine == CLIENTS:
        return "a client"
    return "a node" if role_of(machine) == NO_ROLE else role_of(machine)


class _Unflushed(_Watch):
    """The flushes of each target that sends too early take until the fault, as on a slow disk."""

    wants_files = False  # a pause before each flush would let it come before the send

    def _wait(self, within_ns: float) -> None:
        if self._world.wait(self._news, within_ns):
            self._world.wait(Signal(), self._rng.randrange(*_SPREAD_NS))

    def has_sent(self, process: GuestProcess, target: str, unflushed: list[str]) -> None:
        place = f"to {'a client' if target == CLIENTS else 'a peer'}, with {', '.join(unflushed)}"
        if unflushed and self._wish.matches(place):
            process.stall_flushes()
            self._see(process.name, place)


class _Stall(_Watch):
    """Stalls one thread after the other, until the rest of a program changes files meanwhile."""

    wants_calls = True

    def __init__(self, world: World, machines: Mapping[str, OwnMachine]) -> None:
        super().__init__(world, machines)
        self._stalls: Counter[int] = Counter()
        """By place, in the whole run."""

    def _wait(self, within_ns: float) -> None:
        self._words: dict[int, str] = {}
        self._passed: list[tuple[GuestProcess, int]] = []
        """The places that were not chosen yet."""
        self._stalled: tuple[GuestProcess, int, int] | None = None
        self._has_written = False
        until_ns = self._world.now_ns + within_ns
        self._world.wait(self._news, min(_LOOK_NS, within_ns / 2))
        while self._seen is None and self._world.now_ns < until_ns:
            self._choose()
            if self._world.wait(self._news, _CHOICE_NS):
                self._stall()

    def _choose(self) -> None:
        among = self._passed
        if self._rng.random() < _OWN_SHARE:
            among = [each for each in among if _TIME_OF_DAY in self._words[each[1]]] or among
        if among:
            fewest = min(self._stalls[place] for _, place in among)
            chosen = self._rng.choice([each for each in among if self._stalls[each[1]] == fewest])
            self._passed.remove(chosen)
            chosen[0].add_event("stall", chosen[1])

    def _stall(self) -> None:
        assert self._stalled is not None
        process, thread, place = self._stalled
        self._stalls[place] += 1
        self._world.wait(Signal(), _STALL_NS)
        if self._has_written and process.is_alive:
            self._see(process.name, self._words[place])
        else:
            process.add_event("operated", thread, 0)
            self._stalled, self._news = None, Signal()

    def has_passed(self, process: GuestProcess, place: int, words: str) -> None:
        if self._wish.matches(words):
            self._words[place] = words
            self._passed.append((process, place))

    def has_stalled(self, process: GuestProcess, thread: int, place: int) -> None:
        if self._stalled is None and place in self._words:
            self._stalled, self._has_written = (process, thread, place), False
            self._world.set(self._news)
        else:
            process.add_event("operated", thread, 0)

    def will_operate(self, process: GuestProcess, verb: str, name: str) -> None:
        self._has_written |= self._stalled is not None and self._stalled[0] is process

    def detain(self) -> Callable[[], None]:
        assert self._stalled is not None, "the event has come"
        (process, thread, _), self._stalled = self._stalled, None
        return lambda: process.add_event("operated", thread, 0)

    def end(self) -> None:
        if self._stalled is not None:
            self._stalled[0].add_event("operated", self._stalled[1], 0)
        super().end()
