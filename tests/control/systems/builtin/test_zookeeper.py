"""What a session with ZooKeeper makes of the server's answers."""

import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from kazoo.exceptions import (
    BadVersionError,
    ConnectionLoss,
    NodeExistsError,
    NoNodeError,
)
from tests.control.nemesis.nemesis_fakes import FakeEnvironment

from labrys.control.systems.builtin.zookeeper import ZooKeeper
from labrys.control.systems.builtin.zookeeper_client import ZooKeeperClient
from labrys.workloads.client import DefiniteError, IndefiniteError


class Session:
    """Answers requests from a list, an exception by raising it."""

    def __init__(self, **answers: list[Any]) -> None:
        self.sent: list[str] = []
        self._answers = answers

    def __getattr__(self, name: str) -> Any:
        def request(*args: Any, **options: Any) -> Any:
            self.sent.append(name.removesuffix("_async"))
            answer = self._answers[self.sent[-1]].pop(0)

            def get(timeout: float) -> Any:
                if isinstance(answer, type):
                    raise answer
                return answer

            return SimpleNamespace(get=get)

        return request


def client(*, is_synced: bool = True, **answers: list[Any]) -> tuple[ZooKeeperClient, Session]:
    made = ZooKeeperClient(("127.0.0.1", 1), 1.0, is_synced=is_synced)
    session = Session(**answers)
    made._session = session  # type: ignore[assignment]
    return made, session


def test_reads_follow_a_sync_unless_they_may_be_stale() -> None:
    value = (b"5", SimpleNamespace(numChildren=0))
    synced, session = client(sync=[None], get=[value])
    assert (synced.get("k"), session.sent) == (5, ["sync", "get"])
    stale, session = client(is_synced=False, get=[value])
    assert (stale.get("k"), session.sent) == (5, ["get"])


def test_list_is_in_the_order_of_its_numbers() -> None:
    names = ["7" + "0000000002", "12" + "0000000001"]
    lists, _ = client(
        sync=[None], get=[(b"null", SimpleNamespace(numChildren=2))], get_children=[names]
    )
    assert lists.get("k") == [12, 7]


def test_refusals_are_definite_and_lost_connections_are_not() -> None:
    one = (b"1", SimpleNamespace(version=3))
    with pytest.raises(DefiniteError, match="mismatch"):
        client(sync=[None], get=[one])[0].cas("k", 5, 2)
    with pytest.raises(DefiniteError, match="conflict"):
        client(sync=[None], get=[one], set=[BadVersionError])[0].cas("k", 1, 2)
    with pytest.raises(DefiniteError, match="not-found"):
        client(sync=[None], get=[NoNodeError])[0].cas("k", 1, 2)
    with pytest.raises(DefiniteError, match="conflict"):
        client(set=[NoNodeError], create=[NodeExistsError])[0].put("k", 1)
    with pytest.raises(IndefiniteError, match="broken"):
        client(set=[ConnectionLoss])[0].put("k", 1)


@pytest.mark.integration
def test_server_finds_its_number_on_an_empty_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "data").mkdir()
    monkeypatch.setattr(ZooKeeper, "command", lambda self, node: ["cat", "data/myid"])
    command = ZooKeeper(FakeEnvironment()).start_command("n2")
    assert subprocess.check_output(command, cwd=tmp_path) == b"2\n"
