"""The statuses of nodes convict only what Raft forbids. Each conviction has a twin that passes."""

import pytest

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import History
from labrys.checkers.run.raft_status import RaftStatus
from labrys.checkers.status import Status
from labrys.control.systems.builtin.nats import Nats

SILENT = {"error": "no answer"}
REFUSED = {"error": "ConnectionRefusedError"}
MISTAKE = {"error": "KeyError: 'commit'", "is_mistake": True}
FORGETS = FaultEvent(
    id=1, stage=FaultStage.PLANNED, kind="corrupt", time=0, targets=("n1",), plan={"forgets": True}
)


def leads(term, times=2, **more):
    return [{"role": "leader", "term": term, **more}] * times


def follows(term, times=2, **more):
    return [{"role": "follower", "term": term, **more}] * times


def holds(applied, state_hash, **more):
    return [{"applied": applied, "state_hash": state_hash, **more}]


def judged(*nodes, faults=()):
    statuses = {
        f"n{number}": [Status(1, at * 10**9, f"n{number}", **one) for at, one in enumerate(answers)]
        for number, answers in enumerate(nodes, 1)
    }
    return RaftStatus().check(History([]), Evidence(faults, statuses=statuses))


CASES = {
    "two leaders in a term": ("two-leaders", leads(2), leads(2)),
    "a deposed leader": ("valid", leads(2), leads(3)),
    "an old role with a new term": ("valid", leads(2) + leads(3, 1) + follows(3), leads(3)),
    "a term falls": ("term-fell", follows(3) + follows(2), leads(3)),
    "an old term in one answer": ("valid", follows(3) + follows(2, 1) + follows(3), leads(3)),
    "a term that was not yet on disk": ("valid", follows(3) + follows(2, starts=1), leads(3)),
    "the same, restarted by others": ("valid", [*follows(3), SILENT, *follows(2)], leads(3)),
    "a leader forgets its term": ("term-fell", leads(3) + follows(1, starts=1), follows(3)),
    "a node reads its disk": ("valid", leads(3) + follows(0, starts=1), follows(3)),
    "a commit index falls": ("valid", leads(3, commit=9) + leads(3, commit=4), follows(3)),
    "states differ": ("states-differ", holds(7, "a"), holds(7, "b")),
    "a replay differs": ("states-differ", holds(7, "a") + holds(7, "b", starts=1), holds(6, "c")),
    "states agree": ("valid", holds(7, "a") + holds(8, "b"), holds(7, "a")),
    "no common index": ("unknown", holds(7, "a"), holds(8, "b")),
    "a hash without an index": ("unknown", leads(2, state_hash="a"), follows(2)),
    "no answer": ("unknown", [SILENT], [SILENT]),
    "another word for leader": ("unknown", leads(2, role="primary"), leads(2, role="primary")),
    "only roles": ("valid", [{"role": "leader"}], [{"role": "follower"}]),
    "only roles, and no leader is attached": ("valid", [{"role": "follower"}], [{"commit": 1}]),
    "only roles, in other words": ("unknown", [{"role": "primary"}], [{"role": "follower"}]),
    "terms, but never a leader": ("unknown", follows(2), follows(2)),
    "two ballots of a term": ("valid", leads(None, ballot=(1, 1)), leads(None, ballot=(1, 3))),
    "two leaders of a ballot": ("two-leaders", *[leads(None, ballot=(1, 2**64 - 1))] * 2),
    "a ballot falls": ("term-fell", leads(None, ballot=(2, 1)) + leads(None, ballot=(1, 9))),
    "a mistake on one node": ("unknown", leads(2), [MISTAKE] * 6 + follows(2)),
    "an incomplete answer of a new node": ("valid", leads(2), [MISTAKE] * 2 + follows(2)),
    "a node is away for long": ("valid", leads(2), [REFUSED] * 6 + follows(2)),
    "an error at rest": ("unknown", leads(2), [*follows(2), REFUSED | {"waited_s": 2}]),
    "a node without a status": ("valid", leads(2), [SILENT | {"waited_s": 2}]),
}


@pytest.mark.parametrize("case", CASES)
def test_a_verdict(case):
    expected, *nodes = CASES[case]
    result = judged(*nodes)
    assert ([finding.kind for finding in result.findings] or [result.verdict]) == [expected]


def test_a_node_whose_disk_a_fault_has_erased_may_forget_its_term():
    _, *nodes = CASES["a leader forgets its term"]
    assert judged(*nodes, faults=[FORGETS]).verdict == "valid"


def test_a_mistake_is_named_unless_a_fault_accounts_for_it():
    _, *nodes = CASES["a mistake on one node"]
    assert judged(*nodes).summary == "the status of n2 was not checked: KeyError: 'commit'"
    kill = FaultEvent(id=1, stage=FaultStage.PLANNED, kind="kill", time=0, targets=("n1",))
    assert judged(*nodes, faults=[kill]).verdict == "valid"


def test_two_leaders_get_a_hint_about_ballots():
    assert "[term, node id]" in judged(leads(2), leads(2)).hint


def test_a_finding_says_when_each_node_was_asked():
    (finding,) = judged(leads(2), follows(1) + leads(2)).findings
    assert finding.message == "Two leaders: n2 led in term 2 (its status at 3.0 s), and so did n1."
    assert [fact["at_ns"] for fact in finding.data["proof"]] == [10**9, 3 * 10**9]


@pytest.mark.parametrize(("logged_by", "verdict"), [("n1", "valid"), ("n2", "invalid")])
def test_a_replica_of_nats_that_resets_its_state_may_forget_its_term(logged_by, verdict):
    answers = {"n1": follows(3) + follows(1), "n2": leads(3)}
    statuses = {node: [Status(1, 0, node, **one) for one in answers[node]] for node in answers}
    logs = {logged_by: ["[7] [WRN] Resetting stream cluster state for '$G > labrys'"]}
    evidence = Evidence(logs=logs, statuses=statuses)
    assert RaftStatus(Nats._forgetting_logs).check(History([]), evidence).verdict == verdict
