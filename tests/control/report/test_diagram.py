"""The rows of a diagram, from made-up traces."""

import json
import re

import pytest

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.control.report.diagram import rows
from labrys.control.report.diagram.page import diagram_page
from labrys.control.report.diagram.rows import Focus, diagram_of
from labrys.control.sim.inspection.tracer import Tracer
from labrys.control.store.files.trace import Kind

MS = 1_000_000


class Nodes:
    """Tells a tracer what two nodes do."""

    def __init__(self, since_ms=0):
        self.now_ns = 0
        self.tracer = Tracer(lambda: self.now_ns, since_ms * MS, 10**12)

    def wait(self, ms):
        self.now_ns += ms * MS

    def send(self, data, sender="n1", target="n2"):
        self.tracer.sent("way", sender, target, data)
        self.wait(1)
        self.tracer.arrived("way")

    def diagram(self, ops=(), ledger=(), focus=None, describe=lambda data: None):
        return diagram_of(
            self.tracer.trace(),
            History(list(ops)),
            ledger,
            nodes=["n1", "n2"],
            focus=focus or Focus(),
            describe=describe,
        )


@pytest.mark.parametrize(
    ("data", "line"),
    [
        (b'{"term": 3, "ok": true}\n', "{term:3, ok:true}"),
        (b"PUT /k HTTP/1.1\r\nHost: n2\r\n\r\n7", "PUT /k 7"),
        (b"HTTP/1.1 404 Not Found\r\n\r\n", "404 Not Found"),
        (b"\x00\x01\xff\x02key-1\x00\x00\x07", "12 bytes: key-1"),
        (b"a line that turns \x1b[31m red", "a line that turns \\x1b[31m red"),
        (b"", "0 bytes"),
    ],
)
def test_a_message_is_shown_in_a_line(data, line):
    nodes = Nodes()
    nodes.send(data)
    assert [row.text for row in nodes.diagram().rows] == [line]


def test_a_system_names_messages_and_its_errors_become_a_note():
    nodes = Nodes()
    for data in (b"a", b"b", b"c"):
        nodes.send(data)
    diagram = nodes.diagram(describe={b"a": "Vote", b"b": None}.__getitem__)
    assert [row.text for row in diagram.rows] == ["Vote", "b", "c"]
    assert "describe_message failed" in diagram.notes[0]
    assert "KeyError" in diagram.notes[0]


def test_writes_at_one_moment_are_one_message_that_arrives_with_its_last_byte():
    nodes = Nodes()
    for data in (b"head ", b"body"):
        nodes.tracer.sent("way", "n1", "n2", data, is_stream=True)
    nodes.wait(1)
    nodes.tracer.sent("way", "n1", "n2", b"next", is_stream=True)
    for size in (3, 7, 3):
        nodes.wait(1)
        nodes.tracer.arrived("way", size)
    found = [(row.text, row.arrived_ns) for row in nodes.diagram().rows]
    assert found == [("head body", 3 * MS), ("next", 4 * MS)]


def test_only_a_message_that_never_arrives_is_lost():
    nodes = Nodes()
    for way in ("lost", "late", "refused", "open"):
        nodes.tracer.sent(way, "n1", "n2", way.encode())
    nodes.tracer.dropped("lost")
    nodes.tracer.dropped("late")
    nodes.wait(200)
    nodes.tracer.arrived("late")
    nodes.tracer.arrived("refused", refusal="the connection was closed")
    *sent, arrival = nodes.diagram().rows
    assert [row.fate for row in sent] == [row.text for row in sent]
    assert (arrival.kind, arrival.text, arrival.at_ns) == ("arrival", "late", 200 * MS)
    assert sent[0].why == "lost"
    nodes.tracer.close()
    assert nodes.diagram().rows[0].why == "lost so far"


def test_heartbeats_are_idle_until_something_happens():
    nodes = Nodes()

    def beat(number, commit):
        nodes.wait(50)
        nodes.send(b"beat %d commit %d" % (number, commit))
        nodes.send(b"ok", "n2", "n1")

    for number in (1, 2, 3):
        beat(number, commit=0)
    nodes.tracer.note(Kind.DISK, "n1", "write log")
    beat(4, commit=1)
    beat(5, commit=1)
    nodes.wait(50)
    nodes.tracer.lost("n1", "n2", b"beat 6 commit 1")
    assert [row.text for row in nodes.diagram().rows if not row.is_idle] == [
        *("beat 1 commit 0", "ok", "write log", "beat 4 commit 1", "ok", "beat 6 commit 1"),
    ]


def test_a_window_begins_with_what_is_in_force():
    nodes = Nodes(since_ms=100)
    nodes.tracer.note(Kind.END, "n2")
    nodes.wait(150)
    nodes.tracer.note(Kind.START, "n2")
    ledger = [
        FaultEvent(1, FaultStage.APPLIED, 0, "kill", ("n2",)),
        FaultEvent(1, FaultStage.UNDONE, 150 * MS, "kill"),
    ]
    diagram = nodes.diagram(ledger=ledger)
    assert [row.text for row in diagram.rows] == [
        *("since 0.000 s: kill of n2", "end of kill of n2", "the process starts"),
    ]
    assert (diagram.spans[0].kind, diagram.spans[0].until_ns) == ("down", 150 * MS)


