"""Moves: a main phase that is described by roles and events instead of nodes and times.

Replication hides bugs, because what one node forgets, another still has. So a move keeps a minority
away, and the next move swaps it for another one. The old and the new majority share one node, the
pivot, and whatever the pivot loses, the clients lose.

    n1 n2 | n3      they take a write; n2 is killed, and starts again when n1 has gone
    n2 n3 | n1      only n2 can tell n3 of that write

A move usually ends when the majority has taken its writes. It can end earlier, at a step of the
protocol or with a crash at a file operation, and the next one begins at that very moment. A step is
a message to a peer that follows a write to disk, such as a vote.

Other kinds of faults last across moves as `conditions`.

Since a move names no node and no time, it keeps its meaning when others are removed. This module
has the format. `checks` validates lists, `drawn_moves` draws them, and `labrys.control.moves` plays
them.
"""

from collections.abc import Collection, Sequence
from typing import Any, Final

import msgspec
from msgspec.structs import replace

PARTITION, PAUSE, KILL, POWER = "partition", "pause", "kill", "power"
AWAY: Final = (PARTITION, PAUSE, KILL)
"""The kinds of faults that can keep a minority away."""
KINDS: Final = (*AWAY, POWER)
"""The kinds that moves place themselves. Any other kind comes in through `also` or `under`."""
PIVOT, LEADER, NEWCOMER, FOLLOWERS, ALL = "pivot", "leader", "newcomer", "followers", "all"
FOLLOWER, RECOVERED, OTHER = "follower", "recovered", "other"
COMPLETE, ONE_WAY, BRIDGE = "complete", "one-way", "bridge"
ANY_PLACE, RARE_PLACE, UNFLUSHED = "any", "rare", "unflushed"
STEP: Final = "step"
"""In the ledger: the event of a fault that follows a move which has ended at a step."""


class Condition(
    msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True, omit_defaults=True
):
    """A fault that begins with the first move that lists it, and lasts until one does not."""

    kind: str
    target: str = PIVOT
    """The nodes that it hits when it begins: the `pivot`, the `leader`, each `newcomer` to the
    majority, a minority of `followers` within the majority, or `all`."""
    options: dict[str, Any] = {}
    """Options of that kind of fault, which replace those in `faults`."""


