"""What is misspelled or left out in a file is asked about; nothing of it is dropped in silence."""

import json
import re

import pytest
from tests.checkers.recorded import edn, judge_text, read_text

from labrys.checkers.history import HistoryError
from labrys.checkers.verdict import Verdict

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN


def lines(*events: dict[str, object]) -> str:
    return "".join(json.dumps(event) + "\n" for event in events)


@pytest.mark.parametrize(
    ("wrong", "right"),
    [
        ("vlaue", "value"), ("v", "value"), ("values", "value"), ("result", "value"),
        ("k", "key"), ("keys", "key"), ("kye", "key"), ("tme", "time"), ("t", "time"),
    ],
)  # fmt: skip
def test_a_field_that_looks_like_one_of_ours_is_refused_by_name(wrong: str, right: str) -> None:
    event = {"type": "invoke", "process": 0, "f": "write", wrong: 1}
    for text in (
        lines(event),
        json.dumps([event]),
        f"{{:type :invoke, :process 0, :f :write, :{wrong} 1}}",
    ):
        with pytest.raises(
            HistoryError, match=f"'{wrong}': if it is the {right}, rename it to '{right}'"
        ):
            read_text(text)


def test_other_fields_are_left_out() -> None:
    """So are those beside the field that they look like."""
    event = {"process": 0, "f": "read", "value": 1, "val": "cached", "latency": 3, "link": None}
    (read,) = read_text(lines({"type": "invoke", **event}, {"type": "ok", **event})).operations
    assert read.value == 1


def test_a_whole_last_line_with_a_mistake_is_not_torn() -> None:
    good = {"type": "invoke", "process": 0, "f": "read"}
    text = lines(good, {**good, "type": "oky", "value": 1})
    for saved in (text, text.rstrip()):
        with pytest.raises(
            HistoryError, match=r"history:2: .*'oky'.*the types are invoke, ok, fail"
        ):
            read_text(saved)
    assert read_text(text[:-9]).torn


@pytest.mark.parametrize(
    ("event", "message"),
    [
        ({"value": "\ud800"}, "unpaired Unicode surrogate in a string"),
        ({"time": 1e300}, "not a time: 1e+300"),
        ({"time": "yesterday"}, "not a time: 'yesterday'"),
        ({"f": None}, "missing required field `f`"),
    ],
)
def test_what_has_no_meaning_is_refused(event: dict[str, object], message: str) -> None:
    with pytest.raises(HistoryError, match=re.escape(message)):
        read_text(lines({"type": "invoke", "process": 0, "f": "write", **event}))


@pytest.mark.parametrize(
    ("f", "value", "model"),
    [("acquire", "nil", "mutex"), ("cas", "nil", "cas-register"), ("enqueue", "0", "fifo-queue")],
)
def test_false_is_no_success(f: str, value: str, model: str) -> None:
    with pytest.raises(
        HistoryError, match=f"{f} ended ok with false: .*record it with the type fail"
    ):
        judge_text(edn(f"0 invoke {f} {value}", f"0 ok {f} false"), model)
    assert judge_text(
        edn("0 invoke add 1", "0 ok add false", "0 invoke read", "0 ok read [1]"), "set"
    )


@pytest.mark.parametrize(
    ("model", "change", "read"),
    [
        ("bookings", "book [1 3 2]", "read []"),
        ("counter", "add 2", "read 0"),
        ("counter-bounds", "inc nil", "read 0"),
        ("kv", "delete nil", "get nil"),
        ("sql", 'execute "CREATE TABLE t (n)"', 'query "SELECT 1"'),
        ("log", 'commit ["g" [0]]', "read 0"),
        ("unique-ids", "generate nil", "generate 1"),
    ],
)
def test_a_change_that_answers_false_did_not_happen(model: str, change: str, read: str) -> None:
    f = change.split()[0]
    text = edn(f"0 invoke {change}", f"0 ok {f} false", f"1 invoke {read}")
    found = judge_text(text, model)
    assert found.verdict is Verdict.ERROR
    assert (
        f"op 1: {f} ended ok with false: if it had no effect, record it with the type fail"
        in found.summary
    )


def test_false_is_an_answer_of_sets_and_a_value_of_others() -> None:
    asked = ["0 invoke add 1", "0 ok add 1", "0 invoke add 1", "0 ok add false"]
    asked += ["0 invoke remove 2", "0 ok remove false", "0 invoke contains 2"]
    assert judge_text(edn(*asked, "0 ok contains false"), "set").verdict is VALID
    held = edn("0 invoke write false", "0 ok write false", "0 invoke read", "0 ok read false")
    assert judge_text(held, "register").verdict is VALID


def test_half_an_operation_is_no_crashed_one() -> None:
    whole = {"ClientId": 0, "Input": {"op": "read"}, "Call": 1, "back_at": 5}
    with pytest.raises(HistoryError, match="'back_at': if it is the return time, rename"):
        read_text(lines(whole))


