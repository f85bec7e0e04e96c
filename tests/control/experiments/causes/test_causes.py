"""Bugs that break one promise get different causes and names, and stay red after a partial fix."""

import json
import shutil
import threading
from pathlib import Path
from unittest.mock import Mock

import pytest
from tests.whole_runs import labrys

from labrys.control.experiments.causes.needed_faults import needs_in_words, prove_cause
from labrys.control.experiments.debugging.command import Wish, look
from labrys.control.experiments.runner import Tried
from labrys.control.experiments.shrinking.search import Search
from labrys.control.experiments.sightings import Sighting
from labrys.control.experiments.trials import Found, Trials
from labrys.control.hunt.trial import Trial
from labrys.control.judging.failures.names import named_failures
from labrys.control.run.lifecycle import run_test
from labrys.control.run.options import RunOptions
from labrys.control.run.steps import verdict
from labrys.control.scenario.resolve import resolve
from labrys.control.store.run_directory import RunDirectory

pytestmark = pytest.mark.integration(needs="native")

NAME = "linearizable:no-order:count:wrong-result"
TEST = {"env": "sim", "system": "./notes.py", "seed": 1, "time_limit": 2, "concurrency": 2}
PAUSE = {"at_s": 0.5, "hold_s": 0.1, "kind": "pause"}
RESTART = {**PAUSE, "kind": "restart"}
HUNT = ("hunt", "--system", "./notes.py", "--seed", "1", "--seeds", "1", "--jobs", "1")
KILLS = ("--no-swarm", "--faults", "kill", "--fault-rounds", "2", "--rate", "10")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("notes.py", "notes_service.py"):
        shutil.copy(Path(__file__).with_name(name), name)


def calls(*steps):
    return [
        {"at_s": at_s, "worker": number % 2, "f": f, "key": key}
        for number, (at_s, f, key) in enumerate(steps)
    ]


IN_TURN = calls(*((n / 10, "add", "k0") for n in (1, 2, 3)), (0.4, "count", "k1"))
AT_ONCE = calls((0.1, "add", "k0"), (0.1, "add", "k0"))


@pytest.mark.parametrize(
    ("mode", "operations", "fault", "label", "sentence"),
    [
        (
            "forgets",
            IN_TURN,
            RESTART,
            "after-kill",
            "with a graceful restart of n1 or a kill of n1",
        ),
        ("saves-at-exit", IN_TURN, {**PAUSE, "kind": "kill"}, "after-kill", "needs a kill of n1."),
        ("stops-at-two", IN_TURN, PAUSE, "without-faults", "fails without any fault. One request"),
        ("leaks", IN_TURN, PAUSE, "with-other-objects", "for other objects"),
        ("races", AT_ONCE, PAUSE, "in-a-race", "only when requests overlap"),
        ("slowly-races", AT_ONCE, PAUSE, "in-a-race", "only when requests overlap"),
        ("slowly-stops-at-two", IN_TURN, PAUSE, "without-faults", "One request at a time"),
    ],
)
def test_the_cause_is_what_the_experiments_have_shown(mode, operations, fault, label, sentence):
    steps = {"operations": operations, "fault_plan": [fault], "system_options": {"mode": mode}}
    run = run_test(resolve(TEST | steps), Path(), RunOptions(say=print)).run
    assert prove_cause(run, NAME, threading.Event())
    assert sentence in needs_in_words(run.read_results(), NAME)
    assert [each.narrow_name for each in named_failures(run.read_results())] == [f"{NAME}:{label}"]


def test_a_crash_in_a_recovery_is_examined_with_only_its_episode():
    plan = {"targets": "named", "nodes": ["n1"]}
    first = {"at_s": 1.0, "hold_s": 0.1, "kind": "kill", "plan": plan}
    second = {**first, "at_s": 1.8, "plan": {**plan, "during": "recovery"}}
    steps = {"operations": IN_TURN, "fault_plan": [PAUSE, first, second]}
    spec = resolve(TEST | steps | {"system_options": {"mode": "rewrites-at-start"}})
    run = run_test(spec, Path(), RunOptions(say=print)).run
    assert "a kill of n1 (2 faults in a row)" in prove_cause(run, NAME, threading.Event())


def test_runs_that_are_only_compared_with_a_finding_are_not_judged(monkeypatch):
    monkeypatch.setattr(verdict, "read_log_files", judged := Mock(return_value={}))
    steps = {"operations": IN_TURN, "system_options": {"mode": "stops-at-two"}, "native": True}
    hunted = Trial(resolve(TEST | steps), to_the_end=False).run(Path("runs"), 1)
    assert hunted.is_repeatable
    assert look(RunDirectory(Path(hunted.path)), Wish(diagram=True), print).difference is None
    assert judged.call_count == 1


