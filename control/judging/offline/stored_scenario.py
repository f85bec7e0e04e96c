"""The scenario of a stored run, without the checks that need a fact that it lacks."""

from functools import cached_property
from typing import Any

import msgspec

from labrys.checkers.checker import Checker
from labrys.checkers.responses.checker import Responses
from labrys.checkers.responses.transfers import Transfers
from labrys.checkers.responses.wrong_types import WrongTypes
from labrys.checkers.run.errors import UnhandledErrors
from labrys.checkers.run.facts.after_heal import Declared
from labrys.control.migrations.missing import Missing
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results
from labrys.workloads.workload import Workload


def stored_scenario(spec: Spec, results: Results) -> Scenario:
    """Return the scenario by which to check a stored run with these results again."""
    return _Incomplete(spec, results) if results.missing else Scenario(spec)


class _Incomplete(Scenario):
    def __init__(self, spec: Spec, results: Results) -> None:
        super().__init__(spec)
        self._missing = results.missing
        self._error_codes = tuple(results.data_of(UnhandledErrors.name).get("kinds", ()))

    @cached_property
    def tolerates_stale_reads(self) -> bool:
        return Missing.STALE_READS not in self._missing and super().tolerates_stale_reads

    @cached_property
    def declared(self) -> Declared:
        declared = super().declared
        if Missing.FOLLOWERS in self._missing:
            declared = declared._replace(followers_refuse=True)
        if Missing.FOLLOWER_ERRORS in self._missing:
            declared = declared._replace(errors_identify_followers=False)
        if Missing.MEANING_OF_ERRORS in self._missing:
            harmless = {*declared.harmless_errors, *self._error_codes}
            declared = declared._replace(
                harmless_errors=harmless, requires_readable_responses=False
            )
        return declared

    @cached_property
    def workload(self) -> Workload[Any]:
        workload = super().workload
        left_out: tuple[type, ...] = ()
        if Missing.MEANING_OF_ERRORS in self._missing:
            left_out += (Responses, WrongTypes)
        # `labrys check --level` sets that option.
        if Missing.BALANCES in self._missing and "level" not in self.spec.workload_options:
            left_out += (Transfers,)

        def also_checked(options: Any) -> list[Checker]:
            checkers = workload.also_checked(options)
            return [each for each in checkers if not isinstance(each, left_out)]

        return msgspec.structs.replace(workload, also_checked=also_checked)
