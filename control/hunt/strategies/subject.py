"""What a hunt knows about the system under test and about the options that the user has set."""

from collections.abc import Collection, Mapping
from enum import Flag, auto
from functools import cached_property
from typing import Any, Final

from labrys.checkers.fault_kinds import ALL, KINDS
from labrys.checkers.promises.promise import Kind
from labrys.control.base.node_names import NO_ROLE
from labrys.control.environments.backends import AUTO, SIM, backend_for, backend_of
from labrys.control.nemesis.events import event_options, events
from labrys.control.nemesis.faults.answers import Answers
from labrys.control.nemesis.faults.own import OwnFault
from labrys.control.nemesis.nemesis import possible
from labrys.control.nemesis.registry import packages_for
from labrys.control.nemesis.timing import pivots
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.timing import APPLICATION, CLUSTER, is_under_load
from labrys.control.sim.native import requirements
from labrys.control.spec.spec import Spec, native_fields
from labrys.control.systems.base import KeepsData
from labrys.control.systems.hosting.system import host_of
from labrys.control.systems.limits import HasLimits
from labrys.control.systems.process_system import Option
from labrys.control.systems.registry import faults_in_file_of, operation_of
from labrys.control.systems.roles.stack import Stack, classes_of, dependencies_of
from labrys.control.systems.user_code.fault_limits import acts_on_machines, conflict_of, is_command
from labrys.control.systems.user_code.file_names import is_file
from labrys.control.systems.user_code.start_command import starts_python
from labrys.workloads.builtin.read_write import READ_WRITE
from labrys.workloads.builtin.register import REGISTER
from labrys.workloads.promises.workload import PromiseWorkload

NODES: Final = 3
"""The size of a cluster in most seeds."""
RESTART, AGE = "restart", "age"
UNDER_LOAD: Final = "at: maintenance"
"""In `Subject.flags`, this says that all faults wait for maintenance."""
NO_GATES: Final = "no gates"
"""Among the fields that were asked for, this says that gates do not work on this machine."""
_TIMINGS: Final = ("moves", "pivots", "fault_rounds", "fault_plan", "operations")
_GOSSIPED: Final = ("set-full", "counter")


class Has(Flag):
    """What a strategy can need."""

    NOTHING = 0
    QUICK_ANSWERS = auto()
    """The system is judged by what its clients see, and short rounds of faults can show that. It
    is not led by the invariants of the simulated raftkv, and does not spread writes by gossip."""
    AIMS = auto()
    """The system names fault sequences that lead to its rare states."""
    SIMULATOR = auto()
    PEERS = auto()
    """A role has enough nodes for a majority to matter."""
    ONLY_PEERS = auto()
    """There is no other role."""
    SEVERAL_NODES = auto()
    WORKERS = auto()
    STEPS = auto()
    """Peers write to disk and use sockets in the simulator, so that protocol steps show."""
    GATES = auto()
    """labrys can hold the messages of real nodes."""
    DEPENDENCY = auto()
    """A role has a port but does not serve the clients, like the database of an application."""
    DISK = auto()
    """A role has a `data_dir`."""
    WATCHED_DISK = auto()
    """The simulator sees the operations on it."""
    SINGLE_DISK = auto()
    """A role with such a disk has no peers."""