class Move(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """One move. Its parts happen in the order of the fields, and the defaults are the plainest."""

    pivot: str = FOLLOWER
    """The node that stays in the majority: a `follower`, the `leader`, the `newcomer` of the last
    move, or the node that last `recovered` from a crash at a file operation, from `also` or from a
    condition. If the last move has ended with such a crash, it is always that node, and there is no
    `restart`."""
    restart: str | None = None
    """Crash the pivot and start it again: `kill`, or a power failure that will `lose`, `tear` or
    `always-tear` unflushed writes."""
    away: tuple[str, ...] = ()
    """The faults that keep the minority away: `partition`, `pause` or `kill`. Without any, all
    nodes are together."""
    swap: bool = True
    """Whether the minority changes."""
    cut: str = COMPLETE
    """The shape of the partition. With `one-way` the minority still hears the majority, and with
    `bridge` the pivot reaches both sides."""
    under: tuple[Condition, ...] = ()
    """The active conditions. If the previous move had others, they end after `restart`."""
    also: str | None = None
    """Another kind of fault, which lasts for this move and is aimed at the pivot if possible."""
    burst: int = 0
    """How many writes go to a leader that has just been cut off."""
    wait_s: float = 0.0
    """How long the clients wait before they ask the majority, instead of being refused."""
    settle: bool = False
    """Whether the clients wait long enough for returning nodes to reconnect and catch up."""
    read_first: bool = False
    """Whether the majority has to answer a read before it gets a write."""
    writes: int = 1
    """How many writes the majority has to acknowledge."""
    commands: tuple[str, ...] = ()
    """Faults of the system's own that are sent after the first of these writes, and after every
    tenth one from then on. The move waits for them, so `until_file` can interrupt them."""
    commands_first: bool = False
    """Whether they are sent as soon as the move begins instead, during its election or catch-up.
    The move does not wait for them then."""
    write_away: bool = False
    """Whether the clients then try to write to the minority, for as long as an election takes."""
    read_last: bool = False
    """Whether the clients then read, also at the nodes that are cut off or paused."""
    until_sent: int | None = None
    """End early when the step with this number is sent in an exchange. The next move loses it."""
    until_heard: int | None = None
    """End early when the node that began an exchange has heard this many steps from each peer that
    it needs. The next move loses its next message."""
    linger: int = 0
    """How many latencies the nodes get after such a step, before the move ends."""
    until_file: str | None = None
    """End early with a crash at a file operation: at a place as the ledger names it, at `any` place
    that has had few crashes, at such a place that is `rare`, or after a message that was sent while
    writes were `unflushed`."""
    file_of: str | None = None
    """The node at which that place counts: the `pivot`, or an `other` one (default: all)."""
    during: str | None = None
    """The activity in which it counts: a `recovery`, a `catch-up`, the `transfer` of a snapshot, or
    a `compaction` (default: any)."""
    crash: str | None = None
    """How that node crashes, as in `restart` (default: the way that does most harm there)."""
    slow_files: bool = False
    """Whether each file operation takes a moment, so that other threads can overtake it. Otherwise
    only flushes take time."""
    hasty: bool = False
    """Whether most operations time out after a few dozen latencies instead of `op_timeout`."""
    draw: int = 0
    """The seed of its remaining choices."""
    role: str | None = None
    """The role on which it acts, which is the same for all moves of a list (default: the role with
    the most nodes)."""

    @property
    def given(self) -> dict[str, Any]:
        """The fields that do not have their default, as JSON values."""
        fields, plain = msgspec.to_builtins(self), msgspec.to_builtins(Move())
        return {
            name: [*value] if isinstance(value, tuple) else value
            for name, value in fields.items()
            if value != plain[name]
        }

    def without_file_crash(self) -> "Move":
        """Return the move without its early end at a file operation."""
        return replace(self, until_file=None, file_of=None, during=None, crash=None)

    def with_commands(self, kinds: Collection[str]) -> "Move":
        """Return a copy of the move that keeps only commands of these kinds."""
        commands = tuple(kind for kind in self.commands if kind in kinds)
        return replace(
            self, commands=commands, commands_first=self.commands_first and bool(commands)
        )

    def with_away(self, kinds: Sequence[str]) -> "Move":
        """Return the move with other faults on its minority, without what then has no effect."""
        cut = self.cut if PARTITION in kinds else COMPLETE
        burst, write_away = (self.burst, self.write_away) if kinds else (0, False)
        return replace(self, away=tuple(kinds), cut=cut, burst=burst, write_away=write_away)

    def keeping(self, kinds: Collection[str]) -> "Move":
        """Return the move without the faults of other kinds."""
        move = self.with_away([kind for kind in self.away if kind in kinds]).with_commands(kinds)
        move = replace(move, under=tuple(each for each in move.under if each.kind in kinds))
        if move.also not in kinds:
            move = replace(move, also=None)
        if move.restart and kind_of(move.restart) not in kinds:
            move = replace(move, restart=None)
        if kind_of(move.crash or KILL) not in kinds:
            move = move.without_file_crash()
        return move

    @property
    def sees_files(self) -> bool:
        """Whether the nodes have to report each file operation, which costs CPU time."""
        return self.slow_files or self.until_file not in (None, UNFLUSHED)

    @property
    def kinds(self) -> set[str]:
        """The kinds of faults that it certainly needs."""
        crashes = {kind_of(how) for how in (self.restart, self.crash) if how}
        others = {self.also, *(condition.kind for condition in self.under)}
        return {*self.away, *crashes, *self.commands, *filter(None, others)}


def kind_of(crash: str) -> str:
    """Return the kind of fault for a value of `restart` or `crash`."""
    return KILL if crash == KILL else POWER


def kinds_of(moves: Sequence[Move]) -> list[str]:
    """Return the kinds of faults that a list needs, if its spec names none."""
    kinds = set().union(*(move.kinds for move in moves))
    if POWER not in kinds and any(move.until_file and not move.crash for move in moves):
        kinds.add(KILL)
    return sorted(kinds)
