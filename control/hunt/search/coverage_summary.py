"""The lines with which a hunt says what it has covered, and what never happened."""

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from labrys.checkers.text import counted
from labrys.control.base.node_names import NO_ROLE
from labrys.control.hunt.search.covered import Covered, pair_name
from labrys.control.hunt.search.file_operations import FileOperations
from labrys.control.hunt.strategies import full
from labrys.control.hunt.strategies.subject import AGE, RESTART, Has, Subject, users_kinds
from labrys.control.hunt.strategies.table import seeds_until_each
from labrys.control.nemesis.events import events
from labrys.control.nemesis.timing.moves import conditions, moves
from labrys.control.sim.native import requirements
from labrys.control.systems.user_code.file_names import is_file

_NAMED_MAX: Final = 3
_OUTCOMES: Final = {"ok": "ok", "fail": "refused or unanswered", "info": "with unknown outcome"}
_MAIN_KINDS: Final = ("kill", "pause", "partition", "power", "disk", "answers", "restart")
"""The kinds of faults whose absence is worth a line. `--json` shows all that took effect."""
_ACTIVITIES: Final = {
    events.FIRST_START: ("first start", "the first start"),
    events.JOB: ("jobs", "a job"),
    events.RECOVERY: ("recoveries", "a recovery"),
    events.CATCH_UP: ("catch-ups", "a catch-up"),
    events.TRANSFER: ("transfers", "the transfer of a snapshot"),
    events.COMPACTION: ("compactions", "a compaction"),
    events.STOP: ("stops", "a graceful stop"),
    events.COMMAND: ("commands", "a fault of your own"),
    events.TIMER: ("timers", "the job of a timer"),
}
"""The title of each activity's line, and its words in a sentence."""
_OF_SNAPSHOTS: Final = {events.TRANSFER, events.COMPACTION}
_SWARM_LINE: Final = 'swarm_options = classmethod(lambda cls, with_limits: {"OPTION": (10, 100)})'


class Gap(NamedTuple):
    """Something that never happened."""

    what: str
    cure: str
    """How to make it happen."""


def lines(
    covered: Covered, files: FileOperations, gaps: list[Gap], subject: Subject | None = None
) -> Iterator[str]:
    """Yield the summary for people. `subject` is None if all seeds ran the same test."""
    rows = {
        "strategies": ", ".join(f"{name} {n}" for name, n in _by_count(covered.strategies)),
        "faults": _faults(covered) or "none",
        "pairs": _pairs(covered, subject),
        "traffic": "; ".join(_traffic(kind, covered, subject) for kind in covered.commands),
        "requests": _places({**covered.places, events.MAINTENANCE: files.maintenance}),
        **{
            _ACTIVITIES[activity][0]: _places({"": places})
            for activity, places in covered.activities.items()
        },
        "operations": _operations(covered),
        "snapshots": f"{covered.snapshots:,} in the logs" if covered.snapshots else "",
        "expired": "".join(covered.expired),
    }
    yield "covered:"
    yield from (f"  {title:<12}{text}" for title, text in rows.items() if text)
    for place, gap in enumerate(gaps):
        yield f"  {'' if place else 'never':<12}{gap.what}: {gap.cure}"


def gaps_of(covered: Covered, files: FileOperations, subject: Subject | None) -> list[Gap]:
    """Return what never happened. `subject` is None if all seeds ran the same test."""
    found = [*_timer_gaps(covered, subject)]
    if files.seeds and not files.maintenance and files.routine:
        cure = "if the program has such work, lower its thresholds in the system file"
        found.append(Gap("a compaction or other maintenance of files", cure))
    return found if subject is None else [*_hunt_gaps(covered, files, subject), *found]


def idle_kinds(covered: Covered, subject: Subject) -> list[str]:
    """Return the usual kinds of faults that a hunt may inject, but that have never taken effect."""
    allowed = subject.kinds()
    return [kind for kind in _MAIN_KINDS if kind in allowed and kind not in covered.faults]


