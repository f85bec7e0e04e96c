"""Where operations go when clients follow the leader."""

import random
from collections import Counter
from collections.abc import Callable

import msgspec
import pytest

from labrys.checkers.op import Op, OpType
from labrys.control.clients.router import Router
from labrys.workloads.registry import WORKLOADS

NODES = ("n1", "n2", "n3")
OK, REFUSED, HANGS = OpType.OK, OpType.FAIL, None


class Clients:
    """Six workers that take turns, one every 50 ms."""

    def __init__(self, workload: str = "register") -> None:
        self.router = Router(NODES, WORKLOADS[workload], random.Random(1))
        self._now_ns = 0

    def play(self, answer: Callable[[str, str], OpType | None]) -> Counter[tuple[str, str]]:
        """Return how many of 300 reads and 300 writes went to each node."""
        went: Counter[tuple[str, str]] = Counter()
        for turn in range(600):
            self._now_ns += 50_000_000
            worker, f = turn % 6, ("read", "write")[turn // 6 % 2]
            op = Op(type=OpType.INVOKE, process=worker, f=f, time=self._now_ns)
            node = self.router.node_for(op, worker)
            went[f, node] += 1
            if (outcome := answer(f, node)) is not HANGS:
                op = msgspec.structs.replace(op, node=node)
                end = msgspec.structs.replace(op, type=outcome, time=op.time + 2_000_000)
                self.router.see(op, end, worker)
        return went


def only(leader: str) -> Callable[[str, str], OpType]:
    return lambda f, node: OK if node == leader else REFUSED


def test_where_all_nodes_serve_no_client_moves() -> None:
    clients = Clients()
    assert {*clients.play(lambda f, node: OK).values()} == {100}


def test_most_operations_go_to_the_leader_and_some_look_for_the_next() -> None:
    clients = Clients()
    for leader in ("n2", "n3"):
        went = clients.play(only(leader))
        assert min(went["read", leader], went["write", leader]) > 250
        assert len(went) == 6


def test_final_reads_move_only_if_some_nodes_refused_them_from_the_start() -> None:
    clients = Clients()
    clients.play(lambda f, node: OK if f == "read" or node == "n1" else REFUSED)
    clients.router = clients.router.for_final_reads(without=())
    went = clients.play(only("n2"))
    assert [went["read", node] for node in NODES] == [100] * 3
    assert went["write", "n2"] > 250


def test_reads_stay_at_followers_that_answer_them() -> None:
    went = Clients().play(lambda f, node: OK if f == "read" or node == "n1" else REFUSED)
    assert [went["read", node] for node in NODES] == [100] * 3
    assert went["write", "n1"] > 250


def test_writes_leave_a_deposed_leader_before_any_times_out_and_its_reads_stay() -> None:
    clients = Clients()
    clients.play(only("n1"))
    old = {"read": OK, "write": HANGS}
    went = clients.play(lambda f, node: old[f] if node == "n1" else only("n2")(f, node))
    assert went["write", "n2"] > 250
    assert went["write", "n1"] > 1
    assert went["read", "n1"] >= 100


@pytest.mark.parametrize(("workload", "is_stateless"), [("register", True), ("watch", False)])
def test_a_connection_that_may_hold_something_is_kept_while_it_is_served(
    workload: str, *, is_stateless: bool
) -> None:
    clients = Clients(workload)
    clients.play(only("n1"))
    assert (len(clients.play(only("n1"))) > 2) is is_stateless
