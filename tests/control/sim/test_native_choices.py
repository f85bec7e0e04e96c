"""What labrys decides about the native kernel before and after a run."""

from pathlib import Path

import pytest
from tests.any_size import facts_of
from tests.results import results_from

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.control.cli.doctor import machine
from labrys.control.errors import MachineError, UsageError
from labrys.control.hunt.swarm import vary
from labrys.control.judging.rules.simulation import add_notes, excuse_unknown_calls
from labrys.control.run.versions import why
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.timing import is_under_load
from labrys.control.sim.native import requirements
from labrys.control.sim.native.guest import schedule_of
from labrys.control.spec.spec import Spec
from labrys.control.spec.writing import to_yaml
from labrys.control.store.files.digests import DIGESTS, Life, Mark, first_difference, read_digests
from labrys.control.store.run_directory import RunDirectory
from labrys.control.systems import example
from labrys.control.systems.registry import SYSTEMS, find_system

ETCD = {"system": "etcd", "env": "sim", "seed": 1}
OWN = str(Path(__file__).parent / "native/registers.py")


@pytest.mark.parametrize("name", SYSTEMS)
def test_each_system_can_be_simulated(name):
    fields = {"system": name, "env": "sim"}
    fields |= {"system_options": {"binary": "/bin/true"}} if name == "goraft" else {}
    fields |= {"system_options": {"bin": "/bin/true"}} if name == "maelstrom" else {}
    assert resolve(fields).env == "sim"


@pytest.mark.parametrize(
    ("fields", "error"),
    [
        ({**ETCD, "cores": 0}, "--cores 0: must be at least 1"),
        ({**ETCD, "stall_every": -1}, "--stall-every -1: must be at least 0"),
        (
            {**ETCD, "env": "netns", "preempt_every": 0},
            "--preempt-every: only works in the simulation",
        ),
        ({"env": "sim", "native": True}, "--native: cannot be used with raftkv"),
    ],
)
def test_a_knob_without_effect_is_refused(fields, error):
    with pytest.raises(UsageError, match=error):
        resolve(fields)


def test_knobs_are_stored_only_if_they_are_given():
    assert "cores" not in to_yaml(resolve(ETCD))
    spec = resolve({**ETCD, "stall_every": 0, "native": True})
    assert "stall_every: 0\n" in to_yaml(spec)
    assert rerun_command(spec).endswith("--native --stall-every 0")


def test_the_seed_draws_the_knobs_that_are_not_given():
    drawn = [schedule_of(resolve({**ETCD, "seed": seed, "stall_every": 0})) for seed in range(20)]
    assert {one.stall for one in drawn} == {0}
    assert len({one.cores for one in drawn}) == len({one.preempt for one in drawn}) == 3


@pytest.mark.parametrize("system", ["etcd", "postgres", OWN])
@pytest.mark.usefixtures("assumed_kernel")
def test_the_swarm_gives_a_database_a_light_load_and_no_options_of_others(system, monkeypatch):
    # To find that out, labrys would download etcd.
    monkeypatch.setattr(find_system("etcd"), "has_limit", lambda *_: True)
    spec = resolve({**ETCD, "system": system})
    drawn = [vary(spec, seed, {"system", "workload"}) for seed in range(210, 245)]
    own = {*find_system(system).swarm_options(with_limits=True)}
    assert all(one.faults and one.system_options.keys() <= own for one in drawn)
    # Pivots and bursts end soon, moves have no rate, and maintenance needs a heavy load.
    steady = [one for one in drawn if not (one.pivots or one.moves or is_under_load(one))]
    steady = [one for one in steady if one.fault_timing != "application"]
    assert max(one.rate for one in steady) <= 60


@pytest.mark.usefixtures("assumed_kernel")
def test_the_swarm_gives_a_python_program_its_full_load():
    spec = resolve({**ETCD, "system": str(Path(example.__file__).with_name("mydb.py"))})
    drawn = [vary(spec, seed, {"system", "workload"}) for seed in range(200, 240)]
    assert max(one.rate for one in drawn if not one.pivots) > 60


def life(node, number, *digests, from_s=0):
    times = enumerate(digests, start=1)
    return Life(node, number, [Mark(n * 1024, (from_s + n) * 10**9, one) for n, one in times])


@pytest.mark.parametrize(
    ("after", "words"),
    [
        ([life("n1", 1, *"abc"), life("n2", 1, *"abc")], None),
        (
            [life("n1", 1, *"abx"), life("n2", 1, *"axx")],
            "n2, incarnation 1, between call 1024 at 1.000 s and call 2048 at 2.000 s",
        ),
        (
            [life("n1", 1), life("n2", 1, *"abc")],
            "n1, incarnation 1, between its start and call 1024 at 1.000 s",
        ),
        ([life("n1", 1, *"abc")], "n2, incarnation 1, is only in that run"),
    ],
)
def test_the_first_difference_is_the_earliest_of_all_nodes(after, words):
    assert first_difference([life("n1", 1, *"abc"), life("n2", 1, *"abc")], after) == words


def test_damaged_digests_are_refused_and_missing_ones_are_none(tmp_path):
    assert read_digests(tmp_path) == []
    (tmp_path / DIGESTS).write_text('{"node": 1}\n')
    with pytest.raises(UsageError, match=r"digests\.jsonl: cannot be read"):
        read_digests(tmp_path)


def test_only_the_features_that_differ_are_named(tmp_path):
    runs = [RunDirectory(tmp_path / name) for name in ("before", "after")]
    for run, flags in zip(runs, ("aes avx", "avx sha_ni"), strict=True):
        run.path.mkdir()
        run.write_results(results_from({"verdict": "valid", "versions": {"CPU features": flags}}))
    assert why(*runs) == "Changed since then: CPU features (-aes +sha_ni)"


@pytest.mark.parametrize(
    ("data", "verdict"),
    [({"crashed_after_unknown_calls": ["n1"]}, Verdict.UNKNOWN), ({}, Verdict.INVALID)],
)
def test_a_cluster_that_an_unknown_call_keeps_down_is_not_blamed(data, verdict):
    results = {
        "logs": CheckResult(Verdict.UNKNOWN, "", data=data),
        "liveness": CheckResult(Verdict.INVALID, "not recovered"),
    }
    lines = ["labrys: unknown system call 425", "labrys: not decided by the seed: rdrand"]
    facts = facts_of(Spec(), History([]), Evidence(logs={"n1": lines}))
    found = add_notes(excuse_unknown_calls(results, facts), facts)
    assert found["liveness"].verdict is verdict
    assert found["simulation"].summary == "unknown system call 425; not decided by the seed: rdrand"


def no_compiler():
    raise MachineError("there is no C compiler `cc`")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "stand_in", "words"),
    [
        ("platform.machine", lambda: "aarch64", "x86-64 processor, not aarch64"),
        ("platform.release", lambda: "5.4.0-1", "Linux 5.11 or newer, not 5.4.0-1"),
        ("kernel", no_compiler, "no C compiler"),
        ("kernel", lambda: Path("/bin/false"), "has to allow syscall user dispatch"),
    ],
)
def test_the_doctor_says_what_lacks(monkeypatch, name, stand_in, words):
    monkeypatch.setattr("platform.machine", lambda: "x86_64")
    monkeypatch.setattr("platform.release", lambda: "6.1")
    monkeypatch.setattr(f"{requirements.__name__}.{name}", stand_in)
    monkeypatch.setattr(requirements, "obstacle", requirements.obstacle.__wrapped__)
    fact = machine._native()
    assert not fact.ok
    assert words in fact.found
