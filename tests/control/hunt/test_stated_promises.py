"""A hunt leaves out what the file of a system does not promise, unless a flag asks for it."""

from pathlib import Path

import pytest
from tests.control.hunt.test_small_seeds import seeds
from tests.whole_runs import labrys

from labrys.control.errors import UsageError
from labrys.control.hunt.search.stated_promises import lines
from labrys.control.hunt.strategies.subject import Subject, wanted_kinds
from labrys.control.hunt.swarm import vary
from labrys.control.hunt.workers.shared_set_ups import with_shared_set_up
from labrys.control.scenario.resolve import resolve

pytestmark = pytest.mark.usefixtures("assumed_kernel")

SOURCE = """
from labrys.system import ProcessSystem, Role

class _Base(ProcessSystem):
    offers = frozenset({{"get", "put", "cas", "append"}})
    def command(self, node): return ["db"]
    def data_dir(self, node): return self.home(node) + "/data"
    def client(self, node, access): pass

class _Cache(_Base):
    survives_faults = ["pause", "power"]

class Db(_Base):
    {members}
"""
FAULT = """
from labrys.system import Fault

class Own(Fault):
    def apply(self, node): {body}
"""
HELPERS = """
def erase(db, node): db.run(node, "rm data")

class Shell:
    def __init__(self, owner): self.owner = owner
    def wipe(self, node): self.owner.run(node, "rm data")
"""
MARKED = """
from labrys.system import Workload, invariant, operation

class Lists:
    @operation
    def add(self, key): pass
    @invariant
    def is_short(self, key): assert len(key) < 9

LISTS = Workload.of(Lists, {stated})
"""
OWN_DEFAULTS = """
from msgspec.structs import replace
from labrys.workloads.builtin import register

class Options(register.RegisterOptions, frozen=True):
    ops_per_key: int = 10
    threads_per_key: int = 5

SMALL = replace(register.REGISTER, name="small", options=Options)
"""
NUMBERS = [*range(30), *range(300, 330)]


def system_with(folder: Path, members: str) -> str:
    (folder / "db.py").write_text(SOURCE.format(members=members))
    return str(folder / "db.py")


def kinds_of(**fields):
    return {kind for spec in seeds(NUMBERS, seed=1, **fields) for kind in spec.fault_kinds}


@pytest.mark.parametrize("nodes", [1, 3])
def test_only_faults_that_it_survives_are_drawn(nodes, tmp_path):
    system = system_with(tmp_path, "survives_faults = ['kill', 'pause']")
    assert kinds_of(system=system, nodes=nodes) == {"kill", "pause", "restart", "age", "fragment"}
    assert kinds_of(system=system, nodes=nodes, faults=["power"]) == {"power"}


@pytest.mark.integration
def test_a_role_is_spared_its_own_faults_without_changing_those_of_the_others(tmp_path):
    members = "survives_faults = ['kill', 'pause']; cache = Role(system=_Cache); app = Role()"
    system = system_with(tmp_path, members)
    assert kinds_of(system=system) == {"kill", "pause", "restart", "age", "fragment"}
    subject = Subject(resolve({"env": "sim", "system": system}), ())
    assert (subject.spared("kill"), subject.spared("pause")) == ({"cache"}, set())


def test_stale_reads_leave_the_workloads_that_can_be_eventual(tmp_path):
    system = system_with(tmp_path, "allows_stale_reads = True")

    def drawn(**fields):
        specs = seeds(NUMBERS, system=system, **fields)
        return {(each.workload, each.workload_options.get("level")) for each in specs}

    assert drawn() == {("read-write", "eventual"), ("set", "eventual")}
    strict = drawn(workload_options={"level": "linearizable"})
    assert {level for _, level in strict} == {"linearizable"}


