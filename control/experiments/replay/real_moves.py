"""Turns the moves of a simulated run into tests for real nodes that have gates.

A move names no node and no time, so the same list can be played there. But the timers of real nodes
run on between two moves, and other nodes win the elections. So each test plays the list several
times, which costs less than another set-up.
"""

from collections.abc import Iterator
from itertools import count
from typing import Final

from msgspec.structs import replace

from labrys.control.experiments.listed import in_environment, with_clients
from labrys.control.nemesis.timing.moves.moves import ANY_PLACE, LEADER, UNFLUSHED, Move
from labrys.control.spec.spec import Spec

_MOVES: Final = 30
"""A test has about this many moves."""
_CLIENTS_PER_NODE: Final = 6
"""Real clients keep asking while earlier requests hang, which a shrunk test has no clients for."""
_REUNION: Final = Move(pivot=LEADER, settle=True, read_last=True)
_TIME_LIMIT_S: Final = 300.0


class RealMoves:
    """The tests that repeat one list of moves in a real environment; see `RealSteps`."""

    def __init__(self, real: Spec, simulated: Spec) -> None:
        """Both have the list."""
        self._real, self._simulated = real, simulated

    def tests(self) -> Iterator[Spec]:
        """Yield resolved tests without end. Every second one leaves the waits to the player."""
        spec, listed = self._real, _moves_of(self._real)
        clients = _CLIENTS_PER_NODE * spec.nodes
        if "threads_per_key" in spec.workload_options:
            spec = with_clients(spec, clients)
        for turn in count():
            once = listed if turn % 2 else [*map(_loose, listed)]
            between = replace(_REUNION, role=once[0].role)
            moves = [*once, *[between, *once] * (_MOVES // (len(once) + 1))]
            fields = {"regression": True, "time_limit": max(spec.time_limit, _TIME_LIMIT_S)}
            test = replace(spec, moves=moves, seed=(spec.seed or 0) + turn, **fields)
            yield in_environment(test, spec.env)

    def simulated_without_faults(self) -> Spec:
        """Return the test that shows whether the finding needs its faults at all."""
        return without_faults(self._simulated)

    def limits(self) -> list[str]:
        """Return what the simulator did that real nodes cannot repeat exactly."""
        listed = _moves_of(self._simulated)
        has_steps = any(move.until_sent or move.until_heard for move in listed)
        return [
            *["delay threads as the simulator did"] * bool(self._simulated.stall_every),
            *["stop the timers of the nodes at a step of the protocol"] * has_steps,
        ]


def without_faults(test: Spec) -> Spec:
    """Return a test with the operations of these moves, but none of their faults."""
    moves = [replace(move.keeping(()), settle=False) for move in _moves_of(test)]
    return replace(test, faults=[], moves=moves)


def _moves_of(test: Spec) -> list[Move]:
    assert isinstance(test.moves, list), "it has a list"
    return test.moves


def _loose(move: Move) -> Move:
    """Return a move without what was fitted to the times and the files of the simulator."""
    place = move.until_file if move.until_file in (None, UNFLUSHED) else ANY_PLACE
    return replace(move, wait_s=0.0, until_file=place)
