"""Clients that labrys guards follow their node."""

from typing import cast

import pytest

from labrys.checkers.op import Op, OpType
from labrys.control.clients.guarded import GuardedClient
from labrys.control.systems import process_system
from labrys.control.systems.process_system import Access
from labrys.workloads.client import Client, DefiniteError, IndefiniteError


class Connection:
    def __init__(self, address: str, seen: list[str]) -> None:
        self.address, self.seen = address, seen

    def open(self) -> None:
        self.seen.append(f"open {self.address}")

    def close(self) -> None:
        self.seen.append(f"close {self.address}")

    def invoke(self, op: Op) -> Op:
        self.seen.append(f"ask {self.address}")
        return op


def test_a_client_connects_again_when_its_node_has_another_address() -> None:
    seen: list[str] = []
    address = "a"
    client = GuardedClient(
        lambda: cast(Client, Connection(address, seen)), seen.append, lambda: address
    )
    op = Op(type=OpType.INVOKE, process=0, f="read", time=0)
    client.open()
    client.invoke(op)
    address = "b"
    client.invoke(op)
    client.invoke(op)
    assert seen == ["open a", "ask a", "close a", "open b", "ask b", "ask b"]


def test_a_client_that_cannot_connect_to_the_new_address_tries_again() -> None:
    seen: list[str] = []
    address = "a"

    class Starting(Connection):
        def open(self) -> None:
            super().open()
            if seen.count("open b") == 1:
                raise DefiniteError("starting")

    client = GuardedClient(
        lambda: cast(Client, Starting(address, seen)), seen.append, lambda: address
    )
    op = Op(type=OpType.INVOKE, process=0, f="read", time=0)
    client.open()
    address = "b"
    with pytest.raises(DefiniteError):
        client.invoke(op)
    client.invoke(op)
    assert seen == ["open a", "close a", "open b", "close b", "open b", "ask b"]


def test_client_that_is_closed_while_it_is_busy_may_end_in_any_error_without_a_word() -> None:
    told: list[str] = []

    class Busy(Connection):
        def invoke(self, op: Op) -> Op:
            client.close()  # as another thread does
            raise ValueError("operation on a closed connection")

    client = GuardedClient(lambda: cast(Client, Busy("a", [])), told.append)
    client.open()
    with pytest.raises(IndefiniteError):
        client.invoke(Op(type=OpType.INVOKE, process=0, f="read", time=0))
    assert told == []


def test_error_that_a_client_should_not_raise_is_told_with_what_it_means() -> None:
    class Careless(Connection):
        def open(self) -> None:
            super().open()
            if len(seen) == 1:
                raise OSError("no route")

        def invoke(self, op: Op) -> Op:
            raise KeyError("value")

        def close(self) -> None:
            raise AttributeError("no socket")

    seen: list[str] = []
    told: list[str] = []
    client = GuardedClient(lambda: cast(Client, Careless("a", seen)), told.append)
    with pytest.raises(DefiniteError):
        client.open()
    with pytest.raises(IndefiniteError):
        client.invoke(Op(type=OpType.INVOKE, process=0, f="read", time=0))
    assert told == [
        "OSError: no route; the operation failed; if the node cannot be reached, open() should "
        "raise UnavailableError",
        "AttributeError: no socket; close() must not raise, not even after open() has failed",
        "KeyError: 'value'; labrys records the outcome as unknown; if the operation certainly had "
        "no effect, raise DefiniteError",
    ]


def test_statements_of_an_operation_share_its_time(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 100.0
    monkeypatch.setattr(process_system.time, "monotonic", lambda: now)
    access = Access(2.0)
    assert access.left_s() == 2.0, "no operation has begun"
    client = GuardedClient(lambda: cast(Client, Connection("a", [])), print, begin=access.begin)
    client.open()
    client.invoke(Op(type=OpType.INVOKE, process=0, f="read", time=0))
    now = 101.5
    assert access.left_s() == 0.5
    now = 105.0
    assert 0 < access.left_s() < 0.01, "0 would mean no limit"
