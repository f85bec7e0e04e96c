"""Which facts the runs of each release lack, and what `labrys check` then leaves out."""

import pytest
from tests.released.stored import STORED
from tests.results import results_from

from labrys import __version__
from labrys.control.judging.offline.stored_scenario import stored_scenario
from labrys.control.migrations.missing import Missing
from labrys.control.scenario.resolve import resolve
from labrys.control.store.run_directory import RunDirectory

EARLIEST = {Missing.STALE_READS, Missing.FOLLOWERS, Missing.MEANING_OF_ERRORS, Missing.BALANCES}


@pytest.mark.parametrize(
    ("release", "missing"),
    [
        *((release, EARLIEST) for release in ("2209df6", "ff7de3a", "f6de06e1")),
        ("fd9ee7b2", {Missing.STALE_READS, Missing.FOLLOWER_ERRORS}),
        ("78785fe6", {Missing.STALE_READS}),
        ("4f200914", {Missing.STALE_READS}),
        ("d7d00be3", set()),
        ("d1758ee3", set()),
    ],
)
def test_a_run_lacks_what_its_release_never_asked_for(release, missing):
    run = RunDirectory(STORED / release / "results/from-spec/latest")
    assert run.stored_results().missing == missing


@pytest.mark.parametrize(
    ("content", "is_excused"),
    [
        ({"verdict": "valid", "release": "0.2.0"}, True),
        ({"verdict": "valid", "release": __version__}, False),
        ({}, False),  # It died before its results.
    ],
)
def test_followers_are_excused_only_if_they_could_not_be_declared(content, is_excused):
    scenario = stored_scenario(resolve({"env": "sim", "seed": 1}), results_from(content))
    assert scenario.declared.followers_refuse is is_excused
