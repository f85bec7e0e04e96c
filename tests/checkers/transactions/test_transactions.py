"""Transactions: every anomaly planted and found, a near miss accepted, and no false alarm."""

import random
from collections import Counter
from typing import Any

import pytest
from tests.checkers.recorded import judge_text
from tests.checkers.transaction_histories import (
    as_txn_history,
    compared,
    long_txns,
    random_txns,
    scrambled_txns,
)
from tests.checkers.transaction_oracle import Txn

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.transactions import isolation
from labrys.checkers.transactions.checker import Transactions
from labrys.checkers.transactions.levels import LEVELS, ruled_out, survivors
from labrys.checkers.verdict import CheckResult, Verdict

INVOKE, OK, FAIL, INFO = OpType.INVOKE, OpType.OK, OpType.FAIL, OpType.INFO


class Recorder:
    """Writes transactions down; those between `begin` and `end` overlap."""

    def __init__(self) -> None:
        self.ops: list[Op] = []
        self._open: dict[int, Any] = {}

    def begin(self, process: int, *micros: list[Any]) -> None:
        asked = [[f, key, None if f == "r" else value] for f, key, value in micros]
        self.ops.append(Op(INVOKE, process, "txn", value=asked))
        self._open[process] = list(micros)

    def end(self, process: int, outcome: OpType = OK) -> None:
        self.ops.append(Op(outcome, process, "txn", value=self._open.pop(process)))

    def txn(self, process: int, *micros: list[Any], outcome: OpType = OK) -> None:
        self.begin(process, *micros)
        self.end(process, outcome)

    def check(self, data: str = "list-append", level: str = "strict-serializable") -> CheckResult:
        return Transactions(data, level).check(History(self.ops), Evidence())


def together(*txns: tuple[list[Any], ...]) -> Recorder:
    """Let all transactions overlap."""
    recorder = Recorder()
    for process, micros in enumerate(txns):
        recorder.begin(process, *micros)
    for process in range(len(txns)):
        recorder.end(process)
    return recorder


def r(key: str, value: Any) -> list[Any]:
    return ["r", key, value]


def a(key: str, value: Any) -> list[Any]:
    return ["append", key, value]


def w(key: str, value: Any) -> list[Any]:
    return ["w", key, value]


PLANTED: dict[str, Recorder] = {
    "G0": together(
        (a("x", 1), a("y", 1)), (a("x", 2), a("y", 2)), (r("x", [1, 2]), r("y", [2, 1]))
    ),
    "G1c": together((a("x", 1), r("y", [1])), (a("y", 1), r("x", [1]))),
    "G-single": together(
        (r("x", []), r("y", [1])), (a("x", 1), a("y", 1)), (r("x", [1]), r("y", [1]))
    ),
    "G-nonadjacent": together(
        (r("x", []), r("y", [1])),
        (a("x", 1), a("q", 1)),
        (r("q", [1]), r("z", [])),
        (a("z", 1), a("y", 1)),
        (r("x", [1]), r("z", [1])),
    ),
    "G2-item": together(
        (r("x", []), a("y", 1)), (r("y", []), a("x", 1)), (r("x", [1]), r("y", [1]))
    ),
    "lost-update": together((r("x", []), a("x", 1)), (r("x", []), a("x", 2)), (r("x", [1, 2]),)),
    "G1b": together((a("x", 1), a("x", 2)), (r("x", [1]),), (r("x", [1, 2]),)),
    "internal": together((a("x", 1), r("x", [2])), (a("x", 2),)),
    "duplicate-elements": together((a("x", 1),), (r("x", [1, 1]),)),
    "incompatible-order": together(
        (a("x", 1),), (a("x", 2),), (r("x", [1, 2]),), (r("x", [2, 1]),)
    ),
    "future-read": together(
        (r("x", [1]), a("x", 1)),
    ),
    "phantom-element": together(
        (r("x", [7]),),
    ),
    "fractured-read": together((a("x", 1), a("y", 1)), (r("x", [1]), r("y", [])), (r("y", [1]),)),
    "causal-violation": together(
        (a("x", 1),),
        (r("x", [1]), a("y", 1)),
        (r("y", [1]), r("x", [])),
    ),
}


@pytest.mark.parametrize("anomaly", PLANTED)
def test_planted_anomaly_is_found_and_told(anomaly: str) -> None:
    result = PLANTED[anomaly].check()
    assert result.verdict is Verdict.INVALID
    assert anomaly in result.data["anomalies"], result.data["anomalies"]
    finding = next(f for f in result.findings if f.data["anomaly"] == anomaly)
    assert finding.message.startswith(f"{anomaly}: ")
    assert finding.ops
    assert "bug in labrys" not in finding.message


