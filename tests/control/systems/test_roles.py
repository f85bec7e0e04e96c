"""What a file with roles means, before anything runs. Whole runs are in tests/matrix."""

import json
import shlex
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import create_autospec

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.logs.marks import STARTED, End
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.control.environments.docker.containers import compose
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError, UsageError
from labrys.control.experiments.shrinking import smaller
from labrys.control.hunt.swarm import vary
from labrys.control.judging.judge import _called_for
from labrys.control.nemesis.nemesis import build_packages
from labrys.control.nemesis.network.net import Net
from labrys.control.run.deployment.supervision import Supervision
from labrys.control.run.final.patience import Patience
from labrys.control.run.final.recovery import Recovery
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import fetch_for, resolve
from labrys.control.scenario.roles import parse_roles
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.spec_file import read_spec
from labrys.control.scenario.timing import fault_options
from labrys.control.spec.writing import to_yaml
from labrys.control.systems.builtin.redis import Redis
from labrys.control.systems.registry import find_system

TIERS = str(Path(__file__).with_name("tiers") / "system.py")
DB = "db = Role(command=['db'], port=1)"


@pytest.fixture
def file_with(tmp_path):
    def write(*lines, before=""):
        body = "\n    ".join(lines)
        path = tmp_path / "shop.py"
        path.write_text(
            f"from labrys.system import *\n{before}\nclass Shop(ProcessSystem):\n    {body}\n"
            "    offers = {'get', 'put'}\n"
            "    def command(self, node): return ['app', node]\n"
            "    def client(self, node, access): return node\n"
        )
        return str(path)

    return write


def made(spec):
    env = SimpleNamespace(
        name="netns", nodes=spec.node_names, address=str.upper, home="/home/{}".format
    )
    return find_system(spec.system)(env, options=spec.system_options)


def test_nodes_are_named_after_their_roles_and_clients_go_to_the_last():
    spec = resolve({"system": TIERS})
    assert (spec.nodes, spec.node_names) == (3, ("database", "app1", "app2"))
    assert Scenario(spec).client_nodes == ("app1", "app2")


def test_another_role_can_serve(file_with):
    spec = resolve({"system": file_with("app = Role(serves=True)", DB)})
    assert Scenario(spec).client_nodes == ("app",)


def test_counts_can_be_changed_and_come_back_from_the_file_and_the_command(tmp_path):
    spec = resolve({"system": TIERS, "roles": parse_roles("app=3")})
    assert spec.node_names == ("database", "app1", "app2", "app3")
    (tmp_path / "test.yaml").write_text(to_yaml(spec))
    assert resolve(read_spec(tmp_path / "test.yaml")) == spec
    words = shlex.split(rerun_command(spec))
    assert (words[words.index("--roles") + 1], "--nodes" in words) == ("database=1,app=3", False)


def test_each_node_gets_the_command_port_and_peers_of_its_role(file_with):
    lines = "db = Role(command=lambda self, node: ['db', *self.db.nodes], port=1, count=2)"
    system = made(resolve({"system": file_with(lines, "app = Role(port=2)")}))
    shop = system.parts["app"]
    assert (shop.nodes, shop.db.nodes) == (("app",), ("db1", "db2"))
    for asked in (system, shop, shop.db):
        assert [asked.endpoint(node) for node in ("db2", "app")] == [("DB2", 1), ("APP", 2)]
        assert asked.start_command("db1") == ["db", "db1", "db2"]
        assert asked.start_command("app") == ["app", "app"]
    with pytest.raises(UsageError, match="db1, db2"):
        shop.address("db")


def test_a_role_without_a_port_is_healthy_while_it_runs(file_with):
    system = made(resolve({"system": file_with("worker = Role(command=['w'])", "app = Role()")}))
    for state in State:
        vars(system.parts["worker"])["state"] = lambda node, state=state: state
        assert (system.health("worker") is None) is (state is State.RUNNING)


