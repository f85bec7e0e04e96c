"""Forms in which other tools record one thing or another."""

import json

import pytest
from tests.checkers.recorded import edn, judge_text, read_text

from labrys.checkers.verdict import Verdict

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN


@pytest.mark.parametrize(
    "error",
    [
        ":timeout", "no such file D:\\tmp", "[:refused Connection to db:1 refused. Is it up?]",
        "{:kind java.io.IOException: {:x}}", "Unexpected token \" at 3", "gave up :(", "#", "a\\",
        "[:unknown\n  Detail: 0 rows\n  Hint: retry]", '{"unclosed', "#{1 1", "clojure.lang.X@1f",
    ],
)  # fmt: skip
def test_an_error_in_a_text_history_may_be_any_text(error: str) -> None:
    start = f"0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :read nil\n1 :fail :read nil\t{error}\n"
    right, wrong = (f"{start}0 :invoke :read nil\n0 :ok :read {value}\n" for value in (1, 2))
    assert judge_text(right, "register").verdict is VALID
    assert judge_text(wrong, "register").verdict is INVALID


def test_a_string_of_edn_may_hold_any_character() -> None:
    text = edn("0 invoke write 1", "0 ok write 1").replace(
        "value 1}", 'value 1, :error "\x01\x1b[1m\t\n"}'
    )
    assert len(read_text(text).operations) == 1


def test_names_of_clients_and_of_the_nemesis_are_told_apart() -> None:
    ops = [
        ("monkey", "info", "kill", "n1"), ("ann", "invoke", "write", 1),
        ("bob", "invoke", "read", None), ("ann", "ok", "write", 1),
        ("monkey", "info", "kill", None), ("bob", "ok", "read", 1),
    ]  # fmt: skip
    names = ("process", "type", "f", "value")
    text = "".join(json.dumps(dict(zip(names, op, strict=True))) + "\n" for op in ops)
    history = read_text(text)
    assert history.readings["clients"] == {"ann": 0, "bob": 1}
    assert [one.process for one in history.operations] == [0, 1]
    assert judge_text(text, "register").verdict is VALID


@pytest.mark.parametrize(
    ("times", "first_ns"),
    [
        ([1.5, 2, 2.5, 4], 500_000_000),
        ([f"2026-01-01T00:00:0{n}Z" for n in range(4)], 1_000_000_000),
        ([5, 6, 7, 8], 1),
        ([1798437321.321907, 1798437321.331303, 1798437321.38983, 1798437321.393396], 9_396_000),
    ],
)
def test_times_may_be_seconds_or_dates_and_keys_numbers(times: list[object], first_ns: int) -> None:
    kinds = [("invoke", "write"), ("ok", "write"), ("invoke", "read"), ("ok", "read")]
    text = "".join(
        json.dumps(
            {"process": n // 2 + 0.0, "type": kind, "f": f, "value": 3, "key": 7, "time": time}
        )
        + "\n"
        for n, ((kind, f), time) in enumerate(zip(kinds, times, strict=True))
    )
    history = read_text(text)
    assert {op.key for op in history.ops} == {"7"}
    assert history.ops[1].time - history.ops[0].time == first_ns
    assert judge_text(text, "register").verdict is VALID


def test_a_cas_may_have_its_key_beside_its_values() -> None:
    events = [
        "0 invoke write [7 2]",
        "0 ok write [7 2]",
        "0 invoke cas [7 2 3]",
        "0 ok cas [7 2 3]",
    ]
    for value, verdict in ((3, VALID), (2, INVALID)):
        text = edn(*events, "1 invoke read [7 nil]", f"1 ok read [7 {value}]")
        assert judge_text(text, "cas-register").verdict is verdict
        assert judge_text(text, "cas-register", keyed=True).verdict is verdict


@pytest.mark.parametrize("model", ["set", "set-full"])
def test_a_broadcast_is_an_addition(model: str) -> None:
    events = ["0 invoke broadcast 4", "0 ok broadcast 4", "1 invoke read", "1 ok read"]
    assert judge_text(edn(*events[:3], "1 ok read [4]"), model).verdict is VALID
    assert judge_text(edn(*events[:3], "1 ok read [5]"), model).verdict is INVALID


def test_transactions_that_name_no_process_were_those_of_one() -> None:
    events = ["invoke [[:append :x 1]]", "ok [[:append :x 1]]", "invoke [[:r :x nil]]"]
    for value, verdict in (("[1]", VALID), ("nil", INVALID)):
        text = "".join(
            "{{:type :{}, :value {}}}\n".format(*event.split(maxsplit=1))
            for event in [*events, f"ok [[:r :x {value}]]"]
        )
        assert judge_text(text, "list-append").verdict is verdict


def test_transactions_need_no_invocations() -> None:
    """Nor a process, nor a function that is the same for all."""
    seen = ["[[:append :x 1] [:r :y [1]]]", "[[:append :y 1] [:r :x [1]]]"]
    unseen = [seen[0].replace("[1]", "nil"), seen[1]]
    for values, verdict in ((seen, INVALID), (unseen, VALID)):
        text = "".join(f"{{:type :ok, :value {value}}}\n" for value in values)
        for saved in (text, text.replace("{:type", "{:process 3, :f :txn, :type"), f"[{text}]"):
            assert judge_text(saved, "list-append", level="serializable").verdict is verdict
    found = judge_text(text, "list-append", level="strict-serializable")
    assert found.verdict is UNKNOWN
    assert "the history has no invocations, so the real-time order is unknown" in found.summary


@pytest.mark.parametrize(
    ("written", "read", "verdict"),
    [
        ("#{1 2 3}", "#{3 1 2}", VALID), ("[#{:a :b}]", "[#{:b :a}]", VALID),
        ("{:a 1, :b 2}", "{:b 2, :a 1}", VALID), ("[1 2]", "[2 1]", INVALID),
        (":a", '"a"', INVALID),
    ],
)  # fmt: skip
def test_values_of_edn_are_equal_as_there(written: str, read: str, verdict: Verdict) -> None:
    text = edn(
        f"0 invoke write {written}", f"0 ok write {written}", "1 invoke read", f"1 ok read {read}"
    )
    assert judge_text(text, "register", keyed=False).verdict is verdict


def test_reads_of_null_are_one_thing_in_all_files_of_jepsen() -> None:
    events = ["0 invoke write 1", "0 ok write 1", "1 invoke read nil", "1 ok read nil"]
    events += ["1 invoke read nil", "1 ok read 1"]
    text = "".join(
        f"{event.replace(' ', chr(9) + ':', 2).replace(' ', chr(9))}\n" for event in events
    )
    for saved in (edn(*events), text):
        assert judge_text(saved, "register").cause == "unstated"
        assert judge_text(saved, "register", nil_read="any").verdict is VALID
        found = judge_text(saved, "register", initial=0)
        assert found.verdict is VALID
        assert "--nil-read absent to treat them as lost values" in found.summary
        assert judge_text(saved, "register", nil_read="absent").verdict is INVALID