@pytest.mark.parametrize("anomaly", PLANTED)
def test_level_is_broken_iff_it_forbids_what_was_found(anomaly: str) -> None:
    recorder = PLANTED[anomaly]
    found = set(recorder.check().data["anomalies"])
    for level, forbidden in LEVELS.items():
        expected = Verdict.INVALID if forbidden & found else Verdict.VALID
        assert recorder.check(level=level).verdict is expected, level


@pytest.mark.parametrize(
    ("anomaly", "holds"),
    [
        ("G2-item", "snapshot-isolation"),
        ("G-single", "read-committed"),
        ("causal-violation", "read-atomic"),
        ("fractured-read", "read-committed"),
        ("G1c", "read-uncommitted"),
        ("internal", "repeatable-read"),
    ],
)
def test_weaker_level_survives(anomaly: str, holds: str) -> None:
    assert PLANTED[anomaly].check(level=holds).verdict is Verdict.VALID


@pytest.mark.parametrize("read", [[2], [2, 1], [2, 1, 3], [2, 3]])
def test_read_of_a_part_of_what_a_transaction_appended_breaks_read_committed(
    read: list[int],
) -> None:
    recorder = together((a("x", 1), a("x", 2)), (a("x", 3),), (r("x", read),))
    result = recorder.check(level="read-committed")
    assert result.verdict is Verdict.INVALID
    assert "G1b" in result.data["forbidden"]


def test_append_that_was_not_read_comes_after_a_read_part_of_a_transaction() -> None:
    recorder = Recorder()
    recorder.txn(0, r("x", [3]), a("x", 1))
    recorder.txn(0, a("x", 2), a("x", 3))
    assert recorder.check(level="read-uncommitted").verdict is Verdict.VALID
    result = recorder.check(level="strong-session-read-uncommitted")
    assert result.data["forbidden"] == ["G0-process"]


def test_register_that_is_read_again_with_a_value_of_the_future_breaks_read_committed() -> None:
    result = together((r("x", None), r("x", 1), w("x", 1))).check("rw-register", "read-committed")
    assert result.verdict is Verdict.INVALID
    assert "future-read" in result.data["forbidden"]


def test_reading_an_own_write_too_early_is_no_circle_of_versions() -> None:
    """As for lists, and as Elle has it: only `read-committed` and what is stronger forbid it."""
    early = together((r("x", 1), w("x", 1)))
    assert early.check("rw-register", "read-uncommitted").verdict is Verdict.VALID
    result = early.check("rw-register", "read-committed")
    assert result.data["forbidden"] == ["future-read"]


def test_registers_do_not_tell_in_which_order_they_were_written_at_read_uncommitted() -> None:
    """Each saw one write of the other, too early for any better level; both may have come last."""
    mixed = together(
        (w("y", 1), r("x", 2), w("x", 1)), (w("x", 2), r("y", 1), w("y", 2)), (r("x", 2), r("y", 2))
    )
    assert mixed.check("rw-register", "read-uncommitted").verdict is Verdict.VALID
    assert mixed.check("rw-register", "read-committed").data["forbidden"] == ["G1c"]


@pytest.mark.parametrize("data", ["list-append", "rw-register"])
def test_no_level_allows_a_value_that_nobody_wrote(data: str) -> None:
    read = r("x", [7] if data == "list-append" else 7)
    assert together((read,)).check(data, "read-uncommitted").verdict is Verdict.INVALID


def test_aborted_append_that_is_read_is_g1a_and_dirty_when_built_upon() -> None:
    recorder = Recorder()
    recorder.txn(0, a("x", 1), outcome=FAIL)
    recorder.txn(1, a("x", 2))
    recorder.txn(2, r("x", [1, 2]))
    assert set(recorder.check().data["anomalies"]) == {"G1a", "dirty-update"}
    assert recorder.check(level="read-uncommitted").verdict is Verdict.VALID


def test_append_of_unknown_outcome_may_be_read_or_not() -> None:
    for seen in ([], [1]):
        recorder = Recorder()
        recorder.txn(0, a("x", 1), outcome=INFO)
        recorder.txn(1, r("x", seen))
        assert recorder.check().verdict is Verdict.VALID


