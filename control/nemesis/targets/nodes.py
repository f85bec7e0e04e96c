"""Chooses the target nodes of a fault: one, a minority, a majority, all, the leader, ...

There are two steps. `choose` draws the target when the fault is planned, from the random stream
alone, so a seed always gives the same choices. The leader is known only when the fault is applied,
so this choice stays open, with a fallback, until `settle`. Both are pure functions and return JSON
values for the history and the ledger:

    {"targets": "minority", "nodes": ["n2", "n5"]}
    {"targets": "leader", "fallback": "n3"}  ->  {..., "nodes": ["n1"]}
    {"targets": "minority-without-leader", "order": ["n3", "n1", "n2"]}  ->  {..., "nodes": ["n3"]}

A plan may also have the `role` within which it was drawn, and nodes that are hit `also`.
"""

import random
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from labrys.control.base.node_names import role_of
from labrys.control.nemesis.network.grudge import majority

LEADER: Final = "leader"
TARGETS: Final = ("one", "subset", "minority", "majority", "all", LEADER)
"""Names of targets. `minority` is the largest one, `majority` the smallest one; `subset` is a
random number of nodes, at least one."""
WITH_LEADER: Final = "minority-with-leader"
WITHOUT_LEADER: Final = "minority-without-leader"
ALL_TARGETS: Final = (*TARGETS, WITH_LEADER, WITHOUT_LEADER)
"""Also the names that are only used if a spec has them. Both leave a quorum."""
OF_LEADER: Final = frozenset({LEADER, WITH_LEADER, WITHOUT_LEADER})
"""The names that need to know the leader."""

Plan = Mapping[str, Any]


def choose(target: str | Sequence[str], nodes: Sequence[str], rng: random.Random) -> dict[str, Any]:
    """Return the plan for a target: a name of `ALL_TARGETS`, or the names of nodes."""
    if not isinstance(target, str):
        return {"targets": "named", "nodes": [node for node in nodes if node in target]}
    if target == LEADER:
        return {"targets": LEADER, "fallback": rng.choice(nodes)}
    if target in OF_LEADER:
        return {"targets": target, "order": rng.sample(nodes, len(nodes))}
    counts = {
        "one": 1,
        "subset": rng.randint(1, len(nodes)),
        "minority": len(nodes) - majority(len(nodes)),
        "majority": majority(len(nodes)),
        "all": len(nodes),
    }
    chosen = rng.sample(nodes, counts[target])
    return {"targets": target, "nodes": [node for node in nodes if node in chosen]}


def needs_leader(plan: Plan) -> bool:
    """Whether the plan still needs the current leader."""
    return plan.get("targets") in OF_LEADER and "nodes" not in plan


def settle(plan: Plan, leaders: Sequence[str]) -> dict[str, Any]:
    """Return the plan with its nodes; the first of `leaders` is the leader, if the plan needs it.

    Without a leader another node is used: a note says so, and the field `no_leader`.
    """
    if not needs_leader(plan):
        return dict(plan)
    own = [node for node in leaders if plan.get("role") in (None, role_of(node))]
    settled = _leader(plan, own) if plan["targets"] == LEADER else _minority(plan, own)
    return settled | {"nodes": list(dict.fromkeys((*settled["nodes"], *plan.get("also", ()))))}


def among_voters(
    plan: Plan, peers: Sequence[str], voters: Collection[str], leaders: Sequence[str]
) -> dict[str, Any]:
    """Return a settled plan whose minority or majority is one of the voters among `peers`."""
    hit, needed = [*plan["nodes"]], majority(len(voters))
    voting = [node for node in hit if node in voters]
    if len(voters) == len(peers):
        return dict(plan)
    if plan.get("targets") == "majority":
        others = [node for node in peers if node in voters and node not in hit]
        hit += others[: max(needed - len(voting), 0)]
    elif plan.get("targets") in ("minority", WITH_LEADER, WITHOUT_LEADER):
        voting.sort(key=lambda node: node not in leaders[:1])
        hit = [node for node in hit if node not in voting[len(voters) - needed :]] or hit
    return {**plan, "nodes": hit}


def _leader(plan: Plan, leaders: Sequence[str]) -> dict[str, Any]:
    if leaders:
        return {**plan, "nodes": [leaders[0]]}
    fallback = plan["fallback"]
    note = f"no leader found; chose {fallback} instead"
    return {**plan, "nodes": [fallback], "note": note, "no_leader": True}


def _minority(plan: Plan, leaders: Sequence[str]) -> dict[str, Any]:
    """Return the plan with the first nodes of its order, with or without the leader."""
    leader = leaders[0] if leaders else plan["order"][0]
    order = [node for node in plan["order"] if role_of(node) == role_of(leader)]
    others = [node for node in order if node != leader]
    count = len(order) - majority(len(order))
    chosen = [leader, *others] if plan["targets"] == WITH_LEADER else others
    note = {} if leaders else {"note": f"no leader found; took {leader} for it", "no_leader": True}
    return {**plan, "nodes": sorted(chosen[:count], key=lambda node: (len(node), node)), **note}
