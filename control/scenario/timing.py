"""The ways to decide when the faults and operations of the main phase happen."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from random import Random
from typing import TYPE_CHECKING, Any, ClassVar, Final

import msgspec

from labrys.checkers.text import counted
from labrys.control.base.choices import check_choice
from labrys.control.base.node_names import by_role
from labrys.control.environments.backends import (
    AUTO,
    DOCKER,
    Backend,
    backend_for,
)
from labrys.control.errors import UsageError
from labrys.control.nemesis.disks import layer
from labrys.control.nemesis.events import commands
from labrys.control.nemesis.events.events import MAINTENANCE, is_in_first_start
from labrys.control.nemesis.nemesis import (
    Faults,
    Nemesis,
    assert_can_cut,
    assert_supported,
    needs_of,
    parse_faults,
)
from labrys.control.nemesis.registry import packages_for
from labrys.control.nemesis.targets.target_words import role_in, words_in
from labrys.control.nemesis.timing import pivots
from labrys.control.nemesis.timing.episodes.application import ApplicationRounds
from labrys.control.nemesis.timing.fault_plan import check_names, check_plan, options_of
from labrys.control.nemesis.timing.isolation_writes import IsolationWrites
from labrys.control.nemesis.timing.maintenance import MaintenanceRounds
from labrys.control.nemesis.timing.moves import checks, moves
from labrys.control.nemesis.timing.moves.drawn_moves import drawn_moves, with_commands
from labrys.control.nemesis.timing.moves.moves import Move
from labrys.control.nemesis.timing.progress import Progress
from labrys.control.nemesis.timing.rounds import MixedRounds
from labrys.control.nemesis.timing.schedule import Timetable
from labrys.control.systems.base import KeepsData
from labrys.control.systems.registry import faults_in_file_of, find_system, find_workload
from labrys.control.systems.roles.stack import classes_of, without_data
from labrys.control.systems.user_code.file_names import short_name
from labrys.workloads import generator
from labrys.workloads.booleans import as_boolean
from labrys.workloads.exposure.load import load_of
from labrys.workloads.final_writes import overwrites
from labrys.workloads.generator import Generator, operation_plan
from labrys.workloads.generator.context import mask_of
from labrys.workloads.promises.planner import Planning
from labrys.workloads.promises.steering import Steering
from labrys.workloads.promises.workload import PromiseWorkload

if TYPE_CHECKING:
    from labrys.control.scenario.scenario import Scenario
    from labrys.control.spec.spec import Spec

APPLICATION, CLUSTER = "application", "cluster"
"""The values of `fault_timing`."""
CLUSTER_FIELDS: Final = ("fault_interval", "fault_quiet", "faults_at_once", "pivots", "operations")
"""The fields that `application` has no use for."""
NOT_WITH_MOVES: Final = (
    *CLUSTER_FIELDS,
    *("fault_timing", "fault_rounds", "fault_plan", "rate", "availability"),
)
_OUTWAITED_S: Final = 10.0
"""How much longer than a usual fault a patient client waits."""


class FixedTimes:
    """Faults follow a schedule that the seed draws, whatever the cluster does."""

    holds_messages: ClassVar[bool] = False
    """Whether labrys must be able to hold the messages of the nodes."""
    paces_clients: ClassVar[bool] = False
    """Whether the timing says when each client asks, so that most workers are idle."""

    def __init__(self, spec: Spec) -> None:
        self.spec = spec

    @property
    def watched_nodes(self) -> tuple[str, ...]:
        """The real nodes whose file operations labrys has to see."""
        return ()

    @property
    def length(self) -> str:
        """How long the main phase lasts, in words."""
        return f"{self.spec.time_limit:g} s"

    @property
    def timetable(self) -> Timetable:
        """How often faults come, and how long they last."""
        spec = self.spec
        return Timetable(
            interval_s=spec.fault_interval,
            quiet_s=spec.fault_quiet,
            at_once=spec.faults_at_once,
            time_limit_s=spec.time_limit,
            rounds=spec.fault_rounds,
            pivots=spec.pivots,
        )

    def check_flags(self) -> None:
        """Raise UsageError for flags that belong to another timing."""
        if self.spec.pivots is not None:
            raise UsageError("--pivots: only works with --fault-rounds; add e.g. --fault-rounds 20")

    def check_faults(self, faults: Faults) -> None:
        """Raise UsageError if these faults have invalid options, or do not suit this timing."""
        spec = self.spec
        options = parse_faults(faults, spec.node_names, packages_for(spec.system))
        self.timetable.check({kind: options[kind] for kind in _scheduled(faults)})

    def generator(self, scenario: Scenario, nemesis: Nemesis, progress: Progress) -> Generator:
        """Return the operations of the clients and the nemesis, without the time limit."""
        spec, steering = self.spec, Steering()
        if spec.operations is not None:
            own = scenario.workload
            play = own.playing if isinstance(own, PromiseWorkload) else operation_plan.play
            clients = generator.clients(play(spec.operations, spec.concurrency))
        elif spec.is_flat_out:
            clients = workload_operations(scenario, steering)
        else:  # In this order, the workload's generator is called only when an operation is due.
            operations = workload_operations(scenario, steering)
            clients = generator.stagger(1 / scenario.ops_per_s, operations)
        both = generator.any_of(clients, generator.nemesis(self._faults(nemesis)))
        draws_registers = scenario.exposing is not None and spec.operations is None
        # Stored simulated runs are replayed from their seeds, so their operations must not change.
        if scenario.backend.is_simulated or not (draws_registers and "partition" in spec.faults):
            return both
        one_per_node = range(min(len(scenario.client_nodes), spec.concurrency // 2))
        return IsolationWrites(both, steering, mask_of(one_per_node))

    def _faults(self, nemesis: Nemesis) -> Generator:
        return nemesis.generator(self.timetable)


class Listed(FixedTimes):
    """Faults happen at the times that `fault_plan` lists."""

    def check_faults(self, faults: Faults) -> None:
        super().check_faults(faults)
        spec = self.spec
        for number, fault in enumerate(spec.fault_plan, start=1):
            parse_faults({fault.kind: fault.options}, spec.node_names, packages_for(spec.system))
            check_names(number, fault.kind, fault.plan or {}, spec.node_names)
        check_plan(spec.fault_plan, spec.time_limit)

    def _faults(self, nemesis: Nemesis) -> Generator:
        return nemesis.fixed(self.spec.fault_plan)


class Rounds(FixedTimes):
    """Each round of faults waits until the clients have made progress."""

    script: type[MixedRounds | pivots.Pivots] = MixedRounds

    @property
    def length(self) -> str:
        return f"{counted(self.spec.fault_rounds or 0, 'round')} within {super().length}"

    def check_flags(self) -> None:
        fields = ("fault_interval", "fault_quiet", "fault_plan", "operations")
        if flag := _changed_flag(self.spec, fields):
            raise UsageError(
                f"--fault-rounds, {flag}: use only one of them; --fault-rounds times the faults "
                "automatically"
            )

    def generator(self, scenario: Scenario, nemesis: Nemesis, progress: Progress) -> Generator:
        return _in_rounds(self.script, scenario, nemesis, progress)


class PivotRounds(Rounds):
    """Each round isolates another minority, and crashes the node that both majorities share."""

    script = pivots.Pivots

    def check_flags(self) -> None:
        super().check_flags()
        check_choice("style", str(self.spec.pivots), pivots.STYLES, where="--pivots")
        if self.spec.faults_at_once is not None:
            raise UsageError("--pivots, --faults-at-once: use only one of them")

    def check_faults(self, faults: Faults) -> None:
        if len(self.spec.roles) > 1:
            raise UsageError(
                "--pivots: cannot be used with several roles, because it needs all nodes to be in "
                "one consensus group"
            )
        pivots.check(_scheduled(faults), self.spec.nodes)
        super().check_faults(faults)


class OneAtATime(FixedTimes):
    """Each fault is short, and the next one waits until the application has recovered."""

    @property
    def length(self) -> str:
        return super().length if self.spec.fault_rounds is None else Rounds(self.spec).length

    def check_flags(self) -> None:
        if flag := _changed_flag(self.spec, CLUSTER_FIELDS):
            raise UsageError(
                f"{flag}: cannot be used with --fault-timing {APPLICATION}, which times the faults "
                f"automatically; remove the option, or use --fault-timing {CLUSTER}"
            )

    def check_faults(self, faults: Faults) -> None:
        parse_faults(faults, self.spec.node_names, packages_for(self.spec.system))

    def generator(self, scenario: Scenario, nemesis: Nemesis, progress: Progress) -> Generator:
        if not isinstance(workload := scenario.workload, PromiseWorkload):
            return _in_rounds(ApplicationRounds, scenario, nemesis, progress)
        planner = workload.main_phase(scenario.options)
        load = generator.clients(Planning(planner))
        return _in_rounds(ApplicationRounds, scenario, nemesis, progress, load, planner)


class Moves(FixedTimes):
    """Faults fall at steps of the protocol, and clients ask only when an answer may have changed.

    It has no generator: `labrys.control.moves` plays the moves.
    """

    holds_messages = paces_clients = True

    @property
    def are_drawn(self) -> bool:
        """Whether the seed draws the moves, of which the spec has only the number."""
        return isinstance(self.spec.moves, int)

    @property
    def watched_nodes(self) -> tuple[str, ...]:
        return self.members if self._watches_disks else ()

    @property
    def _listed(self) -> list[Move]:
        return self.spec.moves if isinstance(self.spec.moves, list) else []

    @property
    def length(self) -> str:
        return f"{counted(len(self.moves), 'move')} within {super().length}"

    @property
    def members(self) -> tuple[str, ...]:
        """The nodes of the role on which the moves act."""
        return by_role(self.spec.node_names)[self._role]

    @property
    def _watches_disks(self) -> bool:
        """Whether a list has to see the file operations of real nodes, which tell their steps."""
        listed = self._listed
        if any(move.until_file or move.slow_files for move in listed):
            return True
        has_steps = any(move.until_sent or move.until_heard for move in listed)
        return has_steps and self._has_files and layer.obstacle(self.spec.env) is None

    @property
    def _largest_role(self) -> str:
        roles = by_role(self.spec.node_names)
        return max(reversed(roles), key=lambda role: len(roles[role]))

    @property
    def _role(self) -> str:
        """The role that a list names. Otherwise the seed chooses one, and prefers those with data.

        Faults that isolate a minority need a role that has one.
        """
        spec, roles = self.spec, by_role(self.spec.node_names)
        if not self.are_drawn:
            return next((move.role for move in self._listed if move.role), self._largest_role)
        needs_minority = not {moves.PARTITION, moves.PAUSE}.isdisjoint(spec.fault_kinds)
        able = [
            role for role in roles if len(roles[role]) >= pivots.NODES_MIN or not needs_minority
        ]
        bare, spared = without_data(find_system(spec.system)), self._spared
        able = [role for role in able if role not in spared]
        among = [role for role in able if role not in bare] or able or [self._largest_role]
        return Random(f"{spec.seed}/role").choice(among)

    @property
    def _spared(self) -> set[str]:
        """The roles that one of the test's faults has to leave alone."""
        system, packages = find_system(self.spec.system), packages_for(self.spec.system)
        return {role for kind in self.spec.fault_kinds for role in packages[kind].spared(system)}

    @property
    def moves(self) -> list[moves.Move]:
        """The list of the spec, or the moves that its seed draws."""
        spec = self.spec
        if not isinstance(spec.moves, int):
            return spec.moves or []
        rng = Random(f"{spec.seed}/moves")
        limits = find_system(spec.system).swarm_options(with_limits=True)
        drawn = drawn_moves(
            spec.moves,
            {kind: self._options_of(kind) for kind in _scheduled(fault_options(spec))},
            rng,
            has_minority=self._has_minority,
            has_files=self._has_files,
            is_real=not self._backend.is_simulated,
            has_retries=bool(spec.workload_options.get("sessions")),
            has_low_limits=not limits.keys().isdisjoint(spec.system_options),
            overwrites=overwrites(find_workload(spec.workload, spec.system)),
        )
        drawn = with_commands(drawn, commands.kinds_in(spec.faults), rng)
        role = None if self._role == self._largest_role else self._role
        return [msgspec.structs.replace(move, role=role) for move in drawn]

    def _options_of(self, kind: str) -> Mapping[str, Any]:
        faults = self.spec.faults
        return (faults.get(kind) if isinstance(faults, Mapping) else None) or {}

    def _check_conditions(self, listed: Sequence[Move]) -> None:
        spec = self.spec
        for number, move in enumerate(listed, start=1):
            for kind in move.commands:
                if kind not in faults_in_file_of(spec.system):
                    raise UsageError(
                        f"moves: move {number}: commands: {kind} is not a fault of the system's "
                        "own; use `also` or `under` for it"
                    )
            for condition in move.under:
                given = {condition.kind: {**self._options_of(condition.kind), **condition.options}}
                try:
                    parse_faults(given, spec.node_names, packages_for(spec.system))
                    assert_supported(condition.kind, given[condition.kind], spec.system)
                    assert_can_cut(given, self._backend.env, spec.system)
                except UsageError as error:
                    problem = str(error).removeprefix("faults: ")
                    raise UsageError(f"moves: move {number}: under: {problem}") from error
                if option := checks.decided_option(given):
                    raise UsageError(
                        f"moves: move {number}: under: {option}: a condition begins with its move; "
                        "leave this option out"
                    )

    def check_flags(self) -> None:
        if not (self._backend.is_simulated or self._backend.has_gates):
            raise UsageError(
                f"--moves: not available on {self._backend.description}, because labrys cannot "
                "hold the messages of the nodes there; use --env sim, or --fault-rounds with "
                "--pivots"
            )
        if flag := _changed_flag(self.spec, NOT_WITH_MOVES):
            raise UsageError(
                f"--moves, {flag}: use only one of them; --moves already controls when faults and "
                "operations happen"
            )

    def check_faults(self, faults: Faults) -> None:
        spec = self.spec
        if option := checks.decided_option(faults):
            raise UsageError(f"faults: {option}: --moves sets this option itself; leave it out")
        parse_faults(faults, spec.node_names, packages_for(spec.system))
        listed = self._listed
        for role in (named := sorted({move.role for move in listed if move.role})):
            check_choice("role", role, spec.roles, where="moves")
        if not named and self._role in self._spared:
            raise UsageError(
                f"--moves: would act on the role {self._role}, which is spared some of these "
                "faults; list fewer faults in --faults"
            )
        if len(named) > 1:
            raise UsageError(f"moves: all moves must act on one role, not on {' and '.join(named)}")
        checks.check(spec.moves or 0, [*faults], has_minority=self._has_minority)
        self._check_conditions(listed)
        if any(move.until_file or move.slow_files for move in listed) and not self._has_files:
            raise UsageError(
                "moves: `until_file` and `slow_files` are not available for "
                f"{short_name(spec.system)}, because they need a program with a data_dir; "
                "remove these fields"
            )

    @property
    def _backend(self) -> Backend:
        """With `auto`, the nodes will be in Docker or in namespaces."""
        spec = self.spec
        env = DOCKER.env if spec.env == AUTO else spec.env
        return backend_for(
            env, spec.system, find_system(spec.system), has_compose=bool(spec.compose)
        )

    @property
    def _has_files(self) -> bool:
        """Real nodes show their file operations only on a faulty disk."""
        backend, system = self._backend, find_system(self.spec.system)
        has_data = backend.simulates_containers or issubclass(system, KeepsData)
        has_disk = layer.NEED in needs_of(self.spec.fault_kinds)
        has_disk |= backend.is_simulated or not self.are_drawn
        return backend.runs_programs and has_data and has_disk

    @property
    def _has_minority(self) -> bool:
        return len(self.members) >= pivots.NODES_MIN