def test_a_built_in_system_brings_its_nodes_options_environment_and_leaders(file_with):
    file = file_with("db = Role('patroni', options={'ttl': 30})", "app = Role()")
    spec = resolve({"system": file, "system_options": {"db.synchronous-mode": "yes"}})
    assert (spec.node_names, spec.env) == (("db1", "db2", "db3", "app"), "netns")
    system = made(spec)
    assert system.parts["db"].options == {"ttl": 30, "synchronous-mode": True, "checkpoint-s": 0}
    vars(system.parts["db"])["leaders"] = lambda: ("db2",)
    assert system.leaders() == ("db2",)


def test_faults_that_need_peers_stay_within_the_role_that_supports_them(file_with):
    file = file_with("db = Role('etcd')", "app = Role(count=2)")
    spec = resolve({"system": file, "faults": ["leadership", "kill"]})
    system = made(spec)
    leadership, kill = build_packages(fault_options(spec), system.env, system)
    assert (leadership.env.nodes, kill.env.nodes) == (("db1", "db2", "db3"), spec.node_names)
    with pytest.raises(UsageError, match="--roles db=2"):
        resolve({"system": file, "faults": ["leadership"], "roles": {"db": 1}})


def test_what_is_harmless_in_the_log_of_one_role_is_a_crash_in_another(file_with):
    before = "class Db(ProcessSystem):\n    harmless_logs = ['panic']\n    command = lambda s, n: 1"
    (logs,) = find_system(file_with("db = Role(Db)", "app = Role()", before=before)).checkers()

    def verdict(node):
        return logs.check(History([]), Evidence(logs={node: ["panic: no"]})).verdict

    assert (verdict("db"), verdict("app")) == (Verdict.VALID, Verdict.INVALID)


@pytest.mark.parametrize(("node", "needs_class"), [("worker", True), ("app", False)])
def test_a_hint_says_if_a_setting_belongs_in_the_class_of_a_role(file_with, node, needs_class):
    (logs,) = find_system(file_with("worker = Role(command=['x'])", "app = Role()")).checkers()
    result = logs.check(History([]), Evidence(logs={node: [STARTED, End(1, 3, 50).line()]}))
    assert ("in a class for the role" in result.hint) is needs_class


@pytest.mark.parametrize(("last", "verdict"), [("b", Verdict.VALID), ("c", Verdict.INVALID)])
def test_end_states_are_compared_within_a_role(last, verdict):
    hashes = {"db1": "a", "db2": "a", "app1": "b", "app2": last}
    states = {node: {"applied": 1, "state_hash": its} for node, its in hashes.items()}
    evidence = Evidence(end_states=states)
    found = [each.check(History([]), evidence).verdict for each in _called_for(evidence, [])[1:]]
    assert found == [Verdict.VALID, verdict]


@pytest.mark.integration
def test_a_hunt_keeps_the_nodes_and_loses_answers():
    spec = resolve({"system": TIERS, "env": "sim", "seed": 1})
    drawn = [vary(spec, seed, ("system", "env")) for seed in range(1, 16)]
    assert {(each.node_names, each.pivots) for each in drawn} == {(spec.node_names, None)}
    assert all(each.faults for each in drawn)
    assert any("answers" in each.faults for each in drawn)


@pytest.mark.integration
def test_a_hunt_does_not_aim_at_a_minority_that_no_role_has():
    spec = resolve({"system": TIERS, "env": "sim", "seed": 1, "faults": ["flap", "delay", "reset"]})
    drawn = [vary(spec, seed, ("system", "env", "faults")).faults for seed in range(1, 100)]
    assert ["minority"] not in [its.get("targets") for faults in drawn for its in faults.values()]