def test_a_minimal_excerpt_is_only_tidied_and_keeps_its_cause():
    steps = {"operations": IN_TURN[1:2], "fault_plan": [RESTART]}
    spec = resolve(TEST | steps | {"system_options": {"mode": "forgets"}})
    run = run_test(spec, Path("runs"), RunOptions(say=print)).run
    prove_cause(run, NAME, threading.Event())
    # Further experiments would not come to this sentence.
    run.results.write_text(run.results.read_text().replace("This happens", "It happened"))
    shrunk = json.loads(labrys("shrink", "latest", "--json", "--jobs", "1").stdout)
    assert shrunk["cause"].startswith("It happened with a graceful restart")
    assert shrunk["tries"] <= 3
    assert "concurrency: 1" in Path(shrunk["spec"]).read_text()


def test_a_race_that_a_pause_has_shown_is_not_blamed_on_the_pause():
    operations = calls((0.52, "add", "k0"), (0.56, "add", "k0"))
    steps = {"operations": operations, "fault_plan": [PAUSE], "system_options": {"mode": "races"}}
    run = run_test(resolve(TEST | steps), Path(), RunOptions(say=print)).run
    assert "also fails without any fault" in prove_cause(run, NAME, threading.Event())
    assert named_failures(run.read_results())[0].label == "in-a-race"


@pytest.mark.parametrize(("needs_delays", "seeds"), [(True, 6), (False, 2)])
def test_a_failure_that_depends_on_thread_delays_gets_more_controls(needs_delays, seeds):
    def examine(spec, is_hasty):
        has_fault = any(fault.at_s < spec.time_limit for fault in spec.fault_plan)
        if (has_fault or spec.seed == 6) and (spec.stall_every or not needs_delays):
            return Tried(sighting=Sighting("it fails", "k0", 0.3), has_overlap=True)
        return Tried(has_passed=True)

    steps = {"operations": IN_TURN, "fault_plan": [PAUSE], "native": True, "stall_every": 100_000}
    spec = resolve(TEST | steps | {"system_options": {"mode": "stops-at-two"}})
    run = run_test(spec, Path(), RunOptions(say=print)).run
    runner = Mock(work=0, examine=Mock(side_effect=examine))
    headline = prove_cause(run, NAME, threading.Event(), runner)
    assert ("also fails without any fault" in headline) == needs_delays
    assert len({call.args[0].seed for call in runner.examine.call_args_list}) == seeds


@pytest.mark.parametrize(
    ("mode", "settings", "code"),
    [("saves-at-exit", "", 1), ("none", "", 0), ("saves-at-exit", "faults: restart", 0)],
)
def test_a_regression_test_injects_the_faults_that_the_system_should_survive(mode, settings, code):
    steps = {"operations": IN_TURN, "fault_plan": [RESTART], "regression": True, "faults": []}
    Path("test.yaml").write_text(json.dumps(TEST | steps | {"system_options": {"mode": mode}}))
    Path("labrys.yaml").write_text(settings or "{}")
    done = labrys("test", "test.yaml")
    assert done.returncode == code, done.stdout + done.stderr
    assert ("it injects kill" in done.stdout) == bool(code)


@pytest.mark.parametrize(
    ("mode", "settings", "code"),
    [("forgets", "{}", 0), ("forgets", "faults: [pause, kill]", 1), ("removes-first", "{}", 1)],
)
def test_a_regression_test_does_not_ask_a_cache_to_survive_a_kill(mode, settings, code):
    during_add = {**PAUSE, "at_s": 0.32}
    steps = {"operations": IN_TURN, "fault_plan": [during_add], "regression": True, "faults": []}
    Path("test.yaml").write_text(json.dumps(TEST | steps | {"system_options": {"mode": mode}}))
    Path("labrys.yaml").write_text(settings)
    done = labrys("test", "test.yaml")
    assert done.returncode == code, done.stdout + done.stderr
    assert ("left out the fault kill" in done.stdout) == (not code)


@pytest.mark.parametrize(("mode", "code"), [("forgets", 0), ("stops-at-two", 1)])
def test_a_narrow_name_accepts_only_the_bug_with_that_cause(mode, code):
    Path("labrys.yaml").write_text(f"known_bugs: ['{NAME}:after-kill']")
    done = labrys(*HUNT, *KILLS, "--system-option", f"mode={mode}")
    assert done.returncode == code, done.stdout + done.stderr
    assert ("did not appear" in done.stdout, f"{NAME}:after-kill" in done.stdout) == (
        False,
        not code,
    )


@pytest.mark.nightly_cases("set-aside")
@pytest.mark.parametrize("how", ["known_bugs", "--set-aside"])
def test_a_name_without_a_cause_still_accepts_and_gets_a_narrower_one(how):
    is_flag = how.startswith("--")
    Path("labrys.yaml").write_text("{}" if is_flag else f"known_bugs: ['{NAME}']")
    done = labrys(*HUNT, *KILLS, "--system-option", "mode=forgets", *(how, NAME) * is_flag)
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"narrower: {'--set-aside ' * is_flag}{NAME}:after-kill" in done.stdout


