"""The words with which a test says whom a fault hits, and the plans that they give.

    one, leader    a target of `targets`
    app1           a node
    db             all nodes of a role
    db.minority    a target within a role
    [db, app.one]  all of these at once

A plan for a word with a role has the field `role`.
"""

import random
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Any, Final

from labrys.control.base.choices import check_choice
from labrys.control.base.node_names import NO_ROLE, by_role, role_of
from labrys.control.errors import UsageError
from labrys.control.nemesis.targets import nodes as targets

WITHIN: Final = "."
BETWEEN: Final = "/"
"""Separates the sides of a fault of the network."""

Target = str | tuple[str, ...]


def roles_of(nodes: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """Return the nodes by role; nothing for a system without roles."""
    roles = by_role(nodes)
    return {} if list(roles) == [NO_ROLE] else roles


def split(word: str) -> tuple[str, str]:
    """Return the role before the dot, which may be empty, and the rest."""
    role, _, name = word.rpartition(WITHIN)
    return role, name


def role_in(word: str) -> str:
    """Return the role of `db`, `db1` or `db.one`; of two sides, that of the first."""
    return role_of(word.partition(BETWEEN)[0].partition(WITHIN)[0])


def names_leader(target: Any, choices: Collection[str] = targets.OF_LEADER) -> bool:
    """Whether one of `choices` is in a word, in one of its sides, or in a list of words."""
    return any(split(word)[1] in choices for word in words_in(target))


def words_in(target: Any) -> list[str]:
    """Return the sides of a word, or the words of a list. It need not have been checked."""
    if isinstance(target, list | tuple):
        return [word for each in target for word in words_in(each)]
    return target.split(BETWEEN) if isinstance(target, str) else []


def check(
    word: str,
    nodes: Sequence[str] | None,
    alone: Collection[str] = targets.ALL_TARGETS,
    noun: str = "target",
) -> None:
    """Raise UsageError unless it means some of the nodes; `alone` are the words without a role.

    While the nodes are unknown, any role may stand before a dot.
    """
    role, name = split(word)
    roles = roles_of(nodes or ())
    if not role:
        check_choice(noun, word, {*alone, *roles, *(nodes or ())}, list_all=bool(roles))
        return
    if nodes is not None:
        check_choice("role", role, roles, where=word, list_all=True)
    check_choice("target", name, targets.ALL_TARGETS, where=word)
    if nodes is not None and not is_possible(name, roles[role]):
        raise UsageError(
            f"{word}: a role with {len(roles[role])} node(s) has no minority; use {role}.one"
        )


def check_together(words: Sequence[str], nodes: Sequence[str] | None) -> None:
    """Raise UsageError unless the words can be a list, or the sides of a cut."""
    roles = list(roles_of(nodes or ()))
    for word in words if nodes is not None else ():
        if word in targets.ALL_TARGETS and word != targets.LEADER and roles:
            raise UsageError(f"{word}: name the role too, as in {roles[0]}{WITHIN}{word}")
        check(word, nodes, [targets.LEADER], "node or role" if roles else "node")
    if len(leading := [word for word in words if names_leader(word)]) > 1:
        raise UsageError(
            f"{' and '.join(leading)}: only one of these targets may refer to the leader"
        )


def is_possible(name: str, nodes: Sequence[str]) -> bool:
    """Whether these nodes have such a target."""
    return not name.startswith("minority") or len(nodes) > 2


def for_each_role(
    groups: Iterable[Sequence[str]],
    nodes: Sequence[str],
    leading: Collection[str],
    of_leader: Collection[str] = targets.OF_LEADER,
    fits: Callable[[str, Sequence[str]], bool] = is_possible,
) -> list[tuple[str, ...]]:
    """Return each group of targets or shapes once for each role, with those that fit its nodes.

    `all` stays the nodes of all roles. The words `of_leader` go to the `leading` roles; if those
    are unknown, to whichever has the leader.
    """
    roles = by_role(nodes)
    whole = {"all", *(() if leading else of_leader)}
    found = (
        tuple(
            name if len(roles) == 1 or name in whole else f"{role}{WITHIN}{name}"
            for name in group
            if fits(name, its) and (name in whole or name not in of_leader or role in leading)
        )
        for group in groups
        for role, its in roles.items()
    )
    return list(dict.fromkeys(filter(None, found)))


def choose(target: Target, nodes: Sequence[str], rng: random.Random) -> dict[str, Any]:
    """Return the plan for a word or a list that was checked; see `targets.choose`."""
    if not isinstance(target, str):
        return _together(target, nodes, rng)
    roles = roles_of(nodes)
    role, name = (target, "all") if target in roles else split(target)
    if role:
        return {"targets": name, "role": role} | targets.choose(name, roles[role], rng)
    return targets.choose([name] if name in nodes else name, nodes, rng)


def _together(words: Sequence[str], nodes: Sequence[str], rng: random.Random) -> dict[str, Any]:
    plans = [choose(word, nodes, rng) for word in words]
    known = targets.choose([node for plan in plans for node in plan.get("nodes", ())], nodes, rng)
    open_plan = next(filter(targets.needs_leader, plans), None)
    if open_plan is None:
        return known
    return open_plan | ({"also": known["nodes"]} if known["nodes"] else {})
