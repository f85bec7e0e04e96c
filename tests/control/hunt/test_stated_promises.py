"""A hunt leaves out what the file of a system does not promise, unless a flag asks for it."""

from pathlib import Path

import pytest
from tests.control.hunt.test_small_seeds import seeds
from tests.whole_runs import labrys

from labrys.control.errors import UsageError
from labrys.control.hunt._search.stated_promises import lines
from labrys.control.hunt._strategies.subject import Subject
from labrys.control.spec.spec import resolve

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


def test_a_member_of_the_same_name_stays_the_users_own(tmp_path):
    system = system_with(tmp_path, "def survives_faults(self): return True")
    assert {"kill", "power", "partition"} <= kinds_of(system=system)
