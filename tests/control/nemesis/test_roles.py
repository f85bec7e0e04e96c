"""Faults take roles and names of nodes."""

from unittest.mock import create_autospec

import pytest
from tests.control.nemesis.nemesis_fakes import FIVE, FakeEnvironment, FakeSystem

from labrys.control.base.node_names import NOT_FOR_ROLES
from labrys.control.errors import UsageError
from labrys.control.judging.rules.in_force import Applied
from labrys.control.nemesis.faults.partition import SHAPES
from labrys.control.nemesis.nemesis import build_packages
from labrys.control.nemesis.network.net import Mute, Net
from labrys.control.nemesis.targets.nodes import ALL_TARGETS
from labrys.control.nemesis.timing.fault_plan import play
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.report.labels import plan_text
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.faults_notation import faults_notation, parse_faults_notation
from labrys.control.systems.registry import find_system

DB, APP = ("db1", "db2", "db3"), ("app1", "app2")
NODES = (*DB, "cache", *APP)


def fault_of(text, nodes=NODES, leading=("db2",)):
    env, system = FakeEnvironment(nodes), FakeSystem()
    env.network = create_autospec(Net, instance=True)
    env.network.is_remote = False
    system.leading, system.serving = leading, "app"
    system.endpoint = lambda node: (node, 5432 if node in DB else 80)
    (fault,) = build_packages(parse_faults_notation(text, "--faults"), env, system)
    return fault


def settled(text, turns=60, **more):
    fault = fault_of(text, **more)
    return [fault.settle(fault.plan(turn, "seed")) for turn in range(turns)]


def hit(text, **more):
    return {",".join(planned.targets) for planned in settled(text, **more)}


@pytest.mark.parametrize("kind", ["pause", "delay", "reset"])
@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("db", {"db1,db2,db3"}),
        ("cache+app2", {"cache", "app2"}),
        ("app.one", {*APP}),
        ("db.majority", {"db1,db2", "db1,db3", "db2,db3"}),
        ("db.leader", {"db2"}),
        ("leader", {"db2"}),
        ("minority", {*DB}),
        ("db.minority-without-leader", {"db1", "db3"}),
        ("minority-without-leader", {"db1", "db3"}),
        ("all", {",".join(NODES)}),
    ],
)
def test_words_hit_their_nodes(kind, words, expected):
    assert hit(f"{kind}:{words}") == expected


def test_list_is_hit_together():
    assert hit("{pause: {targets: [[app, db1]]}}") == {"db1,app1,app2"}
    assert hit("{pause: {targets: [[app.one, db.leader]]}}") == {"db2,app1", "db2,app2"}


def test_node_is_a_target_without_roles():
    assert hit("pause:n2", nodes=FIVE) == {"n2"}


def test_roles_take_turns_and_only_all_mixes_them():
    for start in (0, 3):
        roles = [planned.plan["role"] for planned in settled("pause:one")[start : start + 3]]
        assert sorted(roles) == ["app", "cache", "db"]
    for planned in settled("pause"):
        roles = {node.rstrip("123") for node in planned.targets}
        assert len(roles) == (3 if planned.plan["targets"] == "all" else 1)


def test_leader_of_a_role_without_one_is_not_that_of_another():
    for planned in settled("pause:app.leader"):
        assert planned.plan["no_leader"]
        assert {*planned.targets} < {*APP}


def cuts(words, **more):
    plans = (planned.plan for planned in settled(f"partition{words}", **more))
    return {plan_text(plan, more.get("nodes", NODES)).rpartition("  ")[2] for plan in plans}


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("app/db", {"app | db"}),
        ("app1/cache", {"app1 | cache"}),
        ("app.one/db.leader", {"app1 | db2", "app2 | db2"}),
        ("db.leader/db+db/leader", {"db1,db3 | db2"}),
        ("app/to/cache", {"cache drops app"}),
        ("app/to/db.leader", {"db2 drops app"}),
        ("leader/to/cache", {"cache drops db2"}),
        ("db", {"app1,app2,cache | db"}),
        ("db.leader+isolate-leader+db.isolate-leader", {"app1,app2,cache,db1,db3 | db2"}),
        ("halves", {"db1 | db2,db3", "app1 | app2"}),
    ],
)
def test_partition_cuts_its_sides(words, expected):
    assert cuts(f":{words}") == expected


def test_nodes_are_sides_without_roles():
    assert cuts(":n1/n3", nodes=FIVE) == {"n1 | n3"}


def test_default_partitions_cut_within_roles_and_between_them():
    plans = [planned.plan for planned in settled("partition", nodes=("db", *APP), leading=("db",))]
    assert {plan["shape"] for plan in plans} >= {"app/db", "app.one/db", "db/to/app", "app.one-way"}
    assert all(plan["grudge"] for plan in plans)


def test_shape_that_no_role_has_is_refused():
    with pytest.raises(UsageError, match=r"no role has enough nodes.*partition:app/db"):
        fault_of("partition:halves", nodes=("db", "app"))


def test_labels_have_the_words_of_the_user():
    told = {plan_text(planned.plan, NODES) for planned in settled("answers:db/app1+app.one")}
    assert told == {"db  towards app1", "app.one"}
    (planned,) = settled("answers:db/app", turns=1)
    in_force = Applied("answers", planned.targets, planned.plan, 0, 1, is_unseen=False)
    assert in_force.words(None) == "answers db to app1,app2"


