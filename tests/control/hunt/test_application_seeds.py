"""The seeds of a hunt for an application."""

from pathlib import Path

import pytest
from tests.control.hunt.test_small_seeds import seeds

from labrys.control.sim._native import requirements

pytestmark = pytest.mark.integration

SERVICES = Path(__file__).parents[2] / "promises" / "services"
CARDS, WALLET = str(SERVICES / "cards.py"), str(SERVICES / "wallet.py")


def test_the_usual_faults_come_first_whatever_the_first_seed():
    for first in (1, 1000):
        drawn = seeds(range(4), system=CARDS, seed=first)
        assert [each.fault_kinds for each in drawn] == [
            (kind,) for kind in ("pause", "kill", "answers", "pause")
        ]
        assert {each.fault_timing for each in drawn} == {"application"}
        assert bool(drawn[3].preempt_every) == (requirements.obstacle() is None)


def test_no_seed_needs_a_disk_or_a_peer_or_changes_the_options_of_a_promise():
    drawn = seeds(range(200, 240), system=CARDS)
    assert {each.fault_timing for each in drawn if not each.moves} >= {"application"}
    assert any(each.moves for each in seeds(range(203, 300, 4), system=CARDS))
    for spec in drawn:
        assert not {"power", "disk", "partition"} & {*spec.fault_kinds}
        assert spec.workload_options == {}


def test_roles_are_also_cut_off_from_each_other():
    assert ("partition",) in [each.fault_kinds for each in seeds(range(7), system=WALLET)]


def test_disk_errors_are_followed_by_kills_early_if_both_are_possible():
    errors = {"disk": {"modes": ["error", "full", "readonly"]}, "kill": {"targets": ["all"]}}
    assert errors in [each.faults for each in seeds(range(7), system=WALLET)]
    given = {"disk": {}, "kill": {"hold_s": 3}}
    drawn = seeds(range(3), system=WALLET, faults=given)
    assert errors | {"kill": given["kill"]} in [each.faults for each in drawn]
    assert {each.fault_kinds for each in seeds(range(3), system=WALLET, faults=["disk"])} == {
        ("disk",)
    }


def test_a_replicated_role_is_also_hunted_as_a_cluster():
    drawn = seeds(range(4), system=WALLET, roles={"redis": 3})
    assert [each.fault_timing for each in drawn] == ["application", None, "application", "cluster"]
    assert drawn[1].moves


def test_what_the_user_sets_stays():
    given = {"faults": {"kill": {"hold_s": 3}}, "rate": 7, "time_limit": 9}
    for spec in seeds(range(4), system=CARDS, **given):
        assert (spec.faults, spec.rate, spec.time_limit) == tuple(given.values())
        assert (spec.fault_timing, spec.fault_rounds) == ("application", None)
    for spec in seeds(range(2), system=CARDS, fault_interval=2):
        assert (spec.fault_timing, spec.fault_interval) == ("cluster", 2)
    assert not any(spec.faults for spec in seeds(range(200, 210), system=CARDS, faults=[]))