def test_shrinking_leaves_each_operation_at_its_node():
    operations = [{"at_s": 0.1, "worker": 7, "f": "read", "key": "k"}]
    spec = resolve({"system": TIERS, "operations": operations})
    small = smaller.on_nodes(spec, smaller.by_mention(spec))
    assert (small.node_names, small.operations[0].worker) == (spec.node_names, 1)


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        (["s3 = Role('redis')"], r"shop.py:4: Shop: role s3: use up to 30 lower-case letters"),
        (["port = Role('redis')"], r"role port: labrys uses this name"),
        (["minority = Role('redis')"], r"role minority: labrys uses this name"),
        (["db = Role('maelstrom')"], r"role db: its nodes do not use a network"),
        (["db = Role(port=1)"], r"role db: labrys does not know how to start"),
        (
            ["db = Role(command='db --fast', port=1)"],
            r"command must be a list of command-line arguments",
        ),
        (["db = Role('redis', count=0)"], r"count must be a whole number from 1"),
        (["db = Role('postgres', count=2)"], r"role db: 2 nodes: Postgres runs on 1"),
        (["db = Role('postgress')"], r"unknown system 'postgress'"),
        (["db = Role('postgres', options={'isolation': 'none'})"], r"unknown level 'none'"),
        (["db = Role(image='redis:7', port=1)"], r"all roles or none must run from an image"),
        (["db = cache = Role('redis')"], r"role cache: this role reuses the Role object of db"),
        (["a = Role(serves=True)", "b = Role(serves=True)"], r"only one role can serve"),
    ],
)
def test_a_mistake_in_the_roles_is_named(file_with, lines, said):
    with pytest.raises(UsageError, match=said):
        resolve({"system": file_with(*lines, "app = Role()")})


@pytest.mark.parametrize(
    ("fields", "said"),
    [
        ({"nodes": 5}, "--nodes 5: .* has roles; .* --roles database=1,app=2"),
        ({"roles": {"web": 2}}, "unknown role 'web'"),
        ({"roles": {"app": 0}}, "--roles app=0: must be from 1"),
        ({"system": "etcd", "roles": {"app": 2}}, "etcd has no roles"),
        ({"system_options": {"app.cache": True}}, "unknown system option"),
        (
            {"env": "ssh", "hosts": ["a", "b"]},
            "one entry for each of the nodes database, app1, app2",
        ),
        (
            {"attach": True, "services": ["app-1", "app-2", "database"]},
            "app-1 would be used for database",
        ),
        (
            {"attach": True, "services": ["shop-app-1", "shop-app-2", "shop-database-1"]},
            "shop-app-1 would be used for database",
        ),
    ],
)
def test_a_test_that_does_not_fit_the_roles_is_refused(fields, said):
    with pytest.raises(UsageError, match=said):
        resolve({"system": TIERS, **fields})


@pytest.mark.parametrize("text", ["app", "app=", "app=two", "app=1,app=2", "app=-1", ""])
def test_counts_in_another_notation_are_refused(text):
    with pytest.raises(UsageError, match="app=2,db=3"):
        parse_roles(text)


@pytest.mark.parametrize(
    ("app", "services", "containers"),
    [
        ("Role()", {"app": {"deploy": {"replicas": 2}}}, ["app:1", "app:2"]),
        ("Role(count=3)", {"app-10": {}, "app-9": {}, "apple": {}}, ["app-9", "app-10"]),
        ("Role(service=['b', 'a'])", {"a": {}, "b": {}}, ["b", "a"]),
    ],
)
def test_a_compose_file_gives_the_containers_of_the_roles(
    file_with, tmp_path, monkeypatch, app, services, containers
):
    monkeypatch.setattr(compose, "command", lambda: None)  # then the file is read as it is
    services = {name: {"image": "x", **its} for name, its in {**services, "db": {}}.items()}
    (file := tmp_path / "compose.yaml").write_text(json.dumps({"services": services}))
    fields = {"system": file_with("db = Role(port=1)", f"app = {app}"), "compose": str(file)}
    spec = resolve(fields)
    assert (spec.node_names, spec.services) == (("db", "app1", "app2"), ["db", *containers])
    with pytest.raises(UsageError, match=r"containers for this role in .* is 2;"):
        resolve({**fields, "roles": {"app": 4}})


def test_an_attribute_called_roles_is_none(file_with):
    assert resolve({"system": file_with("roles = {'n1': 'primary'}")}).node_names[0] == "n1"