class Subject:
    """A test with some fields left open."""

    def __init__(self, spec: Spec, asked_for: Collection[str]) -> None:
        """`asked_for` names the fields that no seed may change."""
        self.spec = spec
        self.scenario = Scenario(spec)
        self.asked_for = frozenset(asked_for).union(f for f in _TIMINGS if getattr(spec, f))
        self.fixed_nodes = self.scenario.system.only_nodes
        """The number of nodes, unless each seed may choose it."""
        if "nodes" in asked_for or spec.roles or spec.services or host_of(self.scenario.system):
            self.fixed_nodes = spec.nodes
        self.nodes = self.fixed_nodes or NODES
        given = spec.faults if isinstance(spec.faults, dict) else {}
        self.fault_options: Mapping[str, Mapping[str, Any]] = {k: v for k, v in given.items() if v}
        """The options that the user has given for kinds of faults."""

    @cached_property
    def flags(self) -> frozenset[str]:
        """The given fields, and words for those values that decide how faults are timed."""
        spec, words = self.spec, {*self.asked_for}
        if "fault_timing" in words:
            words.add(APPLICATION if spec.fault_timing == APPLICATION else CLUSTER)
        return frozenset(words | {UNDER_LOAD} if is_under_load(spec) else words)

    @cached_property
    def has(self) -> Has:
        """What the system offers to strategies."""
        spec, system, backend = self.spec, self.scenario.system, self.scenario.backend
        sizes = spec.roles or {NO_ROLE: self.nodes}
        replicated = {role for role, size in sizes.items() if size >= pivots.NODES_MIN}
        with_data = {*self.roles_with_data}
        is_watched = not (
            event_options.obstacle(events.MAINTENANCE, backend) or system._speaks_lines
        )
        shows_steps = replicated & with_data or (replicated and not backend.runs_programs)
        if system._speaks_lines:
            answers_quickly = self.scenario.workload.model not in _GOSSIPED
        else:
            has_invariants = backend.is_simulated and not spec.no_invariants
            answers_quickly = not (has_invariants and system.aims())
        facts = {
            Has.QUICK_ANSWERS: answers_quickly or spec.pivots or spec.moves,
            Has.AIMS: system.aims(),
            Has.SIMULATOR: backend.is_simulated,
            Has.PEERS: replicated,
            Has.ONLY_PEERS: replicated and len(sizes) == 1,
            Has.SEVERAL_NODES: self.nodes > 1,
            Has.WORKERS: self.workers(),
            Has.STEPS: backend.is_simulated and backend.has_network and shows_steps,
            Has.GATES: backend.has_gates and NO_GATES not in self.asked_for,
            Has.DEPENDENCY: self.dependencies(),
            Has.DISK: with_data,
            Has.WATCHED_DISK: is_watched and with_data,
            Has.SINGLE_DISK: is_watched and with_data - replicated,
        }
        return Has(sum(fact.value for fact, is_true in facts.items() if is_true))

    @cached_property
    def swarm_options(self) -> Mapping[str, tuple[Option, ...]]:
        """The values for each option, without those that a subclass or a version lacks."""
        spec, options = self.spec, self.scenario.system.swarm_options(with_limits=True)
        system = next(iter(classes_of(self.scenario.system).values()), self.scenario.system)
        inherited = {name for it in system.__mro__ for name in getattr(it, "option_defaults", ())}
        dropped = inherited.difference(system.option_defaults)
        options = {name: options[name] for name in options if name not in dropped}
        if not issubclass(system, HasLimits):
            return options
        if spec.services:  # The containers have their own commands.
            options = {name: options[name] for name in options if name not in system.limits}
        given = {**system.option_defaults, **spec.system_options}
        return {name: options[name] for name in options if system.has_limit(name, spec.env, given)}

    @cached_property
    def commands(self) -> list[str]:
        """The allowed faults of a cluster's own that can go out among the writes.

        Such a fault leaves nothing to undo, and stops no node. The user's options decide otherwise.
        """
        faults, system = faults_in_file_of(self.spec.system), self.scenario.system
        allowed = [kind for kind in self.kinds() if kind not in self.fault_options]
        own = [kind for kind in allowed if kind in faults and Has.PEERS in self.has]
        return [kind for kind in own if is_command(faults[kind], system)]

    def spared(self, kind: str) -> frozenset[str]:
        """Return the roles that a kind of fault has to leave alone."""
        return packages_for(self.spec.system)[kind].spared(self.scenario.system)

    def targets_among(self, kind: str, roles: Collection[str]) -> list[str]:
        """Return which of these roles a seed may name as the targets of a kind of fault."""
        package = packages_for(self.spec.system)[kind]
        if not (self.spec.roles and "targets" in package.options_type.__struct_fields__):
            return []
        left_out = self.spared(kind).union(package.out_of_reach(self.scenario.deployed_system))
        return [role for role in roles if role in self.spec.roles and role not in left_out]

    def dependencies(self) -> list[str]:
        """Return the roles that have a port, but serve no clients."""
        return dependencies_of(self.scenario.system)

    def workers(self) -> list[str]:
        """Return the roles that keep running, but have no port."""
        system = self.scenario.system
        without_port = system.without_port if issubclass(system, Stack) else ()
        return [role for role in self.spec.roles if role in without_port]

    @cached_property
    def roles_with_data(self) -> list[str]:
        """The roles that have a `data_dir`. A system without roles has the one role `NO_ROLE`."""
        system = self.scenario.deployed_system
        classes = classes_of(system) or {NO_ROLE: system}
        return [role for role, its in classes.items() if issubclass(its, KeepsData)]

    @property
    def can_crash_first_start(self) -> bool:
        """Whether a hunt interrupts the first start of the program that serves the clients.

        It has to be the user's own, since the start of a built-in system is labrys's script. A
        cluster may need all its members to form, and containers begin before the set-up.
        """
        spec, system = self.spec, self.scenario.system
        is_own = is_file(spec.system) and not (spec.services or system.image or host_of(system))
        is_spared = any(role in self.spared("kill") for role in [*classes_of(system)][:1])
        is_free = "kill" in self.kinds() and "kill" not in self.fault_options and not is_spared
        return is_own and is_free and Has.PEERS not in self.has

    @property
    def can_lose_set_up(self) -> bool:
        """Whether a power failure may take all that a user's program has never flushed.

        The entry points of widely used images do not flush the files that they set up.
        """
        is_users = is_file(self.spec.system) and not self.scenario.backend.simulates_containers
        return is_users and "power" in self.kinds()

    @property
    def can_cut_responses(self) -> bool:
        """Whether a dependency's responses may be cut, which also breaks their connections."""
        may_reset = "reset" in self.kinds() and self.spared("reset") <= self.spared(Answers.kind)
        return may_reset and bool(self.dependencies()) and self.scenario.backend.can_cut_responses

    def can_grow(self, workload: object) -> bool:
        """Whether an object of marked methods can grow, and the user has stated no size."""
        if not (isinstance(workload, PromiseWorkload) and workload.promise.of_kind(Kind.OPERATION)):
            return False
        stated = workload.stated_options.union(self.spec.workload_options)
        return stated.isdisjoint(("ops_per_key", "grow_to"))

    @property
    def large_values(self) -> dict[str, tuple[str, ...]]:
        """The option for values that exceed common buffers, if the workload can write them."""
        spec = self.spec
        is_free = spec.workload_options.keys().isdisjoint(("texts", "unusual", "level"))
        is_register = spec.workload in (REGISTER.name, READ_WRITE.name)
        can_write = is_register and is_free and not self.scenario.system.allows_stale_reads
        return {"values": ("large",)} if can_write else {}

    @property
    def has_threads(self) -> bool:
        """Whether the nodes can run on the native kernel, which schedules their threads."""
        return self.simulates_programs and requirements.obstacle() is None

    @property
    def simulates_programs(self) -> bool:
        """Whether the nodes are programs in the simulator."""
        return self.scenario.backend.is_simulated and self.scenario.backend.runs_programs

    @cached_property
    def is_native(self) -> bool:
        """Whether the nodes will run on the native kernel, as far as that is known before a run."""
        spec, system = self.spec, self.scenario.system
        if spec.services or system.image is not None:
            return True
        if not is_file(spec.system):
            return backend_for(SIM.env, spec.system, system).runs_programs
        return bool(native_fields(spec)) or not starts_python(system, spec.system_options)

    def kinds(self, nodes: int | None = None) -> list[str]:
        """Return the kinds of faults that a seed with this number of nodes may inject."""
        packages = packages_for(self.spec.system)
        return [kind for kind in self._kinds if packages[kind].nodes_min <= (nodes or self.nodes)]

    def failures(self, nodes: int | None = None) -> list[str]:
        """Return the allowed kinds that are failures and come to an end, if there are any."""
        kinds = self.kinds(nodes)
        rows = (KINDS[kind] for kind in kinds if kind in KINDS)
        return [row.name for row in rows if not (row.is_routine or row.is_permanent)] or kinds

    @cached_property
    def _kinds(self) -> list[str]:
        spec = self.spec
        if spec.fault_kinds or "faults" in self.asked_for:
            return [*spec.fault_kinds]
        kinds = possible(wanted_kinds(spec), SIM.env, spec.system, self.scenario.deployed_system)[0]
        if not spec.services and self.nodes >= pivots.NODES_MIN:
            kinds += operation_of(spec.system).hunted_faults
        faults, workload = faults_in_file_of(spec.system), self.scenario.workload
        kinds = [kind for kind in kinds if not conflict_of(faults.get(kind), workload.needs)]
        if RESTART in kinds and self.simulates_programs and not self.has_threads:
            kinds.remove(RESTART)  # only the native kernel delivers signals
        return kinds


