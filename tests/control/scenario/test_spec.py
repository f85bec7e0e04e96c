"""The spec: what is accepted, what is refused and with which words."""

import random
import shlex
from pathlib import Path
from typing import Any

import msgspec
import pytest

from labrys.checkers.fault_kinds import ALL
from labrys.control.cli.spec_options import spec_fields
from labrys.control.cli.test import test as command_of_test
from labrys.control.errors import UsageError
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.plans import read_operations
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.spec.faults_notation import parse_faults_notation
from labrys.control.spec.spec import Spec, stream
from labrys.control.spec.writing import to_yaml
from labrys.workloads.planned_operation import PlannedOperation


def refused(fields: dict[str, Any]) -> str:
    with pytest.raises(UsageError) as caught:
        resolve(fields)
    assert caught.value.exit_code == 2
    return str(caught.value)


def test_defaults_make_a_whole_test() -> None:
    spec = resolve({})
    assert spec.workload == "register"
    assert spec.nodes == 5
    assert spec.name == "register"
    assert spec.seed is not None


def test_a_spec_file_may_have_the_short_form_of_faults(tmp_path: Path) -> None:
    path = tmp_path / "test.yaml"
    path.write_text("faults: kill:all+leader,partition\n")
    assert read_spec(path) == {"faults": {"kill": {"targets": ["all", "leader"]}, "partition": {}}}
    path.write_text("nodes: 3\nfaults: kil:all\n")
    with pytest.raises(UsageError, match=r"test\.yaml:2: faults: .*'kil'.*kill"):
        read_spec(path)


