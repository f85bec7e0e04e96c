"""Records with other names than ours, and tables."""

import json
import re
from typing import Any

import pytest
from tests.checkers.recorded import judge_text, read_text

import labrys.checkers
from labrys.checkers.formats.read import read_pairs
from labrys.checkers.history import HistoryError
from labrys.checkers.verdict import Verdict

VALID, INVALID, UNKNOWN = Verdict.VALID, Verdict.INVALID, Verdict.UNKNOWN
HEADER = "client,op,key,value,start,end\n"


def lines(*records: dict[str, Any]) -> str:
    return "".join(json.dumps(record) + "\n" for record in records)


@pytest.mark.parametrize(
    ("times", "took_ns"),
    [
        ({"call_ns": 5, "return_ns": 7}, 2),
        ({"StartMs": 1, "EndMs": 2.5}, 1_500_000),
        ({"invoke_us": 1, "complete_ns": 1003}, 3),
        ({"invoked_at": "2026-01-02T03:04:05.000000001Z", "done": "2026-01-02T04:04:05.1+01:00"},
         99_999_999),
        ({"start": 1, "end": 2, "latency": 0.5}, 1),
    ],
)  # fmt: skip
def test_times_have_the_unit_in_their_names(times: dict[str, Any], took_ns: int) -> None:
    call, ret = read_text(lines({"kind": "Put", "val": 1, **times})).ops
    assert (call.f, call.value, ret.time - call.time) == ("put", 1, took_ns)


@pytest.mark.parametrize("never", [None, -1, 0, 2**63 - 1, "0001-01-01T00:00:00Z"])
def test_an_operation_that_never_returned_stays_open(never: Any) -> None:
    (put,) = read_text(lines({"op": "put", "value": 1, "call": 5, "return": never})).operations
    assert put.is_info


@pytest.mark.parametrize(
    "values", [{"expected": 1, "new": 2}, {"old": 1, "value": 2}, {"from": 1, "to": 2}]
)
def test_a_cas_may_have_its_values_apart(values: dict[str, int]) -> None:
    (cas,) = read_text(lines({"op": "CompareAndSwap", **values, "call": 1, "ret": 2})).operations
    assert (cas.f, cas.value) == ("cas", [1, 2])


def test_returns_find_their_calls_by_id() -> None:
    def text(first: int, second: int) -> str:
        return lines(
            {"type": "call", "id": 1, "client": 0, "op": "put", "key": "x", "value": "a"},
            {"type": "call", "id": 2, "client": 0, "op": "get", "key": "x"},
            {"type": "return", "id": first},
            {"type": "call", "id": 3, "client": 1, "op": "get", "key": "x"},
            {"type": "return", "id": 3, "found": False, "value": ""},
            {"type": "return", "id": second},
        )

    assert judge_text(text(2, 1), "kv").verdict is VALID
    assert judge_text(text(1, 2), "kv").verdict is INVALID
    with pytest.raises(HistoryError, match="history:6: this return has no matching call"):
        read_text(text(1, 1))


