"""The backend of a run whose nodes are simulated programs of the user; see `run.stage`."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

from labrys.checkers.fault_kinds import fault_kind
from labrys.checkers.run.messages import FLOOD
from labrys.control.scenario.scenario import Scenario
from labrys.control.sim.base_stage import BaseStage
from labrys.control.sim.faults.variants import VARIANTS
from labrys.control.sim.programs.environment import OwnEnvironment
from labrys.control.sim.programs.guest_choice import Guests, Native
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.programs.system import simulated_system, system_file
from labrys.control.sim.simulator import SECOND_NS
from labrys.control.spec.spec import Spec, native_fields
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems.roles.stack import parts_of


class OwnStage(BaseStage):
    """Simulated programs."""

    def __init__(
        self,
        scenario: Scenario,
        say: Callable[[str], None],
        native: Native | None = None,
        stop: Callable[[], None] = lambda: None,
    ) -> None:
        """Create and enter it in the same greenlet. Without the kernel only Python can run."""
        spec = scenario.spec
        super().__init__(spec, say)
        system = simulated_system(spec.system, scenario.deployed_system)
        self.guests = Guests(
            native,
            for_nodes=_has_native_nodes(spec),
            for_clients=spec.native or system._has_native_clients,
        )
        self.env = self.own_env = self._environment(scenario, system_file(spec.system).parent)
        self.system = scenario.construct(system, self.env)
        self.packages = scenario.faults_on(self.system, VARIANTS)
        self._stop = stop
        for machine in self.own_env.machines.values():
            machine.on_flood = partial(self._end_flood, machine)

    def _environment(self, scenario: Scenario, system_folder: Path) -> OwnEnvironment:
        nodes = scenario.spec.node_names
        return OwnEnvironment(self.world, nodes, self.started_at, system_folder, self.guests)

    def versions(self) -> dict[str, str]:
        native = self.guests.native
        files = {"files of the program": self.own_env.checksum}
        if self.own_env.client_checksum:
            files["files of the client"] = self.own_env.client_checksum
        return files | (native.versions() if native else {})

    def has_guests_of(self, spec: Spec) -> bool:
        """Whether the programs so far run on the guests that this test would choose for them."""
        return self.guests.would_choose_alike(for_nodes=_has_native_nodes(spec))

    def take_over(self, scenario: Scenario, run: RunDirectory) -> None:
        """Continue as the backend of another run, whose set-up would have been the same."""
        self.guests.take_over(scenario.spec, run.path, for_nodes=_has_native_nodes(scenario.spec))
        self.packages = scenario.faults_on(self.system, VARIANTS)
        self._note_start()
        self.own_env.started_at = self.started_at
        for part in parts_of(self.system):
            part._labrys_client_log = run.client_log
        self.own_env.client_log = self.own_env.client_log and run.client_log

    def reseed(self, spec: Spec) -> None:
        super().reseed(spec)
        for machine in self.own_env.all_machines():
            if machine.process is not None:
                machine.process.follow_seed()
        if self.guests.native is not None:
            self.guests.native.reseed()

    def _end_flood(self, machine: OwnMachine, why: str) -> None:
        """Stop the run. While a node logs and logs, hardly any time passes, so it is killed."""
        self._say(f"flood: {why}; stopping the run")
        self._stop()
        machine.kill()
        machine.write_text(f"{FLOOD}{why}")

    def retransmits_for_s(self) -> float:
        return self.own_env.tcp.retransmits_for_ns() / SECOND_NS

    def note_write(self, *, has_succeeded: bool) -> None:
        if self.guests.native is not None:
            self.guests.native.note_write(self.world.now_ns, has_succeeded=has_succeeded)

    def note_job(self, *, is_done: bool) -> None:
        if self.guests.native is not None:
            self.guests.native.note_job(self.world.now_ns, is_done=is_done)

    def end_delays(self) -> None:
        if self.guests.native is not None:
            self.guests.native.end_delays()
        self.own_env.end_main_phase()

    def needs_native(self) -> bool:
        return self.guests.needs_native


def _has_native_nodes(spec: Spec) -> bool:
    """Whether even Python programs get the native kernel."""
    return bool(native_fields(spec)) or any(
        fault_kind(kind).needs_signals for kind in spec.fault_kinds
    )
