"""The scenario of a stored run, with the meaning that it had in the release that stored it.

A stricter check may rely on a promise that an earlier release never asked a system to make or to
disclaim. Such a check is left out, so that the stored run of a correct system keeps its verdict.
"""

from functools import cached_property
from typing import Any, Final

import msgspec

from labrys.checkers.checker import Checker
from labrys.checkers.responses.checker import Responses
from labrys.checkers.responses.transfers import Transfers
from labrys.checkers.responses.wrong_types import WrongTypes
from labrys.checkers.run import evidence
from labrys.checkers.run.errors import UnhandledErrors
from labrys.checkers.run.exercise import Exercise
from labrys.checkers.run.facts.after_heal import Declared
from labrys.control.spec.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.control.store.results import Results
from labrys.workloads.workload import Workload

_RELEASES_BEFORE_0_3: Final = (None, "0.2.0")
"""The first release did not record its version."""
_CHECKERS_OF_FD9EE7B2: Final = {Exercise.name, Responses.name, Transfers.name}


def stored_scenario(spec: Spec, results: Results) -> Scenario:
    """Return the scenario by which to check a stored run with these results again."""
    if results.verdict is None or results.release not in (*_RELEASES_BEFORE_0_3, "0.3.0"):
        return Scenario(spec)
    if results.release not in _RELEASES_BEFORE_0_3:
        return _Before04(spec)
    if _is_of_fd9ee7b2(results):
        return _OfFd9ee7b2(spec)
    return _BeforeFd9ee7b2(spec, results)


def _is_of_fd9ee7b2(results: Results) -> bool:
    """Whether the results show any of its checks. It has the version number of its predecessor."""
    data = {name: result.data for name, result in results.checkers.items()}
    return (
        not _CHECKERS_OF_FD9EE7B2.isdisjoint(data)
        or "writes" in data.get(evidence.NAME, {})
        or "unchecked" in data.get(UnhandledErrors.name, {})
    )


class _Before04(Scenario):
    """Only a hunt heeded `allows_stale_reads`, and it wrote the level into the spec."""

    @cached_property
    def tolerates_stale_reads(self) -> bool:
        return False


class _OfFd9ee7b2(_Before04):
    """Only a declaration could excuse a follower that never served."""

    @cached_property
    def declared(self) -> Declared:
        return super().declared._replace(errors_identify_followers=False)


class _BeforeFd9ee7b2(_Before04):
    """Errors and refusals made no claim about the data, and a bank only had to keep its total."""

    def __init__(self, spec: Spec, results: Results) -> None:
        super().__init__(spec)
        errors = results.checkers.get(UnhandledErrors.name)
        self._error_codes = () if errors is None else tuple(errors.data.get("kinds", ()))

    @cached_property
    def declared(self) -> Declared:
        declared = super().declared
        harmless = {*declared.harmless_errors, *self._error_codes}
        return declared._replace(harmless_errors=harmless, requires_readable_responses=False)

    @cached_property
    def workload(self) -> Workload[Any]:
        workload = super().workload
        left_out: tuple[type, ...] = (Responses, WrongTypes)
        if "level" not in self.spec.workload_options:  # `labrys check --level` sets it
            left_out += (Transfers,)

        def also_checked(options: Any) -> list[Checker]:
            checkers = workload.also_checked(options)
            return [each for each in checkers if not isinstance(each, left_out)]

        return msgspec.structs.replace(workload, also_checked=also_checked)
