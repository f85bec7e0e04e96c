"""The search for the fewest and plainest moves that still fail.

A move keeps its meaning when others are removed, so no times have to be adjusted. What is left to
chance is mostly who wins an election. A short list is cheap to run, so it is worth several seeds
before a long one is tried.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from itertools import chain, pairwise, takewhile
from typing import Any, Final

from msgspec.structs import asdict, replace

from labrys.checkers.history import HEAL
from labrys.checkers.run.errors import was_answered
from labrys.control.experiments.causes.cause import Needs
from labrys.control.experiments.moments import main_began_s
from labrys.control.experiments.player import with_set_up_of
from labrys.control.experiments.short_lists import Lead, Lists
from labrys.control.experiments.shrinking import smaller
from labrys.control.experiments.shrinking.ddmin import ddmin
from labrys.control.experiments.sightings import Sighting
from labrys.control.experiments.trials import Found, Trials
from labrys.control.nemesis.timing.moves.moves import PARTITION, Move, kinds_of
from labrys.control.scenario.plans import moves_in
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.stored import spec_of
from labrys.control.spec.spec import Spec
from labrys.control.store.run_directory import RunDirectory

_FEW_MOVES: Final = 6
"""Up to this number of moves, it is quicker to remove them one at a time."""
_BISECTED_TO: Final = 2
"""The last move that a failure needs is found to within this number of moves."""
_MARGIN_S: Final = 0.02
"""How much longer clients wait than the majority needed in the last run."""
_GROWTH: Final = 3
_PLAIN: Final = Move()
_SMALL_CLUSTER: Final = 3
_RARELY_NEEDED: Final = (
    *("until_sent", "until_heard", "linger", "pivot", "swap", "cut", "file_of", "during"),
    *("settle", "commands_first", "slow_files", "hasty", "draw"),
)

_Moves = Iterator[Move]


class MoveSearch:
    """Makes a failing list of moves smaller. `best` is always the smallest so far."""

    def __init__(
        self, found: Found, trials: Trials, failed: RunDirectory, *, tries_max: int
    ) -> None:
        """`failed` always leads to the run of the last test that failed."""
        self.best = found
        self._trials = trials
        self._failed = failed
        self._tries_max = tries_max
        self._tries = 1

    @classmethod
    def begin(
        cls,
        run: RunDirectory,
        sighting: Sighting,
        trials: Trials,
        failed: RunDirectory,
        *,
        tries_max: int,
        needs: Needs | None = None,
    ) -> "MoveSearch | None":
        """Return the search from a first list that fails like the run. Raises Over."""
        exact = replace(spec_of(run), moves=[each.move for each in moves_in(run)])
        whole = with_set_up_of(run, exact)
        # The whole list comes early, so that there is a result when the time is up.
        found = _first_shorter(trials, whole, _lead(run, sighting).likeliest())
        if found is None and needs is not None:
            found = trials.search(needs.applied_to(whole), 1)
        found = found or trials.search(whole, tries_max) or trials.search(exact, 1)
        return None if found is None else cls(found, trials, failed, tries_max=tries_max)

    def run(self) -> None:
        """Remove what can be removed, until no step finds anything with `tries_max` seeds.

        Raises Over when the time is up.
        """
        self._end_at_failure()
        if len(self._moves) > _FEW_MOVES:
            self._shorten()
        any(self._attempt(each, 1) for each in smaller.with_equal_clients(self.best.spec))
        while True:
            before = self.best
            self._guess()
            self._drop_moves()
            self._drop_conditions()
            self._drop_refusals()
            self._drop_workers()
            self._simplify(_with_fewer_faults)
            self._simplify(_with_fewer_operations)
            self._drop_refusals()
            self._drop_workers()
            # What only makes the test easier to read waits until more seeds have been tried.
            if self._tries == self._tries_max:
                self._simplify(_with_fewer_words, tries=1)
                self._drop_options()
                if self.best is before:
                    return
            self._tries = min(self._tries_max, self._tries * _GROWTH)

    @property
    def _moves(self) -> list[Move]:
        assert isinstance(self.best.spec.moves, list)
        return self.best.spec.moves

    def _attempt(self, spec: Spec, tries: int | None = None) -> bool:
        """Whether another test fails, too: then it becomes the best."""
        found = spec != self.best.spec and self._trials.search(spec, tries or self._tries)
        self.best = found or self.best
        return bool(found)

    def _attempt_moves(self, moves: Sequence[Move], tries: int | None = None) -> bool:
        return self._attempt(_with_moves(self.best.spec, moves), tries)

    def _end_at_failure(self) -> None:
        """Drop the moves after the one in which the failure shows."""
        played = _lead(self._failed, self.best.sighting).played
        if 0 < len(played) < len(self._moves):
            self._attempt_moves(played, 1)

    def _shorten(self) -> None:
        """Find the move that does the harm, and try short lists that end there."""
        lead = _lead(self._failed, self.best.sighting)
        if not lead.is_certain:
            # With the same seed, the first moves of a list give the very same run.
            moves = self._moves
            ends = range(_BISECTED_TO, len(moves) - 1, _BISECTED_TO)
            bisect_left(ends, True, key=lambda end: self._attempt_moves(moves[:end], 1))
            lead = _lead(self._failed, self.best.sighting)
        lists = chain(lead.likeliest(), lead.others())
        self.best = _first_shorter(self._trials, self.best.spec, lists) or self.best

    def _guess(self) -> None:
        """Remove at once what a failure rarely needs."""
        moves = [each.effective for each in moves_in(self._failed)]
        plain = [replace(move.with_away(move.away[:1]), also=None, under=()) for move in moves]
        any(map(self._attempt_moves, (plain, moves)))
        spec = self.best.spec
        if spec.nodes > _SMALL_CLUSTER and not spec.roles:
            self._attempt(replace(spec, nodes=_SMALL_CLUSTER))

    def _drop_moves(self) -> None:
        ddmin(self._moves, lambda moves: bool(moves) and self._attempt_moves(moves))

    def _drop_conditions(self) -> None:
        """Remove each kind of condition or command from all moves at once."""
        for kind in sorted({each.kind for move in self._moves for each in move.under}):
            self._attempt_moves([_without_condition(move, kind) for move in self._moves])
        for kind in sorted({kind for move in self._moves for kind in move.commands}):
            self._attempt_moves([_without_command(move, kind) for move in self._moves])

    def _simplify(self, plainer: Callable[[Move], _Moves], tries: int | None = None) -> None:
        """Try each replacement that `plainer` offers for a move."""
        for place in range(len(self._moves)):
            tried: list[dict[str, Any]] = []
            while True:
                move, moves = self._moves[place], [*self._moves]
                left = (each for each in plainer(move) if _changes(move, each) not in tried)
                if (plain := next(left, None)) is None:
                    break
                tried.append(_changes(move, plain))
                moves[place] = plain
                if not self._lacks_proof(moves):
                    self._attempt_moves(moves, tries)

    def _lacks_proof(self, moves: Sequence[Move]) -> bool:
        """Whether a list has lost its last read, so that the final checks would have to pad it."""
        return bool(self.best.sighting.ops) and self._moves[-1].read_last > moves[-1].read_last

    def _drop_refusals(self) -> None:
        """Let the clients wait for the majority instead of asking it in vain."""
        waits = _waits(self._failed)
        for places in [[*waits], *([place] for place in waits)]:
            moves = [
                replace(move, wait_s=waits[place]) if place in places else move
                for place, move in enumerate(self._moves)
            ]
            self._attempt_moves(moves)

    def _drop_workers(self) -> None:
        """Each worker adds a final read. A burst may need one for each write at every node."""
        spec = self.best.spec
        nodes = len(Scenario(spec).client_nodes)
        longest = max(move.burst for move in self._moves)
        for count in (1, 2, nodes, nodes * max(longest, 1), nodes * (longest + 1)):
            if count >= spec.concurrency or self._attempt(_with_workers(spec, count)):
                return

    def _drop_options(self) -> None:
        while any(self._attempt(each, 1) for each in smaller.plainer(self.best.spec)):
            pass


def _lead(run: RunDirectory, sighting: Sighting) -> Lead:
    return Lead.of(run, sighting.ended_s, sighting.ops)


def _first_shorter(trials: Trials, spec: Spec, lists: Lists) -> Found | None:
    """Return the test with the first list that is shorter than its own, and fails too."""
    assert isinstance(spec.moves, list)
    for moves, tries in lists:
        is_shorter = len(moves) < len(spec.moves)
        if is_shorter and (found := trials.search(_with_moves(spec, moves), tries)):
            return found
    return None


def _waits(run: RunDirectory) -> dict[int, float]:
    """Return how long the majority gave no answer, by the place of each move that was refused."""
    history, played = run.read_history(), moves_in(run)
    main_s, heal_s = main_began_s(history), history.phases.began_ns.get(HEAL, 0) / 1e9
    times_s = [*(main_s + each.at_s for each in played), heal_s]
    waits = {}
    for place, (start_s, end_s) in enumerate(pairwise(times_s)):
        asked = [each for each in history.operations if start_s < each.invoke.time / 1e9 < end_s]
        refused = len([*takewhile(lambda each: not was_answered(each), asked)])
        move = played[place].move
        if refused > move.burst and not move.wait_s:
            until_s = asked[refused].invoke.time / 1e9 if refused < len(asked) else end_s
            waits[place] = round(until_s - start_s + _MARGIN_S, 2)
    return waits


def _with_moves(spec: Spec, moves: Sequence[Move]) -> Spec:
    """Return the test with these moves, and only the kinds of faults that they need."""
    given = spec.faults if isinstance(spec.faults, dict) else {}
    faults = {kind: given.get(kind) or {} for kind in kinds_of(moves)}
    assert isinstance(spec.moves, list)
    role = next((move.role for move in spec.moves if move.role), None)
    moves = [replace(move, role=role) for move in moves]
    return replace(spec, moves=[*moves], faults=faults if any(faults.values()) else [*faults])


def _with_workers(spec: Spec, concurrency: int) -> Spec:
    options = dict(spec.workload_options)
    if "threads_per_key" in options:
        options["threads_per_key"] = concurrency
    return replace(spec, concurrency=concurrency, workload_options=options)


def _changes(move: Move, other: Move) -> dict[str, Any]:
    return {field: value for field, value in asdict(other).items() if value != getattr(move, field)}


def _without_condition(move: Move, kind: str) -> Move:
    return replace(move, under=tuple(each for each in move.under if each.kind != kind))


def _without_command(move: Move, kind: str) -> Move:
    return move.with_commands({*move.commands} - {kind})


def _with_fewer_faults(move: Move) -> _Moves:
    if move.restart:
        yield replace(move, restart=None)
    if move.also:
        yield replace(move, also=None)
    yield from (_without_condition(move, each.kind) for each in move.under)
    yield from (_without_command(move, kind) for kind in move.commands)
    if len(move.away) > 1:
        yield move.with_away(move.away[:1])
        yield move.with_away(move.away[1:])
    if move.away:
        yield move.with_away(())
    if move.until_file:
        yield move.without_file_crash()
    if move.away and move.away != (PARTITION,):
        yield move.with_away((PARTITION,))


def _with_fewer_operations(move: Move) -> _Moves:
    for field in ("burst", "writes"):
        count, least = getattr(move, field), getattr(_PLAIN, field)
        for fewer in (least, least + 1, count // 2, count * 3 // 4):
            if least <= fewer < count:
                yield replace(move, **{field: fewer})
    for field in ("write_away", "read_last", "read_first"):
        if getattr(move, field):
            yield replace(move, **{field: False})


def _with_fewer_words(move: Move) -> _Moves:
    for field in _RARELY_NEEDED:
        if getattr(move, field) != (plain := getattr(_PLAIN, field)):
            plainer = replace(move, **{field: plain})
            has_step = plainer.until_sent or plainer.until_heard
            yield plainer if has_step else replace(plainer, linger=0)
