"""After the recovery, every voter has to catch up, and the members have to agree."""

import threading
from collections import Counter

import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.run.raft_status import RaftStatus
from labrys.checkers.status import by_node
from labrys.control.run.diagnostics.status_watch import StatusWatch
from labrys.control.store.files.statuses import read_statuses
from labrys.control.systems import raft_status

CLIENTS_END_S, LIMIT_S = 20, 100
ALL = {"n1": True, "n2": True, "n3": True}


class Cluster:
    """A stage and its system, in virtual time. `third` returns what differs in n3's status."""

    nodes = tuple(ALL)

    def __init__(self, third, members=None):
        self._third, self._members = third, members
        self._labrys_starts, self.now_s, self.system = Counter(), 0.0, self

    def poll_raft_status(self, node):
        role, applied = "leader" if node == "n1" else "follower", index(self.now_s)
        status = {"role": role, "term": 1, "applied": applied, "members": self._members}
        return status | (self._third(self.now_s) if node == "n3" else {})

    def _labrys_statuses(self, nodes):
        return raft_status.statuses_of(self, nodes)

    def monotonic_s(self):
        return self.now_s

    def clock_ns(self):
        return round(self.now_s * 1e9)

    def sleep(self, seconds):
        self.now_s += seconds


def index(at_s):
    return 1 + int(10 * min(at_s, CLIENTS_END_S))


def judged(folder, cluster, faults=(), give_up_s=1000):
    watch = StatusWatch(cluster, folder, is_needed=True)
    while cluster.now_s < CLIENTS_END_S:
        watch.poll(lambda: False)
        cluster.sleep(2)
    watch.ask_at_rest(
        faults, lambda waited_s: waited_s >= LIMIT_S, lambda: cluster.now_s > give_up_s
    )
    statuses = by_node(read_statuses(folder))
    return RaftStatus().check(History([]), Evidence(faults, statuses=statuses))


def stuck(at_s):
    return {"applied": index(min(at_s, 3))}


FOLLOWERS = {
    "is stuck": (stuck, "stuck-follower"),
    "never applies": (lambda at_s: {"applied": 0}, "stuck-follower"),
    "moves once more": (lambda at_s: {"applied": 5 if at_s < 25 else 6}, "stuck-follower"),
    "keeps up": (lambda at_s: {}, "3 voters caught up"),
    "is one entry behind": (lambda at_s: {"applied": index(at_s) - 1}, "3 voters caught up"),
    "gets a snapshot": (lambda at_s: stuck(at_s) if at_s < 90 else {}, "3 voters caught up"),
    "reports batches": (lambda at_s: {"applied": index(at_s) // 70 * 70}, "3 voters caught up"),
    "is slow": (lambda at_s: {"applied": index(at_s / 10)}, "still catching up: n3"),
    "is a witness": (lambda at_s: {"role": "witness", "applied": 1}, "to catch up: n3"),
    "has no index": (lambda at_s: {"applied": None}, "to catch up: n3"),
    "leads another group": (lambda at_s: {"role": "leader", "applied": 1}, "two-leaders"),
}


@pytest.mark.parametrize("follower", FOLLOWERS)
def test_a_follower(tmp_path, follower):
    third, expected = FOLLOWERS[follower]
    result = judged(tmp_path, Cluster(third))
    assert expected in result.summary
    assert result.verdict == ("valid" if " " in expected else "invalid")


def test_the_finding_names_the_follower(tmp_path):
    (finding,) = judged(tmp_path, Cluster(stuck)).findings
    assert finding.message.startswith(
        "Stuck follower: n3 has stayed at applied index 31 since 4.0 s, while n1 has reached 201."
    )


def test_a_cluster_that_has_caught_up_is_not_waited_for(tmp_path):
    judged(tmp_path, cluster := Cluster(lambda at_s: {}))
    assert cluster.now_s == CLIENTS_END_S


def test_a_wait_that_was_cut_short_convicts_nobody(tmp_path):
    assert not judged(tmp_path, Cluster(stuck), give_up_s=50).findings


def test_a_follower_with_damaged_files_need_not_catch_up(tmp_path):
    damage = FaultEvent(1, FaultStage.EVIDENCE, 0, "corrupt", ("n3",), took_effect=True)
    result = judged(tmp_path, Cluster(stuck), [damage])
    assert (result.verdict, result.summary[-15:]) == ("valid", "to catch up: n3")


@pytest.mark.parametrize(("until_s", "verdict"), [(60, "valid"), (1000, "invalid")])
def test_a_follower_that_a_fault_has_emptied_has_to_catch_up(tmp_path, until_s, verdict):
    plan = FaultEvent(1, FaultStage.PLANNED, 0, "new-disk", ("n3",), {"forgets": True})
    faults = [plan, FaultEvent(1, FaultStage.UNDONE, 10**10, "new-disk")]
    cluster = Cluster(lambda at_s: {"applied": 0} if at_s < until_s else {})
    assert judged(tmp_path, cluster, faults).verdict == verdict


def test_several_leaders_without_a_term_are_not_said_to_have_caught_up(tmp_path):
    cluster = Cluster(lambda at_s: {})
    cluster.poll_raft_status = lambda node: {"role": "leader", "applied": int(node[1]) * 9}
    assert "not checked whether the nodes catch up" in judged(tmp_path, cluster).summary


@pytest.mark.parametrize(
    ("members", "third", "kinds"),
    [
        (ALL, lambda at_s: {"members": ALL | {"n2": False}}, ["members-differ"]),
        (ALL, lambda at_s: {"members": ALL | {"n2": at_s > 60}}, []),
        ({"n1": True, "n2": True}, lambda at_s: {"members": ALL, **stuck(at_s)}, []),
        (ALL | {"n3": False}, stuck, []),
    ],
    ids=["lists differ", "they agree late", "a removed node", "a learner"],
)
def test_the_members_have_to_agree(tmp_path, members, third, kinds):
    assert [each.kind for each in judged(tmp_path, Cluster(third, members)).findings] == kinds


@pytest.mark.parametrize(
    ("third", "says"),
    [
        (lambda at_s: {}["commit"], "KeyError: 'commit'"),
        (lambda at_s: {"term": "high"}, "poll_raft_status returned"),
        (lambda at_s: {"members": {"8e9e05c5": True}}, "name the members as labrys does"),
    ],
)
def test_a_mistake_on_one_node_is_unknown(tmp_path, third, says):
    result = judged(tmp_path, Cluster(third))
    assert (result.verdict, says in result.summary) == ("unknown", True)


def test_a_method_that_hangs_is_given_up_and_named(monkeypatch):
    monkeypatch.setattr(raft_status, "GIVEN_UP_S", 0.01)
    released = threading.Event()
    statuses = Cluster(lambda at_s: released.wait() and {})._labrys_statuses(["n3"])
    released.set()
    assert statuses[0].error == "poll_raft_status did not return within 0.01 s"


def test_the_leader_with_the_highest_ballot_comes_first():
    cluster = Cluster(lambda at_s: {"role": "leader", "term": ["1", str(2**64 - 1)]})
    assert raft_status.leaders(cluster) == ("n3", "n1")
