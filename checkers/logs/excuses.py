"""Which crashes and which failures to recover a fault excuses, according to the ledger.

Even a correct database may crash or stay down after some faults. Each such excuse covers only the
nodes that the fault can have affected, and only for as long as its effect can last.

A disk fault that returned errors notes the numbers of the lives that met it, as `lives`, and how
old the last one was at the repair, as `age_ms`. Damage to files notes the first life after it, as
`life`. If a ledger has neither, it may have been any.

If a step of such a fault failed and no evidence came from the node, only the response may have been
lost. The fault is then *unconfirmed*: a crash in its time is neither a finding nor excused.
"""

from bisect import bisect_right
from collections.abc import Collection, Iterator, Mapping, Sequence
from signal import SIGKILL
from typing import Any, Final, NamedTuple

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FOREVER
from labrys.checkers.logs.dating import Written
from labrys.checkers.logs.last_words import ABORTS
from labrys.checkers.logs.lives import Life
from labrys.checkers.logs.marks import OOM, OWN_FAULT, SCRIPT, SET_UP, STOPPING, TIME_SKIP, End
from labrys.checkers.logs.tally import STOPS, is_always_bug
from labrys.checkers.support.fault_effects import effects_of

AFTER_REPAIR_NS: Final = 10 * 10**9
"""How long a process may still be affected after its disk is repaired or its clock catches up."""
_IN_SET_UP: Final = "the cluster had not yet become healthy"
_WITHOUT_ERRORS: Final = frozenset({"slow", "hang"})
_LOSES_DATA: Final = "lost-flush"
_MAY_EXCUSE: Final = ("disk", "corrupt", "oom")
"""The faults whose evidence can excuse a crash."""
_KIND_BY_MARK: Final = {OOM: "oom", STOPPING: "restart", TIME_SKIP: "age"}
EXCUSING_KINDS: Final = frozenset({*_MAY_EXCUSE, *_KIND_BY_MARK.values()})
"""The built-in faults that can excuse a line of a log."""
_END_KNOWN_WITHIN_NS: Final = 10**9
"""How far off the recorded time of a process's end may be."""
_DELAYS: Final = frozenset({"pause", "freeze", "slow-cpu"})
"""Faults that can keep a process from ending."""
_END_NO_PROCESS: Final = frozenset(
    {
        *("partition", "loss", "flap", "reset", "delay", "bandwidth", "clock", "kill", "pause"),
        *("freeze", "slow-cpu", "restart-storm", "disk", "power", "corrupt", "membership"),
        *("leadership", "upgrade", "answers"),
    }
)
"""The faults that cannot explain an end whose mark lacks the life, and so the active faults."""


class Outage(NamedTuple):
    """Nodes that did not recover after the heal."""

    nodes: Collection[str]
    until_ns: int
    """When labrys stopped waiting for them."""
    lost: Collection[str] = ()
    """Damaged nodes that were down too, but were not waited for."""
    roles: Sequence[Sequence[str]] = ()
    """The nodes of each role; empty if all nodes have the same role."""
    needs: Mapping[str, Collection[str]] = {}
    """For each node, the nodes of other roles that it may depend on."""
    last_write_ns: Mapping[str, int] = {}
    """For each node, when the last write that it acknowledged began."""
    last_lives: Mapping[str, int] = {}
    """For each node, the number of the last process that was started."""


def for_outage(outage: Outage, faults: Sequence[FaultEvent]) -> list[str]:
    """Return the excuses for an outage, or nothing unless they cover every one of its nodes.

    A node is excused by its own faults, and by those of a node of another role that it needs. It
    may also be waiting for a peer that is excused and down, or for data that most peers have lost.
    """
    hit = dict.fromkeys(node for event in faults for node in event.targets)
    excuses = {node: Excuses(faults, node) for node in hit}
    down = {*outage.nodes, *outage.lost}
    found: list[str] = []
    for node in outage.nodes:
        peers = next((role for role in outage.roles if node in role), [*down, *hit])
        damaged = [peer for peer in hit if peer in peers and excuses[peer].lost_data()]
        has_lost_majority = bool(outage.roles) and 2 * len(damaged) > len(peers)
        causes = [
            *(peer for peer in peers if peer in down),
            *(damaged if has_lost_majority else ()),
            *outage.needs.get(node, ()),
        ]
        reasons = [
            reason
            for cause in causes
            if cause in excuses
            for reason in excuses[cause].for_staying_down(
                outage.last_write_ns.get(cause if cause in peers else node, -1),
                outage.last_lives.get(cause, 0),
                outage.until_ns,
            )
        ]
        if not reasons:
            return []
        found += reasons
    return [*dict.fromkeys(found)]


