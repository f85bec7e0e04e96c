"""Judges what a run or a test with the fixture has recorded."""

import math
import time
from collections.abc import Callable
from contextlib import nullcontext
from datetime import datetime
from functools import partial
from typing import Final

import msgspec

from labrys.checkers.checker import DataChecker, Limits
from labrys.checkers.history import History
from labrys.checkers.long.long_history import LongHistory, stored_history
from labrys.checkers.run.evidence import Recorded
from labrys.checkers.run.liveness import NotRecovered
from labrys.checkers.verdict import CheckResult
from labrys.control.base.temporary import temporary_folder
from labrys.control.judging import judge
from labrys.control.nemesis.ledger import read_ledger, read_losses
from labrys.control.run.deployment.deployment import Deployment
from labrys.control.run.final.final_phase import Ending
from labrys.control.run.steps.journal import Journal
from labrys.control.scenario.scenario import Scenario
from labrys.control.store.files import originals
from labrys.control.store.files.log_files import read_log_files
from labrys.control.store.files.long_logs import logs_with_progress
from labrys.control.store.files.roles import read_roles
from labrys.control.store.files.statuses import read_statuses
from labrys.control.store.run_directory import RunDirectory
from labrys.control.store.run_state import HISTORY

_STARTS_WITHIN_S: Final = 30.0
_MARGIN_S: Final = 1.5


class Judging:
    """The checks of one test, after its nodes are gone."""

    def __init__(
        self,
        scenario: Scenario,
        directory: RunDirectory,
        journal: Journal,
        *,
        started_at: datetime,
        give_up: Callable[[], bool] = bool,
        moves: int = Limits().moves,
    ) -> None:
        """Once `give_up` returns True, the checks have no time left."""
        self._scenario = scenario
        self._directory = directory
        self._journal = journal
        self._started_at = started_at
        self._give_up = give_up
        self._moves = moves
        self.logs = logs_with_progress(directory, journal.say)

    def confirmed(self, stuck: NotRecovered | None) -> NotRecovered | None:
        """Blame a crash in the first start only if the system starts without it."""
        if stuck is None or not stuck.is_first_start or stuck.doubts:
            return stuck
        self._journal.log_step("control run: the same start without a crash")
        with self._journal.step("set-up"):
            self._start_again()
            return None if self._give_up() else stuck
        return None

    def _start_again(self) -> None:
        """Start a new simulation with the same seed, and remove it. Raises if it does not start."""
        scenario = self._scenario
        with temporary_folder("control") as folder:
            directory = RunDirectory(folder)
            deployment = Deployment(scenario, directory, _ignore, _ignore, self._give_up, _ignore)
            with deployment.stage.entered():
                try:
                    deployment.start(_STARTS_WITHIN_S, scenario.access(_MARGIN_S))
                finally:
                    deployment.tear_down(lambda name: nullcontext(), wants_data=bool)

    def judge(
        self, ending: Ending, *, of_script: DataChecker | None = None
    ) -> tuple[dict[str, CheckResult], History | LongHistory]:
        """Return the results of all checkers, and the history with its real values.

        `of_script` judges the clients' history of a test with the fixture.
        """
        scenario, directory = self._scenario, self._directory
        unmasked = partial(originals.original, directory.path)
        faults = read_ledger(unmasked(directory.ledger))
        history: History | LongHistory
        if of_script is None:
            history = stored_history(unmasked(directory.path / HISTORY))
        else:
            history = directory.history_with_calls()
        checkers = judge.judge_run(
            scenario,
            history,
            of_script=of_script,
            roles=read_roles(directory.path),
            statuses=read_statuses(directory.path),
            say=self._journal.say,
            budget=self.limits(),
            recorded=Recorded(cut_short=ending.cut_short, standstills=ending.standstills),
            faults=faults,
            logs=self.logs,
            end_states=ending.end_states,
            started_at=self._started_at,
            not_recovered=ending.not_recovered,
            losses=read_losses(directory.ledger),
            preloaded=ending.preloaded,
            service_logs=directory.service_logs(),
            log_files=read_log_files(directory.path),
        )
        return checkers, history

    def limits(self) -> Limits:
        """Return a new budget for a check."""
        spec = self._scenario.spec
        limits = judge.limits(spec.check_timeout, spec.check_memory, self._moves)
        return msgspec.structs.replace(
            limits, clock=lambda: math.inf if self._give_up() else time.monotonic()
        )


def _ignore(*_: object) -> None:
    pass
