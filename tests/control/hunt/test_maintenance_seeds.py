"""Which seeds of a hunt wait for maintenance."""

import pytest
from tests.control.hunt.test_small_seeds import MYDB, seeds
from tests.control.hunt.test_strategies import CARDS, JOURNAL, SERVICES

from labrys.control.hunt.swarm import vary
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.timing import is_under_load

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("assumed_kernel")]

WALLET = str(SERVICES / "wallet.py")
SERVER = {"system": JOURNAL, "workload": "read-write"}


def under_load(count: int, **fields):
    first = resolve({"env": "sim", "seed": 1, **fields})
    drawn = enumerate(vary(first, first.seed + place, fields) for place in range(count))
    return {place: spec for place, spec in drawn if is_under_load(spec)}


@pytest.mark.parametrize("first", [1, 1001])
def test_a_single_server_gets_them_soon_and_their_faults_and_places_take_turns(first):
    drawn = under_load(50, seed=first, **SERVER)
    assert min(drawn) <= 11
    kinds = [spec.fault_kinds for spec in drawn.values()]
    assert kinds[:5] == [("kill", "disk"), ("power",), ("kill",), ("power",), ("disk", "kill")]
    faults = [each for spec in drawn.values() for each in spec.faults.items()]
    assert len({(kind, its["prefer"]) for kind, its in faults if kind != "disk"}) >= 5


def test_clusters_get_them_seldom_and_each_lap_continues_with_the_next_fault():
    drawn = under_load(200, system=MYDB)
    assert 3 <= len(drawn) <= 6
    assert [spec.fault_kinds[0] for spec in drawn.values()][:3] == ["kill", "power", "kill"]
    assert {spec.workload for spec in seeds(drawn)} <= {"read-write", "register"}


def test_with_roles_they_crash_those_with_data():
    spec, *_ = under_load(25, system=WALLET).values()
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
    drawn = under_load(7, faults={"power": {"unsynced": ["holes"]}}, concurrency=2, **SERVER)
    assert {(*s.faults["power"]["unsynced"], s.concurrency) for s in drawn.values()} == {
        ("holes", 2)
    }