def test_lost_append_breaks_strict_serializability_only() -> None:
    recorder = Recorder()
    recorder.txn(0, a("x", 1))
    recorder.txn(1, a("x", 2))
    recorder.txn(2, r("x", [1]))
    result = recorder.check()
    assert result.verdict is Verdict.INVALID
    assert "G-single-realtime" in result.data["anomalies"]
    assert recorder.check(level="serializable").verdict is Verdict.VALID
    message = result.findings[0].message
    assert "T1 --rw--> T2 --realtime--> T1" in message
    assert 'T1 read [1] from key "x", without 2, which T2 appended' in message
    assert "had returned" in message


def test_stale_read_of_ones_own_append_breaks_the_session_level() -> None:
    recorder = Recorder()
    recorder.txn(0, a("x", 1))
    recorder.txn(0, r("x", []))
    recorder.txn(1, r("x", [1]))
    assert recorder.check(level="strong-session-read-atomic").verdict is Verdict.INVALID
    assert recorder.check(level="serializable").verdict is Verdict.VALID


def test_order_of_real_time_alone_is_no_anomaly() -> None:
    recorder = Recorder()
    recorder.txn(0, a("x", 1))
    recorder.txn(1, r("x", [1]), a("y", 1))
    recorder.txn(0, r("y", [1]), r("x", [1]))
    result = recorder.check()
    assert result.verdict is Verdict.VALID
    assert result.data["survives"] == ["strict-serializable"]


def test_crashed_transaction_of_which_somebody_saw_a_part_happened_as_a_whole() -> None:
    """The last one saw what the crashed one appended to x, and not what it appended to y."""
    recorder = Recorder()
    recorder.txn(0, a("x", 1), a("y", 1), outcome=INFO)
    recorder.txn(1, r("x", [1]), r("y", []))
    assert "G-single" in recorder.check().data["anomalies"]
    registers = Recorder()
    registers.txn(0, w("x", 1), w("y", 1), outcome=INFO)
    registers.txn(1, r("x", 1), r("y", None))
    broken = registers.check("rw-register", "serializable")
    assert broken.verdict is Verdict.INVALID
    assert "G-single" in broken.data["anomalies"]
    near = Recorder()
    near.txn(0, a("x", 1), a("y", 1), outcome=INFO)
    near.txn(1, r("x", []), r("y", []))
    near.txn(1, r("x", [1]), r("y", [1]))
    assert near.check().verdict is Verdict.VALID


def test_nothing_read_is_unknown() -> None:
    recorder = Recorder()
    recorder.txn(0, a("x", 1))
    assert recorder.check().verdict is Verdict.UNKNOWN
    assert Transactions("list-append").check(History([]), Evidence()).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ("x", "a transaction must be a list of"),
        ([["w", "x", 1]], "a transaction must be a list of"),
        ([[["r"], "x", 1]], "a transaction must be a list of"),
        ([["append", "x", 1], ["append", "x", 1]], "appended to key"),
    ],
)
def test_what_is_no_list_append_is_an_error_with_its_op(value: Any, reason: str) -> None:
    history = History([Op(INVOKE, 0, "txn", value=value), Op(OK, 0, "txn", value=value)])
    result = Transactions("list-append").check(history, Evidence())
    assert result.verdict is Verdict.ERROR
    assert "op 0" in result.summary
    assert reason in result.summary


def test_registers_lost_update_and_cyclic_versions_and_write_skew() -> None:
    lost = together((r("x", None), w("x", 1)), (r("x", None), w("x", 2)))
    assert "lost-update" in lost.check("rw-register").data["anomalies"]
    cyclic = together((r("x", 1), w("x", 2)), (r("x", 2), w("x", 1)))
    assert "cyclic-versions" in cyclic.check("rw-register").data["anomalies"]
    skew = together((r("x", None), w("y", 1)), (r("y", None), w("x", 1)))
    assert set(skew.check("rw-register").data["anomalies"]) == {"G2-item"}
    assert skew.check("rw-register", "snapshot-isolation").verdict is Verdict.VALID


def test_inferred_order_of_versions_says_how_it_is_known() -> None:
    recorder = Recorder()
    recorder.txn(0, w("x", 1))
    recorder.txn(1, w("x", 2))
    recorder.txn(2, r("x", 1))
    result = recorder.check("rw-register")
    assert result.verdict is Verdict.INVALID
    finding = result.findings[0]
    assert finding.data["anomaly"] == "G-single-realtime"
    assert finding.message.splitlines()[1:] == [
        "  T1 --rw--> T2 --realtime--> T1",
        '  T1 = op 4 process 2 [["r","x",1]]',
        '  T2 = op 2 process 1 [["w","x",2]]',
        '  T3 = op 0 process 0 [["w","x",1]]',
        '  T1 came before T2 (rw): T1 read 1 from key "x", before T2 wrote 2',
        "  T2 also came before T1 (realtime): T2 had returned (op 3) before T1 was invoked (op 4)"
        ": a contradiction",
        '  T3 wrote 1 to key "x" before T2 wrote 2; otherwise T2 --ww--> T3 --realtime--> T2:',
        "    T3 before T2: T3 had returned (op 1) before T2 was invoked (op 2)",
    ]
    assert finding.data["core"] == [0, 2, 4]
    (order,) = finding.data["inferred"]
    assert (order["first"], order["second"]) == (0, 2)
    assert order["otherwise"] == [[2, "ww", 0], [0, "realtime", 2]]


