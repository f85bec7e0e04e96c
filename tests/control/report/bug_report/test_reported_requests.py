"""Requests are recorded within limits, masked, and written as shell lines that send them again."""

import base64
import shutil
import socket
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import quote_plus

import pytest

from labrys.checkers.history import Operation
from labrys.checkers.op import Op, OpType
from labrys.control.base.own_errors.origin import is_raised_by_mistake
from labrys.control.base.secrets import masking
from labrys.control.base.secrets.requests import Secrets
from labrys.control.base.transcript.socket_tap import tapped
from labrys.control.base.transcript.traffic import MESSAGE_BYTES_MAX, Exchange, Traffic
from labrys.control.report.bug_report.attribution import by_operation
from labrys.control.report.bug_report.messages import request_of
from labrys.control.report.bug_report.shell import Shell
from labrys.control.run.diagnostics.transcriber import Transcriber
from labrys.control.spec.spec import Spec
from labrys.control.store.files.transcript import Node, Request

HOST = "10.0.0.1"
SHELL_TEXT = '\'; touch a; "$(touch b)" `touch c` \\n %s !! é'


def request(data, response=b"", port=80):
    return request_of(Exchange(0, HOST, port, 1, 0, data, response), Secrets())


def post(header="A: b", body="", target="/"):
    return f"POST {target} HTTP/1.1\r\n{header}\r\n\r\n{body}".encode()


@pytest.mark.integration
@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
@pytest.mark.parametrize(
    "body",
    [SHELL_TEXT.encode(), b"@file", b"-a\r\n```\n", bytes(range(256)), b""],
    ids=["shell", "at-sign", "lines", "binary", "empty"],
)
def test_a_curl_line_sends_the_same_request_and_does_nothing_else(tmp_path, body):
    received, target, note = [], "/a/../$(id)';?x=[1-2]&y={a,b}", SHELL_TEXT[:-2]

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            content = self.rfile.read(int(self.headers["Content-Length"]))
            received.append(
                (self.path, self.headers["Note"], self.headers["Content-Type"], content)
            )
            self.send_response(204)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        sent = request(post(f"Note: {note}", "", target) + body, port=server.server_port)
        script = f"export no_proxy='*'; {Shell({}).curl(sent)}"
        subprocess.run(["sh", "-c", script], cwd=tmp_path, check=True, capture_output=True)
    assert received == [(target, note, None, body)]
    assert [*tmp_path.iterdir()] == []


@pytest.mark.integration
def test_a_command_keeps_its_words_but_moves_to_the_folder_of_the_reader(tmp_path):
    words = ["printf", "%s\\n", SHELL_TEXT, "", "--data=/home/n1/db", "/home/n10", f"{HOST}:80"]
    line = Shell({"n1": Node(HOST, "/home/n1")}).command("n1", words)
    printed = subprocess.check_output(["sh", "-c", line], cwd=tmp_path, text=True).splitlines()
    assert printed == [SHELL_TEXT, "", f"--data={tmp_path}/db", "/home/n10", "127.0.0.1:80"]


@pytest.mark.parametrize(
    "data",
    [
        post("Authorization: Bearer hunter"),
        post("X-Vault-Token: hunter"),
        post("Cookie: theme=dark; sid=hunter"),
        post(f"Authorization: Basic {base64.b64encode(b'me:hunter').decode()}"),
        post(f"Authorization: Basic {base64.b64encode(b'hunter:').decode()}"),
        post(target="/?a=b&api_key=hunter"),
        post(body='{"user": {"password": "a \\" hunter"}}'),
        post(body="user=me&password=hunter"),
        post(body='Content-Disposition: form-data; name="secret"\r\n\r\nhunter\r\n'),
        b"*2\r\n$4\r\nAUTH\r\n$6\r\nhunter\r\n",
        b"Q\0\0\0\x25CREATE USER me PASSWORD 'hunter'\0",
    ],
)
def test_a_value_with_the_name_of_a_credential_is_masked(data):
    shown = repr(request(data))
    assert "[masked:" in shown
    assert "hunter" not in shown
    assert "aHVudGVy" not in shown


def test_a_known_secret_is_masked_in_other_encodings():
    masking.learn_value("REPORTED_SECRET", secret := "zebra 19/quartz")
    for text in (secret, quote_plus(secret), base64.b64encode(f"x{secret}".encode()).decode()):
        found = request(post(body=f"a={text}"), f"HTTP/1.1 200 OK\r\n\r\n{text}".encode())
        assert masking.LABEL.fullmatch(found.body.removeprefix("a="))
        assert masking.LABEL.fullmatch(found.response.splitlines()[1])


def test_ordinary_data_is_not_masked():
    found = request(post("Idempotency-Key: a1-b2-c3", body := '{"key": "k1", "token": 7}'))
    assert (found.headers, found.body) == ((("Idempotency-Key", "a1-b2-c3"),), body)


