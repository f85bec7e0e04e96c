"""`labrys maelstrom`: which spec a command line means, and which are refused."""

import shlex
from pathlib import Path

import pytest

from labrys.control.cli.main import main
from labrys.control.experiments import single as command
from labrys.control.hunt.swarm import vary
from labrys.control.scenario.resolve import resolve

NODE = str(Path(__file__).with_name("node.py"))


@pytest.fixture
def labrys(tmp_path, monkeypatch, capsys):
    """Return how to call the command: it gives the exit code, the specs and what was printed."""
    monkeypatch.chdir(tmp_path)

    def call(line, codes=None):
        specs, left = [], [*(codes or ())]
        if codes is not None:
            monkeypatch.setattr(
                command, "run_and_print", lambda spec, *_, **__: specs.append(spec) or left.pop(0)
            )
        with pytest.raises(SystemExit) as ended:
            main(shlex.split(line.replace("NODE", NODE)))
        return ended.value.code, specs, "".join(capsys.readouterr())

    return call


def spec_of(labrys, flags):
    code, specs, said = labrys(f"maelstrom test --bin NODE {flags}", codes=[0])
    assert code == 0, said
    return specs[0]


def test_defaults(labrys):
    spec = spec_of(labrys, "")
    assert (spec.workload, spec.env, spec.fault_kinds) == ("maelstrom-lin-kv", "local", ())
    assert spec.node_names == ("n1", "n2", "n3", "n4", "n5")
    assert (spec.rate, spec.time_limit, spec.concurrency, spec.op_timeout) == (5, 60, 5, 1)
    assert spec_of(labrys, "--latency 250").op_timeout == 2.5
    assert spec_of(labrys, "-w echo").op_timeout == 5


def test_flags_of_both(labrys):
    spec = spec_of(
        labrys,
        "-w txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 "
        "--consistency-models read-committed --availability total --nemesis partition,kill "
        "--key-count 3 --max-txn-length 2 --max-writes-per-key 9 --latency 5 --log-stderr "
        "--latency-dist uniform --max-messages-per-op 30 --env sim --seed 7",
    )
    assert (spec.node_names, spec.concurrency, spec.availability) == (("n0", "n1"), 4, "total")
    assert (spec.fault_kinds, spec.fault_interval) == (("partition", "kill"), 10)
    assert (spec.env, spec.seed, spec.rate, spec.time_limit) == ("sim", 7, 1000, 20)
    assert spec.workload_options == {
        "level": "read-committed",
        "keys": 3,
        "micros": 2,
        "updates_per_key": 9,
    }
    assert spec.system_options == {
        "bin": NODE,
        "latency": 5,
        "latency-dist": "uniform",
        "max-messages-per-op": 30,
        "log-stderr": True,
    }


def test_other_words_go_to_the_program_and_its_files_are_found(labrys, tmp_path):
    (tmp_path / "my file").touch()
    spec = spec_of(labrys, "5 --rate 9 'my file' -- --rate \N{EN DASH}x")
    words = ["5", f"{tmp_path}/my file", "--rate", "\N{EN DASH}x"]
    assert (shlex.split(spec.system_options["args"]), spec.rate) == (words, 9)
    assert spec_of(labrys, "5").system_options["args"] == "5"


@pytest.mark.parametrize(
    ("flags", "names"),
    [("--nodes n1", "n1"), ("--nodes n0,n1", "n0 n1"), ("--nodes a,b --node-count 1", "n0")],
)
def test_nodes_may_be_named(labrys, flags, names):
    spec = spec_of(labrys, flags)
    assert (" ".join(spec.node_names), spec.concurrency) == (names, len(names.split()))


def test_nodes_can_be_watched_without_a_load(labrys):
    spec = spec_of(labrys, "--rate 0")
    assert spec.rate * spec.time_limit < 0.001


@pytest.mark.integration(needs="compiler")
def test_doctor_knows_these_nodes_and_their_faults(labrys):
    assert labrys("doctor local")[0] == 0
    code, _, said = labrys("doctor local --faults")
    kinds = {line.split()[0] for line in said.splitlines()}
    assert (code, kinds & {"duplicate", "reorder", "reset", "power"}) == (
        0,
        {"duplicate", "reorder"},
    )


