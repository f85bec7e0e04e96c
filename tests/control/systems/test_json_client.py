"""What the client of JSON APIs makes of each way in which a server answers, or does not."""

import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext, suppress

import pytest

from labrys.control.systems.clients.json_client import JsonClient
from labrys.control.systems.clients.operation import operation
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n"


class Server:
    """Answers each request with given bytes, in a thread."""

    def __init__(self, listener: socket.socket, pool: ThreadPoolExecutor) -> None:
        self.listener, self._pool = listener, pool
        self.url = f"http://127.0.0.1:{listener.getsockname()[1]}"

    def serve(self, *answers: bytes):
        """Take one connection, and close it after these answers; the result is the requests."""
        return self._pool.submit(self._serve, answers)

    def _serve(self, answers):
        requests = []
        with self.listener.accept()[0] as connection, suppress(ConnectionError):
            for answer in answers:
                requests.append(connection.recv(1 << 16))
                connection.sendall(answer)
        return requests


@pytest.fixture
def server() -> Iterator[Server]:
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        listener.settimeout(30)
        yield Server(listener, pool)


@pytest.fixture
def client(server: Server) -> Iterator[JsonClient]:
    made = JsonClient(server.url, 30)
    made.open()
    yield made
    made.close()


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (OK, (200, b"{}")),
        (b"HTTP/1.1 503\r\ncontent-length:0\r\n\r\n", (503, b"")),
        (b"HTTP/1.1 100 Continue\r\n\r\n" + OK, (200, b"{}")),
        (b"HTTP/1.1 204 No Content\r\n\r\n", (204, b"")),
        (b"HTTP/1.0 200 OK\nServer: old\n\nuntil the end", (200, b"until the end")),
        (
            CHUNKED + b"1;x=y\r\n[\r\nA\r\n1,2,3,4,5]\r\n0\r\nGrpc-Status: 0\r\n\r\n",
            (200, b"[1,2,3,4,5]"),
        ),
    ],
)
def test_whole_answer_is_returned(server, client, answer, expected):
    server.serve(answer)
    assert client.send("POST", "/", None) == expected


@pytest.mark.parametrize(
    "answer",
    [
        b"",
        OK[:20],
        OK[:-1],
        b"-ERR unknown command\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999\r\n\r\n{}",
        b"HTTP/1.1 200 OK\r\nX: " + b"x" * 70_000,
        CHUNKED + b"2\r\n{}\r\n",
        CHUNKED + b"1\r\n{}\r\n0\r\n\r\n",
        CHUNKED + b"two\r\n{}\r\n0\r\n\r\n",
    ],
    ids=range(10),
)
def test_partial_or_malformed_answer_leaves_the_outcome_open(server, client, answer):
    server.serve(answer)
    with pytest.raises(IndefiniteError) as caught:
        client.send("POST", "/", None)
    assert caught.value.code == "broken-connection"


def test_requests_share_a_connection_and_each_leaves_in_one_piece(server, client):
    served = server.serve(OK, OK)
    client.ask("/a b?c=ä", [1])
    client.ask("/", 2)
    first, second = served.result()
    assert first.startswith(b"POST /a%20b?c=%C3%A4 HTTP/1.1\r\n")
    assert first.endswith(b"Content-Length: 3\r\n\r\n[1]")
    assert second.endswith(b"\r\n\r\n2")


def test_connection_that_the_node_has_closed_takes_no_request(server, client):
    served = server.serve(OK)
    client.ask("/", 1)
    served.result()
    server.listener.close()
    with pytest.raises(UnavailableError) as caught:
        client.ask("/", 2)
    assert caught.value.code == "no-connection"


def test_late_answer_is_not_taken_for_the_next(server):
    client = JsonClient(server.url, 0.05)
    for _ in range(2):
        with pytest.raises(IndefiniteError) as caught:
            client.ask("/", 1)
        assert caught.value.code == "timeout"
        with server.listener.accept()[0] as connection:
            assert connection.recv(1 << 16).endswith(b"\r\n\r\n1")
            assert connection.recv(1) == b""


