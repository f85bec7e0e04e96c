"""What the answers of etcd's gateway mean, and what the rig reads out of its status."""

import json
import os
from base64 import b64decode, b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.control.run.loopback import LoopbackEnvironment
from tests.control.systems.answering import Answering, answering

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.run.agreement import Agreement
from labrys.checkers.verdict import Verdict
from labrys.control.errors import ClusterError, UsageError
from labrys.control.systems.builtin.etcd import Etcd, EtcdClient
from labrys.control.systems.install import packages
from labrys.control.systems.process_system import Access
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.store import Consistency

HEADER = {"header": {"member_id": "7", "revision": "3", "raft_term": "2"}}


@pytest.fixture
def server() -> Iterator[Answering]:
    with answering() as made:
        made.answers = [(200, HEADER)]
        yield made


@pytest.fixture
def client(server: Answering) -> Iterator[EtcdClient]:
    made = EtcdClient(server.url, 2.0)
    made.open()
    yield made
    made.close()


def encoded(text: str) -> str:
    return b64encode(text.encode()).decode()


def found(value: Any, revision: int = 3) -> dict[str, Any]:
    pair = {"key": encoded("k"), "value": encoded(json.dumps(value)), "mod_revision": str(revision)}
    return {**HEADER, "kvs": [pair], "count": "1"}


def ranges(*answers: dict[str, Any], succeeded: bool = True) -> dict[str, Any]:
    """The answer of a transaction that read; etcd leaves out what is false."""
    responses = [{"response_range": answer} for answer in answers]
    return {**HEADER, "responses": responses} | ({"succeeded": True} if succeeded else {})


WRITTEN = {**HEADER, "succeeded": True, "responses": [{"response_put": {}}]}
NOT_WRITTEN = HEADER


# ---- single operations ---------------------------------------------------------------------------


@pytest.mark.parametrize("value", [5, "5", [1, {"x": None}], "ä"])
def test_values_come_back_as_what_they_were(
    server: Answering, client: EtcdClient, value: Any
) -> None:
    client.put("k", value)
    ((path, sent),) = server.asked
    assert path == "/v3/kv/put"
    assert sent["key"] == encoded("k")
    server.answers = [(200, {**HEADER, "kvs": [{"value": sent["value"]}]})]
    assert client.get("k") == value


def test_key_that_is_not_there_reads_as_nothing(client: EtcdClient) -> None:
    assert client.get("k") is None


def test_only_stale_reads_ask_to_be_serializable(server: Answering, tmp_path: Path) -> None:
    system = Etcd(LoopbackEnvironment(("n1",), tmp_path, print))
    system.endpoint = lambda node: ("127.0.0.1", server.server_port)  # type: ignore[method-assign]
    for consistency in Consistency.LINEARIZABLE, Consistency.STALE, Consistency.SERIALIZABLE:
        client = system.client("n1", Access(2.0, consistency))
        client.open()
        client.get("k")
        client.close()
    key = encoded("k")
    weak = {"key": key, "serializable": True}
    assert [sent for _, sent in server.asked] == [{"key": key}, weak, weak]


def test_cas_compares_the_value(server: Answering, client: EtcdClient) -> None:
    server.answers = [(200, WRITTEN)]
    client.cas("k", [1], 2)
    ((path, sent),) = server.asked
    assert path == "/v3/kv/txn"
    (compared,) = sent["compare"]
    assert (compared["target"], compared["result"]) == ("VALUE", "EQUAL")
    assert b64decode(compared["value"]) == b"[1]"
    assert sent["success"] == [{"requestPut": {"key": encoded("k"), "value": encoded("2")}}]


@pytest.mark.parametrize(("there", "code"), [(found(9), "mismatch"), (HEADER, "not-found")])
def test_cas_that_does_not_match_certainly_did_nothing(
    server: Answering, client: EtcdClient, there: dict[str, Any], code: str
) -> None:
    server.answers = [(200, ranges(there, succeeded=False))]
    with pytest.raises(DefiniteError) as caught:
        client.cas("k", 1, 2)
    assert caught.value.code == code


def test_key_that_is_not_there_cannot_be_removed(server: Answering, client: EtcdClient) -> None:
    with pytest.raises(DefiniteError, match="not-found"):
        client.delete("k")
    server.answers = [(200, {**HEADER, "deleted": "1"})]
    client.delete("k")


# ---- what it means that something went wrong -----------------------------------------------------


@pytest.mark.parametrize(
    "said", ["etcdserver: no leader", "etcdserver: too many requests", "raft proposal dropped"]
)
def test_what_was_never_proposed_had_no_effect(
    server: Answering, client: EtcdClient, said: str
) -> None:
    server.answers = [(503, {"error": said, "code": 14})]
    with pytest.raises(UnavailableError):
        client.put("k", 1)


def test_refusals_of_etcd_3_6_have_no_field_error(server, client):
    server.answers = [(500, {"code": 2, "message": "raft proposal dropped", "details": []})]
    with pytest.raises(UnavailableError, match="raft proposal dropped"):
        client.put("k", 1)