def test_a_busy_window_keeps_the_rows_around_the_evidence(monkeypatch):
    monkeypatch.setattr(rows, "ROWS_MAX", 10)
    nodes = Nodes()
    for number in range(100):
        nodes.tracer.note(Kind.LOG, "n1", f"line {number}")
        nodes.wait(1)
    ops = [
        Op(OpType.INVOKE, 0, "read", index=0, time=20 * MS, node="n1"),
        Op(OpType.OK, 0, "read", index=1, time=80 * MS, value=3),
    ]
    diagram = nodes.diagram(ops, focus=Focus("Stale", 80 * MS, frozenset({0, 1})))
    texts = [row.text for row in diagram.rows]
    assert {"line 19", "line 20", "line 79", "line 80"} < {*texts}
    assert [row.text for row in diagram.rows if row.is_evidence] == [
        *("op 0, process 0: read", "op 0, process 0: read -> 3: ok"),
    ]
    assert sum(int(row.text.split()[0]) for row in diagram.rows if row.kind == "gap") == 92
    assert diagram.notes[0].startswith("92 of 102 events are left out")


def test_no_value_of_a_run_becomes_markup():
    text = "</script><!-- $script <img src=x>"
    nodes = Nodes()
    nodes.send(text.encode())
    page = diagram_page(nodes.diagram(focus=Focus(text)), title=text, command=text)
    assert "<img" not in page
    data = json.loads(re.search(r'id="data">(.*?)</script>', page)[1])
    assert data["rows"][0]["text"] == data["sentence"] == text


def test_requests_and_responses_are_matched_with_their_operations_unless_that_is_ambiguous():
    nodes, ops = Nodes(), []

    def record(kind, process, key):
        ops.append(Op(kind, process, "read", key=key, index=len(ops), time=nodes.now_ns, node="n1"))

    for process, key in enumerate("abcc"):  # all four have to connect first
        record(OpType.INVOKE, process, key)
    nodes.wait(1)
    for key in "cba":
        nodes.send(f"GET /{key}".encode(), "clients", "n1")
    for process, key in ((1, "b"), (0, "a")):
        nodes.send(f"value of {key}".encode(), "n1", "clients")
        record(OpType.OK, process, key)
    diagram = nodes.diagram(ops, focus=Focus("Stale", nodes.now_ns, frozenset({0, 5})))
    sent = [row for row in diagram.rows if row.kind == "send"]
    assert [row.op for row in sent] == [None, 1, 0, 1, 0]
    assert [row.text for row in sent if row.is_evidence] == ["GET /a", "value of a"]
    assert [row.text for row in sent if row.has_other_key] == ["GET /b", "value of b"]


@pytest.mark.parametrize(
    ("commands", "response", "folded"),
    [
        (["HELLO 3"], b"%1\r\n$6\r\nserver\r\n$5\r\nredis\r\n", [True, True]),
        (["hello 2"], b"*2\r\n$6\r\nserver\r\n$5\r\nredis\r\n", [True, True]),
        (["CLIENT SETINFO LIB-NAME x", "SELECT 1"], b"+OK\r\n+OK\r\n", [True, True]),
        (["AUTH secret"], b"-WRONGPASS invalid password\r\n", [True, False]),
        (["SELECT 1", "SET k 1"], b"+OK\r\n+OK\r\n", [False, False]),
        (["CLIENT KILL ID 1"], b"+OK\r\n", [False, False]),
    ],
)
def test_a_resp_handshake_is_folded_with_its_successful_response(commands, response, folded):
    def encoded(command):
        words = command.encode().split()
        return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)

    nodes = Nodes()
    nodes.send(b"".join(map(encoded, commands)))
    nodes.send(response, "n2", "n1")
    nodes.send(encoded("SET k 2"))
    nodes.send(b"+OK\r\n", "n2", "n1")
    assert [row.is_handshake for row in nodes.diagram().rows] == [*folded, False, False]


def test_a_handshake_is_folded_unless_it_fails():
    nodes = Nodes()
    ssl_request = b"\0\0\0\x08\x04\xd2\x16\x2f"
    nodes.send(ssl_request)
    nodes.send(b"N", "n2", "n1")
    nodes.send(b"R\0\0\0\x08\0\0\0\0E\0\0\0\x12SFATAL\0Mfull\0\0", "n2", "n1")
    nodes.tracer.lost("n1", "n2", ssl_request)
    assert [(row.text, row.is_idle) for row in nodes.diagram().rows] == [
        ("SSLRequest", True),
        ("encryption declined", True),
        ("AuthenticationOk · ErrorResponse: FATAL full", False),
        ("SSLRequest", False),
    ]
