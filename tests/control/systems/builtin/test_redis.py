"""Redis' protocol, what its answers mean, and what the rig makes of Sentinel's."""

import socket
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from tests.control.run.loopback import LoopbackEnvironment

from labrys.control.errors import UsageError
from labrys.control.systems.builtin import redis
from labrys.control.systems.builtin.redis import Redis, RedisClient, from_text, to_text
from labrys.control.systems.builtin.redis_wire import Refusal, Resp, encode
from labrys.control.systems.builtin.valkey import Valkey
from labrys.control.systems.install import packages
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError


class Server:
    """Plays a reply to each command, in turn, and hangs up after the last one."""

    def __init__(self) -> None:
        self.replies: list[bytes] = []
        self.asked: list[bytes] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def _serve(self) -> None:
        while True:
            connection, _ = self._listener.accept()
            with connection:
                while command := connection.recv(1 << 16):
                    if command == b"end":
                        return
                    self.asked.append(command)
                    if not self.replies:
                        break
                    connection.sendall(self.replies.pop(0))

    def end(self) -> None:
        with socket.create_connection(("127.0.0.1", self.port)) as last:
            last.sendall(b"end")
        self._thread.join()
        self._listener.close()


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    made = Server()
    monkeypatch.setattr(redis, "SENTINEL_PORT", made.port)
    yield made
    made.end()


@pytest.fixture
def client(server: Server) -> Iterator[RedisClient]:
    made = RedisClient("127.0.0.1", server.port, 2.0)
    made.open()
    yield made
    made.close()


def master(server: Server) -> bytes:
    """What a sentinel says that calls this very server the master."""
    port = str(server.port).encode()
    return b"*2\r\n$9\r\n127.0.0.1\r\n$%d\r\n%s\r\n" % (len(port), port)


# ---- the protocol --------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("reply", "value"),
    [
        (b"+OK\r\n", b"OK"),
        (b":-7\r\n", -7),
        (b"$-1\r\n", None),
        (b"$0\r\n\r\n", b""),
        (b"$4\r\na\r\nb\r\n", b"a\r\nb"),
        (b"*-1\r\n", None),
        (b"*2\r\n:1\r\n*1\r\n$1\r\nx\r\n", [1, [b"x"]]),
    ],
)
def test_replies_are_read_as_values(server: Server, reply: bytes, value: Any) -> None:
    server.replies = [reply]
    connection = Resp("127.0.0.1", server.port, 2.0)
    assert connection.call("GET", "k") == value
    connection.close()
    assert server.asked == [b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"]


@pytest.mark.parametrize(
    "reply", [b"", b"$4\r\nab", b"+OK", b"?\r\n", b"$x\r\n", b"*2\r\n:1\r\n", b"$999999999\r\n"]
)
def test_reply_that_is_cut_off_or_nonsense_leaves_it_open(server: Server, reply: bytes) -> None:
    server.replies = [reply] if reply else []
    connection = Resp("127.0.0.1", server.port, 0.2)
    with pytest.raises(IndefiniteError):
        connection.call("SET", "k", 1)
    connection.close()


def test_refusal_has_its_code(server: Server) -> None:
    server.replies = [b"-READONLY You can't write\r\n"]
    connection = Resp("127.0.0.1", server.port, 2.0)
    with pytest.raises(Refusal, match="READONLY You can't write") as caught:
        connection.call("SET", "k", 1)
    connection.close()
    assert caught.value.code == "READONLY"


def test_words_are_sent_whatever_is_in_them() -> None:
    assert encode(("SET", b"\r\n", 12)) == b"*3\r\n$3\r\nSET\r\n$2\r\n\r\n\r\n$2\r\n12\r\n"


# ---- the client ----------------------------------------------------------------------------------

json_values = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**53), 2**53) | st.text(),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(), inner, max_size=3),
    max_leaves=8,
)


