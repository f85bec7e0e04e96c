"""The strategy `episodes`: a few short faults with one purpose; see `timing.episodes.application`.

Some failures show only in the final phase, and a later crash can cure what an earlier fault has
broken. So each purpose has a small seed of its own. `table` ranks them.
"""

import math
from collections.abc import Callable, Collection, Mapping
from typing import Final, NamedTuple

from labrys.checkers.fault_kinds import KINDS
from labrys.control.hunt.strategies.draw import NOT_TO_CLIENTS, WORKLOAD_OPTIONS, Draw, Fields
from labrys.control.hunt.strategies.subject import AGE, Has, Subject
from labrys.control.nemesis.disks import fuse
from labrys.control.nemesis.timing.episodes.episode_load import OVERLOAD_CLIENTS, USUAL_CLIENTS
from labrys.control.scenario.timing import APPLICATION
from labrys.control.systems.registry import workloads_for

_OWN, _RARE = "<own>", "<rare>"
"""These stand for the system's own kinds of faults, and for built-in kinds outside `_USUAL`."""
_USUAL: Final = ("kill", "power", "restart", "disk", "pause", "answers", "fragment", AGE)
_KILL: Final = {"kill": 1}
_CRASHES: Final = {"kill": 1, "power": 1}
_CUTS: Final = {"reset": 1, "answers": 1}
"""These let the requests fail that a program sends to other nodes while it starts."""
_RARE_AT_ONCE: Final = 4
_SURE: Final = ("kill", "pause", "restart")
"""These kinds always have an effect. The others need traffic between nodes, or writes to a disk."""
_ERRORS: Final = {"modes": [fuse.ERROR, fuse.FULL, fuse.READONLY]}
_OPTIONS: Final[Mapping[str, Fields]] = {"fragment": NOT_TO_CLIENTS, "disk": _ERRORS}
_ROUNDS_MIN: Final = 4
_APPLICATION_COST: Final = 2
"""With roles or background jobs, an operation costs several times as much."""
_TIME_LIMIT_S: Final = 900.0
"""The rounds end the run long before, unless the system stops answering."""
_OPERATIONS_MAX: Final = 1500
"""This limits the rate if a time limit keeps the clients from slowing down."""


