"""A hunt is not valid if one of its unknown runs points at the database."""

import json
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import msgspec
import pytest
from tests.results import results_from

from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict, vacuous
from labrys.control.experiments.attempt import Ended
from labrys.control.hunt import command
from labrys.control.hunt.tally import Tally
from labrys.control.hunt.trial import Hunted, Trial
from labrys.control.hunt.workers import real_pool
from labrys.control.judging.deadline import out_of_time
from labrys.control.judging.failures.suspects import suspect_checks
from labrys.control.scenario.resolve import resolve
from labrys.control.store.run_directory import RunDirectory

TRIAL = Trial(resolve({"env": "sim", "nodes": 3, "seed": 1}))


def unknown(**data: Any) -> CheckResult:
    return CheckResult(Verdict.UNKNOWN, "n2 is silent", "see its log", data=data)


def evidence(*missing: str) -> CheckResult:
    checkers = {"holds": False, "undecided": ["main"]}
    return unknown(checkers=checkers, **{item: {"holds": False} for item in missing})


def results(**checkers: CheckResult) -> dict[str, Any]:
    return {
        "seed": 1, "verdict": "unknown", "environment": "netns", "interrupted": False, "probes": {},
        "first_seen_by": None, "rerun": "labrys test", "checkers": msgspec.to_builtins(checkers),
    }  # fmt: skip


UNPROVEN = CheckResult(Verdict.UNKNOWN, "", findings=(Finding("", kind="unproven"),))


@pytest.mark.parametrize(
    ("checkers", "suspects"),
    [
        ({"coverage": unknown(), "stats": unknown(), "evidence": evidence("faults")}, []),
        ({"main": vacuous("no read succeeded"), "evidence": evidence()}, []),
        ({"main": out_of_time(1), "evidence": evidence()}, []),
        ({"main": UNPROVEN, "evidence": evidence()}, []),
        ({"liveness": unknown(doubts=["files were damaged"]), "evidence": evidence("nodes")}, []),
        ({"liveness": unknown(doubts=["the client raised KeyError"])}, ["liveness"]),
        ({"liveness": unknown(doubts=["files were damaged"]), "errors": unknown()}, ["errors"]),
        ({"coverage": unknown(), "evidence": evidence("faults", "nodes")}, ["evidence"]),
        ({"evidence": evidence("an item of tomorrow")}, ["evidence"]),
        ({"stats": unknown(never_works=["cas"])}, ["stats"]),
        ({"main": unknown(), "evidence": evidence()}, ["main"]),
        ({"main": CheckResult(Verdict.VALID, ""), "snapshots": unknown()}, []),
        ({"of the user": vacuous("no node wrote")}, ["of the user"]),
    ],
)
def test_reason_counts_unless_it_is_known_to_be_harmless(
    checkers: dict[str, CheckResult], suspects: list[str]
) -> None:
    assert [*suspect_checks(results_from(results(**checkers)))] == suspects


@pytest.mark.parametrize("cause", Cause)
def test_wording_does_not_decide_whether_a_check_is_suspect(cause):
    plain = CheckResult(Verdict.UNKNOWN, "words", cause=cause)
    misleading = CheckResult(Verdict.UNKNOWN, "one node alone", "raise --moves", cause=cause)
    found = [
        [*suspect_checks(results_from(results(main=one, evidence=evidence())))]
        for one in (plain, misleading)
    ]
    is_suspect = [*Cause].index(cause) <= [*Cause].index(Cause.EXCUSED)
    assert found == [["main"] * is_suspect] * 2


def test_hunt_counts_the_seeds_that_it_excused_for_not_recovering(tmp_path):
    excused = CheckResult(Verdict.UNKNOWN, "n1 did not recover", cause=Cause.EXCUSED)
    tally = Tally(2)
    tally.add(ended_on_real_nodes(tmp_path, 1, coverage=unknown()))
    tally.add(ended_on_real_nodes(tmp_path, 2, stats=unknown(), liveness=excused))
    assert (tally.facts()["excused"], tally.facts()["suspect"]) == (1, 0)
    assert [*tally.excused_lines()] == [
        "excused: in 1 of 2 seeds the system did not recover, but a fault or the machine may be to "
        "blame",
        "  seed 2: liveness: n1 did not recover",
    ]


def ended_on_real_nodes(folder: Path, seed: int, **checkers: CheckResult) -> Hunted:
    path = folder / "test" / f"run-{seed}"
    path.mkdir(parents=True)
    RunDirectory(path).write_results(results_from(results(**checkers) | {"seed": seed}))
    return real_pool._hunted(TRIAL, seed, Ended(Verdict.UNKNOWN, path=str(path)))


@pytest.mark.parametrize("as_json", [False, True])
@pytest.mark.parametrize("missing", ["faults", "nodes"])
def test_hunt_keeps_the_first_suspect_run_and_says_why(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    missing: str,
    as_json: bool,
) -> None:
    def run_all(seeds: Sequence[int]) -> Iterator[Hunted]:
        yield Hunted(seeds[0], Verdict.VALID, 0.0)
        for seed in seeds[1:]:
            yield ended_on_real_nodes(tmp_path, seed, evidence=evidence(missing))

    monkeypatch.setattr(command, "_pool", lambda *_: nullcontext(run_all))
    monkeypatch.setattr(command, "write_report", lambda path: None)
    code = command.hunt_and_print(
        TRIAL, tmp_path, seeds=3, jobs=1, cluster=None, findings_max=1, as_json=as_json
    )
    out, kept = capsys.readouterr().out, [path.name for path in tmp_path.glob("test/run-*")]
    assert (code, kept) == ((3, ["run-2"]) if missing == "nodes" else (0, []))
    if as_json:
        *seeds, facts = map(json.loads, out.splitlines())
        assert [Path(each["path"]).name for each in seeds if each["path"]] == kept
        assert facts["suspect"] == 2 * len(kept)
    elif kept:
        assert "seed 2  UNKNOWN  evidence: n2 is silent\n  hint: see its log\n" in out
        assert "the hunt cannot pass: 2 of 3 seeds" in out
