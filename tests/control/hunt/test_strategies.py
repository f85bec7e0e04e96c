"""The table of strategies: what each system gets, and that every given option is respected."""

from functools import partial
from pathlib import Path

import msgspec
import pytest
from tests.control.hunt.test_small_seeds import MYDB, seeds
from tests.control.sim.interactions.test_interactions import MAIL

from labrys.control.errors import UsageError
from labrys.control.hunt import command
from labrys.control.hunt.strategies import subject, table
from labrys.control.hunt.swarm import strategy_and_test, vary
from labrys.control.hunt.trial import Trial
from labrys.control.scenario.resolve import resolve

pytestmark = pytest.mark.usefixtures("assumed_kernel")

SERVICES = Path(__file__).parents[2] / "promises" / "services"
CARDS = str(SERVICES / "cards.py")
JOURNAL = str(Path(__file__).parents[1] / "sim/maintenance/journal_system.py")
EPISODES = Path(__file__).parents[1] / "sim/episodes"
EVERYWHERE = {"episodes", "rounds", "steady"}
WITH_DISK = {"maintenance"}


def strategies(count, first=1, **fields):
    """Return the name and the test of each seed."""
    fields = {"env": "sim", "seed": first, **fields}
    spec = resolve(fields)
    return [strategy_and_test(spec, seed, fields) for seed in range(first, first + count)]


@pytest.mark.parametrize(
    ("fields", "expected", "within"),
    [
        ({"system": CARDS}, EVERYWHERE, 22),
        ({"system": JOURNAL}, EVERYWHERE | WITH_DISK | {"crashes"}, 31),
        ({"system": MAIL}, EVERYWHERE | WITH_DISK, 30),
        ({"system": MYDB}, EVERYWHERE | WITH_DISK | {"moves", "pairs"}, 60),
        ({"system": MAIL, "roles": {"store": 3}}, EVERYWHERE | WITH_DISK | {"moves", "pairs"}, 65),
        ({"system": "raftkv"}, {"steady"}, 1),
    ],
)
def test_a_system_soon_gets_every_strategy_whose_needs_it_meets(fields, expected, within):
    spec = resolve({"env": "sim", **fields})
    for first, limit in ((1, within), (701, within), (58, 2 * within)):
        reached = table.seeds_until_each(subject.Subject(spec, fields), first)
        assert reached.keys() == expected
        assert max(reached.values()) <= limit


@pytest.mark.parametrize(
    "fields",
    [{"system": CARDS}, {"system": JOURNAL}, {"system": MAIL}, {"system": MYDB}],
    ids=range(4),
)
def test_a_lap_has_every_kind_of_fault_in_seeds_with_few_kinds(fields):
    drawn = strategies(100, **fields)
    allowed = subject.Subject(resolve({"env": "sim", **fields}), ()).kinds()
    assert {kind for _, spec in drawn for kind in spec.fault_kinds} == {*allowed}
    for spec in (spec for name, spec in drawn if name == "episodes"):
        assert len(spec.fault_kinds) <= 5
        assert spec.fault_rounds == sum(its.get("weight", 1) for its in spec.faults.values())


@pytest.mark.parametrize("roles", [{}, {"store": 3}])
def test_an_application_begins_with_resets_kills_and_races(roles):
    resets, kills, races = [spec for _, spec in strategies(3, system=MAIL, roles=roles)]
    assert {*resets.fault_kinds} == {"reset", "answers", "pause", "partition"}
    cuts = {"reset": {"optional": True}, "answers": {"optional": True}}
    assert kills.faults == {"kill": {"weight": 2 * len(kills.roles)}, **cuts}
    assert [bool(spec.stall_every) for spec in (resets, kills, races)] == [False, False, True]


def test_a_busy_worker_is_stopped_early():
    *_, (_, spec) = strategies(4, system=str(EPISODES / "working.py"))
    assert spec.faults["restart"]["targets"] == ["worker.one", "worker"]


def test_the_second_seed_of_a_cluster_interrupts_its_commands(tmp_path):
    system = tmp_path / "cluster.py"
    system.write_text((EPISODES / "compacting.py").read_text().replace("nodes = 1", "nodes = 3"))
    (first, _), (_, second) = strategies(2, system=str(system), workload="append")
    assert (first, second.fault_timing) == ("moves", "application")
    assert {*second.fault_kinds} == {"compact", "kill"}