class Purpose(NamedTuple):
    """What one seed is for."""

    episodes: Mapping[str, float]
    """By kind of fault, for each role. A single role counts as two."""
    roles: Callable[[Subject], Collection[str]] = lambda subject: ()
    """The roles that the faults hit. If there are none they hit all, as `fragment` always does."""
    age_steps: int = 0
    cuts: bool = False
    """Whether every second `answers` cuts the responses, where that is possible."""
    added: Mapping[str, int] = {}
    """A few episodes of other kinds. Only the kinds of one seed can interrupt each other."""
    needs_faults: bool = True
    rate: float = 20
    """It decides how many operations race."""
    delays_threads: bool = False
    outlasts_clients: bool = False
    """Whether each fault lasts until the clients have timed out and disconnected."""
    has_patient_clients: bool = True
    overloads: bool = False
    has_large_values: bool = False
    is_fresh: bool = False
    """Whether crashes can interrupt the first start, and lose what it has not flushed."""
    grow_to: int = 0

    def fits(self, subject: Subject) -> bool:
        if self.grow_to:  # The order of the seeds must not depend on the workload of one of them.
            return any(map(subject.can_grow, workloads_for(subject.spec.system).values()))
        if self.is_fresh:
            return subject.can_crash_first_start or subject.can_lose_set_up
        return not self.needs_faults or any(_kinds(subject, word) for word in self.episodes)

    def workloads(self, turn: int) -> Mapping[str, int]:
        """See `Strategy`. A lost write shows only if no other overwrites it."""
        if self.has_large_values:
            return {"read-write": 1000, "register": 300, "append": 30}
        return {} if self.grow_to or turn % 3 == 1 else {"append": 300, "set": 30}

    def draw(self, seed: Draw) -> Fields:
        subject, episodes = seed.subject, self._episodes(seed)
        faults = {kind: self._options(subject, kind, count) for kind, count in episodes.items()}
        fields = seed.fields(self._sizes(seed, sum(episodes.values()))) | seed.faults(faults)
        seeks_rare_race = self.delays_threads and seed.turn > 0  # All clients must keep sending.
        if self.has_patient_clients and not seeks_rare_race:
            fields |= seed.patient_clients(fields)
        clients = fields["concurrency"]
        options = {
            "threads_per_key": (clients if clients % USUAL_CLIENTS else USUAL_CLIENTS,),
            "ops_per_key": (None, 40),
            "keys": (2,),
            **(subject.large_values if self.has_large_values else {}),
        }
        fields |= seed.options({**WORKLOAD_OPTIONS, **options})
        if self.grow_to and subject.can_grow(subject.scenario.workload):
            fields["workload_options"]["grow_to"] = self.grow_to
        return fields

    def _episodes(self, seed: Draw) -> dict[str, int]:
        """Return the number of episodes for each kind of fault."""
        subject, allowed, found = seed.subject, seed.subject.kinds(), dict[str, int]()
        # Larger seeds spend less of their time on the set-up and the final phase.
        size = 1 if seed.turn == 0 and Has.SIMULATOR in subject.has else 2
        size *= max(2, len(self.roles(subject) or seed.spec.roles))
        for word, count in self.episodes.items():
            kinds = _kinds(subject, word)
            if word == _RARE and kinds:
                first = (seed.lap + seed.turn) * _RARE_AT_ONCE
                kinds = [kinds[(first + n) % len(kinds)] for n in range(_RARE_AT_ONCE)]
            found |= {k: 1 if k == AGE else math.ceil(count * size / len({*kinds})) for k in kinds}
        for word, added in self.added.items():
            if word not in _CUTS or Has.SEVERAL_NODES in subject.has:
                found |= dict.fromkeys(_kinds(subject, word), added)
        return found or dict.fromkeys(allowed[:1], _ROUNDS_MIN)

    def _sizes(self, seed: Draw, rounds: int) -> Fields:
        spec, subject = seed.spec, seed.subject
        promise = subject.scenario.declared.promise
        is_costly = len(spec.roles) > 1 or (promise and promise.has_jobs)
        can_overload = self.overloads and subject.flags.isdisjoint(("time_limit", "availability"))
        drawn: Fields = {
            "fault_timing": APPLICATION,
            "nodes": subject.nodes,
            "rate": self.rate / _APPLICATION_COST if is_costly else self.rate,
            "concurrency": seed.clients(USUAL_CLIENTS + OVERLOAD_CLIENTS * can_overload),
            "fault_rounds": rounds or 2 * _ROUNDS_MIN,
            "time_limit": _TIME_LIMIT_S,
            "follow_leader": subject.scenario.system.followers_refuse,
            **(seed.racing_threads() if self.delays_threads else {}),
        }
        if "time_limit" in subject.asked_for:
            drawn["fault_rounds"] = None
            drawn["rate"] = min(drawn["rate"], max(1.0, _OPERATIONS_MAX // spec.time_limit))
        return drawn

    def _options(self, subject: Subject, kind: str, episodes: int) -> Fields:
        """Return the options of a kind. The user's own choice of faults has to have an effect."""
        has_rounds = subject.asked_for.isdisjoint(("time_limit", "fault_rounds"))
        options: Fields = {"weight": episodes} if has_rounds and episodes > 1 else {}
        if kind not in _SURE and "faults" not in subject.asked_for:
            options["optional"] = True
        if kind != "fragment" and (roles := subject.targets_among(kind, self.roles(subject))):
            options["targets"] = [word for role in roles for word in (f"{role}.one", role)]
        if self.is_fresh and kind == "kill" and subject.can_crash_first_start:
            options["first_start"] = True
        if self.is_fresh and kind == "power" and subject.can_lose_set_up:
            options["flush_set_up"] = False
        if kind == "answers" and self.cuts and subject.can_cut_responses:
            options |= {"modes": ["drop", "cut"], **NOT_TO_CLIENTS}
        if self.outlasts_clients and has_rounds:
            options["hold_s"] = 1.25 * subject.spec.op_timeout
        if kind == AGE and self.age_steps and "faults" not in subject.asked_for:
            options["steps_max"] = self.age_steps
        return options | _OPTIONS.get(kind, {})


def _kinds(subject: Subject, word: str) -> list[str]:
    """Return the allowed kinds of faults that a word stands for."""
    if word == _RARE:
        return [kind for kind in subject.kinds() if kind in KINDS and kind not in _USUAL]
    return [kind for kind in subject.kinds() if word == (kind if kind in KINDS else _OWN)]


RESETS: Final = Purpose({"reset": 3, "answers": 3, "pause": 1, "partition": 0.3}, cuts=True)
KILLS: Final = Purpose({"kill": 2}, added=_CUTS)
RACES: Final = Purpose(
    {"pause": 2, "delay": 0.5}, needs_faults=False, rate=300, delays_threads=True
)
COMMANDS: Final = Purpose({_OWN: 6}, added=_KILL)
BUSY_STOPS: Final = Purpose({"restart": 1.5}, Subject.workers)
STOPS: Final = Purpose({"restart": 1.5}, added=_CRASHES | _CUTS)
PAUSES: Final = Purpose(
    {"pause": 3, "answers": 2, "partition": 1}, rate=40, has_patient_clients=False
)
"""Patient clients meet these faults in `RESETS` and `RACES`."""
POWER: Final = Purpose(
    {"power": 2}, lambda subject: subject.roles_with_data, added=_KILL | {_OWN: 4}
)
RACING_CRASHES: Final = Purpose({"kill": 1, "power": 1.5}, rate=40, delays_threads=True)
ABANDONED: Final = Purpose(
    {"pause": 12}, rate=100, delays_threads=True, outlasts_clients=True, has_patient_clients=False
)
OVERLOAD: Final = Purpose(
    {"pause": 1.5, "kill": 1.5}, Subject.dependencies, overloads=True, has_patient_clients=False
)
DISK_ERRORS: Final = POWER._replace(episodes={"disk": 2}, added=_KILL, has_large_values=True)
PIECES: Final = Purpose(
    {"fragment": 1, "answers": 2}, Subject.dependencies, cuts=True, has_large_values=True
)
SILENCE: Final = Purpose({"silence": 1, "clock": 1})
FIRST_START: Final = Purpose({"kill": 0.3, "power": 0.5}, is_fresh=True)
HOURS: Final = Purpose({AGE: 1}, age_steps=1500, added=_CRASHES)
DAY: Final = HOURS._replace(age_steps=8000)
PAGE: Final = Purpose({"kill": 0.5}, grow_to=130)
BATCH: Final = PAGE._replace(grow_to=2100)
"""Their objects pass the usual sizes of a page, and of a batch."""
RARE_BEHIND: Final = Purpose({_RARE: 2}, lambda subject: subject.dependencies() + subject.workers())
RARE: Final = Purpose({_RARE: 4})