def test_a_built_in_system_that_serves_keeps_its_client_and_options(tmp_path):
    (file := tmp_path / "shop.py").write_text(
        "from labrys.system import *\nclass Shop(ProcessSystem):\n"
        "    side = Role('etcd')\n    cache = Role('redis')\n    option_defaults = {'mine': 1}\n"
    )
    spec = resolve({"system": str(file), "system_options": {"min-replicas": 1}})
    assert (spec.workload, made(spec).parts["cache"].options["mine"]) == ("register", 1)


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        (["@db.once_healthy", "async def schema(self): pass"], "schema must be a plain method"),
        (["@db.once_healthy", "def schema(self, node): pass"], r"called as schema\(self\)"),
        (["@db.once_healthy", "@classmethod", "def schema(cls): pass"], "schema must be a method"),
        (["@Role().once_healthy", "def schema(self): pass"], "schema would never run"),
        (["w = Role(command=['w'])", "@w.once_listening", "def join(self): pass"], "has no port"),
    ],
)
def test_a_marked_method_that_could_not_run_is_refused(file_with, lines, said):
    with pytest.raises(UsageError, match=rf"shop.py:\d: Shop: .*{said}"):
        find_system(file_with(DB, *lines, "app = Role()"))


def faked(system, is_healthy=lambda role: True):
    """Return the list of what the roles are then asked for. Their processes are dead."""
    asked = []
    for role, part in system.parts.items():

        def wait(timeout_s, give_up, role=role):
            asked.append(f"await {role}")
            return is_healthy(role) and not give_up()

        vars(part).update(start=asked.append, await_healthy=wait, state=lambda node: State.DEAD)
    return asked


def test_a_method_runs_for_each_of_its_marks(file_with):
    marked = "@db.once_healthy", "@app.once_healthy", "def note(self): self.start('app')"
    system = made(resolve({"system": file_with(DB, "app = Role()", *marked)}))
    asked = faked(system)
    system.start_all()
    assert asked == ["db", "await db", "app", "app", "await app", "app"]


def test_an_interruption_ends_the_start_of_the_roles():
    system = made(resolve({"system": TIERS}))
    asked, system.give_up = faked(system), lambda: True
    vars(system)["_listens"] = lambda node: False
    system.start_all()
    assert asked == ["database", "await database"]


def test_after_the_heal_a_dead_role_is_started_when_the_one_before_is_healthy(file_with):
    system = made(resolve({"system": file_with(DB, "app = Role()")}))

    def is_healthy(role):
        if role not in asked:
            raise ClusterError("dead")
        return True

    asked = faked(system, is_healthy)
    stage = SimpleNamespace(system=system, is_real=False, clock_ns=int, sleep=None)
    supervisor = Supervision(stage, nemesis=None)
    patience = Patience(None, stage, supervisor, print, bool, print)
    assert Recovery(stage, supervisor, patience, bool).await_healthy(list, 1, 1)
    assert asked[:4] == ["await db", "db", "await db", "app"]


@pytest.mark.parametrize(
    ("node", "fault", "end", "lives", "verdict"),
    [
        ("app1", ("kill", "database"), End(2, 1, 50), 3, Verdict.VALID),
        ("app1", ("partition", "app1"), End(2, 1, 50), 3, Verdict.VALID),
        ("app1", ("kill", "app1"), End(2, 1, 50), 3, Verdict.INVALID),  # the database was there
        ("app1", ("kill", "database"), End(2, 1, 50), 2, Verdict.INVALID),  # also after the heal
        ("app1", ("kill", "database"), End(1, 1, 50), 3, Verdict.INVALID),  # it had been serving
        ("app1", ("kill", "database"), End(2, 1, 60_000), 3, Verdict.INVALID),
        ("app1", ("kill", "database"), End(2, 139, 50), 3, Verdict.INVALID),
        ("database", ("partition", "app1"), End(2, 1, 50), 3, Verdict.INVALID),
    ],
)
def test_an_application_may_refuse_to_start_without_its_database(node, fault, end, lives, verdict):
    log = [*[STARTED] * end.life, "no database", end.line(), *[STARTED] * (lives - end.life)]
    faults = [FaultEvent(1, FaultStage.PLANNED, 0, fault[0], fault[1:])]
    (logs,) = find_system(TIERS).checkers()
    result = logs.check(History([]), Evidence(logs={node: log}, faults=faults))
    assert result.verdict is verdict
    may_be_on_purpose = verdict is Verdict.INVALID and end.signal is None
    assert ("harmless_exit_logs" in (result.hint or "")) is may_be_on_purpose