@pytest.mark.integration
def test_the_job_for_such_a_project_has_no_kills_and_needs_no_docker(labrys):
    Path("labrys.yaml").write_text(f"{{system: maelstrom, system_options: {{bin: {NODE}}}}}")
    code, _, said = labrys("new --ci gitlab")
    assert code == 0
    assert f"add a step to the CI job that builds {NODE}" in said
    suite = Path("labrys-nightly.yaml").read_text()
    assert "env: [sim, local]" in suite
    assert "faults: [partition, pause]" in suite
    assert "Docker" not in Path(".gitlab-ci.yml").read_text()


def test_what_has_no_effect_is_said(labrys):
    line = "maelstrom test --bin NODE -w echo --node-count 1 --topology line --nemesis partition"
    _, (spec,), said = labrys(line, codes=[0])
    assert spec.fault_kinds == ()
    assert "--topology: has no effect on echo\n--nemesis partition: ignored" in said


def test_a_test_is_repeated_until_it_is_not_valid(labrys):
    code, specs, _ = labrys("maelstrom test --bin NODE --test-count 5 --seed 3", codes=[0, 0, 1])
    assert (code, [spec.seed for spec in specs]) == (1, [3, 4, 5])


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("\N{EN DASH}nemesis partition", "typographic dash (en dash), probably copied"),
        ("-\N{EM DASH}nemesis partition", "web page; type --nemesis"),
        ("--node\N{NON-BREAKING HYPHEN}count 3", "web page; type --node-count"),
        ("\N{MINUS SIGN}w echo", "web page; type -w"),
        ("-w register", "unknown workload 'register'"),
        ("--concurrency 2x", "--concurrency 2x: write a number, or e.g. 2n"),
        ("--nodes a,b", "use --node-count N"),
        ("--nemesis kill --faults pause", "--nemesis, --faults: use only one of them"),
        ("--latency nan", "latency nan: must be 0 to"),
        ("--latency-dist normal", "unknown distribution 'normal'"),
        ("--max-messages-per-op -1", "must be 0 or more"),
        ("--stable-max-ms 5", "--stable-max-ms: only for the workloads broadcast and g-set"),
        ("--env netns", "--env netns: the nodes of maelstrom communicate over"),
        ("--faults power", "--faults power: not available with --env local"),
        ("--faults reset", "messages do not use connections"),
        ("--bin ./absent", "absent: there is no such program"),
        (f"--bin {__file__}", "is not executable; run chmod +x on it"),
    ],
)
def test_a_wrong_test_is_refused(labrys, line, error):
    code, _, said = labrys(f"maelstrom test --bin NODE {line}")
    assert code == 2
    assert error in said


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("maelstrom demo", "maelstrom demo: labrys has no demo programs"),
        ("maelstrom doc", "labrys docs maelstrom"),
        ("test --system maelstrom", "specify your program, e.g. --system-option bin="),
        ("test --env local", "only works with --system maelstrom"),
        ("test --env sim --faults reorder", "--faults reorder: not supported with --system raftkv"),
    ],
)
def test_what_is_not_there_is_named(labrys, line, error):
    code, _, said = labrys(line)
    assert code == 2
    assert error in said


@pytest.mark.usefixtures("assumed_kernel")
def test_a_hunt_keeps_the_promises_of_maelstrom_unless_asked():
    fields = {"system": "maelstrom", "system_options": {"bin": NODE}, "env": "sim", "seed": 0}
    drawn = [vary(resolve(fields), seed, fields) for seed in range(0, 400, 5)]
    kinds = {kind for spec in drawn for kind in spec.fault_kinds}
    assert (
        {"partition", "pause"}
        <= kinds
        <= {"partition", "flap", "delay", "pause", "freeze", "slow-cpu"}
    )
    assert "exponential" in {spec.system_options.get("latency-dist") for spec in drawn}
    fields["faults"] = ["power", "duplicate"]
    drawn = [vary(resolve(fields), seed, fields) for seed in range(10)]
    assert {kind for spec in drawn for kind in spec.fault_kinds} == {"power", "duplicate"}


@pytest.mark.parametrize(("workload", "has_rounds"), [("lin-kv", True), ("g-set", False)])
@pytest.mark.usefixtures("assumed_kernel")
def test_a_hunt_gives_gossip_time(workload, has_rounds):
    fields = {"system": "maelstrom", "system_options": {"bin": NODE}, "env": "sim", "seed": 0}
    fields["workload"] = f"maelstrom-{workload}"
    drawn = [vary(resolve(fields), seed, fields) for seed in range(4)]
    assert {bool(spec.fault_rounds or spec.moves) for spec in drawn} == {has_rounds}