def test_a_request_keeps_the_data_of_the_test_but_not_a_generated_key():
    body = (
        '{"s3_key": "a/9f3c2b7e41d0", "order_key": "o-17", "password": "drawn-1", "shop_key": "%s"}'
    )
    assert Secrets({"drawn-1"}).payload(body % "x8Kq2Lm9Zt4b") == body % "[masked:shop_key]"


def test_a_secret_has_one_label_in_commands_and_requests():
    secrets = Secrets()
    words = [*secrets.command(["db", "--api-key=q1 w2", "--requirepass", "abc", "--port", "80"])]
    assert words[1:] == [
        "--api-key=[masked:api-key]",
        "--requirepass",
        "[masked:requirepass]",
        "--port",
        "80",
    ]
    assert secrets.header("X-Api-Key", "q1 w2") == "[masked:api-key]"


@pytest.mark.parametrize("data", [b"p\0\0\0\x0bhunter\0", b"\x01\x02hunter\xff"])
def test_logins_and_unknown_binary_protocols_are_not_stored(data):
    assert request(data) is None


def test_simultaneous_requests_go_to_their_operations_and_a_health_check_to_none():
    def write(n):
        invoke = Op(OpType.INVOKE, n, "write", n, 0, "k", 10 + n, node="n1")
        return Operation(invoke, Op(OpType.OK, n, "write", n + 2, 9))

    sent = [post(body="11", target="/k"), post(body="10", target="/k"), post(target="/health")]
    exchanges = [Exchange(1, HOST, 80, n, None, data, b"ok", 8) for n, data in enumerate(sent)]
    found = by_operation(exchanges, [write(0), write(1)], {"n1": Node(HOST)})
    assert found == {0: [exchanges[1]], 1: [exchanges[0]]}


def test_of_identical_requests_each_goes_to_the_operation_that_its_response_ends():
    ends_ns = [9_000_000, 5_000_000]
    refused = [
        Operation(Op(OpType.INVOKE, n, "take", n, 0, node="n1"), Op(OpType.FAIL, n, "take", 2, end))
        for n, end in enumerate(ends_ns)
    ]
    exchanges = [Exchange(1, HOST, 80, n, None, post(), b"no", at) for n, at in enumerate(ends_ns)]
    found = by_operation(exchanges, refused, {"n1": Node(HOST)})
    assert found == {0: [exchanges[0]], 1: [exchanges[1]]}


def test_old_traffic_is_forgotten():
    traffic, data = Traffic(int), bytes(MESSAGE_BYTES_MAX + 1)
    for _ in range(400):
        last = traffic.sent(None, HOST, 80, data)
    assert sum(len(each.request) for each in traffic.exchanges()) <= 12 << 20
    assert traffic.exchanges()[-1] is last


def test_the_tap_sees_only_the_system_and_leaves_errors_to_the_client():
    socket.socket.sendmsg = socket.SocketType.sendmsg  # A simulated run leaves this behind.
    traffic = Traffic(int)
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        tapped(traffic, [server.getsockname()[1]]),
    ):
        with socket.create_connection(server.getsockname()) as client, server.accept()[0] as peer:
            client.sendall(b"a")
            client.send(b"b")
            peer.sendall(b"c")
            assert client.recv(1) == b"c"
        with pytest.raises(OSError, match="Bad file") as raised:
            client.recv(1)
    assert [(each.request, each.response) for each in traffic.exchanges()] == [(b"ab", b"c")]
    assert not is_raised_by_mistake(raised.value)
    assert "sendall" not in vars(socket.socket)


@pytest.mark.parametrize(("rate", "is_tapped"), [(200, True), (5000, False), ("max", False)])
def test_fast_runs_use_plain_sockets(rate, is_tapped):
    stage = SimpleNamespace(is_real=True, clock_ns=int)
    with Transcriber(stage, Spec(rate=rate), Path()).listening():
        assert ("sendall" in vars(socket.socket)) is is_tapped


def test_a_number_of_things_per_key_is_not_taken_for_a_key():
    settings = Secrets().command(["ops_per_key=2500", "api_key=2500917"])
    assert [*settings] == ["ops_per_key=2500", "api_key=[masked:api_key]"]


def test_addresses_are_replaced_in_all_parts_of_a_request():
    nodes = {"n1": Node("10.0.7.1"), "n2": Node("10.0.7.2")}
    join = Request(
        *(0, "10.0.7.1", 80, '{"peer":"10.0.7.2:80"}', "joined 10.0.7.2.", "POST"),
        target="/join?url=http%3A%2F%2F10.0.7.2",
        headers=(("From", "10.0.7.2"),),
    )
    text = "".join(Shell(nodes).blocks([join, Request(0, "10.0.7.1", 80, "MEET 10.0.7.2")]))
    assert ("10.0.7" in text, text.count("127.0.0.2")) == (False, 5)
