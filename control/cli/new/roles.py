"""The roles that `labrys new` sees in a compose file: one for each server and each worker."""

import json
import keyword
import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import takewhile
from typing import Any, Final, NamedTuple

from labrys.control.cli.new.application import Application
from labrys.control.scenario.roles import named_like
from labrys.control.systems.roles.checks import is_free

_WORKER: Final = re.compile(r"worker|celery|sidekiq|consumer|scheduler|cron")


class Tier(NamedTuple):
    """Services that run the same program."""

    role: str
    services: Sequence[str]
    port: int | None
    serves: bool = False


def tiers_of(
    application: Application,
    groups: Sequence[Sequence[str]],
    likeliest: Sequence[str],
    is_app: bool,
) -> list[Tier]:
    """Return the tiers in the order of their start; none if the file has only one cluster.

    `groups` are the services with the same image, without jobs, and `likeliest` are the nodes of a
    database. Unless the file is known to have an application (`is_app`), those nodes stay alone,
    except if they depend on other services, or a service that is built depends on them.
    """
    names = [name for group in groups for name in group if not application.left_out(name)]
    front = application.serving(names if is_app else application.built_on_others(names))
    is_cluster = application.is_cluster(likeliest)
    if front is None or (front in likeliest and not is_app):
        front, is_cluster = likeliest[0], True
        names = [name for name in names if name in (*application.needed(front), *likeliest)]
    by_program: dict[tuple[int, str], list[str]] = {}
    for name in application.in_order([*dict.fromkeys([*names, front])], front):
        number = next(number for number, group in enumerate(groups) if name in group)
        stem = "" if is_cluster and name in likeliest else _stem(name)
        by_program.setdefault((number, stem), []).append(name)
    if len(by_program) == 1 and (front in likeliest or not is_app):
        return []
    tiers: list[Tier] = []
    for services in by_program.values():
        services.sort(key=[name for group in groups for name in group].index)
        role = _role_for(services, [tier.role for tier in tiers])
        tiers.append(Tier(role, services, application.port(services[0]), front in services))
    return tiers


def serving(tiers: Sequence[Tier]) -> Tier:
    """Return the tier that the clients use."""
    return next(tier for tier in tiers if tier.serves)


def choices(tiers: Sequence[Tier], application: Application, names: Iterable[str]) -> list[str]:
    """Return the lines that tell the user what was made of the services."""
    front = serving(tiers)
    why = (
        "publishes a port" if application.publishes(front.services[0]) else "looks like the server"
    )
    roles = (f"{tier.role} ({f'port {tier.port}' if tier.port else 'no port'})" for tier in tiers)
    lines = [f"roles      {', '.join(roles)}", f"clients    go to {front.role}, which {why}"]
    in_roles = {name for tier in tiers for name in tier.services}
    others = [
        f"{name} ({application.left_out(name) or 'is not needed'})"
        for name in names
        if name not in in_roles
    ]
    return lines + [f"no faults  for {', '.join(others)}"] * bool(others)


def workers_among(group: Sequence[str], services: Mapping[str, Any]) -> list[str]:
    """Return the services that share the image of an application, but serve no requests."""
    silent = [name for name in group if not {"ports", "expose"} & services[name].keys()]
    workers = [name for name in silent if _WORKER.search(name)]
    return workers if len(workers) < len(group) else []


def declared(tier: Tier, services: Mapping[str, Any], *, is_last: bool) -> str:
    """Return the line of a class that declares the role. The class has the port for clients."""
    words = [f"port={tier.port}"] if tier.port and not tier.serves else []
    if named_like(tier.role, services) != [*tier.services]:
        named = tier.services if len(tier.services) > 1 else tier.services[0]
        words.append(f"service={json.dumps(named)}")
    words += ["serves=True"] if tier.serves and not is_last else []
    remark = "" if tier.port or tier.serves else "  # if it listens, add its port="
    return f"{tier.role} = Role({', '.join(words)}){remark}"


def _stem(name: str) -> str:
    """Return a name without the number or letter that tells replicas apart."""
    return re.sub(r"[-_]?\d+$|[-_][a-c]$", "", name)


def _role_for(group: Sequence[str], taken: Sequence[str]) -> str:
    columns = takewhile(lambda letters: len({*letters}) == 1, zip(*group, strict=False))
    common = "".join(letters[0] for letters in columns).lower()
    role = re.sub(r"[^a-z0-9]+", "_", common)[:20].strip("_0123456789") or "part"
    while role in taken or keyword.iskeyword(role) or not is_free(role):
        role += "_nodes"
    return role
