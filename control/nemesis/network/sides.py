"""Cuts between sides that a test names, each a word of `target_words`.

    app/db      nothing passes between them
    app/to/db   nothing passes from `app` to `db`
    app         nothing passes between it and all other nodes

Nodes that are on neither side reach both.
"""

import random
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import combinations
from typing import Any, Final

from labrys.control.base.node_names import by_role
from labrys.control.errors import UsageError
from labrys.control.nemesis.network import grudge as grudges
from labrys.control.nemesis.network.grudge import Grudge
from labrys.control.nemesis.targets import nodes as targets
from labrys.control.nemesis.targets import target_words
from labrys.control.nemesis.targets.target_words import BETWEEN, WITHIN

ONE_WAY: Final = f"{BETWEEN}to{BETWEEN}"


def check(word: str, nodes: Sequence[str] | None) -> None:
    """Raise UsageError unless the word names a cut between these nodes."""
    sides = _sides(word)
    if len(sides) > 2:
        raise UsageError(
            f"{word}: a partition needs two sides: write app/db, or app/to/db for one direction"
        )
    target_words.check_together(sides, nodes)
    if len({*sides}) < len(sides) or (nodes is not None and _is_empty(word, nodes)):
        raise UsageError(
            f"{word}: this partition would not cut any link; name two different sides, as in app/db"
        )


def between_roles(nodes: Sequence[str]) -> Iterator[tuple[str, ...]]:
    """Yield groups of cuts for each two roles: whole, of single nodes, and in one direction."""
    roles = by_role(nodes)
    for a, b in combinations(roles, 2):
        both = (a, b), (b, a)
        yield (f"{b}{BETWEEN}{a}",)
        if some := tuple(f"{x}{WITHIN}one{BETWEEN}{y}" for x, y in both if len(roles[x]) > 1):
            yield some
        yield tuple(f"{x}{ONE_WAY}{y}" for x, y in both)


def choose(word: str, nodes: Sequence[str], rng: random.Random) -> dict[str, Any]:
    """Return the `grudge`, or the plan of a side that needs the leader and the `others`."""
    plans = [target_words.choose(side, nodes, rng) for side in _sides(word)]
    known = [plan["nodes"] for plan in plans if not targets.needs_leader(plan)]
    if open_plan := next(filter(targets.needs_leader, plans), None):
        return open_plan | ({"others": known[0]} if known else {})
    return {"grudge": grudges.to_json(_grudge(word, nodes, *known))}


def settle(word: str, nodes: Sequence[str], plan: Mapping[str, Any]) -> Grudge:
    """Return the grudge of a plan whose leader has been looked up."""
    if "others" not in plan:
        return _grudge(word, nodes, plan["nodes"])
    if target_words.names_leader(_sides(word)[0]):
        return _grudge(word, nodes, plan["nodes"], plan["others"])
    return _grudge(word, nodes, plan["others"], plan["nodes"])


def _sides(word: str) -> list[str]:
    return word.replace(ONE_WAY, BETWEEN).split(BETWEEN)


def _is_empty(word: str, nodes: Sequence[str]) -> bool:
    """Whether each of several draws has the same nodes on both sides."""
    plans = (choose(word, nodes, random.Random(seed)) for seed in range(20))
    return all(plan.get("grudge") == {} for plan in plans)


def _grudge(
    word: str, nodes: Sequence[str], first: Collection[str], second: Collection[str] | None = None
) -> Grudge:
    """A node on both sides counts for the smaller: `db.leader/db` cuts it from its followers."""
    one, other = {*first}, {*(nodes if second is None else second)}
    one, other = (one, other - one) if len(one) <= len(other) else (one - other, other)
    cut = grudges.complete([one, other])
    return grudges.only_at(cut, other) if ONE_WAY in word else cut
