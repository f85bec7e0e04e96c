"""Membership changes, by the system's own API, in steps that a correct cluster must survive.

    remove     some nodes are removed in one change
    shrink     nodes are removed one after the other, down to a majority of the original nodes
    replace    a node is killed, removed and emptied; the undo adds it as a new node
    leader     the leader is removed, then the next leader, and so on

The undo makes every node a member again; after `shrink` and `leader` it adds them one by one.
Removed nodes keep running, since a removed server must not disturb the others, unless the system
`rejoins_empty`. The evidence is the membership that the cluster itself reports.

The seed chooses the candidates. Which of them are removed depends on the current members: the
remaining live nodes always keep a majority.
"""

import random
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from labrys.checkers.fault import REFUSED
from labrys.checkers.run.facts.roster import FORGETS
from labrys.control.environments.base import Environment
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError, UsageError
from labrys.control.nemesis.cluster.members import CHANGE_TIMEOUT_S, removable, whole_nodes
from labrys.control.nemesis.cluster.rejoining import Rejoining
from labrys.control.nemesis.events.polling import poll
from labrys.control.nemesis.network.grudge import majority
from labrys.control.nemesis.package import FaultPackage, Options, Outcome, Planned, deal, each
from labrys.control.nemesis.targets import nodes as targets
from labrys.control.systems.base import ChangesMembers, MemberSystem

REMOVE: Final = "remove"
SHRINK: Final = "shrink"
REPLACE: Final = "replace"
LEADER: Final = "leader"
MODES: Final = (REMOVE, SHRINK, REPLACE, LEADER)
TARGETS: Final = ("one", "leader", "minority")
"""Nodes to remove; without a majority the rest would be another cluster."""

HEAL_TIMEOUT_S: Final = 10.0
"""At the end it has to succeed: a leader must be elected and members must catch up first."""
TIMES_MAX: Final = 10
_SETTLE_TIMEOUT_S: Final = 0.5
_POLL_S: Final = 0.05


