"""The diagram's names for HTTP, RESP and PostgreSQL messages."""

import random

import pytest

from labrys.control.report.diagram.payloads import LINE_CHARS_MAX, Payloads
from labrys.control.store.files.trace import Message


def line(data: bytes) -> str:
    return Payloads(lambda data: None).line(Message("n1", "n2", 0, data, len(data))).text


def pg(code: bytes, body: bytes = b"") -> bytes:
    return code + (len(body) + 4).to_bytes(4) + body


ROW = pg(b"D", b"\0\1\0\0\0\x0240")
EXAMPLES = {
    "POST /spend 60": b"POST /spend HTTP/1.1\r\nContent-Length: 2\r\n\r\n60",
    "GET /cut": b"GET /cut HTTP/1.1\r\nHost: n",
    "200 OK 3 bytes": b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n\x1f\x8b\x08",
    "200 OK [1,2]": b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    b"3\r\n[1,\r\n2\r\n2]\r\n0\r\n\r\n",
    "SET k v": b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n",
    'set k "a b" · EXEC': b"*3\r\n$3\r\nset\r\n$1\r\nk\r\n$3\r\na b\r\n*1\r\n$4\r\nEXEC\r\n",
    "SET k lo…": b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$900\r\nlo",
    'OK · (integer) 3 · (nil) · "v"': b"+OK\r\n:3\r\n$-1\r\n$1\r\nv\r\n",
    "(error) READONLY not the primary": b"-READONLY not the primary\r\n",
    '["1", [2], …]': b"*4\r\n$1\r\n1\r\n*1\r\n:2\r\n",
    '{"proto": 3, "ok": true}': b"%2\r\n$5\r\nproto\r\n:3\r\n$2\r\nok\r\n#t\r\n",
    "StartupMessage: user=bob": b"\0\0\0\x12\0\3\0\0user\0bob\0\0",
    "PasswordMessage": pg(b"p", b"secret\0"),
    "Query: UPDATE cards SET n = 1": pg(b"Q", b"UPDATE cards\n  SET n = 1\0"),
    "Query: SELECT aaaaaaaa …": pg(b"Q", b"SELECT " + b"a" * 99 + b"\0")[:20],
    "Parse: SELECT $1 · Bind: (a, NULL, 0x0007) · Describe · Execute · Close · Sync": b"".join(
        [
            pg(b"P", b"s1\0SELECT $1\0\0\0"),
            pg(b"B", b"\0s1\0\0\1\0\0\0\3\0\0\0\1a\xff\xff\xff\xff\0\0\0\2\0\7\0\0"),
            *(pg(b"D", b"P\0"), pg(b"E", b"\0\0\0\0\0"), pg(b"C", b"S1\0"), pg(b"S")),
        ]
    ),
    "DataRow: (40) · CommandComplete: SELECT 1 · ReadyForQuery: in a transaction": b"".join(
        [ROW, pg(b"C", b"SELECT 1\0"), pg(b"Z", b"T")]
    ),
    "DataRow (9 times): (40), (40), (40), …": ROW * 9,
    "ParameterStatus (2 times)": pg(b"S", b"TimeZone\0UTC\0") * 2,
    "ErrorResponse: ERROR 40001 conflict": pg(b"E", b"SERROR\0VERROR\0C40001\0Mconflict\0\0"),
}


@pytest.mark.parametrize("expected", EXAMPLES)
def test_a_message_is_named_after_its_protocol(expected: str) -> None:
    assert line(EXAMPLES[expected]) == expected


@pytest.mark.parametrize(
    ("data", "expected"),
    [
        (b"-5\r\n", "-5"),
        (b"* a list\r\n", "* a list"),
        (b"$2\r\nlonger\r\n", "$2 longer"),
        (b"Q\0\0\0\x08\0\0\0\x01", "9 bytes"),
        (b"Z\0\0\0\x05?", "6 bytes"),
    ],
)
def test_a_similar_message_of_another_protocol_is_not_named(data: bytes, expected: str) -> None:
    assert line(data) == expected


def test_split_damaged_and_extreme_messages_still_give_one_printable_line() -> None:
    chance = random.Random(1)
    cases = [b"*1\r\n" * 4000, b"*999999999\r\n", b"$" + b"9" * 9000 + b"\r\n", pg(b"S") * 3000]
    cases += [pg(b"D", b"\6\xff\x7f\xff\xff\xff"), pg(b"Q", b"\x1b[31m\0"), b"$1\r\n\x1b\r\n"]
    for data in EXAMPLES.values():
        for at in range(len(data)):
            cases += [data[:at], data[at:], data[:at] + chance.randbytes(1) + data[at + 1 :]]
    for data in cases:
        text = line(data)
        assert text.isprintable(), data
        assert 0 < len(text) <= LINE_CHARS_MAX, data
