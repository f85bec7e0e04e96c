"""Masking changes no verdict and no step of a test whose data looks like credentials."""

import json
import random
import shutil
import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path

import pytest
from tests.control.base.secrets.test_no_leaks import files_with
from tests.whole_runs import labrys

from labrys.checkers.history import History
from labrys.checkers.long import long_history
from labrys.checkers.op import Op, OpType
from labrys.control.base.secrets import masking
from labrys.control.judging.judge import judge_run, limits
from labrys.control.judging.offline.check import check_paths
from labrys.control.judging.offline.check_file import Reading
from labrys.control.scenario.plans import operations_in
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.writing import to_yaml
from labrys.control.store.files import originals
from labrys.control.store.files.masked import checksum_if_masked
from labrys.control.store.files.masked_logs import store_logs
from labrys.control.store.recorder import Recorder
from labrys.control.store.results import Results
from labrys.control.store.run_directory import RunDirectory

SYSTEM = Path(__file__).with_name("lookalike.py")
SHAPES = (
    "https://ann:{}@hooks.example",
    "/reset?token={}",
    "Authorization: Bearer {}",
    "password={} user=app",
    '{{"api_key": "{}"}}',
    "Cookie: session={}",
    "ghp_0123456789abcdef{}",
    "-----BEGIN PRIVATE KEY-----\n0123456789abcdef{}\n-----END PRIVATE KEY-----",
)
CRASH = "authorization: corruption"
BUDGET = limits(60, 4096)