def idle_own_kinds(covered: Covered, subject: Subject) -> list[str]:
    """Return the user's faults that have never taken effect, unless `--faults` leaves them out."""
    own = users_kinds(subject.spec)
    if "faults" in subject.asked_for:
        own = [kind for kind in own if kind in subject.kinds()]
    return [kind for kind in own if kind not in covered.faults]


def _activity_gaps(covered: Covered, subject: Subject) -> Iterator[Gap]:
    """Yield the activities that have taken place, but that no fault has interrupted."""
    faults, promise = covered.faults, subject.scenario.declared.promise
    sees_peers_files = (Has.STEPS | Has.WATCHED_DISK) in subject.has
    took_place = {
        events.FIRST_START: faults and subject.can_crash_first_start,
        events.JOB: faults and promise is not None and promise.has_jobs,
        events.RECOVERY: faults.keys() & {"kill", "power", RESTART},
        events.CATCH_UP: "moves" in covered.strategies and sees_peers_files,
        events.STOP: RESTART in faults,
        events.COMMAND: faults.keys() & {*users_kinds(subject.spec)},
        events.TIMER: covered.fired_timers,
    }
    hit = {activity for activity, places in covered.activities.items() if any(places.values())}
    untested = (each for each in took_place if took_place[each] and each not in hit)
    if missed := [_ACTIVITIES[each][1] for each in untested]:
        cure = "allow the fault kill" if "kill" not in subject.kinds() else "run more seeds"
        if Has.DISK not in subject.has:
            cure += ", or define data_dir so that labrys sees its file operations"
        yield Gap(f"a fault during {', '.join(missed)}", cure)


def _hunt_gaps(covered: Covered, files: FileOperations, subject: Subject) -> Iterator[Gap]:
    has, first = subject.has, subject.spec.seed or 0
    missed = {
        n: seeds
        for n, seeds in seeds_until_each(subject, first).items()
        if n not in covered.strategies
    }
    if missed:
        yield Gap(
            f"the strategies {', '.join(missed)}", f"run {counted(max(missed.values()), 'seed')}"
        )
    if idle := idle_kinds(covered, subject):
        yield Gap(f"an effect of {', '.join(idle)}", f"run more seeds, or pass --faults {idle[0]}")
    yield from _activity_gaps(covered, subject)
    if "faults" in subject.asked_for:
        yield Gap("other faults", "leave out --faults")
    elif Has.DISK not in has:
        yield Gap("a power failure, disk error or crash at a file operation", "define data_dir")
    elif files.seeds and not (files.routine or files.maintenance or events.FILE in covered.places):
        yield Gap("a write to data_dir", "check that the program keeps its data there")
    yield from _snapshot_gaps(covered, files, subject)
    if full.can_be_filled(subject) and not (full.fits(subject) or subject.spec.preload):
        yield Gap("a full store", "if it never drops data, set keeps_data_s = math.inf")
    if Has.SIMULATOR not in has:
        yield Gap("thread delays, faults aimed at calls, and hours passing", "use --env sim")
    elif subject.simulates_programs and not subject.has_threads:
        yield Gap("thread delays and graceful stops", str(requirements.obstacle()))


def _snapshot_gaps(covered: Covered, files: FileOperations, subject: Subject) -> Iterator[Gap]:
    """Yield what to change if no snapshot was seen. More seeds would not reach a high limit."""
    system, options = subject.scenario.system, subject.swarm_options
    has_seen = bool(covered.snapshots)
    if not system._snapshot_logs:
        if Has.PEERS not in subject.has or not is_file(subject.spec.system):
            return
        has_seen = bool(files.maintenance or covered.activities.keys() & _OF_SNAPSHOTS)
    if has_seen:
        return
    what = "a snapshot" if system._snapshot_logs else "a snapshot that labrys could see"
    if stated := sorted(options.keys() & subject.spec.system_options.keys()):
        yield Gap(what, f"lower --system-option {stated[0]}, or leave it out")
    elif not options and is_file(subject.spec.system):
        yield Gap(what, f"if the store has a limit for that, add to its class: {_SWARM_LINE}")
    elif options and system._snapshot_logs and not is_file(subject.spec.system):
        name, values = next(iter(options.items()))
        yield Gap(what, f"pass --system-option {name}={values[0]}")
    elif options and Has.WATCHED_DISK in subject.has:
        yield Gap(what, "lower the limits in swarm_options, to about 10 writes")


