"""How many nodes each role of a system has in a test, and which services of a compose file."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from labrys.control.base.choices import check_choice
from labrys.control.base.node_names import names_of, role_of
from labrys.control.errors import UsageError
from labrys.control.spec.compose.model import Named, containers_by_service, each_of
from labrys.control.systems.roles.checks import COUNT_MAX
from labrys.control.systems.roles.stack import Stack

_USUAL_CLUSTER: Final = 3
"""The nodes of a built-in system that can have several, if nothing is said."""


def parse_roles(text: str) -> dict[str, int]:
    """Return the counts of `--roles app=2,db=3`. Raises UsageError."""
    counts = {}
    for word in text.split(","):
        found = re.fullmatch(r"\s*(\w+)=([0-9]{1,9})\s*", word)
        if found is None or found[1] in counts:
            raise UsageError(
                f"--roles {text}: list each role once with its number of nodes, e.g. app=2,db=3"
            )
        counts[found[1]] = int(found[2])
    return counts


def notation(counts: Mapping[str, int]) -> str:
    """Return the counts as for `--roles`."""
    return ",".join(f"{role}={count}" for role, count in counts.items())


def counts_of(stack: type[Stack], given: Mapping[str, int]) -> dict[str, int]:
    """Return the nodes of each role, in the order of their start. Raises UsageError."""
    for name in given:
        check_choice("role", name, stack.roles, where="--roles", list_all=True)
    counts = {}
    for name, role in stack.roles.items():
        system = stack.classes[name]
        usual = _USUAL_CLUSTER if isinstance(role.system, str) or system.needs_odd else 1
        count = counts[name] = given.get(name, role.count or system.only_nodes or usual)
        where = f"--roles {name}={count}" if name in given else f"role {name}: {count} nodes"
        if not 1 <= count <= COUNT_MAX:
            raise UsageError(f"{where}: must be from 1 to {COUNT_MAX}")
        if system.only_nodes not in (None, count):
            raise UsageError(f"{where}: {system.__name__} runs on {system.only_nodes}")
        if system.needs_odd and count % 2 == 0:
            raise UsageError(
                f"{where}: {system.__name__} needs an odd number of nodes; use {count + 1}"
            )
    return counts


def in_compose(
    stack: type[Stack], given: Mapping[str, int], named: Named
) -> tuple[dict[str, int], list[str]]:
    """Return the nodes of each role as compose files have them, and the container of each node.

    Raises UsageError, also if other counts are `given`.
    """
    containers, file = containers_by_service(named), each_of(named)[0]
    counts, found = dict(given), []
    for name, role in stack.roles.items():
        if role.once:
            continue
        services = [role.service] if isinstance(role.service, str) else [*(role.service or ())]
        for service in services:
            where = f"{file}: role {name}"
            check_choice("service", service, containers, where=where, list_all=True)
        its = [each for one in services or named_like(name, containers) for each in containers[one]]
        if not its:
            raise UsageError(
                f"{file}: has no container for the role {name}; set Role(service=...) to one of "
                f"these services: {', '.join(containers)}"
            )
        if counts.setdefault(name, len(its)) != len(its):
            raise UsageError(
                f"--roles {name}={counts[name]}: the number of containers for this role in {file} "
                f"is {len(its)}; leave the role out of --roles, or change the replicas in that "
                "file"
            )
        found += its
    return counts, found


def assert_placed(counts: Mapping[str, int], flag: str, places: Sequence[str]) -> None:
    """Raise UsageError unless these hosts or containers are one for each node, in their order."""
    nodes = names_of(counts)
    if not nodes or not places:
        return
    fix = f"list one entry for each of the nodes {', '.join(nodes)}, in this order"
    if len(places) != len(nodes):
        raise UsageError(
            f"{flag}: {len(places)} given for {len(nodes)} nodes; {fix}, or change --roles"
        )
    for node, place in zip(nodes, places, strict=True):
        ends = [place, *(place[cut.end() :] for cut in re.finditer("[-_]", place))]  # shop-app-1
        alike = [role for role in counts if named_like(role, ends)]
        if alike and role_of(node) not in alike:
            raise UsageError(
                f"{flag}: {place} would be used for {node}, but its name suggests another role; "
                f"{fix}"
            )


def named_like(role: str, names: Iterable[str]) -> list[str]:
    """Return the names that are those of a role, by their number: `app`, `app1`, `app-2`."""
    own = re.compile(role.replace("_", "[-_]") + "[-_:]?([0-9]*)")
    numbers = {name: int(fit[1] or 0) for name in names if (fit := own.fullmatch(name))}
    return sorted(numbers, key=numbers.__getitem__)