class UnderLoad(OneAtATime):
    """Clients write until the program comes to its maintenance, and each fault waits for that."""

    @property
    def length(self) -> str:
        return f"up to {super().length} under load"

    def generator(self, scenario: Scenario, nemesis: Nemesis, progress: Progress) -> Generator:
        load = load_of(
            scenario.workload, scenario.options, self.spec.concurrency, scenario.accepted
        )
        return _in_rounds(MaintenanceRounds, scenario, nemesis, progress, generator.clients(load))


Timing = FixedTimes | Listed | Rounds | PivotRounds | OneAtATime | Moves


def fault_options(spec: Spec) -> Faults:
    """Return the kinds with their options; in a fixed plan each fault has its own options."""
    return spec.faults or options_of(spec.fault_plan)


def interrupts_first_start(spec: Spec) -> bool:
    """Whether a test has a kill during the first start."""
    return _draws_first_start(spec) or any(is_in_first_start(each.plan) for each in spec.fault_plan)


def _draws_first_start(spec: Spec) -> bool:
    return as_boolean(_options_of_kill(spec).get("first_start")) is True


def _options_of_kill(spec: Spec) -> dict[str, Any]:
    return (spec.faults.get("kill") if isinstance(spec.faults, dict) else None) or {}


def check_first_start(spec: Spec) -> None:
    """Raise UsageError if a test asks for a kill during the first start, but cannot have one."""
    if not interrupts_first_start(spec):
        return
    if spec.compose:
        raise UsageError(
            "kill: first_start: not available with --compose, which starts the containers before "
            "labrys can inject a fault; remove first_start"
        )
    if spec.moves is not None:
        raise UsageError("kill: first_start: cannot be used with --moves; use --fault-rounds")
    serving = next(iter(classes_of(find_system(spec.system))), None)
    hit = {role_in(word) for word in words_in(_options_of_kill(spec).get("targets"))}
    if _draws_first_start(spec) and serving and hit and hit <= spec.roles.keys() - {serving}:
        raise UsageError(
            f"kill: first_start: the targets leave out {serving}, whose first start it "
            "interrupts; change the targets, or remove first_start"
        )