def _timer_gaps(covered: Covered, subject: Subject | None) -> Iterator[Gap]:
    for role, wait_s in covered.timers.items():
        if role not in covered.fired_timers:
            whose = "a timer" if role == NO_ROLE else f"a timer of {role}"
            hours = f"{{{AGE}: {{hours: [{wait_s / 3600 + 0.1:.1f}]}}}}"
            is_coming = subject and AGE in subject.kinds() and AGE not in covered.faults
            cure = "run more seeds" if is_coming else f"pass --faults '{hours}'"
            yield Gap(f"the end of {whose} that had {wait_s:.0f} s left", cure)


def _faults(covered: Covered) -> str:
    totals = {kind: sum(roles.values()) for kind, roles in covered.faults.items()}

    def told(kind: str) -> str:
        roles = {role: n for role, n in covered.faults[kind].items() if role not in (NO_ROLE, "")}
        by_role = ", ".join(f"{role} {n}" for role, n in roles.items())
        return f"{kind} ({by_role})" if by_role else f"{kind} {totals[kind]}"

    return ", ".join(told(kind) for kind, _ in _by_count(totals))


def _pairs(covered: Covered, subject: Subject | None) -> str:
    """Say how many pairs of a cluster's failures have met, and which are next."""
    if subject is None or Has.PEERS not in subject.has:
        return ""
    kinds = [kind for kind in (*moves.KINDS, *conditions.FAILURES) if kind in subject.kinds()]
    pairs = [pair_name(a, b) for last, b in enumerate(kinds) for a in kinds[:last]]
    missed = [pair for pair in pairs if pair not in covered.pairs]
    if not pairs:
        return ""
    text = f"{len(pairs) - len(missed)} of {counted(len(pairs), 'pair')} of faults met"
    more = ", ..." * (len(missed) > _NAMED_MAX)
    return f"{text}; not yet: {', '.join(missed[:_NAMED_MAX])}{more}" if missed else text


def _traffic(command: str, covered: Covered, subject: Subject | None) -> str:
    """Say which faults a command among the writes has met, and which usual ones it has not."""
    met = covered.commands[command]
    text = f"{command} met {', '.join(f'{kind} {n}' for kind, n in _by_count(met)) or 'no fault'}"
    allowed = subject.kinds() if subject else ()
    missed = [kind for kind in moves.KINDS if kind in allowed and kind not in met]
    return f"{text} (not yet: {', '.join(missed)})" if missed else text


def _operations(covered: Covered) -> str:
    parts = [
        f"{f} " + ", ".join(f"{n} {word}" for end, word in _OUTCOMES.items() if (n := its.get(end)))
        for f, its in covered.operations.items()
    ]
    if covered.largest_value_bytes:
        parts.append(f"the largest value had {counted(covered.largest_value_bytes, 'byte')}")
    return "; ".join(parts)


def _places(places: Mapping[str, Mapping[str, int]]) -> str:
    counts = {
        event: (sum(map(bool, its.values())), len(its)) for event, its in places.items() if its
    }
    if not counts:
        return ""
    hit, passed = map(sum, zip(*counts.values(), strict=True))
    text = f"{hit} of {counted(passed, 'place')} hit"
    parts = [f"{event} {n} of {total}" for event, (n, total) in counts.items() if event]
    text += f": {', '.join(parts)}" if parts else ""
    missed = [place for its in places.values() for place, faults in its.items() if not faults]
    more = "; ..." * (len(missed) > _NAMED_MAX)
    return f"{text}; not hit: {'; '.join(missed[:_NAMED_MAX])}{more}" if missed else text


def _by_count(counts: Mapping[str, int]) -> list[tuple[str, int]]:
    return sorted(counts.items(), key=lambda pair: (-pair[1], pair[0]))