@pytest.mark.integration(needs="simulator")
def test_the_first_lines_say_what_is_left_out(tmp_path):
    example = Path(__file__).parents[1] / "sim/events"
    (tmp_path / "notes.py").write_text((example / "notes.py").read_text())
    stated = "only_nodes = 1\n    survives_faults = ['pause']\n    allows_stale_reads = True"
    system = tmp_path / "system.py"
    system.write_text((example / "notes_system.py").read_text().replace("only_nodes = 1", stated))
    done = labrys(
        *("hunt", "--system", str(system), "--seeds", "1", "--seed", "1", "--jobs", "1"),
        *("--runs-dir", str(tmp_path / "runs")),
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "do not check for stale reads" in done.stdout
    assert "left out the faults kill, " in done.stdout
    assert lines(resolve({"system": str(system)}), chooses_faults=False)[1:] == []


def test_a_hunt_says_that_it_cannot_cut_the_power_without_a_data_dir(tmp_path):
    with_data = resolve({"env": "sim", "system": system_with(tmp_path, "pass")})
    assert lines(with_data, chooses_faults=True) == []
    bare = tmp_path / "bare.py"
    bare.write_text(SOURCE.format(members="pass").replace("def data_dir", "def _folder"))
    spec = resolve({"env": "sim", "system": str(bare)})
    assert lines(spec, chooses_faults=True) == ["power failures are not tested: Db has no data_dir"]
    assert lines(spec, chooses_faults=False) == []
    listed = tmp_path / "listed.py"
    listed.write_text(bare.read_text() + "    survives_faults = ['kill', 'power']\n")
    said = lines(resolve({"env": "sim", "system": str(listed)}), chooses_faults=True)
    assert "power failures are not tested: Db has no data_dir" in said


@pytest.mark.parametrize(
    ("members", "message"),
    [
        ("survives_faults = 'kill'", "db.py:14: Db: survives_faults must be a list"),
        ("survives_faults = ['kil']", "Db: survives_faults: unknown fault 'kil'"),
        ("survives_faults = ['partition']; only_nodes = 1", "no fault that a hunt can inject"),
    ],
)
def test_a_mistake_is_named(members, message, tmp_path):
    fields = {"env": "sim", "system": system_with(tmp_path, members)}
    with pytest.raises(UsageError, match=message):
        lines(resolve(fields), chooses_faults=True)


def test_a_member_of_the_same_name_is_refused(tmp_path):
    system = system_with(tmp_path, "def survives_faults(self): return True")
    with pytest.raises(UsageError, match="survives_faults must be a list of fault kinds"):
        kinds_of(system=system)


def test_every_kind_that_survives_faults_leaves_out_is_named(tmp_path):
    members = "survives_faults = ['kill']" + FAULT.format(body="pass")
    (line,) = lines(
        resolve({"env": "sim", "system": system_with(tmp_path, members)}), chooses_faults=True
    )
    assert {"answers", "silence", "own", "power"} <= {*line.replace(",", "").split()}
    assert "restart," not in line  # Whatever survives a kill also gets graceful restarts.


@pytest.mark.parametrize(
    ("members", "body", "is_injected"),
    [
        ("pass", "self.system.kill(node)", True),
        ("pass", "self.system.run(node, 'rm data')", False),
        ("def empty(self, node): self.upload(node, {})", "self.system.empty(node)", False),
        ("pass", "import_only_here.erase(self.system, node)", False),
        ("pass", "db, n = self.system, 1; db.pid(node)", False),
        (
            "pass",
            "self.db.run(node, 'x')\n    @property\n    def db(self): return self.system",
            False,
        ),
        ("pass", "partial(import_only_here.erase, self.system)(node)", False),
        ("pass", "import_only_here.Shell(self.system).wipe(node)", False),
        ("cache = Role(system=_Base); app = Role()", "self.system.cache.run(node, 'x')", False),
        ("pass", "self.system.client(node, None).run(node, 'compact')", True),
        ("pass", "asyncio.run(client.upload(client.status().pid))", True),
        ("pass", "self.run(node)\n    def run(self, node): self.system.kill(node)", True),
        ("pass", "import_only_here.erase(client, self.system.nodes[0])", True),
        ("def empty(self, node): self.upload(node, {})", "client.empty(node)", True),
        ("survives_faults = ['kill', 'own']", "self.system.run(node, 'rm cache')", True),
    ],
)
def test_a_fault_that_runs_commands_must_be_named(members, body, is_injected, tmp_path):
    (tmp_path / "import_only_here.py").write_text(HELPERS)
    members += FAULT.format(body=body) + "\nimport import_only_here"
    spec = resolve({"env": "sim", "system": system_with(tmp_path, members)})
    assert ("own" in wanted_kinds(spec)) is is_injected
    assert any("--faults own" in each for each in lines(spec, chooses_faults=True)) != is_injected


@pytest.mark.parametrize(
    ("used", "setup_seed"),
    [("random.seed(1)", 1), ("self.seed", None), ("vars(self)['seed']", None)],
)
@pytest.mark.integration(needs="native")
def test_a_system_that_reads_its_seed_shares_no_set_up(used, setup_seed, tmp_path):
    system = system_with(tmp_path, f"def draw(self): return {used}" + MARKED.format(stated=""))
    spec = resolve({"env": "sim", "system": system, "workload": "lists", "seed": 3})
    assert with_shared_set_up(spec).setup_seed == setup_seed


@pytest.mark.parametrize(
    ("stated", "options", "grows"),
    [
        ("", {}, True),
        ("ops_per_key=20", {}, False),
        ("grow_to=0", {}, False),
        ("", {"ops_per_key": 10}, False),
    ],
)
def test_no_object_grows_if_a_size_is_stated(stated, options, grows, tmp_path):
    system = system_with(tmp_path, "only_nodes = 1" + MARKED.format(stated=stated))
    given = {"env": "sim", "system": system, "workload": "lists", "workload_options": options}
    drawn = (vary(resolve(given), seed, given) for seed in range(1, 11))
    assert any(spec.workload_options.get("grow_to") for spec in drawn) is grows


def test_the_defaults_of_a_users_workload_are_not_varied(tmp_path):
    system = system_with(tmp_path, "pass" + OWN_DEFAULTS)
    given = {"env": "sim", "system": system, "workload": "small"}
    for seed in range(1, 4):
        drawn = vary(resolve(given), seed, given)
        assert drawn.workload_options.keys().isdisjoint({"ops_per_key", "threads_per_key"})
        assert drawn.concurrency % 5 == 0


@pytest.mark.parametrize(
    ("members", "is_injected"),
    [
        ("pass", False),
        ("survives_faults = ['kill']", False),
        ("survives_faults = ['kill', 'own']", True),
        ("survives_faults = ['kill', 'own']; image = 'db'", False),
    ],
)
def test_real_nodes_get_the_own_faults_that_the_system_lists(members, is_injected, tmp_path):
    members += "; only_nodes = 1" + FAULT.format(body="self.system.run(node, 'true')")
    given = {"env": "docker", "system": system_with(tmp_path, members)}
    faults = vary(resolve(given), 1, given).faults
    assert ("own" in faults) is is_injected


@pytest.mark.parametrize(
    ("env", "is_injected"), [("sim", True), ("netns", True), ("docker", False)]
)
def test_an_unlisted_fault_is_injected_where_its_code_gets_the_private_view(
    env, is_injected, tmp_path
):
    system = system_with(tmp_path, "only_nodes = 1" + FAULT.format(body="pass"))
    spec = resolve({"env": env, "system": system})
    assert ("own" in wanted_kinds(spec)) is is_injected
    said = lines(spec, chooses_faults=True)
    assert any("--faults own" in line for line in said) is not is_injected
