"""Refuses lists of moves that cannot be played."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from labrys.checkers.fault_kinds import fault_kind
from labrys.control.base.choices import check_choice
from labrys.control.errors import UsageError
from labrys.control.nemesis.disks import volume
from labrys.control.nemesis.events import events
from labrys.control.nemesis.timing.moves import conditions
from labrys.control.nemesis.timing.moves.moves import (
    AWAY,
    BRIDGE,
    COMPLETE,
    FOLLOWER,
    KILL,
    KINDS,
    LEADER,
    NEWCOMER,
    ONE_WAY,
    OTHER,
    PARTITION,
    PAUSE,
    PIVOT,
    POWER,
    RECOVERED,
    Move,
)

CRASHES: Final = (KILL, *volume.UNSYNCED)

ACTIVITIES: Final = (events.RECOVERY, events.CATCH_UP, events.TRANSFER, events.COMPACTION)

_OF_ALL: Final = ("targets", "interval_s", "hold_s", "weight", *events.PLAN_FIELDS)

_DECIDED: Final = {
    PARTITION: (*_OF_ALL, "shapes"),
    PAUSE: _OF_ALL,
    KILL: _OF_ALL,
    POWER: (*_OF_ALL, "unsynced"),
}
"""By kind of fault: the options that moves have no use for."""

MOVES_MAX: Final = 10_000

COUNT_MAX: Final = 100_000

WAIT_MAX_S: Final = 3600


def decided_option(faults: Collection[str]) -> str | None:
    """Return the first option of these faults that moves decide themselves, as `kill: targets`."""
    for kind, options in faults.items() if isinstance(faults, Mapping) else ():
        for name in options or ():
            if name in _DECIDED.get(kind, ()):
                return f"{kind}: {name}"
        if fault_kind(kind).can_wait and events.asked(options) and not options.get("optional"):
            return f"{kind}: at"
    return None


def check(moves: int | Sequence[Move], kinds: Collection[str], *, has_minority: bool) -> None:
    """Raise UsageError for invalid moves, naming each by its place in the list."""
    if not 1 <= (moves if isinstance(moves, int) else len(moves)) <= MOVES_MAX:
        raise UsageError(f"--moves: must be from 1 to {MOVES_MAX:,} moves")
    if isinstance(moves, int):
        if not has_minority and (idle := [kind for kind in (PARTITION, PAUSE) if kind in kinds]):
            raise UsageError(
                f"--moves: {idle[0]} isolates a minority, which needs 3 nodes or more; add nodes, "
                "or remove this fault from --faults"
            )
        return
    for number, move in enumerate(moves, start=1):
        try:
            _check_move(move, kinds, has_minority=has_minority)
        except UsageError as error:
            raise UsageError(f"moves: move {number}: {error}") from error


def _check_move(move: Move, kinds: Collection[str], *, has_minority: bool) -> None:
    check_choice("pivot", move.pivot, (FOLLOWER, LEADER, NEWCOMER, RECOVERED))
    for how in filter(None, (move.restart, move.crash)):
        check_choice("crash", how, CRASHES)
    for kind in move.away:
        check_choice("fault", kind, AWAY, where="away")
    if move.file_of is not None:
        check_choice("node", move.file_of, (PIVOT, OTHER), where="file_of")
    if move.during is not None:
        check_choice("activity", move.during, ACTIVITIES, where="during")
    check_choice("shape", move.cut, (COMPLETE, ONE_WAY, BRIDGE), where="cut")
    _check_conditions(move)
    counts = {"burst": 0, "writes": 1, "until_sent": 1, "until_heard": 1, "linger": 0}
    for name, least in counts.items():
        if (count := getattr(move, name)) is not None and not least <= count <= COUNT_MAX:
            raise UsageError(f"{name}: must be from {least} to {COUNT_MAX:,}, not {count}")
    if not 0 <= move.wait_s <= WAIT_MAX_S:
        raise UsageError(f"wait_s: must be from 0 to {WAIT_MAX_S} seconds, not {move.wait_s:g}")
    if move.away and not has_minority:
        raise UsageError(
            "away: isolating a minority needs 3 nodes or more; add nodes, or remove `away`"
        )
    if move.cut != COMPLETE and PARTITION not in move.away:
        raise UsageError("cut: has no effect without a partition; add `away: [partition]`")
    if move.write_away and not move.away:
        raise UsageError("write_away: has no effect without a minority; add `away: [partition]`")
    if move.commands_first and not move.commands:
        raise UsageError("commands_first: has no effect without a command; add `commands`")
    if move.linger and not (move.until_sent or move.until_heard):
        raise UsageError("linger: has no effect without a step; add `until_sent` or `until_heard`")
    if (move.file_of or move.during or move.crash) and not move.until_file:
        raise UsageError(
            "`file_of`, `during` and `crash` have no effect without `until_file`; add "
            "`until_file`, or use `restart` instead"
        )
    if move.until_file and {KILL, POWER}.isdisjoint(kinds):
        raise UsageError(
            "until_file: needs the `kill` or `power` fault; add one of them to --faults"
        )
    if missing := sorted(move.kinds - {*kinds}):
        raise UsageError(f"needs the fault {missing[0]}; add it to --faults, or leave --faults out")


def _check_conditions(move: Move) -> None:
    named = [("under", each.kind) for each in move.under] + [("also", move.also)] * bool(move.also)
    named += [("commands", kind) for kind in move.commands]
    for place, (field, kind) in enumerate(named):
        if kind in KINDS:
            raise UsageError(
                f"{field}: {kind} is not allowed here; to inject this fault, use the move's "
                "`away`, `restart` or `crash` field"
            )
        if any(kind == earlier for _, earlier in named[:place]):
            raise UsageError(f"{field}: only one {kind} fault can be in force; remove the other")
    for condition in move.under:
        check_choice("target", condition.target, conditions.TARGETS, where="under")
