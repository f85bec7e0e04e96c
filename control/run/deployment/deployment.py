"""The life cycle of a test's nodes: set-up, recovery, end states and tear-down.

`labrys test` and the pytest fixture both go through these steps. They differ only in who sends the
operations and injects the faults in between.
"""

import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import cache, partial
from typing import TYPE_CHECKING, Any, cast

import msgspec

from labrys.checkers.run.preload import Preloaded
from labrys.control.base.own_errors.watch import ErrorWatch
from labrys.control.base.secrets.variables import learn_inherited
from labrys.control.base.temporary import remove_left_folders
from labrys.control.clients.guarded import assert_has
from labrys.control.environments.base import on_nodes, side_by_side
from labrys.control.environments.node_variables import installing
from labrys.control.judging.rules.remarks import Awaited, Remark
from labrys.control.maelstrom.first_requests import send_first_requests
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.nemesis import Nemesis
from labrys.control.run.branches.paused import Paused
from labrys.control.run.deployment.probing import accepted_by_system
from labrys.control.run.deployment.supervision import Supervision
from labrys.control.run.deployment.turn import Turn
from labrys.control.run.diagnostics.data import DataCopies
from labrys.control.run.diagnostics.leaders import LeaderWatch
from labrys.control.run.diagnostics.packets import PacketCapture
from labrys.control.run.diagnostics.resource_watch import ResourceWatch
from labrys.control.run.diagnostics.tested import learn_secrets_of, record_tested
from labrys.control.run.diagnostics.transcriber import Transcriber
from labrys.control.run.final.patience import Patience
from labrys.control.run.final.recovery import Recovery, survivors_of_disk_errors
from labrys.control.run.heal.leftovers import remove_leftovers
from labrys.control.run.logs.arrival_watch import ArrivalWatch
from labrys.control.run.logs.crash_watch import CrashWatch
from labrys.control.run.logs.log_files import LogFiles
from labrys.control.run.stage import RealStage, make_stage
from labrys.control.scenario import lead_in, set_up
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.project.secret_options import with_secrets
from labrys.control.spec.spec import Spec, stream
from labrys.control.store import dead_runs
from labrys.control.store.files import originals
from labrys.control.store.files.masked_logs import Mirror, store_logs
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.forming import form_cluster
from labrys.control.systems.process_system import Access, ProcessSystem
from labrys.control.systems.roles.stack import Stack, parts_of
from labrys.control.systems.user_code.own_file import place_of, unused_command
from labrys.workloads.client import UnavailableError

if TYPE_CHECKING:
    from labrys.control.moves.nodes import Nodes
    from labrys.control.sim.programs.stage import OwnStage

OnFirstStart = Callable[[ProcessSystem, Sequence[str]], None]
Step = Callable[[str], AbstractContextManager[object]]
"""Returns the context of a named step. It keeps an error, so that later steps are still done."""


