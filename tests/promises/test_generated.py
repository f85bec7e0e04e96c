"""Runs whose calls labrys draws: simulated, on real processes, and in containers."""

import json
from pathlib import Path

import pytest
import yaml
from benchmarks.services import FOLDER, SERVICES, bugs_of
from tests.containers import compose_command, images
from tests.promises.promise_runs import needs_simulation_of, run_service
from tests.whole_runs import labrys

pytestmark = pytest.mark.integration

KILL = {"at_s": 1.5, "hold_s": 0.05, "kind": "kill"}
SHORT = {"time_limit": 2, "rate": 30, "concurrency": 3}


@pytest.fixture(scope="module")
def failed(tmp_path_factory):
    """A run that depends on the server's ids, with an `async` client."""
    folder = tmp_path_factory.mktemp("stock")
    run = run_service(folder, "stock", "recount", **SHORT, fault_plan=[KILL])
    assert run.verdict == "invalid", run.output
    return run


def test_a_replay_is_identical(failed, tmp_path):
    done = labrys("replay", str(failed.path), "--runs-dir", str(tmp_path))
    assert "identical to" in done.stdout, done.stdout + done.stderr


def test_a_stored_run_is_checked_again_with_the_same_sentence(failed):
    results = json.loads((failed.path / "results.json").read_text())
    sentence = results["checkers"]["linearizable"]["findings"][0]["message"].splitlines()[0]
    done = labrys("check", str(failed.path))
    assert done.returncode == 1
    assert sentence in failed.output
    assert sentence in done.stdout.splitlines()[1]
    assert "perf" not in done.stdout


def test_shrinking_keeps_only_the_calls_that_the_bug_needs(failed, tmp_path):
    words = ("--runs-dir", str(tmp_path), "--tries", "1", "--jobs", "1", "--time", "250")
    shrunk = json.loads(labrys("shrink", str(failed.path), *words, "--json").stdout)
    spec = yaml.safe_load(Path(shrunk["spec"]).read_text())
    assert [each["f"] for each in spec["operations"]] == ["add", "place", "cancel"]
    assert [each["kind"] for each in spec["fault_plan"]] == ["kill"]
    assert shrunk["after"]["operations"] == 4  # with the final read, but not the final writes
    story = "\n".join(shrunk["story"])
    assert story.count(": place(quantity=") == 1, story
    assert ") -> {'id': " in story, story
    assert "orders={})." in story, story  # The sentence is not cut off.


@pytest.mark.nightly_cases("cards|names|orders|seats|stock|wallet")
@pytest.mark.parametrize("service", SERVICES)
def test_a_correct_service_is_valid_under_the_default_faults(service, tmp_path):
    faults = {"faults": ["kill", "pause", "answers"], "fault_rounds": 3}
    run = run_service(tmp_path, service, "none", **faults, rate=30)
    assert run.verdict == "valid", run.output


@pytest.mark.nightly
@pytest.mark.timeout(2500)
@pytest.mark.parametrize(
    ("service", "bug"), [(service, bug) for service in SERVICES for bug in bugs_of(service)]
)
def test_the_default_hunt_finds_a_bug(service, bug, tmp_path):
    needs_simulation_of(service)
    system = ("--system", str(FOLDER / f"{service}.py"), "--system-option", f"bug={bug}")
    words = ("--seed", "1", "--jobs", "1", "--runs-dir", str(tmp_path))
    done = labrys("hunt", *system, *words, timeout_s=2400)
    assert done.returncode == 1, done.stdout + done.stderr


@pytest.mark.integration(needs="netns")
@pytest.mark.timeout(300)
@pytest.mark.parametrize(("bug", "verdict"), [("recount", "invalid"), ("none", "valid")])
def test_real_processes(bug, verdict, tmp_path):
    # Each kill waits for acknowledged writes, and a run ends at its first violation.
    faults = {"faults": ["kill"], "fault_rounds": 2 if verdict == "valid" else 1000}
    fields = {**SHORT, **faults, "time_limit": 240, "op_timeout": 20}
    run = run_service(tmp_path, "stock", bug, env="netns", **fields)
    assert run.verdict == verdict, run.output
    assert verdict == "valid" or "but the model" in run.output, run.output


@pytest.fixture(scope="module")
def wallet_images(tmp_path_factory):
    """Set the variables of the compose file to images that are built here."""
    compose_command.needed()
    names = ("postgres", "redis", "python")
    built = {name: getattr(images, name)(tmp_path_factory.mktemp(name)) for name in names}
    with pytest.MonkeyPatch.context() as patch:
        for name, image in built.items():
            patch.setenv(f"{name.upper()}_IMAGE", next(image))
        yield
    for image in built.values():
        next(image, None)


@pytest.mark.nightly
@pytest.mark.integration(needs="docker")
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    ("bug", "verdict"), [("lock", "invalid"), ("retry", "invalid"), ("none", "valid")]
)
def test_containers_of_a_compose_file(bug, verdict, wallet_images, tmp_path, monkeypatch):
    monkeypatch.setenv("BUG", bug)
    pause, answers = {"pause": {"targets": ["app.one"]}}, {"answers": {"targets": ["db/app"]}}
    faults = {"lock": pause, "retry": answers, "none": pause | answers}[bug]
    fields = {"compose": str(FOLDER / "compose.yaml"), "faults": faults, "rate": 60}
    seconds = 10 if verdict == "valid" else 180  # A run ends at its first violation.
    run = run_service(tmp_path, "wallet", "none", env="auto", **fields, time_limit=seconds)
    assert run.verdict == verdict, run.output
    assert verdict == "valid" or "The state is Wallet(money=" in run.output, run.output