@settings(max_examples=50)
@given(json_values)
def test_values_are_kept_as_what_they_are(value: Any) -> None:
    assert from_text(to_text(value)) == value


@settings(max_examples=50)
@given(st.lists(json_values), json_values)
def test_appending_to_the_text_appends_to_the_list(values: list[Any], value: Any) -> None:
    assert from_text(to_text(values) + to_text([value])) == [*values, value]


def test_operations_go_to_whom_the_sentinel_calls_master(
    server: Server, client: RedisClient
) -> None:
    server.replies = [master(server), b"$1\r\n5\r\n"]
    assert client.get("k") == 5
    assert b"GET-MASTER-ADDR-BY-NAME" in server.asked[0]
    assert server.asked[1] == encode(("GET", "k"))


@pytest.fixture
def master_elsewhere():
    made = Server()
    yield made
    made.end()


def test_server_that_was_demoted_gets_no_operation(server, master_elsewhere, client):
    """A sentinel may not have heard of it yet."""
    server.replies = [master(master_elsewhere)] * 2
    master_elsewhere.replies = [b"*1\r\n$5\r\nslave\r\n"]
    with pytest.raises(UnavailableError, match=r"no-master: 127\.0\.0\.1 is a slave"):
        client.get("k")
    master_elsewhere.replies = [b"*1\r\n$6\r\nmaster\r\n", b"$1\r\n5\r\n"]
    assert client.get("k") == 5
    role, get = encode(("ROLE",)), encode(("GET", "k"))
    assert master_elsewhere.asked == [role, role, get]


def test_stale_reads_ask_no_sentinel(server: Server) -> None:
    server.replies = [b"$-1\r\n"]
    client = RedisClient("127.0.0.1", server.port, 2.0, reads_own=True)
    assert client.get("k") is None
    client.close()
    assert server.asked == [encode(("GET", "k"))]


@pytest.mark.parametrize(
    ("said", "code"), [(b"$8\r\nmismatch\r\n", "mismatch"), (b"$9\r\nnot-found\r\n", "not-found")]
)
def test_cas_that_does_not_match_certainly_did_nothing(
    server: Server, client: RedisClient, said: bytes, code: str
) -> None:
    server.replies = [master(server), said]
    with pytest.raises(DefiniteError) as caught:
        client.cas("k", 1, 2)
    assert caught.value.code == code


@pytest.mark.parametrize(
    ("replies", "kind"),
    [
        # The sentinel: nothing was sent to a master.
        (lambda to: [], UnavailableError),
        (lambda to: [b"*-1\r\n"], UnavailableError),
        # The master.
        (lambda to: [master(to), b"-READONLY x\r\n"], UnavailableError),
        (lambda to: [master(to), b"-NOREPLICAS x\r\n"], UnavailableError),
        (lambda to: [master(to), b"-MISCONF Errors writing to the AOF file\r\n"], UnavailableError),
        (lambda to: [master(to), b"-ERR who knows\r\n"], IndefiniteError),
        (lambda to: [master(to)], IndefiniteError),
        (lambda to: [master(to), b"+O"], IndefiniteError),
    ],
)
def test_what_answers_mean(
    server: Server,
    client: RedisClient,
    replies: Callable[[Server], list[bytes]],
    kind: type[Exception],
) -> None:
    server.replies = replies(server)
    client._timeout_s = 0.2
    with pytest.raises(kind) as caught:
        client.put("k", 1)
    assert type(caught.value) is kind


def test_broken_connection_is_not_used_again(server: Server, client: RedisClient) -> None:
    server.replies = [master(server)]
    with pytest.raises(IndefiniteError):
        client.put("k", 1)
    server.replies = [master(server), b"+OK\r\n"]
    client.put("k", 2)


# ---- masters -------------------------------------------------------------------------------------


