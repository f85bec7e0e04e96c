"""The same nodes in the simulation: on the native kernel, with the router in virtual time."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from signal import SIGKILL
from typing import Any, Final

import msgspec

from labrys.checkers.logs.marks import ENDED, End, read_end
from labrys.control.environments.backends import LOCAL
from labrys.control.environments.supervisor import Launch
from labrys.control.errors import MachineError
from labrys.control.maelstrom.first_requests import first_requests_of
from labrys.control.maelstrom.launch import with_streams
from labrys.control.maelstrom.router import Router
from labrys.control.scenario.scenario import Scenario
from labrys.control.sim.base_stage import BaseStage
from labrys.control.sim.faults.variants import VARIANTS
from labrys.control.sim.native.guest import NativeGuest
from labrys.control.sim.native.launch import path_for
from labrys.control.sim.native.process import NativeProcess
from labrys.control.sim.programs.environment import OwnEnvironment
from labrys.control.sim.programs.guest_choice import Guests
from labrys.control.sim.programs.machine import OwnMachine
from labrys.control.sim.simulator import SECOND_NS, Signal
from labrys.control.systems.builtin.maelstrom import settings_of
from labrys.workloads.lines.envelope import Body

_DEVICE: Final = "/dev/messages"
"""What the kernel offers as standard input and output; see `devices.c`."""
_FIRST_LINE_BYTES: Final = 256


class SimulatedStage(BaseStage):
    """Implements `Stage`. The clients are labrys' own, so they need no simulated machine."""

    def __init__(
        self,
        scenario: Scenario,
        run_dir: Path,
        say: Callable[[str], None],
        stop: Callable[[], None],
    ) -> None:
        super().__init__(scenario.spec, say)
        self._native = NativeGuest(scenario.spec, run_dir)
        self.env = _Environment(self, scenario, self._native, say, stop)
        self.system = scenario.system_on(self.env)
        self.packages = scenario.faults_on(self.system, VARIANTS)

    def versions(self) -> dict[str, str]:
        return self._native.versions()

    def note_write(self, *, has_succeeded: bool) -> None:
        self._native.note_write(self.world.now_ns, has_succeeded=has_succeeded)

    def end_delays(self) -> None:
        self._native.end_delays()


class _Environment(OwnEnvironment):
    """Implements `Exchange` for the system, and `Host` for the router."""

    def __init__(
        self,
        stage: BaseStage,
        scenario: Scenario,
        native: NativeGuest,
        say: Callable[[str], None],
        stop: Callable[[], None],
    ) -> None:
        if (obstacle := native.obstacle()) is not None:
            raise MachineError(
                f"--env sim: system-call simulation cannot run here: {obstacle}. Use --env "
                f"{LOCAL.env}"
            )
        spec = scenario.spec
        self._native = native
        self._say = say
        self._stop = stop
        self._settings = settings_of(spec.system_options)
        self._router = Router(
            stage.world,
            spec.node_names,
            self._settings,
            self,
            say,
            is_real=False,
            first_requests=first_requests_of(scenario),
        )
        super().__init__(
            stage.world,
            spec.node_names,
            stage.started_at,
            Path(__file__).parent,
            Guests(native, for_nodes=True),
            _start=self._start,
            net=self._router.network,
        )

    def _start(self, machine: OwnMachine, launch: Launch) -> None:
        if machine.process is not None:
            return
        if not self.checksum:
            self.begin(())
        node, router = machine.name, self._router
        machine.data_dir = launch.data_dir or ""
        environ = {"PATH": path_for([*launch.argv, _first_line(launch.argv[0])]), **launch.environ}
        launch = msgspec.structs.replace(launch, environ=environ)
        self._native.start(machine, with_streams(launch, _DEVICE, _DEVICE))
        process: object = machine.process
        assert isinstance(process, NativeProcess), "it was started"
        process.take_messages = partial(router.take_output, node)
        process.real_env = LOCAL.env
        process.on_end = partial(router.end_life, node)
        if self._settings.log_stderr:
            process.on_line = lambda line: self._say(f"{node}: {line}")
        machine.on_flood = partial(router.give_in, node)
        router.listener = self.world.tracer
        router.begin_life(node)

    def collect_logs(self, node: str, into: Path) -> None:
        """End the log with the numbers of the node's messages, and write it."""
        self.write_log(node, self._router.counts(node).line())
        super().collect_logs(node, into)

    def ask(self, client: str, node: str, body: Mapping[str, Any], timeout_s: float) -> Body:
        answers: list[Body] = []
        answered = Signal()

        def take(answer: Body) -> None:
            answers.append(answer)
            self.world.set(answered)

        self._router.request(client, node, body, take)
        if not self.world.wait(answered, round(timeout_s * SECOND_NS)):
            raise self._router.give_up(client)
        return answers[0]

    def why_not_ready(self, node: str) -> str | None:
        return self._router.why_not_ready(node)

    def awaited(self, node: str) -> str:
        return self._router.awaited(node)

    def last_end(self, node: str) -> End:
        ends = (text for _, text in reversed(self.machines[node].log) if text.startswith(ENDED))
        return read_end(next(ends, ""))

    def write_input(self, node: str, data: bytes) -> None:
        process = self.machines[node].process
        assert process is not None, "the router knows of each end"
        process.add_event("messages", data)

    def write_log(self, node: str, line: str) -> None:
        self.machines[node].write_text(line)

    def break_off(self) -> None:
        """See `Host`. While a node writes and writes, hardly any time passes: so all are killed."""
        self._stop()
        for node in self.nodes:
            self.supervisor.signal(node, SIGKILL)


def _first_line(program: str) -> str:
    """Return the line in which a script names its interpreter; of other programs nothing."""
    with suppress(OSError), open(program, "rb") as file:
        if (line := file.readline(_FIRST_LINE_BYTES)).startswith(b"#!"):
            return line.decode(errors="replace")
    return ""