def test_events_of_porcupine_are_read() -> None:
    events = [(False, {"Op": "put", "Value": 1}), (True, {}), (False, {"Op": "get"})]
    for value, verdict in ((1, VALID), (2, INVALID)):
        records = [
            {"ClientId": 0, "Kind": kind, "Value": told, "Id": place // 2}
            for place, (kind, told) in enumerate([*events, (True, value)])
        ]
        assert judge_text(lines(*records), "kv").verdict is verdict


@pytest.mark.parametrize(
    ("record", "message"),
    [
        ({"op": "put", "value": 1, "begin": 1, "start": 2, "end": 3}, "both 'begin' and 'start'"),
        ({"client": 0, "op": "put", "value": 1, "t0": 1, "t1": 2}, "call=t0 --field return=t1"),
        ({"op": "get", "balance": 4, "call": 1, "return": 2}, "add: --field output=balance"),
        ({"op": "get", "input": "x", "output": 1, "call": 1, "ret": 2}, "add: --field key=input"),
        ({"op": "put", "shelf": "x", "value": 1, "call": 1, "ret": 2}, "add: --field key=shelf"),
        ({"status": "invoke", "op": "get", "client": 0}, "add: --field type=status"),
        ({"op": "put", "call": 1, "return": 2}, "no put has a value"),
        ({"op": "put", "value": 1, "call_ms": 1, "return": 2}, "only one of 'call_ms' and"),
        ({"op": "get", "result": "timeout", "call": 1, "return": 2}, "--field output=result"),
        ({"op": "get", "value": "a", "found": False, "call": 1, "return": 2}, "found nothing"),
    ],
)
def test_a_refusal_names_the_field(record: dict[str, Any], message: str) -> None:
    with pytest.raises(HistoryError, match=re.escape(message)):
        read_text(lines(record))


def test_fields_and_codes_can_be_named() -> None:
    record = {"a": {"b": {"c": 1, "d": "x"}, "e": 5}, "t": 1, "end": 2}
    fields = {"f": "a.b.c", "key": "a.b.d", "value": "a.e", "time": "t"}
    history = read_text(lines(record), fields=fields, ops={1: "put"})
    assert [(op.f, op.key, op.value, op.time) for op in history.ops] == [
        ("put", "x", 5, 1),
        ("put", "x", 5, 2),
    ]
    with pytest.raises(HistoryError, match="--field node=host: no record has this field"):
        read_text(lines(record), fields={**fields, "node": "host"}, ops={1: "put"})


def test_an_empty_text_may_be_no_value() -> None:
    get = {"op": "get", "value": "", "call": 3, "return": 4}
    assert judge_text(lines(get), "kv").verdict is UNKNOWN
    assert judge_text(lines(get), "kv", initial="").verdict is VALID
    for meaning, verdict in (("absent", VALID), ("ok", INVALID)):
        history = read_text(lines(get), outcomes={"": meaning})
        assert labrys.checkers.check(history, "kv").verdict is verdict
    put = {"op": "put", "value": "a", "call": 1, "return": 2}
    assert judge_text(lines(put, get), "kv").verdict is INVALID


TABLE = HEADER + '0,put,x,1,1,2\n0,cas,x,"[""1"", 2]",3,4\n1,get,x,"2",5,6\n1,get,y,,7,8\n'


@pytest.mark.parametrize(
    "saved",
    [
        TABLE.replace(",", ";").replace('""; ', '"", '),
        TABLE.replace(",", "\t").replace('""\t ', '"", ').encode("utf-16"),
        "\ufeff" + TABLE.replace("\n", ",,\r\n") + ",,,,,,,\r\n",
        "Run of Monday,,\n\n" + TABLE.replace("client,op", "Client ID, Op").rstrip(),
        "sep=,\n" + TABLE.replace("x,1,1,2", "x,1.0,1.0,2") + HEADER,
    ],
)
def test_a_table_is_the_same_however_it_is_saved(saved: str | bytes) -> None:
    history = read_text(saved)
    assert history.ops == read_text(TABLE).ops
    assert [one.value for one in history.operations] == [1, [1, 2], 2, None]


def test_digits_that_are_appended_are_text() -> None:
    for read, verdict in (("12", VALID), ("21", INVALID)):
        text = f"{HEADER}0,append,x,1,1,2\n0,append,x,2,3,4\n0,get,x,{read},5,6\n"
        assert judge_text(text, "kv").verdict is verdict


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ("0,put,x,,9,10", "this put has no value in 'value'"),
        ("0,get,,1,9,10", "the cell for 'key' is empty"),
        ("0,put,x,a,b,9,10", "this row has 7 cells, and the header 6"),
        ("0,get,x,1,1.7E+18,1.7E+18", "'start' is 1.7E+18: a spreadsheet has rounded"),
        ('0,get,x,1,"1,000",2000', "'start' is 1,000"),
        ('0,put,x,"a,9,10', "a quote is in the wrong place"),
    ],
)
def test_a_cell_is_never_a_wrong_value(row: str, message: str) -> None:
    with pytest.raises(HistoryError, match=re.escape(f"history:6: {message}")):
        read_text(f"{TABLE}{row}\n")


def test_a_completion_in_a_table_need_not_repeat_its_request() -> None:
    text = "type,process,f,key,value\ninvoke,0,put,x,1\nok,0,put,,\ninvoke,0,get,x,\nok,0,get,,1\n"
    assert judge_text(text, "kv").verdict is VALID
    with pytest.raises(HistoryError, match="history:4: the cell for 'key' is empty"):
        read_text(text.replace("get,x", "get,"))


def test_half_a_row_at_the_end_is_left_out() -> None:
    history = read_text(TABLE + "0,put,x")
    assert history.torn
    assert len(history) == 4


def test_pieces_of_a_table_say_what_they_guessed() -> None:
    def pairs(rows: str) -> tuple[list[tuple[int, int]], frozenset[str]]:
        found = read_pairs((HEADER + rows).encode(), "csv")
        assert found is not None
        return [(invoke.time, line) for invoke, _, line in found[0]], found[1].guesses

    order, guesses = pairs("0,put,x,1,5,6\n0,put,x,2,1,2\n")
    assert order == [(5, 2), (1, 3)]
    assert pairs("1,put,y,3,7,8\n")[1] == guesses
    assert pairs("1,put,y,3,7,8.5\n")[1] != guesses
    assert pairs("1,append,y,3,7,8\n")[1] != guesses


@pytest.mark.parametrize(("value", "verdict"), [("2", "valid"), ("1", "invalid")])
def test_requests_as_serde_writes_an_enum(value: str, verdict: str) -> None:
    put = '{"client":1,"op":{"Put":{"key":"a","value":"%d"}},"result":"Ok","start":%d,"end":%d}\n'
    get = '{"client":2,"op":{"Get":{"key":"a"}},"result":{"Value":"%s"},"start":5,"end":6}\n'
    assert judge_text(put % (1, 1, 2) + put % (2, 3, 4) + get % value, "kv").verdict == verdict
