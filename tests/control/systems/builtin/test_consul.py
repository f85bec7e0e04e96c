"""What the answers of Consul mean, and what the rig reads out of its status."""

import json
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.control.run.loopback import LoopbackEnvironment
from tests.control.systems.answering import Answering, answering
from tests.control.systems.needs import needs_package_of
from tests.whole_runs import labrys

from labrys.control.systems.builtin.consul import Consul, ConsulClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.store import Consistency

WRITTEN = (200, {"Results": [{"KV": {"Key": "k", "Value": None, "ModifyIndex": 9}}]})
REFUSED = (409, {"Results": None, "Errors": [{"OpIndex": 0, "What": "failed index check"}]})


@pytest.fixture
def server() -> Iterator[Answering]:
    with answering() as made:
        yield made


@pytest.fixture
def client(server: Answering) -> Iterator[ConsulClient]:
    made = ConsulClient(server.url, 2.0)
    made.open()
    yield made
    made.close()


def found(**values: Any) -> tuple[int, Any]:
    """The answer to a read of trees; the index of each pair is its place."""
    pairs = [
        {"KV": {"Key": key, "Value": encoded(value), "ModifyIndex": index}}
        for index, (key, value) in enumerate(values.items(), 1)
    ]
    return 200, {"Results": pairs, "Errors": None}


def encoded(value: Any) -> str:
    return b64encode(json.dumps(value, separators=(",", ":")).encode()).decode()


def asked(server: Answering, place: int) -> list[dict[str, Any]]:
    return [each["KV"] for each in server.asked[place][1]]


def test_a_read_takes_the_key_and_not_those_that_begin_like_it(
    server: Answering, client: ConsulClient
) -> None:
    server.answers = [found(k10=1, k1=[2], k=3)]
    assert client.get("k1") == [2]
    server.answers = [(200, {"Results": None, "Errors": None})]
    assert client.get("k1") is None


@pytest.mark.parametrize(
    ("consistency", "mode"),
    [
        (Consistency.LINEARIZABLE, "?consistent"),
        (Consistency.LEASE, ""),
        (Consistency.STALE, "?stale"),
    ],
)
def test_only_reads_ask_for_less_than_consistency(
    server: Answering, consistency: Consistency, mode: str
) -> None:
    client = ConsulClient(server.url, 2.0, consistency)
    client.open()
    server.answers = [found(k=1)]
    client.get("k")
    client.txn([["r", "k", None]])
    client.close()
    assert [path for path, _ in server.asked] == [f"/v1/txn{mode}", "/v1/txn?consistent"]


def test_a_cas_writes_only_over_what_it_read(server: Answering, client: ConsulClient) -> None:
    server.answers = [found(j=0, k=5), WRITTEN]
    client.cas("k", 5, 6)
    assert asked(server, 1) == [
        {"Verb": "check-index", "Key": "k", "Index": 2},
        {"Verb": "set", "Key": "k", "Value": encoded(6)},
    ]


@pytest.mark.parametrize(
    ("answers", "code"),
    [([found(k=4)], "mismatch"), ([found(k=5), REFUSED], "conflict"), ([found()], "not-found")],
)
def test_a_cas_that_does_not_match_did_nothing(
    server: Answering, client: ConsulClient, answers: list[tuple[int, Any]], code: str
) -> None:
    server.answers = answers
    with pytest.raises(DefiniteError, match=code):
        client.cas("k", 5, 6)


def test_a_key_is_removed_if_it_is_there(server: Answering, client: ConsulClient) -> None:
    server.answers = [found(k=4), WRITTEN]
    client.delete("k")
    assert [each["Verb"] for each in asked(server, 1)] == ["check-index", "delete"]
    server.answers = [found()]
    with pytest.raises(DefiniteError, match="not-found"):
        client.delete("k")


def test_an_update_is_tried_again_when_somebody_was_faster(
    server: Answering, client: ConsulClient
) -> None:
    server.answers = [found(), REFUSED, found(k=[1]), WRITTEN]
    client.append("k", 2)
    assert asked(server, 1)[0] == {"Verb": "check-not-exists", "Key": "k"}
    assert asked(server, 3)[1]["Value"] == encoded([1, 2])


@pytest.mark.parametrize(
    ("answer", "error"),
    [
        ((500, b"No cluster leader\n"), UnavailableError),
        ((500, b"rpc error making call: No cluster leader"), UnavailableError),
        ((500, b"leadership lost while committing log"), IndefiniteError),
        ((200, b"<html>"), IndefiniteError),
        (REFUSED, DefiniteError),
    ],
)
def test_what_is_known_of_a_write_that_failed(
    server: Answering, client: ConsulClient, answer: tuple[int, Any], error: type[Exception]
) -> None:
    server.answers = [answer]
    with pytest.raises(error) as raised:
        client.put("k", 1)
    assert type(raised.value) is error


class Saying(Consul):
    """Servers that say what they are told to."""

    said: dict[str, Any]

    def _ask(self, node: str, what: str, timeout_s: float) -> Any:
        return self.said.get(f"{node} {what}")


@pytest.fixture
def system(tmp_path: Path) -> Saying:
    return Saying(LoopbackEnvironment(("n1", "n2", "n3"), tmp_path, print))


def agent(state: str, term: str) -> dict[str, Any]:
    return {"Config": {"Version": "1.7.3"}, "Stats": {"raft": {"state": state, "term": term}}}


def test_who_calls_itself_leader_leads_the_newest_term_first(system: Saying) -> None:
    system.said = {
        "n1 agent/self": agent("Leader", "9"),
        "n2 agent/self": agent("Leader", "10"),
    }
    assert system.leaders() == ("n2", "n1")
    assert system.running_version("n1") == "1.7.3"
    assert system.running_version("n3") is None


def test_servers_are_compared_at_the_end(system: Saying) -> None:
    pair = {"Key": "k", "Value": encoded(1), "ModifyIndex": 7}
    system.said = {
        "n1 kv/?recurse&stale": [pair],
        "n2 kv/?recurse&stale": [{**pair, "Value": encoded(2)}],
    }
    states = system.end_states(0.0, give_up=lambda: False)
    assert states["n1"] is not None
    assert states["n2"] is not None
    assert states["n1"]["applied"] == states["n2"]["applied"] == 7
    assert states["n1"]["state_hash"] != states["n2"]["state_hash"]
    assert states["n3"] is None


@pytest.mark.nightly
@pytest.mark.integration(needs="native")
def test_a_server_that_restarts_while_it_is_cut_off_joins_again(tmp_path: Path) -> None:
    needs_package_of("consul")
    cut = {"shape": "halves", "grudge": {"n2": ["n1", "n3"], "n1": ["n2"], "n3": ["n2"]}}
    faults = [
        {"at_s": 1, "hold_s": 70, "kind": "partition", "plan": cut},
        {"at_s": 2, "hold_s": 0.1, "kind": "kill", "options": {"targets": [["n2"]]}},
    ]
    words = ("--env=sim", "--system=consul", "--nodes=3", "--cores=1", "--rate=1", "--seed=1")
    plan = ("--time-limit=75", "--fault-plan", json.dumps(faults))
    done = labrys("test", *words, *plan, "--runs-dir", str(tmp_path))
    assert done.returncode == 0, done.stdout + done.stderr