@pytest.mark.parametrize(
    ("status", "said"),
    [
        (503, "etcdserver: request timed out"),
        (503, "etcdserver: request timed out, possibly due to previous leader failure"),
        (503, "etcdserver: request timed out, possibly due to connection lost"),
        (503, "etcdserver: leader changed"),
        (503, "etcdserver: server stopped"),
        (504, "context deadline exceeded"),
        (503, "transport is closing"),
        (500, "etcdserver: no leader, or something else that nobody knows"),
        (503, "etcdserver: mvcc: database space exceeded"),
    ],
)
def test_what_may_have_been_proposed_is_unknown(
    server: Answering, client: EtcdClient, status: int, said: str
) -> None:
    server.answers = [(status, {"error": said, "code": 14})]
    with pytest.raises(IndefiniteError):
        client.put("k", 1)


@pytest.mark.parametrize("answer", [b"", b"<html>", [1], {}, {"count": "1"}])
def test_answers_that_make_no_sense_are_unknown(
    server: Answering, client: EtcdClient, answer: Any
) -> None:
    server.answers = [(200, answer)]
    with pytest.raises(IndefiniteError):
        client.put("k", 1)


def test_refused_request_had_no_effect(server: Answering, client: EtcdClient) -> None:
    server.answers = [(400, {"error": "etcdserver: key is not provided", "code": 3})]
    with pytest.raises(DefiniteError, match="bad-request: etcdserver: key is not provided"):
        client.put("", 1)


def test_node_that_takes_no_connection_did_nothing() -> None:
    with answering() as gone:
        url = gone.url
    client = EtcdClient(url, 1.0)
    client.open()
    with pytest.raises(UnavailableError):
        client.put("k", 1)
    client.close()


# ---- what is made of transactions ----------------------------------------------------------------


def test_append_writes_only_if_nobody_else_did_meanwhile(
    server: Answering, client: EtcdClient
) -> None:
    read = (200, ranges(found([1], revision=5)))
    server.answers = [read, (200, NOT_WRITTEN), (200, ranges(found([1, 7], 6))), (200, WRITTEN)]
    client.append("k", 2)
    compared = [sent["compare"] for _, sent in server.asked]
    assert [each[0]["mod_revision"] if each else None for each in compared] == [
        None,
        "5",
        None,
        "6",
    ]
    assert b64decode(server.asked[3][1]["success"][0]["requestPut"]["value"]) == b"[1,7,2]"


def test_update_that_others_always_overtake_certainly_did_nothing(
    server: Answering, client: EtcdClient
) -> None:
    server.answers = [(200, ranges(found([1]))), (200, NOT_WRITTEN)] * 30
    with pytest.raises(DefiniteError, match="contention"):
        client.append("k", 2)


def test_update_whose_write_is_unclear_is_not_tried_again(
    server: Answering, client: EtcdClient
) -> None:
    unclear = {"error": "etcdserver: request timed out"}
    server.answers = [(200, ranges(found([1]))), (503, unclear)]
    with pytest.raises(IndefiniteError):
        client.append("k", 2)
    assert len(server.asked) == 2


def test_sum_of_a_key_that_is_not_there_begins_at_nothing(
    server: Answering, client: EtcdClient
) -> None:
    server.answers = [(200, ranges(HEADER)), (200, WRITTEN)]
    assert client.add("k", 3) == 3
    assert server.asked[1][1]["compare"][0]["mod_revision"] == "0"


def test_transaction_reads_all_keys_at_once_and_what_it_wrote_itself(
    server: Answering, client: EtcdClient
) -> None:
    both = {**HEADER, "succeeded": True, "responses": [{"response_put": {}}] * 2}
    server.answers = [(200, ranges(found([1], 4), HEADER)), (200, both)]
    ops: list[list[Any]] = [
        ["r", "x", None],
        ["append", "x", 2],
        ["w", "y", 5],
        ["r", "x", None],
        ["r", "y", None],
    ]
    assert client.txn(ops) == [
        ["r", "x", [1]],
        ["append", "x", 2],
        ["w", "y", 5],
        ["r", "x", [1, 2]],
        ["r", "y", 5],
    ]
    read, written = (sent for _, sent in server.asked)
    assert [each["requestRange"]["key"] for each in read["success"]] == [encoded("x"), encoded("y")]
    assert [each["mod_revision"] for each in written["compare"]] == ["4", "0"]


def test_transaction_of_reads_writes_nothing(server: Answering, client: EtcdClient) -> None:
    server.answers = [(200, ranges(found(1)))]
    assert client.txn([["r", "x", None]]) == [["r", "x", 1]]
    assert len(server.asked) == 1


# ---- leaders and members -------------------------------------------------------------------------


class Saying(Etcd):
    """Members that say what they are told to."""

    said: dict[tuple[str, str], Any]

    def _ask(self, node: str, what: str, body: Any, timeout_s: float) -> Any:
        return self.said.get((node, what), {"error": "ConnectTimeout"})


def test_member_that_refuses_a_write_is_not_well(tmp_path):
    system = Saying(LoopbackEnvironment(("n1",), tmp_path, print))
    system.said = {("n1", "kv/put"): {"code": 14, "message": "etcdserver: no leader"}}
    assert system.health("n1") == "no write: etcdserver: no leader"


