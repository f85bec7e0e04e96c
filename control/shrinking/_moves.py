"""The search for the fewest and plainest moves that still fail.

A move keeps its meaning when others are removed, so no times have to be adjusted. What is left to
chance is mostly who wins an election. A short list is cheap to run, so it is worth several seeds
before a long one is tried.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from labrys.control.nemesis._timing.moves import PARTITION, Move, kinds_of
from labrys.control.shrinking import smaller
from labrys.control.shrinking.ddmin import ddmin
from labrys.control.shrinking.failure import Sighting
from labrys.control.shrinking.trials import Found, Trials
from labrys.control.spec._scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.plans import PlayedMove, moves_in
from labrys.control.store.run_directory import RunDirectory


class _Window(NamedTuple):
    """Some moves shortly before the failure, which are tried alone."""

    size: int
    tries: int
    """With how many seeds."""
    back: int = 0
    """How many moves lie between these and the failure. The damage of a node shows only once it
    leads, so plain moves take their place."""


_FIRST: Final = (_Window(2, 1), _Window(3, 1), _Window(4, 1), _Window(2, 2), _Window(3, 2))
_LATER: Final = (
    *(_Window(3, 1, back) for back in range(1, 8)),
    *(_Window(4, 2), _Window(6, 1)),
    *(_Window(4, 1, back) for back in range(8, 20, 2)),
    *(_Window(9, 2), _Window(14, 1), _Window(22, 1)),
)
_AFTER_WRITE: Final = 2
"""How many moves after a write are likely to be needed to lose it."""
_FEW_MOVES: Final = 6
"""Up to this number of moves, it is quicker to remove them one at a time."""
_GROWTH: Final = 3
_PLAIN: Final = Move()
_SMALL_CLUSTER: Final = 3

_Changes = Iterator[dict[str, Any]]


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
    ) -> "MoveSearch | None":
        """Return the search from a first list that fails like the run. Raises Over."""
        spec, played = run.spec(), moves_in(run)
        whole = replace(spec, moves=[each.move for each in played])
        # The whole list comes early, so that there is a result when the time is up.
        found = _first(trials, spec, _windows(played, sighting, _FIRST))
        found = found or trials.search(whole, tries_max)
        return None if found is None else cls(found, trials, failed, tries_max=tries_max)

    def run(self) -> None:
        """Remove what can be removed, until no step finds anything with `tries_max` seeds.

        Raises Over when the time is up.
        """
        if len(self._moves) > _FEW_MOVES:
            windows = _windows(moves_in(self._failed), self.best.sighting, _LATER)
            self.best = _first(self._trials, self.best.spec, windows) or self.best
        while True:
            before = self.best
            self._guess()
            self._drop_moves()
            self._simplify(_with_fewer_faults)
            self._simplify(_with_fewer_operations)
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

    def _attempt_moves(self, moves: Sequence[Move]) -> bool:
        return self._attempt(_with_moves(self.best.spec, moves))

    def _guess(self) -> None:
        """Remove at once what a failure rarely needs."""
        moves = [each.effective for each in moves_in(self._failed)]
        plain = [replace(move, away=move.away[:1], also=None) for move in moves]
        # The read that shows the failure is in the last move, or among the final reads.
        quiet = [replace(move, read_first=False, read_last=False) for move in plain[:-1]]
        any(map(self._attempt_moves, ([*quiet, *plain[-1:]], plain, moves)))
        spec = self.best.spec
        if spec.nodes > _SMALL_CLUSTER and not spec.roles:
            self._attempt(replace(spec, nodes=_SMALL_CLUSTER))

    def _drop_moves(self) -> None:
        ddmin(self._moves, lambda moves: bool(moves) and self._attempt_moves(moves))

    def _simplify(self, plainer: Callable[[Move], _Changes], tries: int | None = None) -> None:
        """Try each change that `plainer` offers for a move."""
        for place in range(len(self._moves)):
            tried: list[dict[str, Any]] = []
            while changes := [each for each in plainer(self._moves[place]) if each not in tried]:
                tried.append(changes[0])
                moves = [*self._moves]
                moves[place] = replace(moves[place], **changes[0])
                self._attempt(_with_moves(self.best.spec, moves), tries)

    def _drop_workers(self) -> None:
        """Each worker adds a final read. A burst needs as many at every node as it has writes."""
        spec = self.best.spec
        nodes = len(Scenario.of(spec).client_nodes)
        longest = max(move.burst for move in self._moves)
        for count in (1, 2, nodes, nodes * max(longest, 1), nodes * (longest + 1)):
            if count >= spec.concurrency or self._attempt(_with_workers(spec, count), 1):
                return

    def _drop_options(self) -> None:
        while any(self._attempt(each, 1) for each in smaller.plainer(self.best.spec)):
            pass


def _first(trials: Trials, spec: Spec, lists: Iterator[tuple[Sequence[Move], int]]) -> Found | None:
    """Return the test with the first list that fails with one of its number of seeds."""
    found = (trials.search(_with_moves(spec, moves), tries) for moves, tries in lists)
    return next(filter(None, found), None)


def _windows(
    played: Sequence[PlayedMove], sighting: Sighting, windows: Sequence[_Window]
) -> Iterator[tuple[Sequence[Move], int]]:
    """Yield the moves that lead up to the failure, each list with a number of seeds.

    If only the final reads have shown it, it probably happened soon after its last operation.
    """
    moves = [each.effective for each in played]
    end = sum(each.at_s < sighting.ended_s for each in played)
    if sighting.evidence and len(sighting.evidence) < len(sighting.ops):
        shown_s = max(each.at_s for each in sighting.evidence)
        end = min(end, sum(each.at_s <= shown_s for each in played) + _AFTER_WRITE)
    swap = Move(away=moves[-1].away[:1], read_last=True, hasty=True) if moves else _PLAIN
    for size, tries, back in windows:
        if size < len(moves) and back < end:
            yield [*moves[max(0, end - back - size) : end - back], *[swap] * min(back, 2)], tries


def _with_moves(spec: Spec, moves: Sequence[Move]) -> Spec:
    """Return the test with these moves, and only the kinds of faults that they need."""
    given = spec.faults if isinstance(spec.faults, dict) else {}
    faults = {kind: given.get(kind) or {} for kind in kinds_of(moves)}
    return replace(spec, moves=[*moves], faults=faults if any(faults.values()) else [*faults])


def _with_workers(spec: Spec, concurrency: int) -> Spec:
    options = dict(spec.workload_options)
    if "threads_per_key" in options:
        options["threads_per_key"] = concurrency
    return replace(spec, concurrency=concurrency, workload_options=options)


def _with_fewer_faults(move: Move) -> _Changes:
    if move.restart:
        yield {"restart": None}
    if move.also:
        yield {"also": None}
    if len(move.away) > 1:
        yield {"away": move.away[:1]}
        yield {"away": move.away[1:]}
    if move.away:
        yield {"away": (), "burst": 0}
    if move.until_file:
        yield {"until_file": None, "file_of": None, "crash": None}
    if move.away and move.away != (PARTITION,):
        yield {"away": (PARTITION,)}


def _with_fewer_operations(move: Move) -> _Changes:
    for field in ("burst", "writes"):
        count, least = getattr(move, field), getattr(_PLAIN, field)
        for fewer in (least, least + 1, count // 2):
            if least <= fewer < count:
                yield {field: fewer}
    yield from ({field: False} for field in ("read_last", "read_first") if getattr(move, field))


def _with_fewer_words(move: Move) -> _Changes:
    for field in (
        "until_sent",
        "until_heard",
        "pivot",
        "swap",
        "file_of",
        "slow_files",
        "hasty",
        "draw",
    ):
        if getattr(move, field) != (plain := getattr(_PLAIN, field)):
            yield {field: plain}