def answer_of(status, content=b""):
    return b"HTTP/1.1 %d\r\nContent-Length: %d\r\n\r\n%s" % (status, len(content), content)


def test_call_returns_the_json_of_a_success_and_sends_a_body_only_if_there_is_one(server, client):
    requests = server.serve(answer_of(200, b"[1]"), answer_of(204))
    assert client.call("GET", "/x") == [1]
    assert client.call("PUT", "/x", 0) is None
    assert [request.partition(b"\r\n\r\n")[2] for request in requests.result()] == [b"", b"0"]


@pytest.mark.parametrize(
    ("status", "kind", "code"),
    [
        (409, DefiniteError, "mismatch"),
        (404, IndefiniteError, "http-404"),
        (503, IndefiniteError, "http-503"),
        (202, IndefiniteError, "http-202"),
        (200, IndefiniteError, "bad-answer"),
    ],
)
def test_call_takes_only_the_given_refusals_for_definite(server, client, status, kind, code):
    server.serve(answer_of(status, b"<html>\xff"))
    with pytest.raises(kind) as caught:
        client.call("POST", "/x", {}, refusals={409: "mismatch"})
    assert caught.value.code == code


@pytest.mark.parametrize(
    ("first", "is_same_operation", "error"),
    [
        (OK, True, IndefiniteError),
        (OK, False, UnavailableError),
        (b"HTTP/1.1 503\r\ncontent-length:0\r\n\r\n", True, UnavailableError),
    ],
)
def test_a_refused_connection_is_definite_only_if_the_operation_has_had_no_effect(
    server, client, first, is_same_operation, error
):
    server.serve(first)
    with operation.running():
        with suppress(DefiniteError):
            client.call("PUT", "/k", 1, refusals={503: "unavailable"})
        server.listener.close()
        second = nullcontext() if is_same_operation else operation.running()
        with second, pytest.raises(error, match="no-connection"):
            JsonClient(server.url, 30).call("GET", "/status")


def test_headers_are_sent_with_one_request_and_replace_the_usual_ones(server, client):
    served = server.serve(OK, OK)
    client.call("PATCH", "/x", {}, headers={"Idempotency-Key": 7, "content-type": "a/b+json"})
    client.call("GET", "/x")
    first, second = (request.split(b"\r\n")[2:-2] for request in served.result())
    assert first == [b"Content-Type: a/b+json", b"Idempotency-Key: 7", b"Content-Length: 2"]
    assert second == [b"Content-Type: application/json", b"Content-Length: 0"]


@pytest.mark.parametrize(
    "headers",
    [{"Token": "s3cret\n"}, {"Token": None}, {"Token: s3cret": ""}, {"content-length": 1}],
)
def test_a_header_that_would_garble_the_request_is_refused_without_its_value(client, headers):
    with pytest.raises(ValueError, match="headers: ") as caught:
        client.call("GET", "/x", headers=headers)
    assert "s3cret" not in str(caught.value)


def test_other_statuses_are_successes_if_they_are_listed(server, client):
    server.serve(answer_of(202, b'{"job": 1}'), OK)
    assert client.call("POST", "/jobs", {}, successes=[202]) == {"job": 1}
    assert client.call("POST", "/jobs", {}, successes=[202]) == {}


def test_a_raw_response_has_its_headers_and_need_not_be_json(server, client):
    created = b"HTTP/1.1 201\r\nLocation: /orders/Ab1\r\nContent-Length: 7\r\n\r\nCreated"
    server.serve(created, answer_of(500))
    response = client.call("POST", "/orders", {}, raw=True)
    assert (response.status, response.content) == (201, b"Created")
    assert response.headers["location"] == "/orders/Ab1"
    with pytest.raises(IndefiniteError, match="http-500"):
        client.call("POST", "/orders", {}, raw=True)