def wanted_kinds(spec: Spec) -> list[str]:
    """Return the kinds of faults that a hunt injects by default, where they are possible."""
    packages = packages_for(spec.system)
    own = [kind for kind in packages if kind not in KINDS]
    # On real nodes, a correct program's own timeout can outlast the wait for its recovery.
    usual = [
        kind
        for kind in ALL
        if not KINDS[kind].needs_setting and (is_simulated(spec) or not KINDS[kind].is_permanent)
    ]
    left_out = only_by_name(spec)
    return [kind for kind in (*usual, *own) if kind not in left_out]


def only_by_name(spec: Spec) -> list[str]:
    """Return the user's faults that a hunt injects only if the user names them.

    A fault that runs commands or replaces files may be meant to break even a correct system. If the
    nodes are other machines, any fault's own code runs on this one, outside a view. Listing a fault
    in `survives_faults` selects it, unless it needs commands that the nodes' containers cannot run.
    """
    scenario, faults, own = Scenario(spec), faults_in_file_of(spec.system), users_kinds(spec)
    system, listed = scenario.system, scenario.system.survives_faults or ()
    acting = [kind for kind in own if kind in faults and acts_on_machines(faults[kind], system)]
    if is_simulated(spec) or scenario.backend.shares_files:
        return [kind for kind in acting if kind not in listed]
    impossible = () if scenario.backend.owns_processes else acting
    return [kind for kind in own if kind not in listed or kind in impossible]


def users_kinds(spec: Spec) -> list[str]:
    """Return the kinds of faults that run code of the user."""
    return [
        kind
        for kind, package in packages_for(spec.system).items()
        if issubclass(package, OwnFault) and not package.fault.__module__.startswith("labrys.")
    ]


def is_simulated(spec: Spec) -> bool:
    """Whether a hunt of this test runs in the simulator, as it does by default."""
    return spec.env == AUTO or backend_of(spec.env).is_simulated
