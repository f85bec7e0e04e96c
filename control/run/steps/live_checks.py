"""Ends a run at its first violation, and reconciles that with the checks at its end."""

from collections.abc import Mapping, Sequence

from labrys.checkers.checker import Evidence
from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.op import NEMESIS, Op
from labrys.checkers.run import liveness
from labrys.checkers.status import by_node
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.judging import judge
from labrys.control.judging.live import Onlooker
from labrys.control.judging.live_stalls import stall_among
from labrys.control.judging.rules import expiry
from labrys.control.judging.rules.lifetimes import may_expire, starts_expiry
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.timing.moves.marks import slow_times
from labrys.control.run.deployment.deployment import Deployment
from labrys.control.run.deployment.early_crashes import EarlyCrashes
from labrys.control.run.steps.journal import Journal
from labrys.control.run.steps.recording import Recording
from labrys.control.run.steps.stop import Reason, Stop
from labrys.control.store.files.roles import read_roles, voters_in
from labrys.control.store.files.statuses import read_statuses
from labrys.control.store.run_directory import RunDirectory
from labrys.workloads.promises.workload import PromiseWorkload


class LiveChecks:
    """The checks that run beside the main phase, unless it is played to the end."""

    def __init__(
        self,
        deployment: Deployment,
        directory: RunDirectory,
        recording: Recording,
        journal: Journal,
        stop: Stop,
        *,
        standstills: Sequence[tuple[int, int]],
        to_the_end: bool,
    ) -> None:
        """`standstills` grows during the run."""
        self._scenario = scenario = deployment.scenario
        self._deployment = deployment
        self._journal = journal
        self._stop = stop
        self._crashes = EarlyCrashes(deployment, directory, recording.so_far)
        self._ends_at_crash = not to_the_end
        self._directory = directory
        self._standstills = standstills
        self._has_seen_stall = False
        self._marks: list[Op] = []
        if recording.writes is not None:
            recording.writes.on_long_wait = self._look_at_wait
        deployment.crashes.on_crash = self._end_at_crash
        self._onlooker = (
            None
            if to_the_end or may_expire(scenario)  # Only the final check knows about expiry.
            else Onlooker(
                scenario.workload,
                scenario.options,
                directory.path if deployment.stage.is_real and not deployment.gates else None,
                self._end_at,
                journal.say,
            )
        )

    @property
    def is_on(self) -> bool:
        """Whether this run ends at its first violation."""
        return self._onlooker is not None

    @property
    def violation(self) -> str | None:
        """The violation that has ended the run."""
        return self._stop.detail(Reason.VIOLATION) or self._stop.detail(Reason.CRASH)

    def begin(self) -> None:
        """Get ready, before the nodes start."""
        if self._onlooker is not None:
            self._onlooker.begin()

    def see(self, op: Op) -> None:
        """Take one more operation of the history."""
        if (onlooker := self._onlooker) is None:
            return
        onlooker.see(op)
        if op.process != NEMESIS:
            has_restarts = self._deployment.supervisor.restarts
            if has_restarts and onlooker.is_open and (crash := self._crashes.look()):
                onlooker.convict_crash(crash)
            return
        if self._scenario.spec.moves is not None:
            self._marks.append(op)
        if isinstance(self._scenario.workload, PromiseWorkload):
            onlooker.look_now()  # Each episode has its own objects, so this costs little.
        if starts_expiry(self._scenario, op):
            onlooker.close()

    def look_now(self) -> None:
        """Judge the new operations, instead of waiting until there are enough of them."""
        if self._onlooker is not None:
            self._onlooker.look_now()

    def close(self) -> None:
        """Stop checking."""
        self._ends_at_crash = False
        if self._onlooker is not None:
            self._onlooker.close()

    def allow_final_reads(self) -> None:
        """Stop checking, and let the run go on if reads can tell a loss from a stale read."""
        self.close()
        if self._onlooker is not None and self._onlooker.calls_for_reads:
            self._stop.withdraw(Reason.VIOLATION)

    def excuse(self, checkers: Mapping[str, CheckResult]) -> str | None:
        """If the run was stopped at a violation, return what that has turned out to be instead."""
        if self.violation is not None and expiry.NAME in checkers:
            return "a possible expiry"
        progress = checkers.get(liveness.NAME)
        if self._has_seen_stall and progress and progress.verdict is not Verdict.INVALID:
            has_other = any(each.verdict is Verdict.INVALID for each in checkers.values())
            return None if has_other else "a possible stall"
        logs = checkers.get(LogPatterns.name)
        is_excused = self._has_seen_crash and logs and logs.verdict is not Verdict.INVALID
        return "a harmless exit" if is_excused else None

    def with_early_end(
        self, checkers: dict[str, CheckResult], *, was_read: bool
    ) -> dict[str, CheckResult]:
        """Say of checks that saw too little that the run ended at its first violation."""
        if self.violation is None:
            return checkers
        main = next(iter(checkers.values()))
        is_of_history = not (self._has_seen_crash or self._has_seen_stall)
        if main.verdict is Verdict.VALID and is_of_history and expiry.NAME not in checkers:
            self._journal.failures.append(
                "the live check found a violation that the final check did not; this is a bug in "
                f"labrys: {self.violation}"
            )
        return judge.ended_early(checkers, judge.main_checker(self._scenario), was_read=was_read)

    @property
    def _has_seen_crash(self) -> bool:
        return self._crashes.has_found or self._stop.detail(Reason.CRASH) is not None

    def _look_at_wait(self, events: Sequence[Op]) -> None:
        if (onlooker := self._onlooker) is None or not onlooker.is_open:
            return
        evidence = Evidence(
            [*read_ledger(self._directory.ledger)],
            standstills=[*self._standstills],
            statuses=by_node(read_statuses(self._directory.path)),
            slow_files=slow_times(self._marks),
            voters=voters_in(read_roles(self._directory.path)),
        )
        if stall := stall_among(events, judge.liveness_checker(self._scenario), evidence):
            self._has_seen_stall = True
            onlooker.convict_stall(stall)

    def _end_at_crash(self, crash: str) -> None:
        if self._ends_at_crash:
            self._journal.log_step("stopping the run at this crash")
            self._stop.request(Reason.CRASH, crash)

    def _end_at(self, violation: str) -> None:
        self._journal.log_step(f"first violation: {violation}; stopping the run")
        self._stop.request(Reason.VIOLATION, violation)