@pytest.mark.parametrize(
    ("short", "right"),
    [
        ("disk:full+leader", "{disk: {modes: [full], targets: [leader]}}"),
        ("clock:jump,kill:all", "{clock: {modes: [jump]}, kill: {targets: [all]}}"),
        ("membership:leader+minority", "{membership: {modes: [leader], targets: [minority]}}"),
    ],
)
def test_a_word_of_another_option_is_refused_with_the_right_notation(
    short: str, right: str
) -> None:
    with pytest.raises(UsageError) as caught:
        parse_faults_notation(short, "--faults")
    assert str(caught.value).endswith(f"; write '{right}'")
    assert parse_faults_notation(right, "--faults")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_spec_file_may_have_a_byte_order_mark(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "test.yaml"
    path.write_bytes(b"nodes: 3\r\nfaults: kill\r\n".decode().encode(encoding))
    assert read_spec(path)["nodes"] == 3


def test_resolved_spec_survives_its_yaml_file(tmp_path: Path) -> None:
    spec = resolve({"faults": ["partition", "kill"], "time_limit": 30, "seed": 8817})
    path = tmp_path / "test.yaml"
    path.write_text(to_yaml(spec))
    assert resolve(read_spec(path)) == spec


def test_same_seed_and_component_give_the_same_stream_and_others_do_not() -> None:
    assert stream(7, "nemesis").random() == stream(7, "nemesis").random()
    assert stream(7, "nemesis").random() != stream(7, "interpreter").random()
    assert stream(7, "nemesis").random() != stream(8, "nemesis").random()


def test_rerun_command_names_what_differs_from_the_defaults() -> None:
    spec = resolve({"faults": ["kill"], "seed": 7, "bug": "lose-tail", "time_limit": 12.5})
    assert rerun_command(spec) == (
        "labrys test --bug lose-tail --faults kill --time-limit 12.5 --seed 7"
    )


@pytest.mark.parametrize(
    "fields",
    [
        {"time_limit": 100.12345},
        {"rate": 1234567.5, "op_timeout": 0.1 + 0.2},
        {"rate": 1e7, "fault_interval": 1e-3},
    ],
)
def test_rerun_command_keeps_numbers_exactly(fields: dict[str, float]) -> None:
    words = shlex.split(rerun_command(resolve({**fields, "seed": 1})))
    for name, value in fields.items():
        assert float(words[words.index(f"--{name.replace('_', '-')}") + 1]) == value


def test_rerun_command_carries_options_through_the_shell() -> None:
    spec = resolve({"workload_options": {"values": "small"}, "seed": 1})
    assert "--option values=small" in rerun_command(spec)


def any_value(rng: random.Random, depth: int = 0) -> Any:
    """A value as a user may write it in YAML, more often than not one that is hard to quote."""
    signs = "ab1 0:-#,[]{}'\"\n\r\t\\&*!|>%@=~._\u2028\x85é😀"
    count = rng.choice([0, 1, 3, 6, 120])
    return rng.choice(
        [
            lambda: "".join(rng.choices(signs, k=count)),
            lambda: rng.choice(["yes", "null", "12:30", "0100", "1e3", ".5", None, True, 10**20]),
            lambda: rng.uniform(-1, 1) * 10.0 ** rng.randrange(-20, 20),
            lambda: [any_value(rng, depth + 1) for _ in range(min(count, 6 - 2 * depth))],
            lambda: {str(rng.random()): any_value(rng, depth + 1) for _ in range(2 - depth)},
        ]
    )()


@pytest.mark.parametrize("seed", range(50))
def test_rerun_command_runs_the_same_test(seed: int) -> None:
    rng = random.Random(seed)
    spec = Spec(
        workload_options={"values": any_value(rng)},
        system_options={"flags": any_value(rng), "more": any_value(rng)},
        fault_plan=[PlannedFault(at_s=1, hold_s=2, kind="kill", options={"x": any_value(rng)})],
        operations=[PlannedOperation(at_s=0.5, worker=1, f="write", value=any_value(rng))],
        seed=seed,
    )
    command = rerun_command(spec)
    assert len(command.splitlines()) == 1
    given = command_of_test.make_context("test", shlex.split(command)[2:]).params
    for other in ("leave_cluster", "to_the_end", "as_json", "hosts", "changes", "count"):
        del given[other]
    assert given.pop("compose") == ()
    assert msgspec.convert(spec_fields(**given), Spec) == spec


@pytest.mark.parametrize(
    ("faults", "flag"),
    [
        ({"partition": {"shapes": ["halves", "bridge"]}}, "--faults partition:halves+bridge"),
        ({"kill": {"targets": ["all"]}, "pause": {}}, "--faults kill:all,pause"),
        ({"kill": {"targets": [["n1", "n2"]]}}, "--faults '{kill: {targets: [[n1, n2]]}}'"),
        ({"kill": {"hold_s": 1.5}}, "--faults '{kill: {hold_s: 1.5}}'"),
        ({"leadership": {"interval_s": 0.2}}, "--faults '{leadership: {interval_s: 0.2}}'"),
    ],
)
def test_rerun_command_tells_faults_as_short_as_can_be(faults: Any, flag: str) -> None:
    assert flag in rerun_command(resolve({"faults": faults, "seed": 1}))


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"workload": "registr"}, ["--workload: unknown", "did you mean 'register'"]),
        ({"env": "dokcer"}, ["--env: unknown", "did you mean 'docker'"]),
        ({"faults": ["partion"]}, ["--faults: unknown", "did you mean 'partition'"]),
        ({"bug": "stale-raed"}, ["--bug: unknown", "did you mean 'stale-read'"]),
        ({"system": "raft"}, ["--system", "raftkv"]),
        ({"nodes": 4}, ["--nodes 4", "use 3 or 5"]),
        ({"nodes": 0}, ["--nodes 0", "at least 1"]),
        ({"nodes": 301}, ["--nodes 301", "at most 253"]),
        ({"faults": ["kill", "pause", "kill"]}, ["--faults", "'kill' is listed twice"]),
        ({"nodes": 1, "faults": ["partition"]}, ["--nodes 1", "partition", "at least 3"]),
        ({"nodes": 1, "faults": ["kill", "flap"]}, ["--nodes 1: flap needs at least 3 nodes"]),
        ({"rate": 0}, ["--rate 0", "above 0"]),
        ({"rate": float("nan")}, ["--rate nan", "above 0"]),
        ({"time_limit": -1}, ["--time-limit -1", "above 0"]),
        ({"time_limit": float("inf")}, ["--time-limit inf"]),
        ({"concurrency": 0}, ["--concurrency 0", "at least 1"]),
        ({"concurrency": 10**9}, ["--concurrency 1000000000", "at most 10000"]),
        ({"time_limit": 1e300}, ["--time-limit 1e+300", "at most 1e+09"]),
        ({"rate": 1e-320}, ["--rate", "above 0"]),
        ({"seed": -3}, ["--seed -3"]),
        ({"name": "../escape"}, ["name '../escape'"]),
        ({"workload_options": {"valeus": "small"}}, ["valeus"]),
        ({"faults": {"partition": {"shape": ["halves"]}}}, ["shape"]),
        ({"operations": [{"at_s": 1, "worker": 10, "f": "read"}]}, ["operation 1", "worker 10"]),
    ],
)
def test_what_cannot_be_run_is_refused_with_the_mend(
    fields: dict[str, Any], words: list[str]
) -> None:
    message = refused(fields)
    for word in words:
        assert word in message


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("workload: register\nnoeds: 5\n", [":2:", "unknown key 'noeds'", "did you mean 'nodes'"]),
        ("workload: register\nnodes: five\n", [":2: nodes: must be a whole number"]),
        ("faults: [partition\n", ["not YAML"]),
        ("nodes: 3\nrate: 9\nnodes: 5\n", [":3:", "duplicate key 'nodes'"]),
        ("faults:\n  kill: {targets: [one]}\n  kill: {}\n", [":3:", "duplicate key 'kill'"]),
        ("just words\n", ["mapping"]),
    ],
)
def test_broken_spec_file_is_refused_with_its_line(
    tmp_path: Path, text: str, words: list[str]
) -> None:
    path = tmp_path / "spec.yaml"
    path.write_text(text)
    with pytest.raises(UsageError) as caught:
        resolve(read_spec(path))
    for word in [str(path), *words]:
        assert word in str(caught.value)