def default_timing(spec: Spec, given: Collection[str]) -> str:
    """Return the `fault_timing` of an application whose test sets the fields `given`.

    The spec of a stored run always has `fault_interval`, so older runs keep their timing.
    """
    has_times = "fault_interval" in given or any(
        getattr(spec, field) is not None for field in CLUSTER_FIELDS if field != "fault_interval"
    )
    return CLUSTER if has_times else APPLICATION


def timing_of(spec: Spec) -> Timing:
    """Return the timing that the fields of a spec ask for."""
    if spec.fault_timing is not None:
        check_choice("timing", spec.fault_timing, (APPLICATION, CLUSTER), where="--fault-timing")
    if spec.moves is not None:
        return Moves(spec)
    if is_under_load(spec):
        return UnderLoad(spec)
    has_only_bursts = spec.fault_rounds is not None and not (spec.fault_plan or spec.operations)
    if spec.fault_timing == APPLICATION and (spec.faults or has_only_bursts):
        return OneAtATime(spec)
    if spec.fault_rounds is not None and not repeats_lists(spec):
        return Rounds(spec) if spec.pivots is None else PivotRounds(spec)
    return Listed(spec) if spec.fault_plan else FixedTimes(spec)


def patient_timeout_s(spec: Spec) -> float:
    """Return a time limit that outlasts the faults of a test, and the recovery from them."""
    options = spec.faults.values() if isinstance(spec.faults, dict) else ()
    stated = [(its or {}).get(name) for its in options for name in ("hold_s", "interval_s")]
    stated += [fault.hold_s for fault in spec.fault_plan]
    longest_s: float = max([spec.fault_interval, *filter(None, stated)])
    return longest_s + _OUTWAITED_S