@pytest.fixture(autouse=True)
def nothing_known(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    masking.adopt({})
    yield
    masking.adopt({})


def drawn(rng):
    """Return a history and a log, each with or without a bug. Whatever has DUMMY is secret."""

    def lookalike(word="data"):
        return rng.choice(SHAPES).format(f"{word}{rng.randrange(10 ** rng.randint(2, 9))}x")

    events = [("info", "nemesis", "phase", None, "main")]
    for number in range(rng.randint(1, 4)):
        key = rng.choice([f"k{number}", lookalike() + str(number)])
        link = rng.choice([lookalike(), lookalike(), "uses DUMMY-known"])
        response = f"Bearer size-{len(link)}" if rng.random() < 0.8 else lookalike("DUMMY")
        events += [
            ("invoke", 0, "register", key, {"link": link}),
            ("ok", 0, "register", key, {"returned": None}),
            ("invoke", 0, "header", key, {}),
            ("ok", 0, "header", key, {"returned": response}),
        ]
    ops = [
        Op(OpType(kind), process, f, index=n, time=n * 1000, key=key, value=value, node="n1")
        for n, (kind, process, f, key, value) in enumerate(events)
    ]
    lines = [lookalike("DUMMY"), "started with DUMMY-known", key]
    lines += [f"{CRASH} at {lookalike('DUMMY')}"] * (rng.random() < 0.3)
    return ops, "\n".join(rng.sample(lines, len(lines))) + "\n"


def judged(spec, history, logs):
    return judge_run(Scenario(spec), history, faults=(), logs=logs, end_states={}, budget=BUDGET)


def facts(checkers):
    """Return all that the checkers have found, except for their wording."""
    return {
        name: (result.verdict, [(f.kind, f.ops, f.data.get("line")) for f in result.findings])
        for name, result in checkers.items()
    }


def stored(folder, spec, ops, log):
    """Store and judge a run in the steps of `run_test`, and return its results."""
    run = RunDirectory(folder)
    run.node("n1").mkdir(parents=True)
    (folder / "test.yaml").write_text(to_yaml(spec))
    with originals.kept(folder):
        recorder = Recorder(run.history, is_prompt=len(ops) % 8 == 1)
        for op in ops:
            recorder.append(op)
        (private := originals.folder_of(folder) / "nodes/n1").mkdir(parents=True)
        (private / "log").write_text(log)
        store_logs(folder)
        recorder.close()
        checkers = judged(spec, run.stored_history(), run.node_logs())
        results = Results.of(
            spec,
            originals.with_labels(folder, checkers),
            started_at=datetime.now(UTC),
            duration_ns=0,
            errors=(),
            masked=checksum_if_masked(folder, {}),
        )
    run.write_results(results.without_credentials())
    return run


def checked(run, capsys):
    check_paths(
        [str(run.path)], run.path, Reading(None, "auto", None, None, None, 60, 4096), as_json=True
    )
    checkers = json.loads(capsys.readouterr().out)["checkers"]
    return {name: result["verdict"] for name, result in checkers.items()}


@pytest.mark.parametrize("seed", range(16))
def test_a_run_is_judged_and_listed_as_if_nothing_were_masked(seed, tmp_path, capsys):
    spec = resolve({"env": "sim", "system": str(SYSTEM), "seed": 1})
    ops, log = drawn(random.Random(seed))
    right = judged(spec, History(ops), {"n1": log.splitlines()})

    masking.learn({"SHOP_TOKEN": "DUMMY-known"})
    run = stored(tmp_path / "run", spec, ops, log)
    results = run.stored_results()
    assert facts(results.checkers) == facts(right)
    assert files_with(b"DUMMY", run.path) == []
    assert (run.node("n1") / "log").read_text().count("\n") == log.count("\n")
    sent = [(op.key, op.value) for op in ops if op.type is OpType.INVOKE]
    listed = [(each.key, each.value or {}) for each in operations_in(run)]
    assert masking.Masker().restored(listed) == sent
    keys = {finding.key for result in results.checkers.values() for finding in result.findings}
    assert keys <= {None, *dict(sent)}

    verdicts = {name: result.verdict.value for name, result in right.items()}
    assert checked(run, capsys) == verdicts
    masking.adopt({})  # as on another machine
    assert checked(run, capsys) == verdicts


def test_a_long_history_is_judged_by_its_real_values(tmp_path, monkeypatch):
    spec = resolve({"env": "sim", "system": str(SYSTEM), "seed": 1})
    ops, log = drawn(random.Random(1))
    right = judged(spec, History(ops), {"n1": log.splitlines()})
    monkeypatch.setattr(long_history, "is_long", lambda path: True)
    results = stored(tmp_path / "run", spec, ops, log).stored_results()
    assert results.checkers["linearizable"].verdict == right["linearizable"].verdict == "valid"


def test_files_that_have_changed_do_not_keep_the_stored_results(tmp_path, capsys):
    spec = resolve({"env": "sim", "system": str(SYSTEM), "seed": 1})
    run = stored(tmp_path / "run", spec, drawn(random.Random(1))[0], "password=DUMMY-1\n")
    assert checked(run, capsys)["logs"] == "valid"
    (run.node("n1") / "log").write_text(f"{CRASH}\n")
    assert checked(run, capsys)["logs"] == "invalid"


def test_masked_values_do_not_keep_an_outdated_result_about_the_run(tmp_path, capsys):
    spec = resolve({"env": "sim", "system": str(SYSTEM), "seed": 1})
    run = stored(tmp_path / "run", spec, drawn(random.Random(1))[0], "password=DUMMY-1\n")
    results = json.loads(run.results.read_text())
    today = checked(run, capsys)["evidence"]
    for name, verdict in {"evidence": "valid", "logs": "unknown"}.items():
        results["checkers"][name]["verdict"] = verdict
    run.results.write_text(json.dumps(results))
    again = checked(run, capsys)
    assert (today, again["evidence"], again["logs"]) == ("unknown", "unknown", "unknown")


def test_an_id_from_the_server_has_one_form_once_the_test_has_sent_it(tmp_path):
    recorder, token = Recorder(tmp_path / "history.jsonl"), "sk_test_0123456789abcdef"
    for kind, value in [("invoke", None), ("ok", token), ("invoke", token), ("ok", token)]:
        recorder.append(Op(OpType(kind), 0, "use", time=1, value=value))
    recorder.close()
    assert (tmp_path / "history.jsonl").read_text().count(token) == 3


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("lookalike.py", "lookalike_service.py"):
        shutil.copy(SYSTEM.with_name(name), name)


def code_of_test(bug, *words):
    short = ("--env", "sim", "--seed", "1", "--time-limit", "0.5", "--rate", "20")
    options = ("--system-option", f"bug={bug}", "--system-option", "token_refresh=on-demand")
    return labrys("test", "--system", "./lookalike.py", *short, *options, *words).returncode


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(("bug", "code"), [("none", 0), ("log", 1)])
def test_a_whole_run_keeps_its_verdict_when_it_is_checked(bug, code, project):
    assert code_of_test(bug, "--time-limit", "1") == code
    assert "[masked:" in Path("runs/latest/nodes/n1/log").read_text()
    assert labrys("check", "latest").returncode == code


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    "links",
    [pytest.param("", marks=pytest.mark.nightly), "https://ann:DUMMY-link@h.example"],
    ids=["none", "real"],
)
def test_a_shrunk_test_needs_only_real_secrets_on_another_machine(links, project, monkeypatch):
    monkeypatch.setenv("SECRET_LINKS", links)
    assert code_of_test("length") == 1
    found = str(Path("runs/latest").resolve())
    assert labrys("shrink", found, "--jobs", "1", "--time", "2").returncode == 0
    shrunk = str(Path("runs/latest/shrunk.yaml").resolve())
    monkeypatch.setenv("XDG_STATE_HOME", str(Path("another machine").absolute()))
    assert labrys("test", shrunk).returncode == 1
    assert files_with(b"DUMMY", "runs") == []
    if links:
        monkeypatch.delenv("SECRET_LINKS")
        for words in (("test", shrunk), ("shrink", found)):
            assert "set the environment variable SECRET_LINKS" in labrys(*words).stderr


@pytest.mark.parametrize(
    "env",
    [
        pytest.param("sim", marks=pytest.mark.integration(needs="simulator")),
        pytest.param("netns", marks=[pytest.mark.integration(needs="netns"), pytest.mark.nightly]),
    ],
)
def test_a_cluster_is_judged_by_its_real_logs(env, project):
    script = (
        "import labrys\n"
        f"with labrys.cluster(system='./lookalike.py', env={env!r}, "
        "system_options={'bug': 'log'}) as nodes:\n"
        "    nodes.client('n1').register('k', link='pg://a:demo@b')\n"
        "print(nodes.judged.verdict.value)"
    )
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True)
    assert done.stdout.split() == ["invalid"], done.stderr
    assert files_with(b"corruption of", "runs/latest/nodes") == []