def test_spec_file_may_use_anchors_and_merged_mappings(tmp_path: Path) -> None:
    path = tmp_path / "spec.yaml"
    path.write_text(
        "faults:\n  kill: &calm {hold_s: 1, interval_s: 4}\n  pause: {<<: *calm, hold_s: 2}\n"
    )
    assert read_spec(path)["faults"]["pause"] == {"hold_s": 2, "interval_s": 4}


def test_missing_spec_file_is_refused(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="cannot read the spec"):
        read_spec(tmp_path / "absent.yaml")


def test_node_names_count_from_one() -> None:
    assert Spec(nodes=3).node_names == ("n1", "n2", "n3")


def test_system_options_are_part_of_the_rerun_command() -> None:
    spec = resolve({"system_options": {"snapshot-entries": 100}, "seed": 7})
    assert rerun_command(spec) == "labrys test --system-option snapshot-entries=100 --seed 7"


@pytest.mark.parametrize(
    ("options", "told"),
    [
        ({"snapshot-entrys": 100}, "did you mean 'snapshot-entries'"),
        ({"snapshot-entries": 0}, "whole number above 0"),
        ({"snapshot-entries": True}, "whole number above 0"),
        ({"heartbeat-ms": "x"}, "whole number above 0"),
    ],
)
def test_bad_system_options_are_refused(options: dict[str, object], told: str) -> None:
    with pytest.raises(UsageError, match=told):
        resolve({"system_options": options})


def test_all_faults_have_a_short_name() -> None:
    spec = resolve({"faults": ["all"], "seed": 1})
    assert spec.fault_kinds == tuple(ALL)
    assert spec.name == "register-all"
    assert rerun_command(spec) == "labrys test --faults all --seed 1"


OPERATIONS = [
    {"at_s": 0.00001, "worker": 1, "f": "write", "key": "k0", "value": 3},
    {"at_s": 1.5, "worker": 0, "f": "read", "key": "k0"},
]


@pytest.mark.parametrize("operations", [OPERATIONS, [], OPERATIONS * 20])
def test_a_list_of_operations_survives_its_yaml_file(
    operations: list[dict[str, Any]], tmp_path: Path
) -> None:
    spec = resolve({"operations": operations, "seed": 1})
    path = tmp_path / "test.yaml"
    path.write_text(to_yaml(spec))
    assert resolve(read_spec(path)) == spec
    assert spec != resolve({"seed": 1})  # nothing to do is not the same as nothing said