@pytest.mark.parametrize(
    ("words", "rules"),
    [
        ("db.leader/app", {"db2": Mute(5432, frozenset(APP))}),
        ("db1/db", {"db1": Mute(5432, frozenset({"db2", "db3"}))}),
        ("db1", {"db1": Mute(5432, frozenset({"cache", *APP}))}),
        ("app", dict.fromkeys(APP, Mute(80))),
    ],
)
def test_answers_are_lost_towards_those_who_ask(words, rules):
    fault = fault_of(f"answers:{words}")
    fault.set_up()
    fault.apply(fault.settle(fault.plan(0, "seed")))
    assert dict(call.args for call in fault.env.network.impair.mock_calls) == rules


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("kill:dbs", "unknown target 'dbs'; did you mean 'db'. known: all, app, app1, app2, cache"),
        ("kill:web.one", "web.one: unknown role 'web'; known: app, cache, db"),
        ("kill:db.two", "db.two: unknown target 'two'"),
        ("kill:.one", "unknown target '.one'"),
        ("kill:app.minority", r"app.minority: a role with 2 node\(s\) has no minority"),
        ("disk:db", r"`targets`, not in `modes`; write '{disk: {targets: \[db\]}}'"),
        ("disk:app.one", r"`targets`, not in `modes`; write '{disk: {targets: \[app.one"),
        ("kill:app/db", "only the `partition` and `answers` faults accept"),
        ("{kill: {targets: [[db, web]]}}", "unknown node or role 'web'"),
        ("partition:web", "unknown partition shape 'web'; known: app, app1"),
        ("partition:app/web", "unknown node or role 'web'"),
        ("partition:app/db/cache", "a partition needs two sides"),
        ("partition:db.one/db.one", "would not cut any link"),
        ("partition:cache/cache.one", "would not cut any link"),
        ("partition:db.halve", "unknown shape or target 'halve'; did you mean 'halves'"),
        ("partition:web.halves", "unknown role 'web'"),
        ("partition:app.bridge", "too few for this partition shape"),
        ("partition:leader/db.leader", "only one of these targets may refer to the leader"),
        ("answers:db/web", "unknown node or role 'web'"),
        ("answers:db/", "unknown node or role ''"),
        ("answers:db/db", "as in db/app"),
        ("answers:one/app", "one: name the role too, as in db.one"),
        ("answers:app/db.leader", "only the first side .the server."),
    ],
)
def test_wrong_word_is_refused(text, message):
    with pytest.raises(UsageError, match=message):
        fault_of(text)


@pytest.mark.parametrize("word", ["n", "n.one", "n6"])
def test_nodes_without_roles_have_none(word):
    with pytest.raises(UsageError, match="unknown"):
        fault_of(f"kill:{word}", nodes=FIVE)


def test_no_role_is_called_like_a_target_or_a_shape():
    assert {word for word in (*ALL_TARGETS, *SHAPES) if word.isidentifier()} < NOT_FOR_ROLES


def test_short_form_comes_back():
    text = "kill:db+app.one,answers:db/app"
    assert faults_notation(parse_faults_notation(text, "--faults")) == text


def _play(kind, plan):
    play([PlannedFault(at_s=0, hold_s=1, kind=kind, plan=plan)], [fault_of(kind)], "seed")


@pytest.mark.parametrize(
    "text",
    [
        "pause:db+app1+db.leader+minority-with-leader",
        "delay:db.minority-without-leader",
        "{pause: {targets: [[app, leader]]}}",
        "answers:leader/app",
        "partition:app/db+app/to/db.leader+db.halves+db.minority-with-leader/app",
    ],
)
def test_plan_of_a_history_can_be_played(text):
    fault = fault_of(text)
    for turn in range(9):
        _play(fault.kind, fault.plan(turn, "seed"))


def test_plan_with_unknown_names_is_refused():
    with pytest.raises(UsageError, match="unknown nodes app3, web; this test has db1"):
        _play("answers", {"targets": "named", "nodes": ["web"], "towards": ["app3"]})
    with pytest.raises(UsageError, match="unknown role 'web'"):
        _play("pause", {"targets": "leader", "role": "web", "fallback": "db1"})


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    path = tmp_path_factory.mktemp("roles") / "shop.py"
    path.write_text("""
from labrys.system import ProcessSystem, Role

class Db(ProcessSystem):
    def command(self, node): return ["db"]
    def data_dir(self, node): return "data"
    def leaders(self): return ()

class Shop(ProcessSystem):
    db = Role(Db, count=3)
    app = Role(count=3)
    offers = {"get", "put", "cas"}
    def command(self, node): return ["app"]
    def client(self, node, access): return node
""")
    return str(path)


@pytest.mark.parametrize("kind", ["pause", "partition"])
def test_without_a_leader_another_node_of_its_role_is_hit(shop, kind):
    env = FakeEnvironment(resolve({"system": shop}).node_names)
    (fault,) = build_packages([kind], env, find_system(shop)(env))
    plans = [fault.settle(fault.plan(turn, "seed")).plan for turn in range(90)]
    assert {plan["nodes"][0] for plan in plans if plan.get("no_leader")} == {*DB}


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"faults": {"kill": {"targets": ["app.leader"]}}}, "cannot find the leader of app"),
        ({"faults": {"partition": {"shapes": ["db/app.leader"]}}}, "cannot find the leader of app"),
        (
            {"faults": ["kill"], "fault_rounds": 3, "pivots": "logs"},
            "cannot be used with several roles",
        ),
        ({"faults": {"corrupt": {"targets": ["app"]}}}, "corrupt acts on the role db"),
        (
            {"fault_plan": [{"at_s": 0, "hold_s": 1, "kind": "kill", "plan": {"nodes": ["db7"]}}]},
            "unknown nodes db7",
        ),
    ],
)
def test_what_the_roles_do_not_have_is_refused_before_the_start(shop, fields, message):
    right = parse_faults_notation("kill:db.leader,partition:db.leader/app,corrupt", "--faults")
    resolve({"system": shop, "faults": right})
    with pytest.raises(UsageError, match=message):
        resolve({"system": shop, **fields})