@pytest.mark.parametrize(("mode", "code"), [("forgets", 0), ("stops-at-two", 1)])
def test_a_suite_tells_the_two_apart_too(mode, code):
    steps = {"rate": 30, "fault_plan": [{**PAUSE, "kind": "kill"}]}
    test = TEST | steps | {"system_options": {"mode": mode}}
    Path("suite.yaml").write_text(json.dumps({"test": test, "include": [{"name": "notes"}]}))
    Path("labrys.yaml").write_text(f"known_bugs: ['{NAME}:after-kill']")
    done = labrys("suite", "suite.yaml", "--jobs", "1")
    assert done.returncode == code, done.stdout + done.stderr
    assert (f"list {NAME}:without-faults" in done.stdout) == bool(code)


def test_a_shrunk_test_ends_at_the_first_proof():
    steps = {"operations": [*IN_TURN, *calls((1, "count", "k0"), (1.2, "count", "k0"))]}
    Path("test.yaml").write_text(
        json.dumps(TEST | steps | {"system_options": {"mode": "stops-at-two"}})
    )
    assert labrys("test", "test.yaml", "--to-the-end").returncode == 1
    shrunk = json.loads(labrys("shrink", "latest", "--json", "--jobs", "1", "--tries", "1").stdout)
    assert shrunk["after"]["operations"] == 4
    assert "the model returns 3" in shrunk["story"][-1]
    assert shrunk["cause"] in Path(shrunk["spec"]).read_text()


ERROR_PAGE = r"""
        if key == "k0" and self.count(key) == 1:
            raise IndefiniteError("http-500", "<html>\n<h1>Server Error: x</h1>\x1b")

    @query"""


def test_an_error_page_in_the_story_leaves_the_shrunk_test_readable():
    system = Path("notes.py").read_text().replace("\n\n    @query", ERROR_PAGE)
    Path("notes.py").write_text(f"from labrys.system import IndefiniteError\n{system}")
    steps = {"operations": IN_TURN, "system_options": {"mode": "leaks"}}
    Path("test.yaml").write_text(json.dumps(TEST | steps))
    assert labrys("test", "test.yaml").returncode == 1
    shrunk = json.loads(labrys("shrink", "latest", "--json", "--jobs", "1", "--tries", "1").stdout)
    assert any(r"<html>\n<h1>" in line for line in shrunk["story"])
    assert labrys("test", shrunk["spec"]).returncode == 1


def searched(operations, fails):
    """Shrink without running anything. Return the smallest test and the number of tries."""
    spec, sighting = resolve(TEST | {"operations": operations}), Sighting("it fails", "k0", 0.3)
    trials = Trials(lambda test: sighting if fails(test) else None)
    search = Search(Found(spec, sighting), trials, tries_max=1)
    search.run()
    return search.best.spec, trials.count


def test_a_race_sheds_its_other_keys_under_thread_delays():
    def fails(test):
        keys = [op.key for op in test.operations]
        return keys.count("k0") == 2 and (len(keys) == 3 or (test.stall_every and test.seed == 3))

    best, _ = searched([*AT_ONCE, *calls((0.2, "add", "k1"))], fails)
    assert [op.key for op in best.operations] == ["k0", "k0"]


def test_few_tries_are_spent_on_the_times_of_a_brief_application_test():
    best, tries = searched(calls((0.2, "add", "k0")), lambda test: test.operations)
    assert len(best.operations) == 1
    assert tries <= 3


def test_a_fault_that_waits_in_vain_gets_a_time_instead():
    plan = {"targets": "named", "nodes": ["n1"], "at": "request", "within_s": 0.1, "draw": ""}
    kill = {"at_s": 0.5, "hold_s": 0.3, "kind": "kill", "plan": plan}
    steps = {"operations": IN_TURN[:1], "fault_plan": [kill], "system_options": {"mode": "forgets"}}
    run_test(resolve(TEST | steps), Path("runs"), RunOptions(say=print))
    shrunk = json.loads(labrys("shrink", "latest", "--json", "--jobs", "1", "--tries", "1").stdout)
    assert "at: request" not in Path(shrunk["spec"]).read_text()


@pytest.mark.integration(needs="netns")
def test_a_failure_of_real_nodes_is_shrunk_in_the_simulator():
    steps = {"env": "netns", "operations": IN_TURN, "system_options": {"mode": "stops-at-two"}}
    Path("test.yaml").write_text(json.dumps(TEST | steps | {"time_limit": 0.5}))
    assert labrys("test", "test.yaml").returncode == 1
    shrunk = json.loads(labrys("shrink", "latest", "--json", "--jobs", "1", "--tries", "1").stdout)
    assert "env: sim" in Path(shrunk["spec"]).read_text()
    assert len([*Path("runs").glob("*/*Z-*")]) == 2
