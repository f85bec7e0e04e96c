"""Most seeds of a simulated hunt play moves."""

import pytest
from tests.control.hunt.test_small_seeds import seeds

from labrys.control.hunt.swarm import vary
from labrys.control.spec.spec import resolve


def test_three_seeds_in_four_play_moves_and_the_others_have_a_steady_load():
    drawn = seeds(range(12))
    assert [spec.moves is not None for spec in drawn] == [True, True, True, False] * 3
    assert [spec.nodes for spec in drawn[:3]] == [3, 3, 5]
    assert all(spec.fault_rounds and spec.pivots in (None, "snapshots") for spec in drawn[3::4])


def test_nodes_whose_steps_cannot_be_seen_mostly_keep_their_rounds():
    fields = {"system": "maelstrom", "system_options": {"bin": "/bin/cat"}}
    fields |= {"env": "sim", "workload": "maelstrom-lin-kv", "seed": 0}
    drawn = [vary(resolve(fields), seed, fields) for seed in range(8)]
    assert [spec.moves is not None for spec in drawn] == [False, False, False, True] * 2


def test_later_seeds_add_another_kind_of_fault():
    kinds = {kind for spec in seeds(range(28)) if spec.moves for kind in spec.fault_kinds}
    assert kinds > {"partition", "pause", "kill", "power"}


@pytest.mark.parametrize(
    "given",
    [
        {"env": "netns"},
        {"rate": 30},
        {"time_limit": 5},
        {"fault_rounds": 5},
        {"fault_rounds": 5, "pivots": "logs", "faults": ["partition", "kill"]},
        {"progress_within": 5},
        {"faults": ["delay"]},
        {"faults": []},
        {"faults": {"partition": {"shapes": ["bridge"]}}},
    ],
    ids=str,
)
def test_no_seed_plays_moves_against_what_was_given(given):
    assert all(spec.moves is None for spec in seeds(range(4), **given))


def test_moves_keep_the_given_faults_nodes_and_clients():
    (spec,) = seeds([0], faults=["pause", "kill"], nodes=5, concurrency=7)
    assert spec.moves
    assert (spec.fault_kinds, spec.nodes, spec.concurrency) == (("pause", "kill"), 5, 7)


def test_a_given_number_of_moves_holds_for_every_seed():
    assert {spec.moves for spec in seeds(range(5), moves=9)} == {9}


def test_raftkv_plays_moves_only_without_its_invariants_and_keeps_its_aims():
    assert not any(spec.moves for spec in seeds(range(4), system="raftkv"))
    *moving, aimed = seeds(range(4), system="raftkv", no_invariants=True)
    assert all(spec.moves for spec in moving)
    assert (aimed.moves, aimed.fault_rounds) == (None, None)


def test_the_moves_of_a_single_server_only_crash_it():
    (spec,) = seeds([0], nodes=1)
    assert spec.moves
    assert {*spec.fault_kinds} == {"kill", "power"}
