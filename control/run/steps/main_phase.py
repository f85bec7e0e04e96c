"""Plays the operations and the faults of a run, also in two parts around a snapshot."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from labrys.checkers.history import MAIN
from labrys.checkers.op import Op, OpType
from labrys.checkers.support.fault_effects import COMMAND
from labrys.control.clients.router import Router
from labrys.control.clients.spacing import Spaced, Spacing
from labrys.control.judging.rules.remarks import Awaited, Remark
from labrys.control.nemesis.events import commands
from labrys.control.nemesis.timing.owed import (
    Owed,
    Retries,
    WithOwedFaults,
    first_steps,
    listed_steps,
)
from labrys.control.nemesis.timing.progress import Progress
from labrys.control.run.branches.paused import Paused
from labrys.control.run.deployment.clients import Clients, interpreter_for
from labrys.control.run.deployment.deployment import Deployment
from labrys.control.run.deployment.overtime import Overtime
from labrys.control.run.steps.journal import Journal
from labrys.control.run.steps.recording import Recording
from labrys.control.run.steps.stop import Stop
from labrys.control.run.steps.timeouts import Timeouts
from labrys.control.scenario.timing import FixedTimes, Listed, Moves
from labrys.control.spec.spec import stream
from labrys.control.store.load import Load
from labrys.workloads import generator
from labrys.workloads.generator import Generator

_SIMULATED_DEAD_S: Final = 140.0
"""How long simulated rounds wait for a write, which outlasts a circuit breaker of two minutes. A
service that needs longer gets no further faults, and the final phase waits for it."""


class MainPhase:
    """The main phase of one run. The final phase continues with its interpreter and its router."""

    def __init__(
        self,
        deployment: Deployment,
        clients: Clients,
        recording: Recording,
        timeouts: Timeouts,
        stop: Stop,
    ) -> None:
        self._deployment = deployment
        self._scenario = scenario = deployment.scenario
        self._recording = recording
        self._timeouts = timeouts
        self._stop = stop
        self._client = partial(clients.at, margin_s=timeouts.client_margin_s)
        spec, stage, nemesis = scenario.spec, deployment.stage, deployment.nemesis
        assert spec.seed is not None, "only a resolved spec can be run"
        self.router = (
            Router(scenario.client_nodes, scenario.workload, stream(spec.seed, "router"))
            if spec.follow_leader
            else None
        )
        self.interpreter = interpreter_for(
            scenario,
            self._client,
            timeouts.client_margin_s,
            clock_ns=stage.clock_ns,
            sleep=stage.sleep,
            crew=stage.crew,
            record=recording.record,
            nemesis=nemesis.invoke,
            stop=stop,
            nemesis_timeout_s=nemesis.within_s,
            is_held=nemesis.holds_clients,
            flush=recording.flush if stage.is_real else None,
        )

    def load(self) -> Load | None:
        """Return the load of the phase that was just played, unless `--rate` had no effect."""
        spec, used = self._scenario.spec, self.interpreter.used
        has_rate = spec.operations is None and not self._scenario.timing.paces_clients
        return Load.of(spec.rate, used) if has_rate and used and used.seconds else None

    def play(self, look_now: Callable[[], None]) -> Sequence[str]:
        """Play the whole phase, and return the errors of the nemesis.

        Between two moves, `look_now` checks the history.
        """
        self._recording.mark(MAIN)
        if isinstance(timing := self._scenario.timing, Moves):
            return self._play_moves(timing, look_now)
        progress = self._progress()
        source = self._generator(progress)
        played = self.interpreter.run(source, router=self.router, has_faults=True)
        self._note_few_rounds(progress.rounds, self._scenario.spec.fault_rounds)
        return played.nemesis_errors

    def play_until(self, paused: Paused, until_s: float) -> None:
        """Play for this long, and leave the rest in `paused`."""
        self._recording.mark(MAIN)
        until_ns = self._deployment.stage.clock_ns() + round(until_s * 1e9)
        paused.play(self.interpreter, self._generator(self._progress()), self.router, until_ns)

    def resume(self, paused: Paused, journal: Journal) -> Sequence[str]:
        """Play the rest of a snapshot's main phase, and return the errors of the nemesis."""
        paused.say = journal.say
        for line in paused.lines:
            journal.say(line)
        for op in paused.ops:
            self._recording.catch_up(op)
        own, self.interpreter, self.router = self.interpreter, paused.interpreter, paused.router
        progress = self._progress()
        played = paused.resume(self._generator(progress), own, self._recording.catch_up_writes)
        self._note_few_rounds(progress.rounds, self._scenario.spec.fault_rounds)
        return played.nemesis_errors

    def _note_few_rounds(self, played: int, asked: int | None) -> None:
        """Leave a remark if the time limit has ended the phase before half of its rounds."""
        taken_ns = self._deployment.stage.clock_ns() - self._recording.main_began_ns
        if asked and 2 * played < asked and taken_ns >= self._scenario.spec.time_limit * 1e9:
            self._recording.remark(Remark(rounds=(played, asked)))

    def _play_moves(self, timing: Moves, look_now: Callable[[], None]) -> Sequence[str]:
        """Play the moves with clients of their own."""
        from labrys.control.moves.load import Wiring
        from labrys.control.moves.player import Player

        deployment, margin_s = self._deployment, self._timeouts.client_margin_s
        gates, recording = deployment.gates, self._recording

        def record_at_once(op: Op) -> Op:
            recorded = recording.record(op)
            if op.type is OpType.INVOKE:  # A request must not outlive labrys unrecorded.
                recording.flush()
            return recorded

        def in_need_of_restart() -> list[str]:
            last_write_ns = recording.recap.last_write_ns()  # Outside, clients may add to it.
            with nodes.world.outside():
                return deployment.in_need_of_restart(last_write_ns)

        record = record_at_once if deployment.stage.is_real else recording.record
        with deployment.moved_nodes() as nodes:
            played = Player(
                self._scenario,
                nodes,
                deployment.system,
                deployment.nemesis,
                Wiring(self._client, margin_s, record, self.interpreter.context),
                started_ns=self._started_ns(),
                dead_after_s=self._dead_after_s(),
                is_stopped=lambda: self._stop.is_set() or bool(gates and gates.failure),
                is_supervised=deployment.supervisor.is_watched,
                ask_status=deployment.leaders.ask_now,
                in_need_of_restart=in_need_of_restart,
            ).play(timing.moves, look_now)
        self._note_few_rounds(played.moves, len(timing.moves))
        self.interpreter.context = played.context  # no process that has been retired may come back
        return [*played.nemesis_errors, *([gates.failure] if gates and gates.failure else [])]

    def _generator(self, progress: Progress) -> Generator:
        """Return the ops of the clients and of the nemesis, until the time limit."""
        scheduled = self._scheduled(progress)
        if not (kinds := commands.kinds_in(self._scenario.spec.faults)):
            return scheduled
        sender = self._deployment.nemesis.commands(kinds)
        return commands.WithCommands.of(scheduled, sender, self._recording.is_write)

    def _progress(self) -> Progress:
        scenario, spec = self._scenario, self._scenario.spec
        return Progress(
            self._recording.is_write,
            self._started_ns(),
            None if spec.fault_rounds is None else self._dead_after_s(),
            has_one_node=len(scenario.client_nodes) == 1,
            clients=spec.concurrency,
            watch=self._recording.writes,
        )

    def _scheduled(self, progress: Progress) -> Generator:
        """Return the ops without the commands that follow the writes."""
        scenario, spec = self._scenario, self._scenario.spec
        both = scenario.timing.generator(scenario, self._deployment.nemesis, progress)
        if (writes := self._recording.writes) is not None and not spec.is_listed:
            spacing = Spacing(writes, round(spec.op_timeout * 1e9), self._may_hold_faults)
            both = Spaced(both, spacing)
        if (owed := self._owed()) is not None:
            rest = partial(Overtime, length_ns=0) if spec.regression else None
            return WithOwedFaults(both, owed, rest)
        if spec.regression:
            return Overtime(both, round(spec.time_limit * 1e9))
        return generator.time_limit(spec.time_limit, both)

    def _may_hold_faults(self) -> bool:
        """Whether no fault is active, in a schedule that labrys has drawn.

        Listed faults keep their times, and rounds and moves wait for the cluster by themselves.
        """
        are_commands = (each.planned.plan.get(COMMAND) for each in self._deployment.nemesis.active)
        return type(self._scenario.timing) is FixedTimes and all(are_commands)

    def _owed(self) -> Owed | None:
        """Return what the time limit has to wait for, if the faults have fixed times.

        Listed operations depend on the exact times of their faults, and simulated faults are never
        late because of the machine. So neither kind of run changes before its time limit.
        """
        spec, nemesis = self._scenario.spec, self._deployment.nemesis
        is_real = self._deployment.stage.is_real
        has_times = type(self._scenario.timing) in (FixedTimes, Listed) and spec.fault_kinds
        if not has_times or (spec.is_listed and not is_real):
            return None
        steps = listed_steps(spec.fault_plan)
        is_elastic = is_real and bool(steps) and not spec.is_listed
        if not spec.fault_plan:
            steps = first_steps(nemesis.generator(self._scenario.timing.timetable))
        retries = Retries(
            lambda: nemesis.active.missed, is_for_each=is_elastic, is_drawn=not spec.fault_plan
        )
        return Owed(
            nemesis.by_f,
            steps,
            round(spec.time_limit * 1e9),
            None if spec.is_listed else retries,
            keeps_gaps=is_elastic,
        )

    def _started_ns(self) -> int:
        """Return when the system started, moved so that a preload is not taken for an election."""
        loaded = self._deployment.preloaded
        return self._deployment.started_ns + loaded.ended_ns - loaded.began_ns

    def _dead_after_s(self) -> float:
        """Return after how long without a write rounds or moves are given up."""
        system = self._deployment.system
        promised_s = self._scenario.progress_within_s or 0
        waits = self._deployment.patience
        is_patient = waits.can_skip and waits.has_patience(Awaited.RECOVERY)
        is_patient &= not self._scenario.timing.paces_clients
        usual_s = _SIMULATED_DEAD_S if is_patient else self._timeouts.healthy_s
        # A stall has to outlast the promise, or the run would not show that it is broken.
        return max(usual_s, system.healthy_within_s, 1.5 * promised_s)