KEYED = ["0 invoke write [x 1]", "0 ok write [x 1]", "0 invoke write [y 2]", "0 ok write [y 2]"]


def test_a_read_that_asks_for_a_key_shows_that_values_are_keyed() -> None:
    asked = edn(*KEYED, "1 invoke read [x nil]", "1 ok read [x 1]")
    assert judge_text(asked, "register").verdict is VALID
    assert read_text(asked).readings["keyed"] is True
    assert judge_text(asked, "register", keyed=False).verdict is INVALID


def test_a_cas_of_a_key_shows_that_values_are_keyed() -> None:
    cas = ["0 invoke cas [x [nil 1]]", "0 ok cas [x [nil 1]]", "1 invoke cas [y [nil 2]]"]
    assert judge_text(edn(*cas, "1 ok cas [y [nil 2]]"), "cas-register").verdict is VALID
    assert judge_text(edn(*cas[:2], *cas[:2]), "cas-register").verdict is INVALID


@pytest.mark.parametrize(
    ("model", "put", "take", "answer", "needed"),
    [
        ("register", "write", "read", "1", "[key, value], not 1"),
        ("fifo-queue", "enqueue", "dequeue", "1", "[key, value], not 1"),
        ("stack", "push", "pop", "1", "[key, value], not 1"),
        ("total-queue", "enqueue", "drain", "[1]", "[key, value], not [1]"),
        ("set", "add", "read", "[]", "[key, value], not []"),
        ("set-full", "add", "read", "[1 2]", '["x", value], not [1,2]'),
        ("append", "append", "read", "[1 2]", '["x", value], not [1,2]'),
    ],
)
def test_an_answer_without_the_key_that_was_asked_for_is_refused(
    model: str, put: str, take: str, answer: str, needed: str
) -> None:
    asked = [f'0 invoke {put} ["x" 1]', f'0 ok {put} ["x" 1]', f'1 invoke {take} ["x" nil]']
    message = (
        f"op 3: with keyed values, {take} needs {needed}; if the values have no keys, use --no-"
    )
    with pytest.raises(HistoryError, match=re.escape(message)):
        judge_text(edn(*asked, f"1 ok {take} {answer}"), model)


def test_what_a_database_answered_to_a_change_of_a_key_needs_none() -> None:
    written = ["0 invoke write [x 1]", "0 ok write true", "0 invoke write [y 2]", "0 ok write true"]
    for read, verdict in (("[x 1]", VALID), ("[x 2]", INVALID)):
        text = edn(*written, "1 invoke read [x nil]", f"1 ok read {read}")
        assert judge_text(text, "register").verdict is verdict


def test_pairs_that_may_be_keyed_are_asked_about() -> None:
    pairs = edn(*KEYED, "1 invoke read nil", "1 ok read [x 1]")
    found = judge_text(pairs, "register")
    assert found.verdict is UNKNOWN
    assert found.hint is not None
    assert "--keyed if the pairs are [key, value], or --no-keyed" in found.hint
    assert judge_text(pairs, "register", keyed=True).verdict is VALID
    assert judge_text(pairs, "register", keyed=False).verdict is INVALID
    stale = edn(
        *KEYED, "0 invoke write [x 3]", "0 ok write [x 3]", "1 invoke read", "1 ok read [x 1]"
    )
    assert judge_text(stale, "register").verdict is INVALID


def test_events_of_edn_may_have_their_key_apart() -> None:
    text = edn("0 invoke write 1", "0 ok write 1", "0 invoke read", "0 ok read 1")
    text = text.replace("{:process", "{:key :a, :process")
    assert judge_text(text, "register").verdict is VALID
    assert {one.key for one in read_text(text).operations} == {"a"}
    assert (
        judge_text(text.replace(":read, :value 1", ":read, :value 2"), "register").verdict
        is INVALID
    )


def test_keys_apart_that_would_be_taken_for_one_are_refused() -> None:
    events: list[dict[str, object]] = [
        {"type": kind, "process": 0, "f": f, "key": key, "value": value}
        for f, key, value in (("write", 1, 5), ("read", "1", None))
        for kind in ("invoke", "ok")
    ]
    operations = [
        {"op": f, "key": key, "value": "5", "call": call, "return": call + 1}
        for call, (f, key) in enumerate((("put", 1), ("get", "1")))
    ]
    in_edn = edn("0 invoke write 5", "0 ok write 5", "0 invoke read", "0 ok read")
    keys = iter(("1", "1", '"1"', '"1"'))
    for text in (
        lines(*events),
        json.dumps(events),
        lines(*operations),
        re.sub("}", lambda _: f" :key {next(keys)}}}", in_edn),
    ):
        with pytest.raises(
            HistoryError, match='the keys "1" and 1 would be treated as the same key'
        ):
            read_text(text)
