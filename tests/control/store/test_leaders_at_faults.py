"""Who led when a fault began."""

from datetime import UTC, datetime

import pytest

from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.control.store.leaders import leaders_at_faults, raftkv_roles

ROLES = {
    "n1": {1: "leader term=1", 6: "follower term=2"},
    "n2": {3: "leader term=2", 7: "follower term=3"},
}


@pytest.mark.parametrize(
    ("at_s", "plan", "leader"),
    [
        (2, {}, "n1"),
        (4, {}, "n2"),
        (8, {}, None),
        (2, {"targets": "leader", "nodes": ["n3"]}, "n3"),
        (2, {"targets": "leader", "nodes": ["n3"], "no_leader": True}, None),
    ],
)
def test_the_plan_or_the_newest_claim_names_the_leader(at_s, plan, leader):
    line = "2027-01-01T00:00:0{0}.000Z mono_ms={0}000 {1} role={2} leader=-".format
    logs = {node: [line(at, node, role) for at, role in its.items()] for node, its in ROLES.items()}
    faults = [FaultEvent(1, FaultStage.PLANNED, at_s * 10**9, "kill", plan=plan)]
    roles = raftkv_roles(logs, faults, datetime(2027, 1, 1, tzinfo=UTC))
    assert leaders_at_faults(faults, roles).get(1) == leader
