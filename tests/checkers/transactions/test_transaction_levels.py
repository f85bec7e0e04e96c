"""Levels of transactions: their names, what breaks the weak ones, and what is said to survive."""

import random
from itertools import count
from typing import Any

import pytest
from tests.checkers.recorded import edn, judge_text
from tests.checkers.transaction_histories import as_txn_history, random_txns, scrambled_txns
from tests.checkers.transaction_oracle import holds
from tests.checkers.transactions.test_transactions import PLANTED, Recorder, a, r, together, w

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import History
from labrys.checkers.op import OpType
from labrys.checkers.transactions import inquiry, isolation, version_order, weak_levels
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.transactions.level_names import _NEAREST, _SYNONYMS
from labrys.checkers.transactions.levels import BASE, LEVELS
from labrys.checkers.verdict import CheckResult, Verdict
from labrys.workloads.builtin.transactions import LIST_APPEND
from labrys.workloads.workload import parse_options

WEAK = [level for level in LEVELS if LEVELS[level] <= LEVELS["strong-causal"]]


@pytest.fixture(params=["short", "long"])
def length(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Judge small histories as they are, and as long ones are."""
    if request.param == "long":
        monkeypatch.setattr(isolation, "SHORT_MAX", 0)
        monkeypatch.setattr(inquiry, "_SURVEYED_MAX", 1)
        monkeypatch.setattr(weak_levels, "_BLOCK", 2)


@pytest.mark.parametrize(
    ("name", "level"),
    [
        ("strong-serializable", "strict-serializable"),
        ("PL-2.99", "repeatable-read"),
        ("strong-session-PL-2", "strong-session-read-committed"),
        (":snapshot-isolation", "snapshot-isolation"),
    ],
)
def test_level_has_the_names_of_elle_for_files_and_runs(name: str, level: str) -> None:
    options = parse_options(LIST_APPEND, {"level": name}, concurrency=1)
    history = History(PLANTED["G2-item"].ops)
    for checker in (checker_for("list-append", level=name), LIST_APPEND.checker(options)):
        assert checker.check(history, Evidence()).data["level"] == level


def test_every_form_of_a_level_is_known_and_every_name_leads_to_one() -> None:
    for base in BASE:
        for form in ("strong-", "strong-session-"):
            assert Transactions("list-append", form + base).level in LEVELS
    assert {*_SYNONYMS.values(), *(n for near in _NEAREST.values() for n in near)} <= {*LEVELS}


def test_level_that_is_not_checked_is_refused_with_the_nearest() -> None:
    with pytest.raises(ValueError, match=r"'PL-CS' is not .* read-committed or repeatable-read"):
        checker_for("rw-register", level="PL-CS")


@pytest.mark.parametrize(
    ("anomaly", "recorder"),
    [
        ("G1c", together((a("x", 1), r("x", [1, 2])), (a("x", 2),))),
        ("G1c", together((a("x", 1), a("y", 1), r("x", [2])), (a("x", 2), r("y", [1])))),
        ("G0", together((a("x", 5), a("x", 7)), (a("x", 6), r("x", [5, 6, 7])))),
        ("G0", together((a("x", 1), a("x", 3), r("x", [1, 2, 3])), (a("x", 2),))),
        ("G1b", together((a("x", 1), r("x", [2])), (a("x", 2), a("x", 3)))),
        ("duplicate-elements", together((a("x", 1), r("x", [1, 1])))),
        (
            "incompatible-order",
            together((a("x", 1), r("x", [2])), (a("x", 2),), (r("x", [1, 2]),)),
        ),
    ],
)
def test_read_that_contradicts_its_own_transaction_still_tells_of_others(
    anomaly: str, recorder: Recorder, length: None
) -> None:
    for level in ("read-uncommitted", "strong-read-committed", "repeatable-read"):
        forbidden = recorder.check(level=level).data["forbidden"]
        assert (anomaly in forbidden) is (anomaly in LEVELS[level]), level


def test_own_appends_may_be_seen_before_they_have_their_place_or_not_at_all() -> None:
    for early in ([1], [2], None):
        recorder = together((a("x", 1), r("x", early)), (a("x", 2),), (r("x", [2, 1]),))
        assert recorder.check(level="read-committed").verdict is Verdict.VALID


def test_failed_append_between_two_others_hides_no_order() -> None:
    recorder = together((a("x", 1), a("y", 1)), (a("x", 2), a("y", 2)))
    recorder.txn(2, a("x", 9), outcome=OpType.FAIL)
    recorder.txn(3, r("x", [1, 9, 2]), r("y", [2, 1]))
    assert recorder.check(level="read-uncommitted").data["forbidden"] == ["G0"]


def test_versions_of_a_register_in_a_circle_need_not_be_the_last_of_their_writers() -> None:
    circle = together((r("x", 2), w("x", 1)), (r("x", 1), w("x", 2), w("x", 3)))
    assert circle.check("rw-register", "read-uncommitted").data["forbidden"] == ["cyclic-versions"]


def test_reader_of_a_list_saw_all_who_appended_to_it(length: None) -> None:
    writers = (a("x", 1), a("y", 1)), (a("x", 2),)
    fractured = together(*writers, (r("x", [1, 2]), r("y", [])))
    assert fractured.check(level="read-atomic").data["forbidden"] == ["fractured-read"]
    caused = together(
        (a("y", 1),), (r("y", [1]), a("x", 1)), (a("x", 2),), (r("x", [1, 2]), r("y", []))
    )
    assert caused.check(level="causal").data["forbidden"] == ["causal-violation"]
    assert caused.check(level="read-atomic").verdict is Verdict.VALID
    # Who appends has not seen what the list held.
    blind = together(
        writers[0], (a("x", 2), a("z", 1)), (r("z", [1]), r("y", [])), (r("x", [1, 2]),)
    )
    assert blind.check(level="causal").verdict is Verdict.VALID


def test_reader_of_a_part_of_mixed_appends_did_not_see_what_came_between() -> None:
    mixed = (a("x", 1), a("x", 3)), (a("x", 2), a("y", 1)), (r("x", [1, 2, 3]),)
    result = together(*mixed, (r("x", [1]), r("y", []))).check()
    assert "fractured-read" not in result.data["anomalies"]


@pytest.mark.parametrize("data", ["list-append", "rw-register"])
def test_what_an_answer_says_of_other_levels_is_what_their_checks_say(
    data: str, length: None
) -> None:
    for seed in range(100):
        rng = random.Random(seed)
        txns = rng.choice([scrambled_txns, random_txns])(rng, data)
        history = as_txn_history(txns)
        level = rng.choice(rng.choice([WEAK, [*LEVELS]]))
        result = Transactions(data, level).check(history, Evidence())
        assert (result.verdict is Verdict.VALID) is holds(level, txns), f"seed {seed}"
        assert not any("bug in labrys" in finding.message for finding in result.findings)
        for field, verdict in (("survives", Verdict.VALID), ("rules_out", Verdict.INVALID)):
            for other in result.data[field]:
                said = Transactions(data, other).check(history, Evidence()).verdict
                assert said is verdict, f"seed {seed}: {field} {other}"


def test_real_time_neither_holds_nor_fails_where_there_is_none() -> None:
    wrote = "0 ok txn [[:append :x 1]]", "1 ok txn [[:r :y]]"
    for read in ("[1]", "[]"):
        text = edn(*wrote, f"1 ok txn [[:r :x {read}]]")
        result = judge_text(text, "list-append", level="serializable")
        assert (result.data["survives"], result.findings) == (["strong-session-serializable"], ())
        assert judge_text(text, "list-append").verdict is Verdict.UNKNOWN
    own = judge_text(edn(*wrote, "0 ok txn [[:r :x]]"), "list-append")
    assert "G-single-process" in own.data["forbidden"]


def two_copies(size: int) -> Recorder:
    """Return transactions on two stores that never talk: causal, with lost updates."""
    recorder = Recorder()
    for number in range(size):
        key = str(number // 10)
        before = number - 2 if number % 10 > 1 else None
        recorder.txn(number % 2, r(key, before), w(key, number))
    return recorder


def limited(recorder: Recorder, data: str, level: str, **limits: Any) -> CheckResult:
    return Transactions(data, level).check(History(recorder.ops), Evidence(limits=Limits(**limits)))


@pytest.mark.parametrize("level", ["read-uncommitted", "read-committed", "read-atomic", "causal"])
def test_weak_level_of_a_long_history_takes_no_search_and_claims_no_more(level: str) -> None:
    recorder = two_copies(300)
    result = limited(recorder, "rw-register", level, moves=1)
    assert result.verdict is Verdict.VALID
    assert result.data["survives"] == [level]
    assert {"lost-update", "G2-item"} <= result.data["anomalies"].keys()


def test_weak_level_of_a_long_history_is_broken_by_versions_seen_in_both_orders() -> None:
    recorder = two_copies(300)
    for process, value in ((0, 9), (1, 8)):
        recorder.txn(process, r("0", value))
    result = recorder.check("rw-register", "causal")
    assert result.summary == (
        "not causal: causal-violation-process, fractured-read-process; read-committed survives; "
        "302 transactions"
    )
    assert any("otherwise" in finding.message for finding in result.findings)
    assert recorder.check("rw-register", "read-atomic").verdict is Verdict.VALID


def test_levels_that_were_not_decided_neither_survive_nor_fail() -> None:
    lost = together((r("x", []), a("x", 1)), (r("x", []), a("x", 2)))
    result = limited(lost, "list-append", "serializable", moves=1)
    assert result.summary == "not serializable: G2-item, lost-update; 2 transactions"
    checker = Transactions("list-append", "snapshot-isolation")
    undecided = limited(PLANTED["G-nonadjacent"], "list-append", checker.level, moves=1)
    assert undecided.verdict is Verdict.UNKNOWN
    assert checker.together([undecided, undecided], 10).data["survives"] == []


@pytest.mark.parametrize(
    ("level", "anomaly"), [("read-committed", "G1c"), ("serializable", "not-serializable")]
)
def test_whenever_time_ends_the_check_does_and_what_was_found_stays(
    level: str, anomaly: str
) -> None:
    size = 120
    ring = together(*((a(str(n), 1), r(str((n + 1) % size), [1])) for n in range(size)))
    found: list[list[str]] = []
    for seconds in (2, 40, *range(126, 140)):
        clock = count()
        result = limited(ring, "list-append", level, seconds=seconds, clock=clock.__next__)
        assert next(clock) < seconds + 8, "it looks at the clock a few more times at most"
        assert result.verdict is (Verdict.INVALID if result.data["forbidden"] else Verdict.UNKNOWN)
        assert result.data["forbidden"] or not any(found), "more time never finds less"
        assert all("no explanation is available: reached" in one.message for one in result.findings)
        found.append(result.data["forbidden"])
    assert not found[0]
    assert [anomaly] in found


def test_contradiction_of_versions_stays_found_when_time_ends_in_its_proof(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    skew = together((w("x", 1), w("y", 1)), (r("x", 1), w("y", 2)), (r("y", 1), w("x", 2)))
    now = [0]
    plainest = version_order._Search._plainest

    def late(search: version_order._Search, nodes: list[int]) -> Any:
        now[0] = 9
        return plainest(search, nodes)

    monkeypatch.setattr(version_order._Search, "_plainest", late)
    result = limited(skew, "rw-register", "repeatable-read", seconds=1, clock=lambda: now[0])
    assert result.data["forbidden"] == ["G2-item"]
    assert "no explanation is available: reached 1 s" in result.findings[0].message