def app_that_exits_at_6_s(away_s, *, is_dated=False, write_s=3, database=(STARTED,)):
    """Check an application that is started again at 6 s, exits at once, and is started at 21 s."""
    faults = []
    for number, (node, *times_s) in enumerate(
        [("app1", 5, 6), ("app1", 20, 21), ("database", *away_s)]
    ):
        planned_ns, undone_ns = (time_s * 10**9 for time_s in times_s)
        faults.append(FaultEvent(number, FaultStage.PLANNED, planned_ns, "kill", (node,)))
        faults.append(FaultEvent(number, FaultStage.UNDONE, undone_ns, "kill"))
    lines = [(0, STARTED), (6, STARTED), (6, End(2, 1, 50).line()), (21, STARTED)]
    log = [f"2026-01-01T00:00:{second:02}.000Z " * is_dated + text for second, text in lines]
    write = [
        Op(kind, 0, "write", value=1, time=write_s * 10**9) for kind in (OpType.INVOKE, OpType.OK)
    ]
    logs, zero = {"app1": log, "database": database}, datetime(2026, 1, 1, tzinfo=UTC)
    (checker,) = find_system(TIERS).checkers()
    return checker.check(History(write), Evidence(faults, logs=logs, started_at=zero)).verdict


@pytest.mark.parametrize("is_dated", [False, True])
@pytest.mark.parametrize(
    ("away_s", "write_s", "verdict"),
    [
        ((4, 8), 9, Verdict.VALID),
        ((1, 2), 30, Verdict.VALID),  # the database was still starting
        ((1, 2), 3, Verdict.INVALID),
        ((9, 10), 3, Verdict.INVALID),
        ((20, 21), 3, Verdict.INVALID),
    ],
)
def test_the_database_has_to_be_away_when_the_application_exits(away_s, write_s, verdict, is_dated):
    assert app_that_exits_at_6_s(away_s, is_dated=is_dated, write_s=write_s) is verdict


def test_a_database_that_has_ended_by_itself_is_away_until_its_next_start():
    database = [STARTED, End(1, 137, 4000, ("oom",)).line(), STARTED]
    assert app_that_exits_at_6_s((9, 10), database=database) is Verdict.VALID


def test_an_upgrade_changes_the_command_of_a_role(file_with):
    app = "app = Role(command=lambda self, node: ['app', self.options['version']])"
    file = file_with(DB, app, "option_defaults = {'version': '1'}")
    system = made(resolve({"system": file}))
    system.parts["app"].change_version("app", "2")
    assert system.start_command("app") == ["app", "2"]


def test_an_upgrade_goes_to_the_role_that_has_versions(file_with, monkeypatch):
    fetched = []
    monkeypatch.setattr(Redis, "fetch", lambda env, options: fetched.append(options["version"]))
    file = file_with("db = Role('redis')", "app = Role()")
    spec = resolve({"system": file, "env": "netns", "faults": {"upgrade": {"to": ["8"]}}})
    fetch_for(spec)
    system = made(spec)
    (upgrade,) = build_packages(fault_options(spec), system.env, system)
    assert (upgrade.env.nodes, fetched) == (("db1", "db2", "db3"), [None, "8"])


@pytest.mark.parametrize(
    ("kind", "target", "roles"),
    [
        ("answers", "worker/app", {"db", "app"}),
        ("disk", ["app.one"], {"db"}),
        ("power", "app", {"db"}),
    ],
)
def test_a_fault_spares_the_roles_in_which_it_can_hit_nothing(file_with, kind, target, roles):
    file = file_with("db = Role('redis')", "worker = Role(command=['w'])", "app = Role()")
    with pytest.raises(UsageError, match=r"worker has no client port|app has no method data_dir"):
        resolve({"system": file, "env": "sim", "faults": {kind: {"targets": [target]}}})
    spec = resolve({"system": file, "env": "sim", "faults": [kind]})
    system = made(spec)
    env = FakeEnvironment(spec.node_names)
    env.network = create_autospec(Net, instance=True, is_remote=False)
    (fault,) = build_packages(fault_options(spec), env, system)
    assert {fault.plan(turn, "seed").get("role") for turn in range(30)} - {None} == roles
