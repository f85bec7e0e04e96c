"""The leader of a system without `leaders`."""

import re
from types import SimpleNamespace
from typing import Any

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.control.environments.process import State
from labrys.control.systems.observed_leader import ObservedLeader
from labrys.control.systems.process_system import ProcessSystem

NODES = ("n1", "n2", "n3")


class Logging(ProcessSystem):
    @classmethod
    def events(cls, line: str) -> Any:
        role, term = re.fullmatch(r"(\w+) in (\d+)", line).groups()
        return {"role": role, "term": int(term)}


class Cluster:
    """Logs, processes and a history, all in the hands of the test."""

    def __init__(self, system: type[ProcessSystem] = ProcessSystem) -> None:
        self.logs: dict[str, list[str]] = {node: [] for node in NODES}
        self.states = dict.fromkeys(NODES, State.RUNNING)
        supervisor = SimpleNamespace(
            log_end=lambda node: len(self.logs[node]),
            log=lambda node, lines, since: self.logs[node][since:],
            state=self.states.get,
        )
        self._leader = ObservedLeader(system(SimpleNamespace(nodes=NODES, supervisor=supervisor)))
        self.find = self._leader.find

    def write(self, node: str, began: int, ended: int, outcome: OpType = OpType.OK) -> None:
        for kind, time in ((OpType.INVOKE, began), (outcome, ended)):
            self._leader.see(Op(type=kind, process=0, f="w", node=node, time=time), is_write=True)

    def fault(self) -> None:
        self._leader.see(Op(type=OpType.INFO, process=NEMESIS, f="kill"), is_write=False)


def test_it_is_the_node_that_acknowledged_the_newest_write() -> None:
    cluster = Cluster()
    assert cluster.find().leaders == ()
    cluster.write("n1", 0, 1)
    cluster.write("n2", 2, 3, OpType.FAIL)
    assert cluster.find() == (("n1",), "acknowledgements")
    cluster.fault()
    cluster.write("n3", 10, 19)
    cluster.write("n1", 5, 20)  # a late answer of the old one
    assert cluster.find() == (("n3", "n1"), "acknowledgements")
    cluster.write("n1", 21, 22, OpType.FAIL)
    cluster.write("n3", 4, 23, OpType.INFO)  # from before it led
    assert cluster.find().leaders == ("n3",)


def test_if_every_node_acknowledges_the_fastest_is_a_guess() -> None:
    cluster = Cluster()
    for node, began, ended in (("n1", 0, 5), ("n2", 10, 12), ("n3", 20, 24)):
        cluster.write(node, began, ended)
    cluster.fault()
    assert cluster.find() == (("n2",), "fastest acknowledgements")
    cluster.write("n2", 30, 31, OpType.FAIL)
    assert cluster.find().leaders == ("n3",)


def test_the_logs_come_first_as_long_as_they_name_a_running_leader() -> None:
    cluster = Cluster(Logging)
    cluster.write("n1", 0, 1)
    cluster.logs["n2"] += ["leader in 1", "a torn li"]
    cluster.logs["n3"] += ["leader in 2"]
    assert cluster.find() == (("n3", "n2"), "events")
    cluster.logs["n2"] += ["follower in 2"]
    assert cluster.find() == (("n3",), "events")
    cluster.states["n3"] = State.DEAD
    assert cluster.find() == (("n1",), "acknowledgements")
