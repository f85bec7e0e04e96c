"""Which seeds of a hunt wait for maintenance."""

from pathlib import Path

import pytest
from tests.control.hunt.test_application_seeds import CARDS, WALLET
from tests.control.hunt.test_small_seeds import MYDB, seeds

from labrys.control.hunt.swarm import vary
from labrys.control.spec._scenario.timing import is_under_load
from labrys.control.spec.spec import resolve

pytestmark = pytest.mark.integration

JOURNAL = str(Path(__file__).parents[1] / "sim/maintenance/journal_system.py")
SERVER = {"system": JOURNAL, "workload": "read-write"}


def under_load(count: int, **fields):
    first = resolve({"env": "sim", "seed": 1, **fields})
    drawn = enumerate(vary(first, first.seed + place, fields) for place in range(count))
    return {place: spec for place, spec in drawn if is_under_load(spec)}


@pytest.mark.parametrize("first", [1, 1000])
def test_a_single_server_gets_them_early_and_their_faults_and_places_take_turns(first):
    drawn = under_load(24, seed=first, **SERVER)
    assert [*drawn] == [2, 6, 10, 14, 18, 22]
    faults = [(kind, its["prefer"]) for spec in drawn.values() for kind, its in spec.faults.items()]
    assert [kind for kind, _ in faults] == ["kill", "power"] * 3
    assert len({*faults}) == 6


def test_applications_get_them_later_and_clusters_seldom():
    assert [*under_load(20, system=JOURNAL, workload="cells")] == [8, 17]
    assert [*under_load(80, system=MYDB)] == [29, 74]
    assert [spec.workload for spec in seeds([29, 74])] == ["read-write"] * 2


def test_with_roles_they_crash_those_with_data():
    (spec,) = under_load(9, system=WALLET).values()
    assert spec.faults["kill"]["targets"] == [["db", "redis"]]


@pytest.mark.parametrize(
    "given",
    [
        {"system": CARDS},
        {"system": "raftkv", "nodes": 1},
        {**SERVER, "env": "netns"},
        {**SERVER, "time_limit": 5},
        {**SERVER, "rate": 5},
        {**SERVER, "faults": []},
        {**SERVER, "faults": ["pause"]},
        {**SERVER, "faults": {"kill": {"at": ["ack"]}}},
    ],
)
def test_there_are_none_without_files_to_watch_or_against_a_flag(given):
    assert not under_load(10, **given)


def test_the_options_of_the_user_stay():
    drawn = under_load(7, faults={"power": {"unsynced": ["keep"]}}, concurrency=2, **SERVER)
    assert [(s.faults["power"]["unsynced"], s.concurrency) for s in drawn.values()] == [
        (["keep"], 2)
    ] * 2