class Saying(Redis):
    """Nodes that say what they are told to."""

    sentinels: dict[str, tuple[str, int]]
    """By node: whom its sentinel calls master, and since which epoch."""
    roles: dict[str, list[Any]]

    def _sentinel(self, node: str) -> dict[str, str]:
        if node not in self.sentinels:
            raise UnavailableError("no-connection")
        name, epoch = self.sentinels[node]
        others = str(len(self.sentinels) - 1)
        ip = self.address(name)
        return {"ip": ip, "config-epoch": str(epoch), "num-other-sentinels": others}

    def _role(self, node: str) -> list[Any]:
        return self.roles[node]


@pytest.fixture
def system(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Saying:
    monkeypatch.setattr(RedisClient, "put", lambda *_: None)
    made = Saying(LoopbackEnvironment(("n1", "n2", "n3"), tmp_path, print))
    made.sentinels = dict.fromkeys(made.nodes, ("n1", 1))
    follows = [b"slave", made.address("n1").encode(), 6379, b"connected", 0]
    made.roles = {"n1": [b"master", 0, []], "n2": follows, "n3": list(follows)}
    return made


def test_master_is_well_and_so_are_replicas_that_caught_up(system: Saying) -> None:
    assert system.leaders() == ("n1",)
    assert [system.health(node) for node in system.nodes] == [None, None, None]


def test_newest_master_comes_first_and_two_are_not_well(system: Saying) -> None:
    system.roles["n3"] = [b"master", 0, []]
    system.sentinels["n2"] = system.sentinels["n3"] = ("n3", 2)
    assert system.leaders() == ("n3", "n1")
    assert system.health("n3") == "expected exactly one master, found: n3, n1"


def test_replica_that_has_not_caught_up_is_not_well(system: Saying) -> None:
    system.roles["n2"][3] = b"sync"
    assert system.health("n2") == f"a replica of {system.address('n1')}, sync"


def test_node_whose_role_changes_meanwhile_is_not_well(
    system: Saying, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(system, "leaders", lambda: ("n2",))
    assert system.health("n1") == "its role is changing from master"


def test_sentinel_that_does_not_know_the_others_is_not_well(system: Saying) -> None:
    del system.sentinels["n3"]
    assert system.health("n1") == "its sentinel knows 1 other sentinels"
    assert system.health("n3") == "no write: no-connection"


def test_release_runs_where_its_libraries_are(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = []
    monkeypatch.setattr(packages, "conda", lambda what, otherwise: asked.append(what) or tmp_path)
    options = Redis.parse_options({"version": "8.8.0"})
    Redis.fetch("netns", options)
    assert asked == ["redis-server=8.8.0"]
    with pytest.raises(
        UsageError, match="version: choosing a version needs --env netns, not docker"
    ):
        Redis.fetch("docker", options)


@pytest.mark.parametrize(
    ("system_class", "told", "version"),
    [
        (Redis, b"redis_version:8.8.0\r\nredis_mode:standalone\r\n", "8.8.0"),
        (Valkey, b"redis_version:7.2.4\r\nserver_name:valkey\r\nvalkey_version:9.1.0\r\n", "9.1.0"),
    ],
)
def test_server_tells_its_version(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    system_class: type[Redis],
    told: bytes,
    version: str,
) -> None:
    monkeypatch.setattr(redis, "_once", lambda host, port, *words: b"# Server\r\n" + told)
    system = system_class(LoopbackEnvironment(("n1",), tmp_path, print))
    assert system.running_version("n1") == version


def test_dead_server_has_no_version(system: Saying, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket() as deaf:
        deaf.bind((system.address("n1"), 0))
        monkeypatch.setattr(system, "port", deaf.getsockname()[1])
        assert system.running_version("n1") is None


def test_a_node_is_asked_at_its_own_port(server: Server) -> None:
    server.replies = [b"$17\r\nredis_version:7.2\r\n"]
    env = SimpleNamespace(address=lambda node: "127.0.0.1", client_ports={"n1": server.port})
    system = Redis(env)
    system.port = 0  # where nothing can listen
    assert system.running_version("n1") == "7.2"
