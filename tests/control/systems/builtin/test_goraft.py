"""What the answers of goraft's API mean, and which program is started."""

import json
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest
from tests.control.run.loopback import LoopbackEnvironment
from tests.control.systems.answering import serving

from labrys.control.errors import MachineError, UsageError
from labrys.control.scenario.resolve import resolve
from labrys.control.systems.builtin.goraft import Goraft, GoraftClient
from labrys.control.systems.process_system import Access
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.store import Consistency


class Answering(HTTPServer):
    """Answers everything in the same way and notes what was asked."""

    status, content = 200, b""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.asked: list[str] = []


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        server: Any = self.server
        server.asked.append(self.path)
        self.send_response(server.status)
        self.send_header("Content-Length", str(len(server.content)))
        self.end_headers()
        self.wfile.write(server.content)

    def log_message(self, *words: Any) -> None: ...


@pytest.fixture
def server() -> Iterator[Answering]:
    with Answering() as made:
        thread = threading.Thread(target=made.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield made
        made.shutdown()
        thread.join()


def client_of(server: Answering, *, is_relaxed: bool = False) -> GoraftClient:
    client = GoraftClient(f"http://127.0.0.1:{server.server_port}", 2.0, is_relaxed=is_relaxed)
    client.open()
    return client


@pytest.mark.parametrize("value", [5, "5", "a b&c=d", [1, {"x": None}]])
def test_values_come_back_as_what_they_were(server: Answering, value: Any) -> None:
    client = client_of(server)
    client.put("k 1", value)
    server.content = json.dumps(value).encode()
    assert client.get("k 1") == value
    client.close()
    assert server.asked[0].startswith("/set?key=k+1&value=")
    assert server.asked[1] == "/get?key=k+1"


def test_relaxed_reads_say_so(server: Answering, tmp_path: Path) -> None:
    server.content = b"1"
    client = client_of(server, is_relaxed=True)
    client.put("k", 1)
    client.get("k")
    client.close()
    assert server.asked == ["/set?key=k&value=1", "/get?key=k&relaxed=true"]
    env = LoopbackEnvironment(("n1",), tmp_path, print)
    usual, stale = Access(1.0), Access(1.0, Consistency.STALE)
    for options, access, is_relaxed in (
        ({}, usual, False),
        ({}, stale, True),
        ({"relaxed": True}, usual, True),
    ):
        made = Goraft(env, options={"binary": "/bin/true", **options}).client("n1", access)
        assert bool(made._relaxed) is is_relaxed


@pytest.mark.parametrize(
    ("status", "content", "error"),
    [
        (400, b"Bad Request", UnavailableError),
        (500, b"Internal Server Error", IndefiniteError),
        (502, b"", IndefiniteError),
        (302, b"", IndefiniteError),
        (503, b'{"error":"no-leader","definite":true}', UnavailableError),
        (504, b'{"error":"timeout","definite":false}', IndefiniteError),
        (400, b'{"error":"odd","definite":false}', IndefiniteError),
        (400, b'["definite"]', UnavailableError),
    ],
)
def test_refusal_is_definite_only_if_that_is_certain(
    server: Answering, status: int, content: bytes, error: type[Exception]
) -> None:
    server.status, server.content = status, content
    client = client_of(server)
    with pytest.raises(error):
        client.put("k", 1)
    client.close()


def test_nothing_there_is_an_answer_and_nonsense_is_none(server: Answering) -> None:
    client = client_of(server)
    server.content = b"no json"
    with pytest.raises(IndefiniteError, match="bad-answer"):
        client.get("k")
    server.status, server.content = 404, b'{"error":"not-found","definite":true,"message":"k"}'
    assert client.get("k") is None
    client.close()


class Store(Answering):
    """Answers as goraft does: 500 to reads of what is not there, and of all where others lead."""

    def __init__(self, leads: Callable[[int], bool]) -> None:
        super().__init__()
        self.leads = leads

    @property
    def status(self) -> int:
        if not self.leads(len(self.asked)):
            return 400 if self.asked[-1].startswith("/set") else 500
        return 200 if self.asked[-1].startswith("/set") else 500


@pytest.mark.parametrize(
    ("leads", "error"),
    [
        (lambda asked: True, None),
        (lambda asked: False, UnavailableError),
        (lambda asked: asked > 1, None),
        (lambda asked: asked < 4, UnavailableError),
    ],
    ids=["leads", "follows", "was elected meanwhile", "was deposed meanwhile"],
)
def test_missing_key_is_told_from_another_leader(leads, error):
    with serving(Store(leads)) as server:
        client = client_of(server)
        if error is None:
            assert client.get("k") is None
        else:
            with pytest.raises(error):
                client.get("k")
        client.close()


def test_nobody_listens_is_definite() -> None:
    client = GoraftClient("http://127.0.0.1:1", 1.0, is_relaxed=False)
    client.open()
    with pytest.raises(DefiniteError):
        client.put("k", 1)
    client.close()


def test_program_is_named_and_its_path_is_whole(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fields = {"system": "goraft", "workload": "read-write", "seed": 1}
    with pytest.raises(UsageError, match="--system goraft: needs the path of the goraft program"):
        resolve(fields)
    monkeypatch.chdir(tmp_path)
    for given, whole in (("./x", f"{tmp_path}/x"), ("x", f"{tmp_path}/x"), ("/y", "/y")):
        spec = resolve({**fields, "workload_options": {"binary": given}})
        assert spec.system_options == {"binary": whole}
    spec = resolve({**fields, "system_options": {"binary": "labrys-node"}})
    assert Path(str(spec.system_options["binary"])).is_file()


def test_program_that_is_none_is_told(tmp_path: Path) -> None:
    env = LoopbackEnvironment(("n1",), tmp_path, print)
    with pytest.raises(MachineError, match=f"binary={tmp_path}/x: no such file"):
        Goraft(env, options={"binary": f"{tmp_path}/x"}).install("n1")
    (tmp_path / "x").write_text("#!/bin/sh\n")
    with pytest.raises(MachineError, match="not executable; run chmod"):
        Goraft(env, options={"binary": f"{tmp_path}/x"}).install("n1")


def test_flags_are_those_of_goraft(tmp_path: Path) -> None:
    env = LoopbackEnvironment(("n1", "n2", "n3"), tmp_path, print)
    words = Goraft(env, options={"binary": "/bin/true"}).command("n2")
    one, two, three = (env.address(node) for node in env.nodes)
    assert words[-7:] == [
        *(f"{env.home('n2')}/goraft", "--node", "1", "--http", ":2020", "--cluster"),
        f"1,{one}:3030;2,{two}:3030;3,{three}:3030",
    ]