def test_a_list_of_operations_is_read_again_from_the_rerun_command(tmp_path: Path) -> None:
    spec = resolve({"operations": OPERATIONS, "seed": 1})
    words = shlex.split(rerun_command(spec))
    given = read_operations(words[words.index("--operations") + 1], tmp_path)
    assert resolve({"operations": given, "seed": 1}) == spec
    spec = resolve({"operations": OPERATIONS * 20, "seed": 1})
    assert rerun_command(spec, "runs/x/test.yaml") == "labrys test runs/x/test.yaml"


@pytest.mark.parametrize(
    ("given", "told"),
    [
        ("[{at_s: 1, worker: 0}]", "--operations: operation 1: f is missing"),
        ("[{at_s: 1", "--operations, line 1: not YAML"),
        ("nowhere", "--operations nowhere: neither a file nor a run"),
    ],
)
def test_a_list_of_operations_that_is_none_is_refused(
    given: str, told: str, tmp_path: Path
) -> None:
    with pytest.raises(UsageError) as caught:
        read_operations(given, tmp_path)
    assert told in str(caught.value)


def test_containers_of_a_cluster_are_the_nodes(tmp_path: Path) -> None:
    system = tmp_path / "db.py"
    system.write_text(
        "from labrys.control.systems.process_system import ProcessSystem\n"
        "class Db(ProcessSystem):\n"
        "    offers = {'get', 'put', 'cas'}\n"
        "    def client(self, node, access): return None\n"
    )
    fields = {"system": str(system), "attach": True, "services": ["db1", "db2"], "seed": 1}
    spec = resolve(fields)
    assert (spec.env, spec.nodes) == ("attached", 2)
    assert rerun_command(spec).startswith("labrys test --services db1,db2 --attach --system ")
    assert resolve({**fields, "attach": False, "compose": "c.yaml"}).env == "containers"
    assert "leave out --env" in refused({**fields, "env": "netns"})
    assert "2 containers for 3 nodes" in refused({**fields, "nodes": 3})
    assert "name the service of each node" in refused({**fields, "services": []})
    assert "no cluster was specified" in refused({**fields, "attach": False})
    assert "listed twice" in refused({**fields, "services": ["db1", "db1"]})
    assert "has no method command" in refused({"system": str(system)})


def test_a_system_with_an_image_runs_in_containers(tmp_path: Path) -> None:
    system = tmp_path / "db.py"
    system.write_text(
        "from labrys.control.systems.process_system import ProcessSystem\n"
        "class Db(ProcessSystem):\n"
        "    image = 'db:1'\n"
        "    offers = {'get', 'put', 'cas'}\n"
        "    def client(self, node, access): return None\n"
    )
    assert resolve({"system": str(system)}).env == "docker"
    assert "runs from an image" in refused({"system": str(system), "faults": ["freeze"]})
    assert "db runs from an image" in refused({"system": str(system), "env": "netns"})
    assert "needs --compose FILE" in refused({"env": "containers"})


def test_a_system_that_runs_in_one_environment_gets_it() -> None:
    assert resolve({"system": "patroni"}).env == "netns"
    assert "patroni runs only in netns; use" in refused({"system": "patroni", "env": "docker"})


def test_without_a_workload_a_system_gets_one_that_it_supports(tmp_path: Path) -> None:
    path = tmp_path / "db.py"
    path.write_text(
        "from labrys.control.systems.process_system import ProcessSystem\n"
        "class Db(ProcessSystem):\n"
        "    offers = {'get', 'put'}\n"
        "    def command(self, node): return ['true']\n"
        "    def client(self, node, access): ...\n"
    )
    assert resolve({"system": str(path)}).workload == "read-write"
    assert "needs cas" in refused({"system": str(path), "workload": "register"})


def test_rerun_command_names_files_as_they_are_typed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    near = Spec(system=str(tmp_path / "sub/db.py:Db"), workload=str(tmp_path / "load.py"))
    assert rerun_command(near) == "labrys test --system ./sub/db.py:Db --workload ./load.py"
    assert rerun_command(Spec(compose=str(tmp_path / "c.yaml"))) == "labrys test --compose ./c.yaml"
    assert rerun_command(Spec(system="/else/db.py")) == "labrys test --system /else/db.py"
