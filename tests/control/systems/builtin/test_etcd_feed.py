"""What a watch on etcd makes of what a member says, or does not say any more."""

import json
import threading
from base64 import b64decode, b64encode
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Final

import pytest
from tests.control.systems.answering import serving

from labrys.control.systems.builtin import etcd_feed
from labrys.control.systems.builtin.etcd import EtcdClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

SILENCE: Final = "silence"
"""As the last word: the member says nothing more, and does not hang up."""


class Telling(ThreadingHTTPServer):
    """A member that says to each watcher in turn what it is told to."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.says: list[list[Any]] = []
        self.asked: list[list[dict[str, Any]]] = []
        """The requests of each watcher."""
        self.ended = threading.Event()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Telling

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        asked, end = [], 0
        while end < len(body):
            request, end = json.JSONDecoder().raw_decode(body, end)
            asked.append(request)
        words = self.server.says[len(self.server.asked)]
        self.server.asked.append(asked)
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.send_header("Connection", "close")  # Else the next watch may take this connection.
        self.end_headers()
        for word in words:
            if word == SILENCE:
                self.server.ended.wait(10)
                break
            line = json.dumps(word).encode() + b"\n"
            for part in (line[:20], line[20:]):  # a line need not come in one piece
                self.wfile.write(b"%x\r\n%s\r\n" % (len(part), part))
        else:
            self.wfile.write(b"0\r\n\r\n")
        self.close_connection = True

    def log_message(self, *words: Any) -> None:
        """Say nothing."""


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> Iterator[Telling]:
    # An answer ends with silence or with the feed, however long a busy machine takes to tell it.
    monkeypatch.setattr(etcd_feed, "SILENT_S", 0.5)
    monkeypatch.setattr(etcd_feed, "FOLLOWED_S", 30.0)
    with serving(Telling()) as made:
        yield made
        made.ended.set()


@pytest.fixture
def client(server: Telling) -> Iterator[EtcdClient]:
    made = EtcdClient(f"http://127.0.0.1:{server.server_port}", 2.0)
    made.open()
    yield made
    made.close()


def encoded(text: str) -> str:
    return b64encode(text.encode()).decode()


def said(revision: int, **more: Any) -> dict[str, Any]:
    return {"result": {"header": {"revision": str(revision)}, **more}}


def changes(*revisions: int, **more: Any) -> dict[str, Any]:
    """Return a message in which revision n wrote n."""
    events = [{"kv": {"mod_revision": str(n), "value": encoded(str(n))}} for n in revisions]
    return said(revisions[-1], events=events, **more)


CREATED = said(9, created=True)


def watch(client: EtcdClient, after: int | None, *, bookmark: bool = False) -> list[list[Any]]:
    return client.watch("k/", after, bookmark=bookmark)


def starts(server: Telling) -> list[Any]:
    """Return with which revision each watcher began."""
    return [asked[0]["create_request"].get("start_revision") for asked in server.asked]


def test_changes_come_in_order_and_a_silent_feed_is_taken_up_where_it_ended(
    server: Telling, client: EtcdClient
) -> None:
    removed = said(8, events=[{"type": "DELETE", "kv": {"mod_revision": "8"}}])
    server.says = [[CREATED, changes(5, 6), removed, SILENCE], [CREATED, SILENCE]]
    assert watch(client, 0) == [[5, 5], [6, 6], [8, None]]
    assert watch(client, 8) == []
    assert starts(server) == ["1", "9"]
    wanted = server.asked[0][0]["create_request"]
    assert (b64decode(wanted["key"]), b64decode(wanted["range_end"])) == (b"k/", b"k0")


def test_one_feed_goes_on_from_answer_to_answer_unless_something_else_is_asked(
    server: Telling, client: EtcdClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(etcd_feed, "FOLLOWED_S", 0.0)  # every answer is one message
    server.says = [[changes(5), changes(6), changes(7), SILENCE], [changes(6), SILENCE]]
    assert [watch(client, after) for after in (0, 5, None)] == [[[5, 5]], [[6, 6]], [[7, 7]]]
    assert watch(client, 5) == [[6, 6]]
    assert starts(server) == ["1", "6"]


def test_a_start_from_now_on_names_no_revision(server: Telling, client: EtcdClient) -> None:
    server.says = [[CREATED, changes(5), SILENCE]]
    assert watch(client, None) == [[5, 5]]
    assert starts(server) == [None]


def test_only_who_wants_bookmarks_asks_for_them(server: Telling, client: EtcdClient) -> None:
    server.says = [[CREATED, said(7, watch_id="-1"), changes(8), SILENCE], [CREATED, SILENCE]]
    assert watch(client, 6, bookmark=True) == [[7], [8, 8]]
    assert watch(client, 8) == []
    assert [asked[1:] for asked in server.asked] == [[{"progress_request": {}}], []]


def test_a_message_in_fragments_is_told_whole_or_not_at_all(
    server: Telling, client: EtcdClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(etcd_feed, "FOLLOWED_S", 0.0)
    part = changes(5, fragment=True)
    server.says = [[part, changes(5), SILENCE], [changes(6), part]]
    assert watch(client, 0) == [[5, 5], [5, 5]]
    monkeypatch.setattr(etcd_feed, "FOLLOWED_S", 30.0)
    client.close()
    client.open()
    assert watch(client, 5) == [[6, 6]]


def test_a_revision_in_two_messages_is_told_in_two_answers(
    server: Telling, client: EtcdClient
) -> None:
    server.says = [[changes(4, 5), changes(5, 6), SILENCE]]
    assert watch(client, 0) == [[4, 4], [5, 5]]
    assert watch(client, 5) == [[5, 5], [6, 6]]
    assert len(server.asked) == 1


def test_what_was_told_before_a_feed_broke_is_not_lost(server: Telling, client: EtcdClient) -> None:
    server.says = [[CREATED, changes(5)], [CREATED, changes(6), SILENCE]]
    assert watch(client, 0) == [[5, 5]]
    assert watch(client, 5) == [[6, 6]]
    assert starts(server) == ["1", "6"]


@pytest.mark.parametrize(
    ("says", "error", "words"),
    [
        ([CREATED], IndefiniteError, "ended: the member closed the connection"),
        ([{"error": {"message": "transport is closing"}}], IndefiniteError, "transport is closing"),
        ([CREATED, said(9, canceled=True, cancel_reason="why")], IndefiniteError, "canceled: why"),
        (
            [CREATED, said(9, canceled=True, compact_revision="5")],
            DefiniteError,
            "compacted: the revisions after 2 are compacted, up to 5",
        ),
    ],
)
def test_a_feed_that_ends_before_it_told_anything_is_an_error(
    server: Telling, client: EtcdClient, says: Any, error: type[Exception], words: str
) -> None:
    server.says = [says, [changes(3), SILENCE]]
    with pytest.raises(error) as caught:
        watch(client, 2)
    assert words in str(caught.value)
    assert watch(client, 2) == [[3, 3]], "it can be tried again"


def test_without_a_connection_nothing_was_asked() -> None:
    client = EtcdClient("http://127.0.0.1:9", 2.0)
    client.open()
    with pytest.raises(UnavailableError):
        watch(client, 0)
    client.close()