@pytest.mark.parametrize("fields", [{}, {"system": MYDB}, {"system": MYDB, "nodes": 2}])
def test_the_first_seed_of_a_real_cluster_has_a_partition(fields):
    for first in range(1, 1001, 100):
        ((_, spec),) = strategies(1, first, env="netns", **fields)
        assert "partition" in spec.fault_kinds


@pytest.mark.parametrize(
    ("fields", "is_cut"), [({}, True), ({"faults": ["answers"]}, False), ({"env": "netns"}, False)]
)
def test_responses_are_cut_only_where_connections_may_break(fields, is_cut):
    ((_, spec),) = strategies(1, system=MAIL, **fields)
    assert ("cut" in spec.faults["answers"].get("modes", ())) == is_cut


@pytest.mark.parametrize(
    ("fields", "is_crashed"),
    [
        ({"system": CARDS}, True),
        ({"system": MAIL}, True),
        ({"system": CARDS, "faults": {"kill": {"hold_s": 1}}}, False),
        ({"system": MYDB}, False),
        ({"system": "redis", "nodes": 1}, False),
    ],
)
def test_only_the_first_start_of_a_single_program_of_the_user_is_crashed(fields, is_crashed):
    kills = [
        spec.faults.get("kill") or {}
        for name, spec in strategies(12, **fields)
        if name == "episodes"
    ]
    assert not kills[0].get("first_start")
    assert any(each.get("first_start") for each in kills) == is_crashed


def test_only_the_kinds_that_a_hunt_chooses_itself_may_go_without_an_effect():
    ((_, chosen),) = strategies(1, system=MAIL)
    ((_, named),) = strategies(1, system=MAIL, faults=["reset", "kill"])
    assert chosen.faults["reset"]["optional"]
    assert "optional" not in chosen.faults["pause"] | named.faults["reset"]


def test_an_object_grows_further_in_a_later_seed():
    sizes = [spec.workload_options.get("grow_to") for _, spec in strategies(20, system=CARDS)]
    page, batch = filter(None, sizes)
    assert 100 < page < 2000 < batch


@pytest.mark.parametrize("system", [CARDS, MYDB])
def test_the_test_of_a_seed_does_not_depend_on_the_first_seed_of_the_hunt(system):
    assert seeds(range(1, 6), system=system, seed=1) == seeds(range(5), system=system, seed=2)


def test_an_application_gets_episodes_before_the_files_of_its_dependency_are_tested():
    assert {name for name, _ in strategies(8, system=MAIL)} == {"episodes"}


def test_the_disk_errors_of_a_store_come_early_and_with_large_values():
    (spec,) = [each for each in seeds(range(6), system=JOURNAL, seed=1) if "disk" in each.faults]
    assert spec.workload_options["values"] == "large"


def test_a_hunt_without_a_seed_begins_with_a_lap():
    assert {table.lap_and_place(table.random_lap_start())[1] for _ in range(5)} == {0}


def test_no_seed_needs_a_disk_or_a_peer_that_the_system_lacks():
    for _, spec in strategies(30, system=CARDS):
        assert not {"power", "disk", "partition"} & {*spec.fault_kinds}
        assert spec.workload_options.keys() <= {"grow_to"}


GIVEN = [
    {"faults": []},
    {"faults": ["pause"]},
    {"faults": ["clock", "restart"]},
    {"faults": {"kill": {"hold_s": 3}}, "rate": 7, "time_limit": 9},
    {"nodes": 1, "workload_options": {"threads_per_key": 10}},
    {"concurrency": 1},
    {"fault_interval": 2},
    {"fault_timing": "application"},
    {"fault_timing": "cluster"},
    {"fault_rounds": 3},
    {"faults_at_once": 1},
    {"follow_leader": False, "op_timeout": 0.5},
    {"stall_every": 0, "preempt_every": 0},
    {"progress_within": 5},
    {"moves": 9},
    {"fault_plan": [{"at_s": 1.0, "hold_s": 1.0, "kind": "kill"}]},
]