def status(member: str, leader: str, term: int) -> dict[str, Any]:
    return {"header": {"member_id": member}, "leader": leader, "raftTerm": str(term)}


@pytest.fixture
def system(tmp_path: Path) -> Saying:
    made = Saying(LoopbackEnvironment(("n1", "n2", "n3"), tmp_path, print))
    made.said = {
        ("n1", "maintenance/status"): status("11", "11", 2),
        ("n2", "maintenance/status"): status("12", "12", 3),
    }
    return made


def test_who_calls_itself_leader_leads_the_newest_term_first(system: Saying) -> None:
    assert system.leaders() == ("n2", "n1")
    assert system.is_whole("n1") is True
    assert system.is_whole("n3") is None


def test_members_are_those_that_the_newest_leader_lists(system: Saying) -> None:
    assert system.members() is None
    listed = [{"ID": "11", "name": "n1"}, {"ID": "12", "name": "n2"}, {"ID": "13"}]
    system.said["n2", "cluster/member/list"] = {"members": listed}
    assert system.members() == ("n1", "n2")


def test_members_with_other_names_are_known_by_their_ids(system: Saying) -> None:
    listed = [{"ID": "11", "name": "red"}, {"ID": "12", "name": "green"}]
    system.said["n2", "cluster/member/list"] = {"members": listed}
    assert system.members() == ("n1", "n2")


def test_hand_over_that_does_not_come_about_is_told(system: Saying) -> None:
    with pytest.raises(ClusterError, match=r"n1 did not become leader: .*ConnectTimeout"):
        system.transfer_leadership("n1", 0.0)


def test_member_is_healthy_once_it_can_write(system: Saying) -> None:
    assert system.health("n1") == "no write: ConnectTimeout"
    system.said["n1", "kv/put"] = HEADER
    assert system.health("n1") is None


def test_terms_and_leaders_are_read_in_the_log() -> None:
    line = '{"level":"info","msg":"8e9e05c52164694d became %s at term 12"}'
    assert Etcd.events(line % "leader") == {"role": "leader", "term": 12}
    assert Etcd.events(line % "pre-candidate") == {"role": "pre-candidate", "term": 12}
    assert Etcd.events('{"msg":"8e9e05c52164694d elected leader 8e9e05c52164694d"}') is None


@pytest.mark.parametrize("version", ["3.3.15", "new", "3.4.16; rm"])
def test_release_that_labrys_cannot_start_is_refused(version: str) -> None:
    assert Etcd.parse_options({"version": "3.10.1"})["version"] == "3.10.1"
    with pytest.raises(UsageError, match=r"must be 3\.4 or later, such as"):
        Etcd.parse_options({"version": version})


def test_releases_are_those_that_labrys_can_start(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(packages, "conda_releases", lambda package: ["3.3.15", "3.4.16", "3.5.9"])
    assert Etcd.releases() == ["3.4.16", "3.5.0", "3.5.1", "3.5.9"]


@pytest.mark.integration
def test_release_runs_in_place_of_the_installed_program(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/etcd").write_text("#!/bin/sh\n")
    monkeypatch.setattr(packages, "conda", lambda requirement, otherwise: tmp_path)
    env = LoopbackEnvironment(("n1",), tmp_path, print)
    env.provision()
    system = Etcd(env, options={"version": "3.4.16"})
    system.install("n1")
    program = system.command("n1")[0]
    assert Path(program).read_text() == "#!/bin/sh\n"
    assert os.access(program, os.X_OK)


def holding(revision: int, found: int, version: str = "3.5.1", applied: int = 9) -> dict[str, Any]:
    """Return what a member says of its data, by request."""
    header = {"header": {"revision": str(revision)}}
    status = {**header, "raftAppliedIndex": str(applied), "version": version}
    return {"maintenance/status": status, "maintenance/hash": {**header, "hash": found}}


@pytest.mark.parametrize(
    ("third", "verdict"),
    [
        (holding(4, 77), Verdict.VALID),
        (holding(4, 78), Verdict.INVALID),
        (holding(3, 77), Verdict.INVALID),
        (holding(4, 77, applied=8), Verdict.UNKNOWN),
        (holding(4, 78, version="3.4.16"), Verdict.VALID),  # releases differ in what they hash
        (holding(3, 78, version="3.4.16"), Verdict.INVALID),
        ({}, Verdict.UNKNOWN),
    ],
)
def test_members_are_compared_at_the_end(
    system: Saying, third: dict[str, Any], verdict: Verdict
) -> None:
    members = {"n1": holding(4, 77), "n2": holding(4, 77), "n3": third}
    system.said = {(n, what): said for n, told in members.items() for what, said in told.items()}
    evidence = Evidence(end_states=system.end_states(0, give_up=lambda: False))
    assert Agreement().check(History([]), evidence).verdict is verdict
    system.damaged = {"n3"}
    evidence = Evidence(end_states=system.end_states(0, give_up=lambda: False))
    assert Agreement().check(History([]), evidence).verdict is Verdict.VALID