@pytest.mark.parametrize(
    ("arguments", "kind", "content"),
    [
        (
            {"data": {"a": "x y", "b": [1, 2]}},
            "application/x-www-form-urlencoded",
            b"a=x+y&b=1&b=2",
        ),
        ({"data": b"\x00\xff"}, "application/octet-stream", b"\x00\xff"),
        ({"data": "é", "headers": {"content-type": "text/csv"}}, "text/csv", "é".encode()),
        ({"body": b"a=1", "headers": {"Content-Type": "text/plain"}}, "text/plain", b"a=1"),
        ({"body": b"a=1"}, "application/json", b'"YT0x"'),
    ],
)
def test_forms_and_raw_bodies_are_sent_as_they_are(server, client, arguments, kind, content):
    served = server.serve(OK)
    client.call("POST", "/", **arguments)
    head, _, body = served.result()[0].partition(b"\r\n\r\n")
    kinds = [line for line in head.decode().split("\r\n") if line.startswith("Content-Type")]
    assert (kinds, body) == ([f"Content-Type: {kind}"], content)


def test_cookies_and_headers_are_sent_only_after_keep_login(server, client):
    def setting(*cookies):
        lines = b"".join(b"Set-Cookie: %s\r\n" % each for each in cookies)
        return b"HTTP/1.1 204 No Content\r\n" + lines + b"\r\n"

    served = server.serve(setting(b"a=1; Path=/", b"b=2"), OK, setting(b"a=; Max-Age=0"), OK)
    client.call("POST", "/login")
    client.call("GET", "/")
    assert client.keep_login({"Authorization": "Bearer t"}) == {"a": "1", "b": "2"}
    client.call("GET", "/")
    client.call("GET", "/")
    _, before, after, last = served.result()
    assert b"Cookie" not in before
    assert b"Authorization: Bearer t\r\nCookie: a=1; b=2\r\n" in after
    assert b"Cookie: b=2\r\n" in last


def chunks(*pieces):
    return CHUNKED + b"".join(b"%x\r\n%s\r\n" % (len(piece), piece) for piece in pieces)


@pytest.mark.parametrize(
    "response",
    [chunks(b'{"a"', b":1}\n\n[2]\n", b""), b'HTTP/1.0 200 OK\r\n\r\n{"a":1}\r\n[2]\n'],
    ids=["chunked", "until closed"],
)
def test_stream_returns_each_line_and_then_reports_its_end(server, client, response):
    served = server.serve(response)
    with closing(client.stream("POST", "/watch", {"from": 1}, {})) as stream:
        assert [stream.next(30), stream.next(30)] == [{"a": 1}, [2]]
        with pytest.raises(IndefiniteError):
            stream.next(30)
    assert served.result()[0].endswith(b'\r\n\r\n{"from":1}\n{}\n')


def test_silent_stream_stays_usable(server, client):
    server.serve(chunks(b"1\n"), b"")
    with closing(client.stream("GET", "/watch")) as stream:
        assert [stream.next(30), stream.next(), stream.next(0.01)] == [1, None, None]


@pytest.mark.parametrize(
    ("response", "code"),
    [
        (b"HTTP/1.1 503 No\r\nContent-Length: 2\r\n\r\nno", "http-503"),
        (chunks(b"<html>\n"), "bad-answer"),
        (chunks(b"1" * 60, b"1" * 60, b"1" * 60), "bad-answer"),
        (CHUNKED + b"zz\r\n", "broken-connection"),
    ],
)
def test_broken_stream_has_an_unknown_outcome(server, client, response, code):
    server.serve(response)
    client.response_bytes_max = 100
    with pytest.raises(IndefiniteError) as raised:
        client.stream("GET", "/watch").next(30)
    assert raised.value.code == code
