"""Partitions: each node drops what arrives from the peers it holds a grudge against."""

import random
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import chain
from typing import Any, ClassVar, Final

import msgspec

from labrys.control.base.choices import check_choice
from labrys.control.base.node_names import by_role, role_of
from labrys.control.environments.base import Environment
from labrys.control.errors import UsageError
from labrys.control.nemesis.events import event_options
from labrys.control.nemesis.events.waiting import WaitingFault
from labrys.control.nemesis.network import grudge as grudges
from labrys.control.nemesis.network import net, sides
from labrys.control.nemesis.network.grudge import Grudge
from labrys.control.nemesis.network.rule_fault import RuleFault
from labrys.control.nemesis.package import Options, Outcome, Planned, deal, leading_roles, only
from labrys.control.nemesis.targets import nodes as targets
from labrys.control.nemesis.targets import target_words
from labrys.control.nemesis.targets.target_words import BETWEEN, roles_of, split
from labrys.control.systems.base import System

RANDOM_SHAPES: Final[Mapping[str, Callable[[Sequence[str], random.Random], Grudge]]] = {
    "halves": lambda nodes, rng: grudges.halves(nodes),
    "random-halves": grudges.random_halves,
    "minority": grudges.minority,
    "isolate-one": grudges.isolate_one,
    "majorities-ring": grudges.majorities_ring,
    "bridge": grudges.bridge,
    "one-way": grudges.one_way,
}
"""Shapes that are drawn from the random stream alone."""

ONE_LINK: Final = "leader-one-link"
LEADER_SHAPES: Final[Mapping[str, Callable[[Sequence[str], str], Grudge]]] = {
    "isolate-leader": grudges.isolate,
    "leader-deaf": grudges.deaf,
    "leader-mute": grudges.mute,
    ONE_LINK: grudges.one_link,
}
"""Shapes around the current leader."""

GROUPS: Final = (
    ("isolate-leader",),
    ("halves", "random-halves", "minority"),
    ("isolate-one",),
    ("majorities-ring",),
    ("bridge",),
    ("one-way", "leader-deaf", "leader-mute"),
)
"""Each group comes up once per round: six faults, a minute at the default interval."""

SHAPES: Final = tuple(shape for group in GROUPS for shape in group)
_ALL_SHAPES: Final = (*SHAPES, ONE_LINK)

ONE_LINK_NODES_MIN: Final = 4
"""Among fewer nodes, a leader with one link has a quorum, as in `bridge`."""
_ONE_LINK_TURN: Final = len(GROUPS)
"""A schedule whose test names no shapes inserts that shape into each round, at this place. So the
first minute still has every group."""
ISOLATE_LEADER: Final = "isolate-leader"
_ISOLATED_BY_TURN: Final = 2
"""The leader is isolated in this turn at the latest, counted from 0. Fault plans and stored runs
depend on this order."""
_BY_DEFAULT_TURN: Final = 1
"""The same in a schedule whose test names no shapes: within 20 s at the default interval."""
_ISOLATE_ONE: Final = "isolate-one"
_OF_THREE: Final = ("majorities-ring", "bridge", ONE_LINK)
"""Shapes that cut nothing among fewer nodes."""
REJECTS: Final = "rejects"
"""In a plan: connecting across the partition fails with "No route to host", instead of hanging."""
_REJECTING_EVERY: Final = 3


