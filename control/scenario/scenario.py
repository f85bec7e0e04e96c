"""What the names in a spec stand for. `Spec` is the file format, and `Scenario` is its meaning."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterable
from functools import cached_property
from typing import TYPE_CHECKING, Any, TypeVar

from labrys.checkers.run.facts.after_heal import Declared
from labrys.control.base.node_names import by_role, role_of
from labrys.control.clients.router import is_stateless
from labrys.control.environments.backends import Backend, backend_for
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import build_packages
from labrys.control.nemesis.package import FaultPackage
from labrys.control.nemesis.registry import packages_for
from labrys.control.nemesis.timing.progress import ASKED_MIN
from labrys.control.scenario import set_up
from labrys.control.scenario.timing import Timing, fault_options, timing_of
from labrys.control.spec.compose import contents
from labrys.control.spec.compose.systems import with_volumes
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.control.systems.registry import find_system, find_workload, operation_of
from labrys.control.systems.roles.stack import classes_of
from labrys.control.systems.stale_reads import is_eventual
from labrys.workloads.builtin.bank import BankOptions
from labrys.workloads.builtin.read_write import READ_WRITE
from labrys.workloads.builtin.register import REGISTER, Values
from labrys.workloads.builtin.set import Level
from labrys.workloads.builtin.transactions import TransactionOptions
from labrys.workloads.exposure.exposing import Exposing
from labrys.workloads.exposure.unusual import Unusual
from labrys.workloads.promises.workload import PromiseWorkload
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import Workload, parse_options

if TYPE_CHECKING:
    from labrys.control.spec.compose.project import Project
    from labrys.control.spec.spec import Spec

_System = TypeVar("_System", bound=ProcessSystem)


class Scenario:
    """A resolved spec with its system, workload, backend and timing.

    Each is looked up once, when it is first needed. Looking one up can load a user's file, and
    raises UsageError if that fails.
    """

    def __init__(self, spec: Spec) -> None:
        self.spec = spec
        self.accepted: frozenset[Unusual] = frozenset()
        """The unusual operations that the system takes. They are known once it has started."""

    @cached_property
    def system(self) -> type[ProcessSystem]:
        """The class of the system under test."""
        return find_system(self.spec.system)

    @cached_property
    def workload(self) -> Workload[Any]:
        """What the clients do."""
        return find_workload(self.spec.workload, self.spec.system)

    @cached_property
    def options(self) -> Any:
        """The parsed options of the workload. Raises ValueError for invalid ones."""
        spec, given = self.spec, self.spec.workload_options
        if self.workload.options in (BankOptions, TransactionOptions):
            of_system = {**self.system.option_defaults, **spec.system_options}
            if level := self.system.transaction_level(of_system):
                given = {"level": level, **given}
        if isinstance(self.workload, PromiseWorkload) and self.finds_old_data:
            if self.workload.has_one_object:
                raise UsageError(
                    f"workload {self.workload.name}: the model assumes that the whole service "
                    "starts empty, but it may still have data from earlier runs; give the client's "
                    "methods a `key` parameter, or test a fresh service"
                )
            given = {"unique_from": secrets.randbelow(10**9), **given}
        if self.tolerates_stale_reads:
            given = {**given, "level": Level.EVENTUAL}
        is_read_write = spec.workload == READ_WRITE.name and given.get("level") == Level.EVENTUAL
        if is_read_write and self.system.allows_stale_reads:
            # A refused cas would count against the availability.
            given = {"cas": "cas" in self.system.offers and not spec.availability, **given}
        return parse_options(self.workload, given, concurrency=spec.concurrency)

    @cached_property
    def tolerates_stale_reads(self) -> bool:
        """Whether `allows_stale_reads` sets the level of the workload.

        It does not if the test chooses a level, or asks for what only fresh reads can check.
        """
        spec, given = self.spec, self.spec.workload_options
        if "level" in given or not is_eventual(self.system, self.workload):
            return False
        has_deletes = any(each.f == "delete" for each in spec.operations or ())
        return not has_deletes and given.get("values") not in (Values.SMALL, Values.LARGE)

    @property
    def can_preload(self) -> bool:
        """Whether labrys can write its own keys in addition to the workload's."""
        is_marked = isinstance(self.workload, PromiseWorkload)
        return READ_WRITE.needs <= {*self.system.offers} and not is_marked

    @property
    def finds_old_data(self) -> bool:
        is_kept = self.spec.attach or self.system.data_outlives_runs
        return is_kept and not self.backend.is_simulated

    @cached_property
    def exposing(self) -> Exposing | None:
        """The generator of the workload, if it can send unusual operations.

        A user's workload may reuse that generator with a client that cannot perform them.
        """
        if self.spec.workload not in (REGISTER.name, READ_WRITE.name):
            return None
        ops = self.workload.generator(self.options, self.spec.concurrency)
        return ops if isinstance(ops, Exposing) and ops.scripts else None

    @cached_property
    def declared(self) -> Declared:
        """What the system and its client say about their refusals."""
        system, workload = self.system, self.workload
        promise = workload.promise if isinstance(workload, PromiseWorkload) else None
        return Declared(system.followers_refuse, system.harmless_errors, promise)

    @cached_property
    def backend(self) -> Backend:
        """How the nodes run."""
        spec = self.spec
        return backend_for(spec.env, spec.system, self.system, has_compose=bool(spec.compose))

    @cached_property
    def project(self) -> Project | None:
        """The containers of a compose file that is simulated. Its images are built if need be."""
        if not (self.backend.simulates_containers and self.spec.compose):
            return None
        from labrys.control.spec.compose.file import simulated_project

        return simulated_project(self.spec)

    @cached_property
    def deployed_system(self) -> type[ProcessSystem]:
        """The class of the system as faults see it: the volumes of simulated containers are its
        `data_dir`. Only their images tell which nodes have volumes."""
        if not self.backend.simulates_containers:
            return self.system
        nodes, classes = self.spec.node_names, classes_of(self.system)
        if (project := self.project) is not None:
            return with_volumes(self.system, [*filter(project.disks_of, nodes)])
        images = {node: str(classes.get(role_of(node), self.system).image) for node in nodes}
        keeping = [node for node in nodes if contents.image(images[node]).config.get("Volumes")]
        return with_volumes(self.system, keeping)

    @cached_property
    def most_capable_system(self) -> type[ProcessSystem]:
        """The same if all of them had volumes. A spec can be checked with it, without Docker."""
        if not self.backend.simulates_containers:
            return self.system
        return with_volumes(self.system, self.spec.node_names)

    @cached_property
    def is_application(self) -> bool:
        """Whether the system is a service with operations or parts of its own, not a data store."""
        if len(self.spec.roles) > 1:
            return True
        if isinstance(self.workload, PromiseWorkload):
            return not self.workload.marked.__module__.startswith("labrys.control.systems.builtin")
        is_own = WORKLOADS.get(self.workload.name) is not self.workload
        return is_own and self.spec.nodes == 1

    @property
    def stated_progress_s(self) -> float | None:
        """The longest stall that the user's test or system class allows."""
        return self.spec.progress_within or self.system.progress_within_s

    @cached_property
    def progress_within_s(self) -> float | None:
        """The same, or else the limit of a built-in store.

        That limit changes no setting of a test. It applies only to a store that labrys has
        configured and starts empty, and only if the clients ask often enough to check it.
        """
        spec, operation = self.spec, operation_of(self.spec.system)
        if self.stated_progress_s or not (limit_s := operation.progress_within_s):
            return self.stated_progress_s
        options, most = spec.system_options, operation.timeouts_max
        is_slowed = any(float(options.get(name) or 0) > most[name] for name in most)
        is_usual = not (is_slowed or spec.attach or spec.services or spec.preload)
        is_watched = spec.ops_per_s >= ASKED_MIN and spec.op_timeout <= limit_s / ASKED_MIN
        return limit_s if is_usual and is_watched and spec.nodes <= operation.voters_max else None

    @property
    def ops_per_s(self) -> float:
        """The rate of the test, raised if every node has to be asked more often to see a stall."""
        if not (limit_s := self.stated_progress_s):
            return self.spec.ops_per_s
        return max(self.spec.ops_per_s, ASKED_MIN * max(1, len(self.client_nodes) / limit_s))

    @cached_property
    def timing(self) -> Timing:
        """When faults and operations happen."""
        return timing_of(self.spec)

    @cached_property
    def client_nodes(self) -> tuple[str, ...]:
        """The nodes that clients connect to: with roles, those of the role that serves them."""
        if not self.spec.roles:
            return self.spec.node_names
        return by_role(self.spec.node_names)[next(iter(classes_of(self.system)))]

    @cached_property
    def patient_workers(self) -> frozenset[int]:
        """The workers with `patient_timeout`: the second, fifth, eighth, ... of each node."""
        workers = range(self.spec.concurrency if self.spec.patient_timeout else 0)
        return frozenset(each for each in workers if each // len(self.client_nodes) % 3 == 1)

    @cached_property
    def final_readers(self) -> int:
        """How many workers do the final reads. Most workers of moves are only there for bursts."""
        is_spare = self.timing.paces_clients and is_stateless(self.workload)
        workers = self.spec.concurrency
        return min(workers, len(self.client_nodes)) if is_spare else workers

    def access(self, margin_s: float | None = None, timeout_s: float | None = None) -> Access:
        """Return the settings for one new client, which is given up `margin_s` after its limit."""
        consistency = self.workload.consistency(self.options)
        has_session = self.workload.sessions(self.options)
        timeout_s, name = timeout_s or self.spec.op_timeout, self.workload.name
        return Access(timeout_s, consistency, has_session, _margin_s=margin_s, workload=name)

    def system_on(self, env: Environment) -> ProcessSystem:
        """Construct the system on the nodes of an environment."""
        return self.construct(self.system, env)

    def construct(self, variant: Callable[..., _System], env: Environment) -> _System:
        """Construct a variant of the system's class, such as the one for a simulator."""
        spec = self.spec
        system = variant(env, seed=set_up.seed_of(spec), bug=spec.bug, options=spec.system_options)
        if set_up.aims_at_leader(spec):
            system._observe_leader()
        if self.backend.uses_given_containers:
            vars(system)["data_outlives_runs"] = True
        return system

    def faults_on(
        self, system: ProcessSystem, variants: Iterable[type[FaultPackage]] = ()
    ) -> tuple[FaultPackage, ...]:
        """Construct the faults of the test. A simulator's `variants` replace their base classes."""
        classes = dict(packages_for(self.spec.system))
        classes |= {each.kind: each for each in variants if issubclass(each, classes[each.kind])}
        return build_packages(fault_options(self.spec), system.env, system, classes)