class MembershipOptions(Options, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {membership: ...}`."""

    modes: tuple[str, ...] = MODES
    """The kinds of membership change, which take turns."""
    targets: tuple[str, ...] = TARGETS
    """The nodes to remove in the mode `remove`."""
    times: int = 2
    """The number of successive leaders to remove in the mode `leader`. The fault stops early if too
    few members would remain."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for unknown words, and if no node can be removed."""
        super().check(nodes)
        self._check_words("modes", MODES)
        self._check_words("targets", TARGETS)
        if not 1 <= self.times <= TIMES_MAX:
            raise UsageError(f"times: must be from 1 to {TIMES_MAX}, not {self.times}")
        if nodes is not None and len(nodes) < 3:
            raise UsageError(
                f"cannot remove a member from a cluster of {len(nodes)} node(s); use 3 nodes or "
                "more"
            )


class Membership(FaultPackage):
    """Removes members and adds them again."""

    kind = "membership"
    start_f = "remove"
    stop_f = "add"
    undo_order = 4
    """Last: a change needs a working network and running nodes."""
    strike_order = 1
    mechanism = "membership change by the system's API"
    evidence = "the members afterwards"
    undo_description = "making all nodes members"
    options_type = MembershipOptions
    choices = "modes"
    system_capability = ChangesMembers
    system: MemberSystem
    options: MembershipOptions

    def __init__(self, env: Environment, system: MemberSystem, options: MembershipOptions) -> None:
        super().__init__(env, system, options)
        self._least = majority(len(env.nodes))
        """The fewest members that `shrink` and `leader` leave."""
        self._grows_by_steps = False
        rejoins_empty = getattr(system, "rejoins_empty", False)  # Only a `ProcessSystem` says so.
        self._rejoining = Rejoining(self, system) if rejoins_empty else None

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the mode and the candidates."""
        mode = deal([(each,) for each in self.options.modes], turn, seed)
        rng = random.Random(f"{seed}/{turn}")
        nodes = self.env.nodes
        match mode:
            case "shrink":
                return {"mode": mode, "order": rng.sample(nodes, len(nodes))}
            case "leader":
                return {"mode": mode, "times": self.options.times}
            case "replace":
                target = rng.choice(("one", "leader"))
            case _:
                target = deal([(each,) for each in self.options.targets], turn, f"{seed}/whom")
        return {"mode": mode, **targets.choose(target, nodes, rng)}

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Choose the nodes that the current members can do without."""
        mode = plan.get("mode", REMOVE)
        settled = dict(plan)
        if targets.needs_leader(plan):
            settled = self._with_leader(plan)
        wanted: Sequence[str] = settled["order"] if mode == SHRINK else settled.get("nodes", ())
        if mode == LEADER:
            wanted = self.leaders()[:1]
        members = self._members()
        whole = whole_nodes(self.system, self.env.nodes)
        if mode == REPLACE:
            whole -= {*wanted}  # it is killed before it is removed
        # A single member could not even agree to add a second one that has not started yet.
        least = self._least if mode == SHRINK or self._rejoining else 1
        chosen = removable(members, whole, wanted, least=least)
        settled |= {"members": list(members), "nodes": list(chosen)}
        if mode == REPLACE or self._rejoining:
            settled[FORGETS] = True
        if mode == LEADER and self._rejoining:
            settled["or_later"] = list(members)  # The next leaders are not known yet.
        return Planned(chosen, settled)

    def _members(self) -> tuple[str, ...]:
        """Return the voters; empty if no leader can name them in time."""
        system = self.system
        members = poll(system, system.members, _SETTLE_TIMEOUT_S, _POLL_S, lambda m: m is not None)
        return members or ()

    # ---- applying -----------------------------------------------------------------------------

    def apply(self, planned: Planned) -> Outcome:
        """Remove the targets.

        During other faults the cluster may refuse. That is no error, but the fault has no effect.
        """
        if not planned.targets:
            return Outcome(done={"cluster": "no node can be removed now"}, took_effect=False)
        match planned.plan.get("mode", REMOVE):
            case "shrink":
                return self._remove_by_steps((node,) for node in planned.targets)
            case "leader":
                times = range(planned.plan["times"])
                return self._remove_by_steps(self._removable_leader() for _ in times)
            case "replace":
                return self._lose(planned.targets)
            case _:
                return self._remove(planned.targets)

    def _remove(self, nodes: Sequence[str]) -> Outcome:
        """Remove nodes. That has an effect if any of them goes; some systems take only one."""
        if self._rejoining:
            self._rejoining.expect_exit(nodes)
        members: tuple[str, ...] | None
        refusal: dict[str, str] = {}
        try:
            members, done = self.system.change_members(CHANGE_TIMEOUT_S, remove=nodes), "removed"
        except ClusterError as error:
            members, done = self.system.members(), f"not removed: {error}"
            refusal = {REFUSED: str(error)}
        gone = [node for node in nodes if members is not None and node not in members]
        errors = self._rejoining.empty(gone) if self._rejoining else {}
        told = dict.fromkeys(nodes, done) | dict.fromkeys(gone, "removed")
        return Outcome(told, {"members": members, **refusal}, bool(gone), errors)

    def _remove_by_steps(self, next_nodes: Iterable[Sequence[str]]) -> Outcome:
        """Remove one after the other, until the cluster refuses or a step names no node."""
        self._grows_by_steps = True
        done: dict[str, str] = {}
        steps: list[tuple[str, ...]] = []
        observed: dict[str, Any] = {"steps": steps}
        for going in next_nodes:
            if not going:
                done["cluster"] = "no more leaders can be removed now"
                break
            outcome = self._remove(going)
            done |= outcome.done
            if REFUSED in outcome.observed:
                observed[REFUSED] = outcome.observed[REFUSED]
            if not outcome.took_effect:
                break
            steps.append(outcome.observed["members"])
        return Outcome(done=done, observed=observed, took_effect=bool(steps))

    def _removable_leader(self) -> Sequence[str]:
        """Return the current leader, unless the cluster cannot do without it."""
        members = self._members()
        going = removable(members, whole_nodes(self.system, self.env.nodes), self.leaders()[:1])
        return going if len(members) > self._least else ()

    def _lose(self, nodes: Sequence[str]) -> Outcome:
        """Kill nodes, remove them, and only then delete their data."""
        killed, errors = each(nodes, self.kill)
        outcome = self._remove(tuple(killed))
        if not outcome.took_effect:
            _, start_errors = each(killed, self.start)
            return Outcome(outcome.done, outcome.observed, False, errors | start_errors)
        if self._rejoining:
            return Outcome(outcome.done, outcome.observed, True, errors | outcome.errors)
        emptied, more = each(killed, self.system.make_newcomer)
        return Outcome(
            done=dict.fromkeys(emptied, "killed, removed and emptied"),
            observed=outcome.observed,
            took_effect=True,
            errors=errors | more,
        )

    # ---- undoing ------------------------------------------------------------------------------

    def undo(self) -> Outcome:
        """Make every node a member again, if the cluster can agree on it now."""
        return self._add_all(CHANGE_TIMEOUT_S)

    def undo_for_good(self) -> Outcome:
        """Make every node a member again."""
        return self._add_all(HEAL_TIMEOUT_S)

    def _add_all(self, timeout_s: float) -> Outcome:
        if self._rejoining:
            try:
                admitted = self._rejoining.admit(self._undone_nodes, timeout_s)
            except ClusterError as error:
                return Outcome(errors={"cluster": str(error)})
            return Outcome(done=dict.fromkeys(admitted, "is a member"))
        members = self.system.members()
        missing = [] if members is None else [n for n in self._undone_nodes if n not in members]
        # Other faults start only members, so a removed node may still be dead.
        _, errors = each(missing, self.start)
        states, state_errors = each(self._undone_nodes, self.system.state)
        coming = [node for node, state in states.items() if state is not State.DEAD]
        errors |= state_errors
        errors |= {
            node: "is dead, so it cannot become a member"
            for node in missing
            if states.get(node) is State.DEAD
        }
        steps = [[node] for node in coming if node in missing] if self._grows_by_steps else []
        try:
            for step in [*steps, coming]:
                members = self.system.change_members(timeout_s, add=step)
        except ClusterError as error:
            return Outcome(errors=errors | {"cluster": str(error)})
        self._grows_by_steps = False
        return Outcome(done=dict.fromkeys(members or (), "is a member"), errors=errors)