def clocks_caught_up_ns(faults: Sequence[FaultEvent]) -> float:
    """Return until when a database may be waiting for a clock that was set back on any node."""
    nodes = {node for event in faults if event.kind == "clock" for node in event.targets}
    return max((Excuses(faults, node).clock_caught_up_ns() for node in nodes), default=0)


class Excuses:
    """The faults of one node."""

    def __init__(self, faults: Sequence[FaultEvent], node: str) -> None:
        self._node = node
        self._plans = {event.id: event for event in faults if event.stage is FaultStage.PLANNED}
        self._events = [event for event in faults if self._was_aimed(event)]
        self._stories: dict[int, list[FaultEvent]] = {}
        for event in self._events:
            self._stories.setdefault(event.id, []).append(event)
        self._bad_disks = [*self._seen("disk"), *self._seen("corrupt")]
        # One that failed may have damaged files before, without any evidence.
        known = {event.id for event, _ in self._bad_disks}
        failed = (event for event in self._events if event.kind == "corrupt" and event.error)
        self._bad_disks += [(event, {}) for event in failed if event.id not in known]

    def for_end(self, life: Life, *, has_served: bool) -> str | None:
        """Return how the set-up or a fault explains the end of a process, if one of them does."""
        end = life.end
        if end is None or is_always_bug(life):
            return None
        if SET_UP in end.during:
            return _IN_SET_UP
        # Many correct programs exit with 1 or with a stack trace, but none aborts or panics.
        if STOPPING in end.during and end.signal not in ABORTS and not life.reports:
            return f"a graceful stop ended it with {end.how}"
        had_oom_kills = any(facts.get("oom_kills") for _, facts in self._seen("oom"))
        if OOM in end.during and (end.signal is SIGKILL or had_oom_kills):
            return "the oom fault made it run out of memory"
        own = end.faults(OWN_FAULT)
        if own and (end.signal in STOPS or (end.code == 0 and len(own) > len(end.faults(SCRIPT)))):
            return f"the fault {own[0]} stopped it"
        if end.life is None and life.fatal is None and not life.reports:  # an unnumbered end
            if kind := next((e.kind for e in self._events if e.kind not in _END_NO_PROCESS), None):
                return f"the fault {kind} may have ended it"
            return None if has_served else _IN_SET_UP
        return None

    def bad_disk(self, life: int, age_ms: int | None, reports: Sequence[Written]) -> str | None:
        """Return what was wrong with the disk of this life at that age, or at any if it is None.

        Each of the process's `reports` of a crash must be from the time of such a fault.
        """
        met = [event for event, facts in self._bad_disks if self._was_bad(event, facts, life, None)]
        if not all(any(self._covers(event, report) for event in met) for report in reports):
            return None
        for event, facts in self._bad_disks:
            if self._was_bad(event, facts, life, age_ms):
                is_damage = event.kind == "corrupt"
                return "its files were damaged" if is_damage else "its disk had returned errors"
        return None

    def unconfirmed(self, reports: Sequence[Written], ended_ns: int | None) -> str | None:
        """Return the kind of an unconfirmed fault that may have caused the reports and the end."""
        for last in self._unconfirmed():
            began_ns = self._story(last)[0].time - _END_KNOWN_WITHIN_NS
            is_in_time = ended_ns is None or began_ns <= ended_ns <= self._lasts_until_ns(last)
            if is_in_time and all(self._covers(last, report) for report in reports):
                return last.kind
        return None

    def is_before_cause(self, report: Written, end: End, ended_ns: int | None) -> bool:
        """Whether a line is older than each fault during which its process ended."""
        kinds = {_KIND_BY_MARK.get(mark, mark.removeprefix(f"{OWN_FAULT}:")) for mark in end.during}
        causes = {event.id: event for event in self._events if event.kind in kinds}
        earliest_ns = 0 if ended_ns is None else ended_ns - _END_KNOWN_WITHIN_NS
        stories = [
            self._story(last)
            for last in causes.values()
            if last.stage is not FaultStage.UNDONE or last.time >= earliest_ns
        ]
        if ended_ns is not None:
            stories = [one for one in stories if one[0].time <= ended_ns + _END_KNOWN_WITHIN_NS]
        return bool(stories) and all(report.is_before(story, self._node) for story in stories)

    def are_pending(self) -> bool:
        """Whether a fault is active whose evidence, once it is undone, may excuse a crash."""
        undone = {event.id for event in self._events if event.stage is FaultStage.UNDONE}
        return any(event.kind in _MAY_EXCUSE and event.id not in undone for event in self._events)

    def had_bad_disk(self) -> bool:
        """Whether the node's disk ever returned errors, or its files were ever damaged."""
        return any(
            event.kind == "corrupt" or facts.get("failed") or facts.get("short")
            for event, facts in self._bad_disks
        )

    def for_staying_down(self, last_write_ns: int, life: int, until_ns: int) -> Iterator[str]:
        """Yield why a correct database might still be unable to serve at `until_ns`."""
        if damage := self.lost_data():
            yield damage
        if self.may_need_restart(last_write_ns, life):
            yield f"the disk of {self._node} returned errors, and it was not restarted since"
        if any(
            last.kind == "disk" and last_write_ns <= self._lasts_until_ns(last)
            for last in self._unconfirmed()
        ):
            yield f"the disk of {self._node} may have returned errors: the fault was not confirmed"
        if until_ns < self.clock_caught_up_ns():
            yield (
                f"the clock of {self._node} was set back, and a database may still be waiting for "
                "it to catch up"
            )

    def may_need_restart(self, last_write_ns: int, life: int) -> bool:
        """Whether this life has met disk errors, and no write long after them shows it cured."""
        return any(
            last_write_ns <= self._limit_ns(repair) and life <= facts.get("lives", [life])[-1]
            for repair, facts in self._disk_errors()
        )

    def lost_data(self) -> str | None:
        """Return how the node lost data that it had flushed, which may matter at any later time."""
        return next((words for _, words in self._losses()), None)

    def clock_caught_up_ns(self) -> float:
        """Return until when a database may be waiting for the wall clock to catch up."""
        return max((until_ns for _, until_ns in self._clock_setbacks()), default=0)

    def aftermaths(self, worked_ns: Sequence[int]) -> Iterator[tuple[int, int]]:
        """Yield the times in which a correct node may not serve, although its fault is undone.

        `worked_ns` has, in order, the times after which the node has acknowledged or applied a
        write. One that is long enough after the repair of a disk or a clock ends their excuse.
        """

        def works_again_ns(after_ns: int) -> int:
            place = bisect_right(worked_ns, after_ns)
            return worked_ns[place] if place < len(worked_ns) else FOREVER

        yield from ((self._story(event)[0].time, FOREVER) for event, _ in self._losses())
        for start_ns, until_ns in self._clock_setbacks():
            yield start_ns, min(until_ns, works_again_ns(start_ns + AFTER_REPAIR_NS))
        for repair, facts in self._disk_errors():
            if "age_ms" in facts or "lives" not in facts:  # The same process is still running.
                ends = (each.time for each in self._events if effects_of(each).ends_process)
                restart_ns = next((end for end in ends if end > repair.time), FOREVER)
                until_ns = min(restart_ns, works_again_ns(self._limit_ns(repair)))
                yield self._story(repair)[0].time, until_ns

    def _losses(self) -> Iterator[tuple[FaultEvent, str]]:
        for event, _ in self._bad_disks:
            if event.kind == "corrupt":
                yield event, f"files of {self._node} were damaged"
        for repair, _ in self._disk_errors():
            if self._mode(repair) == _LOSES_DATA:
                yield repair, f"the disk of {self._node} returned errors and lost data"
        for event in self._events:
            is_beyond_help = event.plan.get("unsynced") == "holes" or event.plan.get("lie")
            if event.kind == "power" and is_beyond_help:
                what = f"data of {self._node} that even a correct database cannot protect"
                yield event, f"a power failure destroyed {what}"

    def _clock_setbacks(self) -> Iterator[tuple[int, int]]:
        """A jump in either direction sets the clock back: at its start, or when it is undone."""
        for event in self._events:
            if event.kind == "clock" and self._mode(event) in ("jump", "strobe"):
                plan = self._plans.get(event.id, event).plan
                jump_ms = plan.get("jump_ms") or plan.get("strobe_ms") or FOREVER
                yield event.time, event.time + round(abs(jump_ms) * 10**6) + AFTER_REPAIR_NS

    def _was_aimed(self, event: FaultEvent) -> bool:
        return self._node in self._plans.get(event.id, event).targets

    def _mode(self, event: FaultEvent) -> str | None:
        return self._plans.get(event.id, event).plan.get("mode")

    def _unconfirmed(self) -> list[FaultEvent]:
        """Return the last event of each unconfirmed fault that a process may rightly die of."""
        events = [event for event in self._events if event.kind in _MAY_EXCUSE]
        failed = {event.id for event in events if event.error}
        failed -= {event.id for event in events if self._node in event.observed}
        last = {event.id: event for event in events if event.id in failed}
        return [event for event in last.values() if self._mode(event) not in _WITHOUT_ERRORS]

    def _disk_errors(self) -> list[tuple[FaultEvent, Mapping[str, Any]]]:
        """Return the evidence of the disk faults that returned errors there."""
        return [(event, facts) for event, facts in self._seen("disk") if facts.get("failed")]

    def _seen(self, kind: str) -> Iterator[tuple[FaultEvent, Mapping[str, Any]]]:
        """Yield the evidence of faults that took effect there."""
        for event in self._events:
            if event.kind == kind and event.took_effect:
                facts = event.observed.get(self._node) if event.observed else {}
                if isinstance(facts, dict):
                    yield event, facts

    def _was_bad(
        self, event: FaultEvent, facts: Mapping[str, Any], life: int, age_ms: int | None
    ) -> bool:
        if event.kind == "corrupt":
            return bool(life >= facts.get("life", 0))
        mode = self._mode(event)
        if mode in _WITHOUT_ERRORS or (facts and not (facts.get("failed") or facts.get("short"))):
            return False
        if "lives" not in facts:
            return True
        first, last = map(int, facts["lives"])
        if mode == _LOSES_DATA:  # what the flush lost may be missed at any later time
            return life >= first
        if life != last or age_ms is None or facts.get("age_ms") is None:
            return first <= life <= last
        return bool(event.time + (age_ms - facts["age_ms"]) * 10**6 <= self._limit_ns(event))

    def _story(self, event: FaultEvent) -> list[FaultEvent]:
        """Return all events of the same fault."""
        return self._stories[event.id]

    def _covers(self, repair: FaultEvent, report: Written) -> bool:
        """Whether a report may be from the time in which a fault can have caused it."""
        is_early = report.is_before(self._story(repair), self._node)
        return not is_early and not report.is_after(self._lasts_until_ns(repair))

    def _lasts_until_ns(self, last: FaultEvent) -> float:
        """Return until when a process may report the damage of a fault."""
        is_lasting = last.kind == "corrupt" or self._mode(last) == _LOSES_DATA
        return FOREVER if is_lasting or last.stage is FaultStage.FAILED else self._limit_ns(last)

    def _limit_ns(self, repair: FaultEvent) -> int:
        """Return until when a process may end; a fault that delays it gives it more time."""
        limit_ns = repair.time + AFTER_REPAIR_NS
        for event in self._events:
            began_ns = self._plans.get(event.id, event).time
            if event.kind in _DELAYS and event.stage is FaultStage.UNDONE and began_ns <= limit_ns:
                limit_ns = max(limit_ns, event.time + AFTER_REPAIR_NS)
        return limit_ns