def test_write_skew_between_blind_writes_is_found_without_real_time() -> None:
    recorder = together(
        (w("gold", 1), w("silver", 1)),
        (r("gold", 1), w("silver", 2)),
        (r("silver", 1), w("gold", 2)),
    )
    result = recorder.check("rw-register", "serializable")
    assert result.verdict is Verdict.INVALID
    assert set(result.data["anomalies"]) == {"G2-item"}
    assert recorder.check("rw-register", "snapshot-isolation").verdict is Verdict.VALID


@pytest.mark.parametrize("data", ["list-append", "rw-register"])
def test_agrees_with_all_orders_on_every_level(data: str, histories: range) -> None:
    outcomes = judged(data, histories)
    assert outcomes["unknown"] == 0
    assert 0.1 < outcomes["found"] / len(histories) < 0.9


@pytest.mark.parametrize("data", ["list-append", "rw-register"])
def test_what_is_done_with_long_histories_agrees_with_all_orders(
    data: str, histories: range, monkeypatch: pytest.MonkeyPatch
) -> None:
    some = histories[::5]
    monkeypatch.setattr(isolation, "SHORT_MAX", 0)
    assert judged(data, some)["unknown"] == 0
    monkeypatch.setattr(isolation, "WHOLE_MAX", 3)
    monkeypatch.setattr(isolation, "PART", 4)
    assert judged(data, some)["unknown"] < len(some) / 10


def judged(data: str, seeds: range) -> Counter[str]:
    """Count what became of random histories, each judged by one level; none may be wrong."""
    outcomes: Counter[str] = Counter()
    for seed in seeds:
        rng = random.Random(f"{data} {seed}")
        txns = (scrambled_txns if seed % 2 else random_txns)(rng, data)
        level = rng.choice([*LEVELS])
        _, outcome = compared(data, level, txns)
        assert outcome not in ("missed", "false alarm"), f"{outcome}: {level}, seed {seed}: {txns}"
        outcomes[outcome] += 1
    return outcomes


def test_long_history_of_blind_writes_is_judged() -> None:
    for clients in (5, 40):
        txns = long_txns(random.Random(clients), 1_000, clients)
        result = Transactions("rw-register").check(as_txn_history(txns), Evidence())
        assert result.verdict is Verdict.VALID, result.summary

        key, old = next((key, value) for f, key, value in txns[100].micros if f == "w")
        call = 2 * len(txns)
        txns.append(Txn(len(txns), 0, call, call + 1, (("r", key, old),)))
        result = Transactions("rw-register").check(as_txn_history(txns), Evidence())
        assert result.verdict is Verdict.INVALID, result.summary
        assert txns[-1].call in result.findings[0].data["core"]


def test_causal_heeds_what_a_process_did_before() -> None:
    """It wrote and then did not see it, in other words: it lost the cause of what it does."""
    for data, write, nothing in (("list-append", a, []), ("rw-register", w, None)):
        recorder = Recorder()
        recorder.txn(0, write("x", 1))
        recorder.txn(0, r("x", nothing))
        recorder.txn(1, write("y", 1))
        assert recorder.check(data, "causal").verdict is Verdict.INVALID
        assert recorder.check(data, "read-atomic").verdict is Verdict.VALID


def test_version_that_was_seen_is_missed_however_many_came_in_between() -> None:
    """The last one read a list without 3, though its process had appended that."""
    recorder = Recorder()
    recorder.txn(0, a("x", 1))
    recorder.txn(1, a("x", 2))
    recorder.txn(2, a("x", 3))
    recorder.txn(3, r("x", [1, 2, 3]))
    recorder.txn(2, r("x", [1]))
    assert recorder.check(level="causal").verdict is Verdict.INVALID
    assert recorder.check(level="strong-session-read-atomic").verdict is Verdict.INVALID