@pytest.mark.parametrize("given", GIVEN, ids=str)
@pytest.mark.parametrize("system", [JOURNAL, MYDB], ids=["server", "cluster"])
def test_every_given_option_is_respected(system, given):
    fields = {"env": "sim", "seed": 1, "system": system, "workload": "read-write", **given}
    base = resolve(fields)
    reached = table.seeds_until_each(subject.Subject(base, fields), 1)
    for seed in reached.values():
        spec = vary(base, seed, fields)
        for name in given.keys() - {"faults", "workload_options"}:
            assert getattr(spec, name) == getattr(base, name), f"{name} in seed {seed}"
        assert spec.workload_options.items() >= base.workload_options.items()
        assert bool(spec.fault_kinds) == (given.get("faults") != [])
        assert "faults" not in given or {*spec.fault_kinds} <= {*given["faults"]}
        if isinstance(given.get("faults"), dict):
            assert spec.faults == given["faults"]


def test_options_that_no_test_fits_are_an_error():
    fields = {"env": "sim", "system": MYDB, "seed": 1, "fault_timing": "application"}
    spec = msgspec.structs.replace(resolve(fields), fault_quiet=1)
    with pytest.raises(UsageError, match=r"no test of a hunt fits .* --no-swarm"):
        vary(spec, 1, {*fields, "fault_quiet"})


@pytest.mark.parametrize(("given", "has_faults"), [({}, True), ({"faults": []}, False)])
def test_a_hunt_on_real_nodes_chooses_faults_unless_it_is_told_not_to(
    given, has_faults, monkeypatch
):
    monkeypatch.setattr(command, "without_impossible", lambda spec, say: spec)
    monkeypatch.setattr(command, "with_possible", lambda spec, say: spec)
    monkeypatch.setattr(command, "possible", lambda kinds, *_: (kinds, {}))
    fields = {"env": "netns", "system": CARDS, "seed": 1, **given}
    trial = Trial(resolve(fields), partial(vary, asked_for=fields))
    kinds = command._with_faults_of("netns", trial, print).fault_kinds
    assert ({"kill", "answers", "restart"} <= {*kinds}) if has_faults else not kinds


@pytest.mark.parametrize(
    ("fields", "loads"),
    [
        ({}, [(110_000, "max")]),
        ({"system": MYDB, "faults": ["delay"]}, [(110_000, "max")]),
        ({"preload": 7}, [(7, "max")]),
        ({"preload": 0}, [(0, "max")]),
        ({"rate": 50}, []),
        ({"env": "sim"}, []),
        ({"system": CARDS}, []),
        ({"system": f"{Path(__file__).parents[1]}/run/preload/snapshots.py:Store"}, []),
    ],
)
def test_a_real_store_that_keeps_its_data_gets_a_full_seed(fields, loads):
    full = [spec for name, spec in strategies(15, **{"env": "netns", **fields}) if name == "full"]
    assert {(spec.preload, spec.rate) for spec in full} == {*loads}
    assert not any(spec.system_options for spec in full)


@pytest.mark.integration(needs="native")
def test_a_single_server_is_paused_until_its_clients_leave_while_its_threads_race():
    drawn = [spec for _, spec in strategies(20, system=MYDB, nodes=1, op_timeout=4)]
    (spec,) = [each for each in drawn if "hold_s" in each.faults.get("pause", ())]
    assert spec.faults["pause"]["hold_s"] > 4
    assert spec.stall_every


@pytest.mark.parametrize(
    ("fields", "is_held"),
    [
        ({"progress_within": 20}, True),
        ({"progress_within": 20, "nodes": 5, "env": "netns"}, True),
        ({"progress_within": 20, "faults": ["kill"]}, False),
        ({"progress_within": 20, "time_limit": 10}, False),
        ({}, False),
    ],
)
def test_a_promise_of_progress_meets_a_leader_with_one_link_for_long_enough(fields, is_held):
    held = [test for name, test in strategies(30, system=MYDB, **fields) if name == "holds"]
    assert bool(held) == is_held
    for test in held:
        fault = test.fault_plan[0]
        assert (test.nodes, fault.options["shapes"]) == (5, ["leader-one-link"])
        assert 1.25 * 20 < fault.hold_s < test.time_limit - fault.at_s
