"""The roles that `labrys new` sees in a compose file: a service, and all that it depends on."""

import json
import keyword
import re
from collections.abc import Callable, Mapping, Sequence
from itertools import takewhile
from typing import Any, Final, NamedTuple

from labrys.control.spec._scenario.roles import _named_like
from labrys.control.systems._roles.checks import is_free

USUAL_PORTS: Final = {
    **{"postgres": 5432, "mysql": 3306, "mariadb": 3306, "mongo": 27017, "etcd": 2379},
    **{"redis": 6379, "valkey": 6379, "rabbitmq": 5672, "nats": 4222, "kafka": 9092},
}
"""For services that name no port, and whose image is not on this machine."""
_TOOL: Final = re.compile(
    r"admin|\bui\b|exporter|grafana|prometheus|commander|insight|express|backup|bouncer|proxy"
)
_WORKER: Final = re.compile(r"worker|celery|sidekiq|consumer|scheduler|cron")


class Tier(NamedTuple):
    """Services that run the same program."""

    role: str
    services: Sequence[str]
    port: int | None


def tiers_of(
    services: Mapping[str, Any],
    groups: Sequence[Sequence[str]],
    likeliest: Sequence[str],
    ports_of: Callable[[Mapping[str, Any]], Sequence[int]],
    is_app: bool,
) -> list[Tier]:
    """Return the tiers in the order of their start; none if the file has no application.

    `groups` are the services with the same image, without jobs. The application is the one that is
    built from the user's sources and depends on most others; otherwise the `likeliest` nodes.
    If the file is known to have one (`is_app`), it may also come from an image, and have workers.
    """
    built = [group for group in groups if "build" in services[group[0]]]
    others = [group for group in groups if group != likeliest and not _is_tool(group[0], services)]
    tops = (*built, *(others if is_app else ()), likeliest)
    stack = max((_with_needed(top, groups, services) for top in tops), key=len)
    workers = workers_among(stack[-1], services) if is_app else []
    if workers:
        stack[-1:] = [*([name] for name in workers), [n for n in stack[-1] if n not in workers]]
    has_roles = len(stack) > 1 or (is_app and stack[0] != likeliest)
    tiers: list[Tier] = []
    for group in stack if has_roles else ():
        service = services[group[0]]
        said = json.dumps([service.get("image"), service.get("command")])
        usual = [port for word, port in USUAL_PORTS.items() if word in said or word == group[0]]
        port = None if group[0] in workers else next(iter(ports_of(service) or usual), None)
        tiers.append(Tier(_role_for(group, [tier.role for tier in tiers]), group, port))
    return tiers


def workers_among(group: Sequence[str], services: Mapping[str, Any]) -> list[str]:
    """Return the services that share the image of an application, but serve no requests."""
    silent = [name for name in group if not {"ports", "expose"} & services[name].keys()]
    workers = [name for name in silent if _WORKER.search(name)]
    return workers if len(workers) < len(group) else []


def declared(tier: Tier, services: Mapping[str, Any]) -> str:
    """Return the line of a class that declares the role."""
    words = [f"port={tier.port}"] if tier.port else []
    if _named_like(tier.role, services) != [*tier.services]:
        named = tier.services if len(tier.services) > 1 else tier.services[0]
        words.append(f"service={json.dumps(named)}")
    return f"{tier.role} = Role({', '.join(words)})"


def _is_tool(name: str, services: Mapping[str, Any]) -> bool:
    return bool(_TOOL.search(f"{name} {services[name].get('image')}"))


def _with_needed(
    top: Sequence[str], groups: Sequence[Sequence[str]], services: Mapping[str, Any]
) -> list[Sequence[str]]:
    """Return a group after those that it depends on, also by way of jobs."""
    order: list[str] = []
    seen = {*top}

    def visit(name: str) -> None:
        for needed in services[name].get("depends_on") or ():
            if needed in services and needed not in seen:
                seen.add(needed)
                visit(needed)
                order.append(needed)

    for name in top:
        visit(name)
    below = {group[0]: group for name in order for group in groups if name in group}
    return [*(group for group in below.values() if group[0] not in top), top]


def _role_for(group: Sequence[str], taken: Sequence[str]) -> str:
    columns = takewhile(lambda letters: len({*letters}) == 1, zip(*group, strict=False))
    common = "".join(letters[0] for letters in columns).lower()
    role = re.sub(r"[^a-z0-9]+", "_", common)[:20].strip("_0123456789") or "part"
    while role in taken or keyword.iskeyword(role) or not is_free(role):
        role += "_nodes"
    return role
