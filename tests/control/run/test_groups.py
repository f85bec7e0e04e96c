"""A node may have several Raft groups, each with its own leader, rules and lane."""

import pytest
from tests.control.run.test_catch_up import Cluster, index, judged, stuck

from labrys.checkers.checker import Evidence
from labrys.checkers.run.facts.roster import Roster
from labrys.checkers.status import Status, by_node
from labrys.control.report.data.recorded_roles import recorded_tracks
from labrys.control.report.data.tracks import clashes, reigns
from labrys.control.store.files.roles import read_roles
from labrys.control.systems import raft_status


class Sharded(Cluster):
    """n1 leads the group `a`, and n2 the group 7, in the same term. `third` is about group 7."""

    def poll_raft_status(self, node):
        role = "leader" if node == "n2" else "follower"
        own = {"role": role, "term": 1, "applied": index(self.now_s), "state_hash": "other"}
        third = self._third(self.now_s) if node == "n3" else {}
        first = {"role": "leader" if node == "n1" else "follower", "term": 1, "state_hash": "one"}
        first["applied"] = own["applied"]
        return {"a": first, 7: None if third is None else own | third}


THIRD = {
    "is correct": (lambda at_s: {}, "valid", "2 Raft groups: a (one leader in the only term"),
    "leaves the group": (lambda at_s: stuck(at_s) if at_s < 9 else None, "valid", "catch up: n3"),
    "is stuck": (stuck, "invalid", "stuck-follower"),
    "leads too": (lambda at_s: {"role": "leader"}, "invalid", "two-leaders"),
    "has another state": (lambda at_s: {"state_hash": "one"}, "invalid", "states-differ"),
    "forgets": (lambda at_s: {"term": 3 if at_s < 9 else 1}, "invalid", "term-fell"),
    "has a mistake": (lambda at_s: {"trem": 1}, "unknown", "for the group 7"),
    "begins to raise": (lambda at_s: {} if at_s < 9 else {}["term"], "unknown", "KeyError"),
    "starts slowly": (lambda at_s: {} if at_s > 1 else {}["term"], "valid", "3 voters caught up"),
}


@pytest.mark.parametrize("replica", THIRD)
def test_each_group_is_judged_alone(tmp_path, replica):
    third, verdict, says = THIRD[replica]
    result = judged(tmp_path, Sharded(third))
    assert (result.verdict, says in result.summary) == (verdict, True), result.summary
    assert all(each.message.endswith(", in the Raft group 7.") for each in result.findings)


def test_each_group_has_its_lanes_and_its_leader(tmp_path):
    judged(tmp_path, cluster := Sharded(lambda at_s: {}))
    tracks = recorded_tracks(read_roles(tmp_path), cluster.nodes, [], 10**8)
    assert [each.group for each in tracks] == [*"aaa777"]
    assert {(each.group, each.node) for each in reigns(tracks)} == {("a", "n1"), ("7", "n2")}
    assert clashes(reigns(tracks)) == []


def test_the_node_that_leads_most_groups_comes_first():
    claims = [("n1", "a", 9), ("n1", "b", 1), ("n2", "b", 2), ("n2", "c", 1)]
    statuses = [Status(1, 0, node, 0, "leader", term, group=name) for node, name, term in claims]
    assert raft_status.leading(statuses) == ("n2", "n1")


def test_a_group_has_the_voters_that_report_it():
    hosts = {"a": "123", "b": "345"}
    statuses = (Status(1, 0, node, role="follower", group=it) for it in hosts for node in hosts[it])
    roster = Roster(Evidence(statuses=by_node(statuses)))
    assert roster.voters([*"12345"], (0, 1)) == {frozenset("123"), frozenset("345")}


@pytest.mark.parametrize(("members", "learners"), [({"n2": False}, {"n2"}), ({}, set())])
def test_a_node_that_never_joined_is_no_learner(members, learners):
    statuses = {"n1": [Status(1, 0, "n1", members={"n1": True, **members})]}
    assert Roster(Evidence(statuses=statuses)).learners(["n1", "n2"]) == learners