def is_under_load(spec: Spec) -> bool:
    """Whether all faults wait for maintenance, and the spec asks for no other times."""
    faults = spec.faults if isinstance(spec.faults, dict) else {}
    has_times = _changed_flag(spec, CLUSTER_FIELDS) is not None
    events = [(options or {}).get("at") for options in faults.values()]
    is_waiting = bool(events) and all(each == [MAINTENANCE] for each in events)
    return is_waiting and not has_times and spec.fault_timing != CLUSTER


def repeats_lists(spec: Spec) -> bool:
    """Whether the spec repeats a recorded run, whose lists replace the rounds that it had."""
    return spec.operations is not None and not spec.faults


def _scheduled(faults: Faults) -> dict[str, Mapping[str, Any] | None]:
    """Return the kinds that take turns, with their options. Commands follow the writes instead."""
    given = faults if isinstance(faults, Mapping) else dict.fromkeys(faults)
    return {kind: given[kind] for kind in given if kind not in commands.kinds_in(faults)}


def _changed_flag(spec: Spec, fields: Collection[str]) -> str | None:
    """Return the flag for the first of these fields that does not have its default value."""
    defaults = type(spec)()
    for field in fields:
        if getattr(spec, field) != getattr(defaults, field):
            return f"--{field.replace('_', '-')}"
    return None


def _in_rounds(
    script: type[MixedRounds | pivots.Pivots | ApplicationRounds | MaintenanceRounds],
    scenario: Scenario,
    nemesis: Nemesis,
    progress: Progress,
    load: Generator | None = None,
    steering: Steering | None = None,
) -> Generator:
    spec, steering = scenario.spec, steering or Steering()
    clients = load or workload_operations(scenario, steering)
    return nemesis.in_rounds(
        script,
        scenario.timing.timetable,
        clients,
        progress,
        scenario.ops_per_s,
        keeps_rate=spec.fault_rounds is None and script is not MaintenanceRounds,
        steering=steering,
    )


def workload_operations(scenario: Scenario, steering: Steering | None = None) -> Generator:
    """Return the operations of the clients, without a rate and without an end."""
    if (exposing := scenario.exposing) is not None:
        sending = exposing.sending(scenario.accepted)
        return generator.clients(msgspec.structs.replace(sending, steering=steering))
    return generator.clients(
        scenario.workload.generator(scenario.options, scenario.spec.concurrency)
    )