class Deployment:
    """The nodes of one test, with the system and the faults on them."""

    def __init__(
        self,
        scenario: Scenario,
        directory: RunDirectory,
        say: Callable[[str], None],
        stop: Callable[[], None],
        give_up: Callable[[], bool] = bool,
        remark: Callable[[Remark], None] = lambda remark: None,
    ) -> None:
        """Prepare the deployment, without creating a node.

        The backend calls `stop` when there is nothing more to find out. Every wait for the cluster
        ends as soon as `give_up` returns True. `remark` adds a remark to the history.
        """
        with_secrets(scenario.spec)  # this process may not be the one that resolved it
        self._say, self._stop = say, stop
        self._said: list[str] = []
        """The lines of the backend, for a run that takes the deployment over."""
        self.stage = stage = make_stage(scenario, directory.path, self._tell, lambda: self._stop())
        self.system = stage.system
        self.gates = stage.gates if isinstance(stage, RealStage) else None
        self.turn: Turn | None = None
        """In a hunt, its nodes may be created while the previous seed is still running."""
        self.leaders = LeaderWatch(scenario.spec.system, stage, directory.path)
        self._log_files = LogFiles(scenario.backend, stage.system, self._tell)
        self._prepare_faults(scenario, directory)
        self.supervisor = Supervision(stage, self.nemesis)
        self._connect(give_up, remark)
        self._own_errors = ErrorWatch()
        self.crashes = CrashWatch(stage, directory, self._log_files.local_copies, self._tell)
        self._capture = PacketCapture(scenario.backend, stage.system, self._tell)
        self._resources = ResourceWatch(stage, directory.path, lambda: self._ledger.active)
        self.transcriber = Transcriber(stage, scenario.spec, directory.path)
        self._mirror = Mirror(directory.path)
        self._arrivals = ArrivalWatch(stage, directory.path)
        self._until_end = ExitStack()
        self._has_booted = False
        self._began_at = time.time()
        self.paused: Paused | None = None
        """The main phase, if it waits for another run to take the deployment over."""
        self.has_nodes = False
        self.started_ns = 0
        """When the system was started."""
        self.preloaded = Preloaded()
        self.data: DataCopies | None = None
        """The data of the nodes, after the tear-down."""

    def take_over(
        self,
        scenario: Scenario,
        directory: RunDirectory,
        say: Callable[[str], None],
        stop: Callable[[], None],
        give_up: Callable[[], bool],
        remark: Callable[[Remark], None],
    ) -> "Deployment":
        """Become the deployment of another run, which would have booted in the same way."""
        self._say, self._stop = say, stop
        cast("OwnStage", self.stage).take_over(scenario, directory)
        self._ledger.close()
        scenario.accepted = self.scenario.accepted
        self.leaders.move_to(directory.path)
        self.transcriber.move_to(directory.path)
        self._prepare_faults(scenario, directory)
        self.supervisor.follow(self.nemesis)
        self._connect(give_up, remark)
        return self

    def _prepare_faults(self, scenario: Scenario, directory: RunDirectory) -> None:
        stage, seed = self.stage, scenario.spec.seed
        assert seed is not None, "only a resolved spec can be run"
        self.scenario, self._directory = scenario, directory
        self._ledger = directory.new_ledger(stage.clock_ns, is_durable=stage.is_real)
        lengths = self._log_files.lengths if stage.is_real else None
        self.nemesis = Nemesis(stage.packages, self._ledger, stream(seed, "nemesis"), lengths)

    def _connect(self, give_up: Callable[[], bool], remark: Callable[[Remark], None]) -> None:
        """Let the nemesis and the system use the supervisor and the waits of this run."""
        self._give_up = give_up
        self.nemesis.down.supervisor = self.supervisor
        self.patience = Patience(
            self.scenario, self.stage, self.supervisor, remark, give_up, self._say
        )
        if isinstance(self.system, Stack):
            self.system.give_up = give_up
            self.system.await_start = self.patience.await_start
            self.system.outlast = partial(self.patience.outlast_role, Awaited.START_UP)

    def _tell(self, line: str) -> None:
        if not self._has_booted:
            self._said.append(line)
        self._say(line)

    def boot(self, timeout_s: float, on_first_start: OnFirstStart = lambda *_: None) -> bool:
        """Create the nodes, install and start the system, and wait until it is healthy.

        Returns False if it gave up. For `on_first_start`, see `Stack`.
        """
        with self.transcriber.set_up():
            return self._boot(timeout_s, on_first_start)

    def _boot(self, timeout_s: float, on_first_start: OnFirstStart) -> bool:
        scenario, system, env = self.scenario, self.system, self.stage.env
        if unused := unused_command(scenario.system):
            self._tell(unused)
        remove_leftovers(scenario.spec.env, self._tell)
        _remove_unmasked_leftovers()
        if self.stage.is_real and not scenario.backend.shares_files:  # Its nodes outlive a kill.
            self._until_end.enter_context(dead_runs.credentials_kept(self._directory.path))
        env.provision()
        if self.gates is not None:
            self.gates.start()
        if self.turn is not None and isinstance(self.stage, RealStage):
            with self.stage.not_counted():
                self.turn.wait()
        self.has_nodes = True
        try:
            with installing():
                system.install_all()
        finally:  # The error of a script may quote a secret file.
            learn_secrets_of(system)
        if self.stage.is_real:
            if any(part._has_client_command() for part in parts_of(system)):
                learn_inherited()
            self._mirror.begin()
            self._arrivals.begin()
        self._log_files.begin(originals.folder_of(self._directory.path))
        if scenario.spec.capture_packets:
            self._capture.begin()
        if isinstance(self.stage, RealStage):
            self.stage.watch_disks()
        if not set_up.can_be_shared(scenario):
            self.nemesis.setup()
        system.environ = {node: self.nemesis.environ(node) for node in env.nodes}
        self.started_ns = self.stage.clock_ns()

        def after_first_start(part: ProcessSystem, later_nodes: Sequence[str]) -> None:
            on_first_start(part, later_nodes)
            if not scenario.spec.attach:  # Such a cluster is in use already.
                outlast = partial(self.patience.outlast_role, Awaited.START_UP)
                form_cluster(part, self._give_up, outlast)

        if isinstance(system, Stack):
            system.on_first_start = after_first_start
        self.supervisor.begin()
        system.start_all()
        if not isinstance(system, Stack):
            after_first_start(system, ())
        self._has_booted = self.patience.await_start(system, timeout_s)
        return self._has_booted

    def start(
        self,
        timeout_s: float,
        access: Access,
        needs: Collection[str] = (),
        on_first_start: OnFirstStart = lambda *_: None,
    ) -> bool:
        """Boot the system, unless it comes from a snapshot, and get ready for the main phase.

        Returns False if it gave up. Clients made during the set-up get `access`. Raises UsageError
        if they lack an operation that the test `needs`.
        """
        scenario, system = self.scenario, self.system
        self._own_errors.start()
        if self._has_booted:
            for line in self._said:
                self._say(line)
        elif not self.boot(timeout_s, on_first_start):
            return False
        if set_up.can_be_shared(scenario):
            with _one_by_one():  # so that the simulation stands still
                self.nemesis.setup()
        if scenario.spec.seed != set_up.seed_of(scenario.spec):
            self.stage.reseed(scenario.spec)
        system._end_set_up()
        if self.turn is not None:
            self.turn.end_set_up()
        self.supervisor.end_set_up()
        if self.stage.is_real:
            self.transcriber.ask_versions()
        self.nemesis.begin()
        self.leaders.begin()
        if needs:
            first = system.client(scenario.client_nodes[0], access)
            where = f"{place_of(scenario.system)}: client()"
            assert_has(first, sorted(needs), scenario.spec.workload, where)
        send_first_requests(scenario, lambda node: system.client(node, access))
        if needs:
            run, margin_s = self._directory.path.name, access._margin_s or 0.0
            scenario.accepted = accepted_by_system(scenario, self.stage, run, margin_s)
        if self.stage.is_real and not scenario.spec.no_invariants:
            self.crashes.begin()
        if self.stage.is_real and scenario.backend.has_network:
            self._resources.begin()
        return True

    def pause(self, paused: Paused | None) -> None:
        """Leave the deployment to other runs. Raises InternalError like the tear-down."""
        self.paused = paused
        self._own_errors.stop()

    def resume(self) -> None:
        """Get ready for the rest of a paused main phase, instead of `start`."""
        self._own_errors.start()
        with _one_by_one():
            self.nemesis.set_up_only(lead_in.PASSIVE_KINDS)

    @contextmanager
    def moved_nodes(self) -> Iterator["Nodes"]:
        """Yield the nodes as the player of moves sees them."""
        if self.gates is None:
            from labrys.control.sim.moved_nodes import SimulatedNodes

            yield SimulatedNodes(self.stage.env)
            return
        from labrys.control.moves.real_nodes import RealNodes

        nodes = RealNodes(self.system, self.gates, self.stage.clock_ns)
        with nodes.played(self._ledger):
            yield nodes

    def record_tested(self) -> None:
        """Record which files and programs are being tested."""
        record_tested(self._directory.path, self.scenario.spec, self.system)

    def on_native_kernel(self) -> Spec | None:
        """Return the test with which to begin again, if the Python guest has refused a program."""
        if not self.stage.needs_native():
            return None
        return msgspec.structs.replace(self.scenario.spec, native=True)

    def recovery(self) -> Recovery:
        """Begin a recovery. Call it when the faults have just been undone."""
        faults = read_ledger(self._directory.ledger)
        return Recovery(self.stage, self.supervisor, self.patience, self._give_up, faults)

    def in_need_of_restart(self, last_write_ns: Mapping[str, int]) -> list[str]:
        """Return the nodes that may rightly not serve, since they have survived disk errors."""
        faults = read_ledger(self._directory.ledger)
        return [node for _, node in survivors_of_disk_errors(self.system, faults, last_write_ns)]

    def end_states(self, timeout_s: float) -> dict[str, dict[str, Any] | None]:
        """Return what each node holds once the cluster is at rest."""
        states = dict(self.system.end_states(timeout_s, give_up=self._give_up))
        self.leaders.ask_at_rest(self.patience.is_catch_up_overdue, self._give_up)
        if not self._give_up():
            self.stage.await_rest()
        return states

    def tear_down(
        self,
        step: Step,
        *,
        leave_running: bool = False,
        wants_data: Callable[[], bool] = lambda: True,
    ) -> None:
        """Stop the system, collect its data and logs, and remove the nodes.

        Nodes that were not all created are only removed.
        """
        env, leave_running = self.stage.env, leave_running and self.has_nodes
        self.leaders.end()
        self.crashes.end()
        self._resources.end()
        self.supervisor.end()
        # The system stops before the faults are removed, because its data may be on a faulty disk.
        if leave_running:
            self._say(f"the cluster is left running: {', '.join(map(self._address, env.nodes))}")
        elif self.has_nodes:
            with step("stop the nodes"):
                self.system.stop_all()
        self._arrivals.end()
        if self.turn is not None:
            self.turn.end()
        if self.gates is not None:
            with step("end the gates"):
                self.gates.end()
        if self.has_nodes and wants_data():
            with step("copy the data"):
                backend = self.scenario.backend
                self.data = DataCopies(
                    backend, self.system, is_left_running=leave_running, began_at=self._began_at
                )
        with step("copy the log files"):
            self._log_files.end()
        with step("heal at tear-down"):
            self.nemesis.teardown()
        with step("stop the packet capture"):
            self._capture.end()
        with step("collect logs"):
            on_nodes(env.nodes, self._collect_logs)
        with step("store the log files"):
            self._mirror.end()
            self._log_files.complete(originals.folder_of(self._directory.path))
        with step("store the logs"):
            store_logs(self._directory.path)
        with step("store the packet capture"):
            self._capture.store(self._directory.path)
        if not leave_running:
            with step("remove the nodes"):
                env.destroy()
        with step("internal error"):
            self._own_errors.stop()
        self._ledger.close()
        self._until_end.close()

    def keep_evidence(self) -> None:
        """Store the transcript, and then the data without the values that it has revealed."""
        try:
            self.transcriber.write(self._directory.path)
        finally:
            if self.data is not None:
                self.data.write(self._directory.path)

    def discard(self) -> None:
        """Remove the nodes of a deployment that no run has used."""
        self._ledger.close()
        self.stage.env.destroy()

    def _address(self, node: str) -> str:
        try:
            host, port = self.system.endpoint(node)
        except UnavailableError:
            return f"{node} dead"
        return f"{node} {host}:{port}"

    def _collect_logs(self, node: str) -> None:
        folder = RunDirectory(originals.folder_of(self._directory.path)).node(node)
        for each in (folder, self._directory.node(node)):
            each.mkdir(parents=True, exist_ok=True)
        self.stage.env.collect_logs(node, folder)


@cache
def _remove_unmasked_leftovers() -> None:
    """Remove the unmasked files of killed runs, once in each process."""
    remove_left_folders(purpose="unmasked")


@contextmanager
def _one_by_one() -> Iterator[None]:
    """Let `on_nodes` do its work without waiting for any other event."""

    def in_order(pieces: Sequence[Callable[[], None]]) -> None:
        for piece in pieces:
            piece()

    token = side_by_side.set(in_order)
    try:
        yield
    finally:
        side_by_side.reset(token)
