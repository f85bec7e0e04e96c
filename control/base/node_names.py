"""The name of a node says its role: `app1` and `app2` are of `app`, and `db` is the only `db`.

The nodes of a system without roles, `n1`, `n2`, ..., all have the same one.
"""

from collections.abc import Iterable, Mapping
from string import digits
from typing import Final

NO_ROLE: Final = "n"
"""What the names of nodes begin with if the system has no roles."""
NOT_FOR_ROLES: Final = frozenset(
    {
        "one",
        "subset",
        "minority",
        "majority",
        "all",
        "leader",
        "halves",
        "bridge",
        "clients",
        NO_ROLE,
    }
)
"""What a role cannot be called: targets of faults, shapes of partitions, and other machines."""


def names_of(counts: Mapping[str, int]) -> tuple[str, ...]:
    """Return the nodes of roles that have so many each."""
    return tuple(
        role if count == 1 else f"{role}{number}"
        for role, count in counts.items()
        for number in range(1, count + 1)
    )


def role_of(node: str) -> str:
    """Return the role of a node."""
    return node.rstrip(digits)


def by_role(nodes: Iterable[str]) -> dict[str, tuple[str, ...]]:
    """Return the nodes of each role, in their order."""
    found: dict[str, tuple[str, ...]] = {}
    for node in nodes:
        found[role_of(node)] = (*found.get(role_of(node), ()), node)
    return found
