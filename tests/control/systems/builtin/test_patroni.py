"""Where the client of PostgreSQL with Patroni sends its operations."""

import socket

import pytest
from tests.control.systems.answering import answering

from labrys.control.errors import UsageError
from labrys.control.systems.builtin.patroni import Patroni
from labrys.control.systems.builtin.patroni_client import PatroniClient
from labrys.workloads.client import UnavailableError


def test_operation_goes_to_the_leader_that_patroni_names() -> None:
    with answering() as patroni, socket.create_server(("127.0.0.1", 0)) as primary:
        primary.settimeout(2)
        place = {"host": "127.0.0.1", "port": primary.getsockname()[1]}
        replica = {"role": "replica", "host": "127.0.0.1", "port": 1}
        patroni.answers = [(200, {"members": [replica, {"role": "leader", **place}]})]
        client = PatroniClient(patroni.url, 0.1)
        with pytest.raises(UnavailableError, match="no-connection"):  # It accepts, and is silent.
            client.get("k")
        primary.accept()[0].close()


def test_without_a_leader_nothing_is_sent() -> None:
    with answering() as patroni:
        patroni.answers = [(200, {"members": [{"role": "replica"}]}), (503, {})]
        client = PatroniClient(patroni.url, 0.5)
        with pytest.raises(UnavailableError, match="no-leader"):
            client.put("k", 1)
        with pytest.raises(UnavailableError, match="no-patroni"):
            client.put("k", 1)


def test_wrong_options_are_refused() -> None:
    with pytest.raises(UsageError, match="ttl: must be at least 9 s, not 3"):
        Patroni.parse_options({"ttl": 3})
