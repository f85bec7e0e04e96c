"""A test beside its control: the same but for one change."""

from itertools import combinations
from pathlib import Path

import pytest

from labrys.checkers.verdict import Verdict
from labrys.control.cli.main import main
from labrys.control.experiments.attempt import Ended
from labrys.control.scenario.resolve import resolve
from labrys.control.spec.spec import Spec
from labrys.control.suite.control_group import conclusion, luck, with_changes


@pytest.mark.parametrize("count", [1, 3, 4])
def test_luck_is_the_share_of_splits_that_are_as_unequal(count: int) -> None:
    runs = range(2 * count)
    for test in range(count + 1):
        for control in range(count + 1):
            splits = [
                sum(run < count for run in failed) for failed in combinations(runs, test + control)
            ]
            share = sum(split >= test for split in splits) / len(splits)
            assert luck(test, control, count) == pytest.approx(share)


def test_conclusion_says_when_more_runs_are_needed() -> None:
    assert conclusion(5, 0, 5).startswith("the setting affects the failure rate: the probability")
    assert conclusion(2, 0, 5).endswith("run more seeds with --count 10")
    assert conclusion(2, 2, 5) == "the change does not help"


def test_change_is_a_field_or_an_option() -> None:
    fields = {"nodes": 3, "workload_options": {"a": 1, "b": 2}}
    assert with_changes(fields, {"nodes": 1, "a": 3}) == {
        "nodes": 1,
        "workload_options": {"a": 3, "b": 2},
    }


def test_change_of_an_option_that_was_given_for_the_system_has_an_effect() -> None:
    fields = {"system": "etcd", "system_options": {"version": "3.4.3", "heartbeat-ms": 50}}
    control = resolve(with_changes(fields, {"version": "3.4.16"}))
    assert control.system_options == {"version": "3.4.16", "heartbeat-ms": 50}
    assert fields["system_options"] == {"version": "3.4.3", "heartbeat-ms": 50}


@pytest.mark.integration
def test_both_run_by_turns_with_the_same_seeds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    words = ("--env", "sim", "--nodes", "3", "--time-limit", "3", "--seed", "1")
    plan = "[{at_s: 1, hold_s: 1.5, kind: partition, options: {shapes: [isolate-leader]}}]"
    stale = ("--fault-plan", plan, "--option", "consistency=stale", "--count", "2")
    with pytest.raises(SystemExit) as ended:
        main(("test", *words, *stale, "--control", "consistency=linearizable"))
    lines = capsys.readouterr().out.splitlines()
    assert lines[0] == "labrys: seeds 1 to 2, each also with consistency: linearizable"
    assert [line.split()[:4] for line in lines[1:5]] == [
        ["seed", "1", "test", "INVALID"],
        ["seed", "1", "control", "valid"],
        ["seed", "2", "test", "INVALID"],
        ["seed", "2", "control", "valid"],
    ]
    assert lines[5] == "invalid in 2 of 2; with consistency: linearizable, in 0 of 2"
    assert ended.value.code == 1


@pytest.mark.parametrize(
    ("test", "control", "unjudged", "said"),
    [
        (0, 0, (0, 0), "no conclusion: no run was invalid"),
        (0, 0, (8, 8), "no conclusion: 8 of the tests"),
        (8, 0, (0, 8), "no conclusion: 0 of the tests and 8 of the controls"),
        (4, 0, (0, 4), "no conclusion"),
        (1, 1, (7, 0), "no conclusion"),
        (8, 0, (0, 1), "the setting affects the failure rate"),
        (3, 4, (1, 1), "the change does not help"),
    ],
)
def test_conclusion_holds_whatever_the_missing_verdicts_are(
    test: int, control: int, unjudged: tuple[int, int], said: str
) -> None:
    assert conclusion(test, control, 8, unjudged=unjudged).startswith(said)


@pytest.mark.parametrize(("verdict", "code"), [(Verdict.INVALID, 1), (Verdict.VALID, 4)])
def test_controls_that_do_not_start_show_nothing(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], verdict: Verdict, code: int
) -> None:
    def play(spec: Spec, *rest: object) -> Ended:
        return Ended(verdict if spec.env == "sim" else Verdict.ERROR)

    monkeypatch.setattr("labrys.control.suite.control_group.run_forked", play)
    monkeypatch.setattr("labrys.control.environments.registry.choose", lambda env, say: env)
    with pytest.raises(SystemExit) as ended:
        main(("test", "--env", "sim", "--control", "env=netns"))
    *_, counts, concluded = capsys.readouterr().out.splitlines()
    assert counts.endswith("in 0 of 0 (5 more without a verdict)")
    assert (concluded.startswith("no conclusion"), ended.value.code) == (True, code)
