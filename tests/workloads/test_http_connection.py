"""The lean HTTP connection beside its oracles, `requests` and a plain reader."""

import io
import math
import random
import socket
import ssl
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from functools import partial

import pytest
import requests
from tests.control.clients.on_loop import on_loop
from tests.workloads import http_oracle

from labrys.control.systems.clients.json_client import JsonClient
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.network.http_answer import read_answer
from labrys.workloads.network.http_store import ANSWER_BYTES_MAX, KvClient

VALUE = b'{"value":12}'
REFUSAL = b'{"error":"no-leader","definite":true}'
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
RESPONSES = {
    "plain": b"HTTP/1.1 200 OK\r\nContent-Length: 12\r\n\r\n" + VALUE,
    "refusal": b"HTTP/1.1 503 No\r\ncontent-length:37\r\nSet-Cookie: a=1\r\n\r\n" + REFUSAL,
    "chunked": CHUNKED + b'2;x=y\r\n{"\r\nA\r\nvalue":12}\r\n0\r\nX: 1\r\n\r\n',
    "until-closed": b"HTTP/1.0 200 OK\nServer: old\n\n" + VALUE,
    "continued": b"HTTP/1.1 100 Go\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 12\r\n\r\n" + VALUE,
    "empty": b"HTTP/1.1 204 None\r\nConnection: close\r\n\r\n",
}


@contextmanager
def serving(response, *, resets=False, tls=None):
    """Yield the URL of a server that sends these bytes and hangs up. No client may come twice."""

    def serve():
        connection = listener.accept()[0]
        with suppress(OSError):
            connection = tls.wrap_socket(connection, server_side=True) if tls else connection
            with connection:
                connection.recv(1 << 16)
                connection.sendall(response)
                linger = struct.pack("ii", resets, 0)
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        listener.settimeout(30)
        served = pool.submit(serve)
        yield f"http{'s' * bool(tls)}://127.0.0.1:{listener.getsockname()[1]}"
        served.result()
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()


def outcome(call):
    try:
        return "ok", call()
    except DefiniteError as error:
        return "fail", error.code
    except IndefiniteError:
        return "info", None


def read_by_kv(response, session=None, **server):
    with serving(response, **server) as url:
        client = KvClient(url, timeout_s=30, connect_timeout_s=30, session=session)
        client.open()
        with closing(client):
            return outcome(lambda: client.get("k"))


@pytest.mark.parametrize("resets", [False, True], ids=["closed", "reset"])
@pytest.mark.parametrize("name", RESPONSES)
def test_a_response_that_breaks_off_at_any_byte_has_the_outcome_that_requests_gives(name, resets):
    whole = RESPONSES[name]
    for length in range(len(whole) + 1):
        read = partial(read_by_kv, whole[:length], resets=resets)
        expected = read(requests.Session)
        if name == "chunked" and length < len(whole):
            expected = "info", None  # `requests` does not insist on the end of the trailers.
        assert [read(), *on_loop(read)] == [expected, expected], whole[:length]


def read_by(reader):
    try:
        return reader()
    except ValueError as error:
        return str(error)


@pytest.mark.parametrize("name", RESPONSES)
def test_json_client_sees_what_the_plain_reader_sees_wherever_a_response_breaks_off(name):
    for length in range(len(RESPONSES[name]) + 1):
        sent = RESPONSES[name][:length]
        expected = read_by(partial(http_oracle.read_answer, io.BytesIO(sent)))
        with serving(sent) as url, closing(JsonClient(url, 30)) as client:
            seen = outcome(partial(client.send, "PUT", "/", 1))
        if isinstance(expected, str):
            assert seen == ("info", None), sent
        else:
            assert seen == ("ok", (expected.status, expected.content)), sent


@pytest.mark.parametrize("name", RESPONSES)
def test_damaged_responses_in_pieces_of_any_size_are_read_as_the_plain_reader_does(name):
    rng = random.Random(name)
    for _ in range(500):
        sent = bytearray(RESPONSES[name])
        for _ in range(rng.randrange(3)):
            place = rng.randrange(len(sent))
            sent[place : place + rng.randrange(3)] = rng.choices(b"\r\n:-1 x", k=rng.randrange(3))
        receive = partial(io.BytesIO(sent).read, rng.choice([1, 2, 7, 1000]))
        expected = read_by(partial(http_oracle.read_answer, io.BytesIO(sent)))
        assert read_by(partial(read_answer, receive, math.inf)) == expected, sent


@pytest.mark.parametrize(
    ("head", "again", "error"),
    [
        (CHUNKED, b"1000\r\n" + b"x" * 0x1000 + b"\r\n", "longer than"),
        (b"HTTP/1.0 200 OK\r\n\r\n", b"x" * 5000, "longer than"),
        (b"HTTP/1.1 200 OK\r\n", b"X: " + b"x" * 50_000 + b"\r\n", "bytes of headers"),
        (CHUNKED, b"0" * 5000, "a line of"),
    ],
    ids=["chunks", "body", "headers", "line"],
)
def test_an_endless_response_is_refused(head, again, error):
    receive = partial(next, iter([head]), again)
    with pytest.raises((IndefiniteError, ValueError), match=error):
        read_answer(receive, ANSWER_BYTES_MAX)


def test_the_response_to_head_has_no_body():
    with serving(RESPONSES["plain"][:-12]) as url, closing(JsonClient(url, 30)) as client:
        assert client.call("HEAD", "/", raw=True).headers["content-length"] == "12"


@pytest.mark.integration
def test_tls_needs_a_trusted_certificate(tmp_path, monkeypatch):
    words = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out cert"
    names = "-subj /CN=node -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(f"openssl {words} {names}".split(), cwd=tmp_path, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "cert", tmp_path / "key")
    assert read_by_kv(RESPONSES["chunked"], tls=tls) == ("fail", "no-connection")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert"))
    assert read_by_kv(RESPONSES["chunked"], tls=tls) == ("ok", 12)
    assert read_by_kv(RESPONSES["plain"][:-1], tls=tls) == ("info", None)
    monkeypatch.setattr("labrys.control.systems.clients.json_client.CONNECT_TIMEOUT_S", 30)
    with serving(RESPONSES["plain"], tls=tls) as url, closing(JsonClient(url, 30)) as client:
        assert client.call("GET", "/") == {"value": 12}


def test_a_json_client_has_a_limit_that_it_can_change():
    huge = b"HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n"
    for response, limit in ((huge, JsonClient.response_bytes_max), (RESPONSES["plain"], 11)):
        limited = type("Limited", (JsonClient,), {"response_bytes_max": limit})
        with (
            serving(response) as url,
            closing(limited(url, 30)) as client,
            pytest.raises(IndefiniteError, match=f"longer than {limit} .* response_bytes_max"),
        ):
            client.call("GET", "/")