class PartitionOptions(Options, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """Options of `faults: {partition: ...}`."""

    shapes: tuple[str, ...] = SHAPES
    """Partition shapes, e.g. halves or isolate-leader. The groups of shapes take turns. Write
    `db.halves` for a shape within a role, `app/db` to separate two roles or nodes, and `app/to/db`
    to block only one direction. With four or more nodes, the default includes leader-one-link."""
    without: tuple[str, ...] = ()
    """Shapes to leave out."""
    at: tuple[str, ...] | None = None
    """The events that can trigger the partition, as for `kill`. They are awaited on the nodes that
    it cuts off. The default is `time`."""
    within_s: float | None = None
    """How long the partition waits for its event, as for `kill`."""
    matching: str | None = None
    """A regular expression for the place of the event, as for `kill`."""
    after_s: float | None = None
    """With `at: [request]`: the delay after the start of the request, as for `kill`."""

    def check(self, nodes: Sequence[str] | None) -> None:
        """Raise UsageError for a shape that does not exist."""
        super().check(nodes)
        event_options.options_among(self).check(None)
        if not self.shapes:
            raise UsageError(f"shapes: give at least one of {', '.join(_ALL_SHAPES)}")
        for word in self.shapes:
            _check_word(word, nodes)
        for word in self.without:
            check_choice("partition shape", word, _ALL_SHAPES, where="without")
        if all(split(word)[1] in self.without for word in self.shapes):
            raise UsageError("without: leaves no partition shape")
        if nodes is not None and not _groups_of(self.shapes, nodes):
            raise UsageError(
                f"{', '.join(self.shapes)}: no role has enough nodes for this partition shape; "
                "partition between roles instead, as in "
                f"partition:{next(sides.between_roles(nodes))[0]}"
            )


class Partition(WaitingFault, RuleFault):
    """Cuts the network between nodes."""

    kind = "partition"
    start_f = "start-partition"
    stop_f = "stop-partition"
    mechanism = "iptables DROP or REJECT by source, chain LABRYS"
    evidence = "packets dropped"
    undo_description = "flushing the chain"
    options_type = PartitionOptions
    choices = "shapes"
    leader_choices: ClassVar = {"shapes": frozenset(LEADER_SHAPES) | targets.OF_LEADER}
    undone_text = "receives from all peers"
    _net_kind = net.Drop.kind

    def __init__(self, env: Environment, system: System, options: PartitionOptions) -> None:
        super().__init__(env, system, options)
        leading, spared = leading_roles(type(system)), self.spared(type(system))
        groups = _groups_of(options.shapes, env.nodes, leading)
        self._has_default_shapes = options.shapes is SHAPES
        """False if the test names its shapes, even if it names all of them."""
        inserted = _one_link_words(env.nodes, leading) if self._has_default_shapes else []
        words = {word for word in chain(*groups, inserted) if split(word)[1] not in options.without}
        words = {
            word
            for word in words
            if (word in options.shapes and word not in SHAPES)
            or spared.isdisjoint(map(target_words.role_in, word.split(BETWEEN)))
        } or words
        if not self.knows_leaders:
            words -= {word for word in words if self.names_leader({"shapes": [word]})}
        self._groups = only(groups, words)
        self._inserted = [word for word in inserted if word in words]
        self.backends: dict[str, str] = {}
        """By node: what drops the packets, such as a version of iptables. Known after `set_up`."""
        self._can_reject = False
        self._drops: Mapping[str, net.Drop] = {}
        """By node: the rule that it has now."""

    def plan(self, turn: int, seed: str) -> dict[str, Any]:
        """Return the shape, and the event if there is one."""
        return self._plan_of(self._shape_of(turn, seed, _ISOLATED_BY_TURN), turn, seed)

    def scheduled_plan(self, turn: int, seed: str) -> dict[str, Any]:
        by_turn = _BY_DEFAULT_TURN if self._has_default_shapes else _ISOLATED_BY_TURN
        rounds, place = (
            divmod(turn, max(len(self._groups), _ONE_LINK_TURN) + 1) if self._inserted else (0, 0)
        )
        if place == _ONE_LINK_TURN:
            return self._plan_of(self._inserted[rounds % len(self._inserted)], turn, seed)
        dealt = turn - rounds - (place > _ONE_LINK_TURN)
        return self._plan_of(self._shape_of(dealt, seed, by_turn), turn, seed)

    def _plan_of(self, word: str, turn: int, seed: str) -> dict[str, Any]:
        how = {} if (turn + 1) % _REJECTING_EVERY else {REJECTS: True}
        return self._cut(word, turn, seed) | how | self._draw_event(turn, seed)

    def _cut(self, word: str, turn: int, seed: str) -> dict[str, Any]:
        """Return `{"shape":..., "grudge":...}`, or with a `fallback` for shapes around a leader."""
        rng, nodes = random.Random(f"{seed}/{turn}"), self.env.nodes
        if not _is_shape(word):
            return {"shape": word, **sides.choose(word, nodes, rng)}
        role, shape = split(word)
        if shape in LEADER_SHAPES:
            leader = word.removesuffix(shape) + targets.LEADER
            return {"shape": word, **target_words.choose(leader, nodes, rng)}
        among = by_role(nodes)[role] if role else nodes
        if shape == _ISOLATE_ONE:
            grudge = grudges.isolate(nodes, rng.choice(among))
        else:
            grudge = RANDOM_SHAPES[shape](among, rng)
        return {"shape": word, "grudge": grudges.to_json(grudge)}

    def _shape_of(self, turn: int, seed: str, isolated_by_turn: int) -> str:
        """Deal a shape. A short run must also isolate the leader, so that turn is moved forward."""
        words = [deal(self._groups, each, seed) for each in range(len(self._groups))]
        if turn >= len(words):
            return deal(self._groups, turn, seed)
        first = next((n for n, word in enumerate(words) if split(word)[1] == ISOLATE_LEADER), 0)
        if first > isolated_by_turn:
            words.insert(isolated_by_turn, words.pop(first))
        return words[turn]

    def settle(self, plan: Mapping[str, Any]) -> Planned:
        """Look up the leader if the shape needs it, and compute the grudge."""
        settled = dict(plan)
        if targets.needs_leader(plan):
            settled = self._with_leader(plan)
            if _is_shape(word := plan["shape"]):
                shape, leader = split(word)[1], settled["nodes"][0]
                nodes = self._electorate(leader) if shape == ONE_LINK else self.env.nodes
                grudge = LEADER_SHAPES[shape](nodes, leader)
            else:
                grudge = sides.settle(word, self.env.nodes, settled)
            settled["grudge"] = grudges.to_json(grudge)
        if not (settled.get(REJECTS) and self._can_reject):
            settled.pop(REJECTS, None)
        settled["mechanism"] = ", ".join(sorted(set(self.backends.values())))
        grudge = grudges.from_json(settled["grudge"])
        roles = {role_of(each) for node in grudge for each in (node, *grudge[node])}
        among = [node for node in self.env.nodes if role_of(node) in roles]
        return Planned(targets=grudges.cut_off(among, grudge), plan=settled)

    def _electorate(self, leader: str) -> list[str]:
        """Return a leader and the nodes that vote with it."""
        voters = self._voters_among(peers := self._peers_of(leader))
        return [node for node in peers if node in voters or node == leader]

    def apply(self, planned: Planned) -> Outcome:
        """Give every node its rule; nodes without a grudge get an empty one.

        Partitions that overlap add up.
        """
        grudge = grudges.from_json(planned.plan["grudge"])
        before, self._drops = _joined(self._others), _joined([*self._others, planned])
        kept = {node for node in before if before[node] == self._drops[node]} | {*self._frozen}
        errors = self._set_rules([node for node in self.env.nodes if node not in kept])
        verb = "rejects" if planned.plan.get(REJECTS) else "drops"
        done = {
            node: f"{verb} packets from {', '.join(sorted(drops))}"
            for node, drops in grudge.items()
            if node not in errors
        }
        return Outcome(done=done, errors=errors)

    def undo(self) -> Outcome:
        """Clear the rules, except those that other partitions still need."""
        outcome = super().undo()
        before, self._drops = self._drops, _joined(self._others)
        errors = self._set_rules([n for n in self._drops if self._drops[n] != before.get(n)])
        return msgspec.structs.replace(outcome, errors=outcome.errors | errors)

    def _set_rules(self, nodes: Sequence[str]) -> dict[str, str]:
        """Make these nodes drop what they have to, and return the errors."""
        rules = {node: self._drops.get(node, net.Drop(frozenset())) for node in nodes}
        return self._each(rules, lambda node: self._net.impair(node, rules[node]))[1]

    def acts_on(self, planned: Planned) -> Collection[str]:
        return _joined([planned]).keys()

    def set_up(self) -> None:
        """Prepare the network. Raises MachineError if it cannot drop packets."""
        self.backends = self._net.prepare(self._net_kind)
        self._can_reject = isinstance(self._net, net.Rejecting) and self._net.can_reject()


def _joined(partitions: Iterable[Planned]) -> dict[str, net.Drop]:
    """Return the rule of each node that does not hear some peers under all these partitions."""
    drops: dict[str, net.Drop] = {}
    for planned in partitions:
        for node, peers in grudges.from_json(planned.plan["grudge"]).items():
            if peers:
                old = drops.get(node, net.Drop(frozenset()))
                rejected = old.rejected | peers if planned.plan.get(REJECTS) else old.rejected
                drops[node] = net.Drop(old.peers | peers, rejected)
    return drops


def _is_shape(word: str) -> bool:
    """Whether it is a shape, maybe within a role, and not a cut between sides."""
    return BETWEEN not in word and split(word)[1] in _ALL_SHAPES


def _check_word(word: str, nodes: Sequence[str] | None) -> None:
    role, name = split(word)
    roles = roles_of(nodes or ())
    if BETWEEN not in word and not role:
        names = {*_ALL_SHAPES, *roles, *(nodes or ())}
        check_choice("partition shape", word, names, list_all=bool(roles))
    elif BETWEEN not in word:
        check_choice("shape or target", name, {*_ALL_SHAPES, *targets.ALL_TARGETS}, where=word)
    if not _is_shape(word):
        sides.check(word, nodes)
    elif role and nodes is not None:
        check_choice("role", role, roles, where=word, list_all=True)
        if not _fits(name, roles[role]):
            raise UsageError(
                f"{word}: {len(roles[role])} node(s) are too few for this partition shape"
            )


def _fits(shape: str, nodes: Sequence[str]) -> bool:
    """Whether a role of these nodes has the shape. One node is cut off from all roles."""
    is_of_one = shape == _ISOLATE_ONE or shape in LEADER_SHAPES.keys() - {ONE_LINK}
    return is_of_one or len(nodes) >= (3 if shape in _OF_THREE else 2)


def _one_link_words(nodes: Sequence[str], leading: Sequence[str]) -> list[str]:
    """Return the shape `ONE_LINK` for each role that has a leader and enough nodes."""
    groups = target_words.for_each_role(
        [(ONE_LINK,)], nodes, leading, LEADER_SHAPES, lambda _, its: len(its) >= ONE_LINK_NODES_MIN
    )
    return [*chain(*groups)]


def _groups_of(
    words: Sequence[str], nodes: Sequence[str], leading: Sequence[str] = ()
) -> list[tuple[str, ...]]:
    """Return the groups that take turns; by default there are cuts between roles too."""
    usual = list(only(GROUPS, words))
    if len(by_role(nodes)) > 1:
        usual = target_words.for_each_role(usual, nodes, leading, LEADER_SHAPES, _fits)
    between = sides.between_roles(nodes) if tuple(words) == SHAPES else ()
    return [*usual, *between, *((word,) for word in words if word not in SHAPES)]