def test_snapshots_of_two_that_append_to_one_list_follow_each_other_though_nobody_read_it() -> None:
    skew = (r("x", []), a("y", 1)), (r("y", []), a("x", 1))
    assert together(*skew).check(level="snapshot-isolation").verdict is Verdict.VALID
    both = ((*micros, a("z", number)) for number, micros in enumerate(skew))
    assert together(*both).check(level="snapshot-isolation").verdict is Verdict.INVALID


def test_list_read_twice_in_one_transaction_tells_two_versions() -> None:
    fuzzy = together((r("x", []), r("x", [1])), (a("x", 1),))
    assert fuzzy.check(level="repeatable-read").verdict is Verdict.INVALID
    assert fuzzy.check(level="read-committed").verdict is Verdict.VALID
    own = together((a("x", 1), r("x", []), r("x", [1])), (a("x", 2),), (r("x", [2]),))
    assert own.check(level="repeatable-read").verdict is Verdict.INVALID


def test_register_read_twice_in_one_transaction_says_which_version_was_replaced() -> None:
    fuzzy = together((w("x", 1),), (w("x", 2),), (r("x", 2), r("x", 1)))
    result = fuzzy.check("rw-register", "repeatable-read")
    assert result.data["forbidden"] == ["G-single"]
    assert [edge["why"] for edge in result.findings[0].data["cycle"]] == [
        'T1 read 1 from key "x", before T2 wrote 2',
        'T2 wrote 2 to key "x", T1 read 2',
    ]


def test_levels_form_an_order() -> None:
    assert survivors([]) == ["strict-serializable"]
    assert ruled_out(["G0"]) == ["read-uncommitted"]
    assert LEVELS["read-committed"] < LEVELS["snapshot-isolation"] < LEVELS["serializable"]
    for name, forbidden in LEVELS.items():
        assert forbidden <= LEVELS["strict-serializable"], name


def test_transactions_that_append_by_turns_are_told_by_neighbours() -> None:
    recorder = together(
        (a("x", 1), a("x", 2)), (a("x", 3), a("x", 4)), (r("x", [1, 3, 2, 4]),)
    )  # fmt: skip
    finding = next(f for f in recorder.check().findings if f.data["anomaly"] == "G0")
    assert {edge["why"] for edge in finding.data["cycle"]} == {
        'T1 appended 1 to key "x" before T2 appended 3: the key was read as [1,3]',
        'T2 appended 3 to key "x" before T1 appended 2: the key was read as [1,3,2]',
    }


def test_read_that_missed_nothing_of_mixed_writes_is_not_blamed() -> None:
    recorder = together((a("x", 1), a("x", 2)), (a("x", 3),), (r("x", [1, 3, 2]),))
    assert recorder.check(level="read-atomic").data["anomalies"] == {"G0": 1}


def test_read_of_a_write_that_was_read_too_early_is_not_blamed() -> None:
    recorder = Recorder()
    recorder.txn(0, r("x", 1), w("x", 1))
    recorder.txn(0, r("x", 1))
    assert recorder.check("rw-register").data["anomalies"] == {"future-read": 1}


TXN = '{{"type": "{}", "process": {}, "f": "txn", "key": {}, "value": {}}}\n'


def keyed(*txns: tuple[int, str, str]) -> str:
    """Each transaction from its key, what it asked, and what it was answered."""
    return "".join(
        TXN.format(type_, process, key, micros)
        for process, (key, *both) in enumerate(txns)
        for type_, micros in zip(("invoke", "ok"), both, strict=True)
    )


@pytest.mark.parametrize(
    ("model", "write", "nothing"), [("list-append", "append", "[]"), ("rw-register", "w", "null")]
)
def test_every_key_is_a_database_of_its_own(model: str, write: str, nothing: str) -> None:
    wrote = f'[["{write}", "x", 1]]'
    one = (1, wrote, wrote), (2, wrote, wrote)
    found = "[1]" if model == "list-append" else "1"
    asked = '[["r", "x", null]]'
    seen = (1, asked, f'[["r", "x", {found}]]'), (3, asked, f'[["r", "x", {nothing}]]')
    result = judge_text(keyed(*one, *seen), model)
    assert result.verdict is Verdict.VALID
    assert result.summary == (
        "all 2 keys valid; 1 key had too little evidence (no transaction that succeeded read "
        "anything): "
        "strict-serializable; 3 transactions"
    )
    missed = (2, asked, f'[["r", "x", {nothing}]]')
    result = judge_text(keyed(*one, *seen, missed), model)
    assert result.verdict is Verdict.INVALID
    assert result.summary.startswith('1 of 3 keys invalid: "2": not strict-serializable')
    assert {finding.key for finding in result.findings} == {"2"}
    assert result.data["survives"] == []
