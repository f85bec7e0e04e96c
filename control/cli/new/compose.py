"""The system file that `labrys new` writes for the services of a compose file, or for an image."""

import json
import re
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from labrys.control.cli.new import roles as _new_roles
from labrys.control.cli.new.application import STORE_PORTS, Application
from labrys.control.environments.docker.containers import from_image
from labrys.control.environments.docker.containers.compose import entries_of
from labrys.control.errors import UsageError
from labrys.control.spec.compose import model as compose_model
from labrys.control.spec.compose.file import service_obstacle
from labrys.control.systems.registry import SYSTEMS

_PORT: Final = 8000
_HEAD: Final = '''\
"""Tests {services} of {file} as {kind}.

    {command}

{advice}
"""

'''
_ADVICE: Final = """\
As an example, {name}Client speaks HTTP with JSON. Replace its requests with those of your database.
`labrys docs containers` says what happens to the containers, and `labrys docs system-class`
lists what else this file can define."""
_APP_ADVICE: Final = """\
As an example, {name}Client tests gift cards. Until you have replaced its requests with yours, none
of them succeeds, and the verdict is unknown. `labrys docs promises` explains the decorators, and
`labrys docs containers` explains what happens to the containers."""
_TODOS: Final = {
    "creates": (
        "create an object named `key`. If the server picks ids, drop `key` and return the id"
    ),
    "operation": "change the object. The decorator lists the argument values to try",
    "invariant": "read the object with one request, and assert what must always be true",
}
_OFFERS: Final = """\
    offers = frozenset({{"get", "put", "cas"}})  # the operations of {name}Client
    # A short test never reaches the usual limits for snapshots and logs. Lower them in the
    # containers, or let hunts draw them with `swarm_options`; see `labrys docs own-system`.
"""
_ETCD_ADVICE: Final = "`labrys docs containers` says what happens to the containers."
_SYSTEM: Final = '''\
import math

from labrys.system import Access, JsonClient, ProcessSystem{imports}


class {name}(ProcessSystem):
    """The containers know how to start, so only clients are missing."""

    port = {port}  # the port for clients, inside the containers
    keeps_data_s = math.inf  # if data expires: after how many seconds
{offers}
    def client(self, node: str, access: Access) -> "{name}Client":
        """A client for one worker, connected to the node."""
        return {name}Client(self.url(node), access.timeout_s)


'''
_ROLES: Final = (
    "    # Clients go to the last role, unless another has serves=True; see `labrys docs roles`.\n"
)
_IMAGE: Final = '''\
"""Tests the image {image}.

{advice}
"""

import math

from labrys.system import Access, JsonClient, ProcessSystem{imports}


class {name}(ProcessSystem):
    image = "{image}"
    port = {port}  # the port for clients, inside the container
    keeps_data_s = math.inf  # if data expires: after how many seconds
{offers}\
    # For a cluster, remove this and add `command(self, node)`: it returns the words after
    # `docker run IMAGE`, which tell a node of the others. Their host names are `self.nodes`.
    only_nodes = 1

    def client(self, node: str, access: Access) -> "{name}Client":
        """A client for one worker, connected to the node."""
        return {name}Client(self.url(node), access.timeout_s)


'''
_IMAGE_NAME: Final = re.compile(r"[A-Za-z0-9][\w.:/@-]*", re.ASCII)
_JOB_NAME: Final = re.compile(r"init|migrat|set-?up|seed|bootstrap|job|creat")
_PRODUCTS: Final = frozenset({*SYSTEMS, *STORE_PORTS})
_DATABASES: Final = _PRODUCTS | {"db", "database", "kv"}
_ETCD: Final = '''\
from labrys.control.systems.builtin.etcd import Etcd


class {name}(Etcd):
    """The containers know how to start, and labrys has a client of etcd."""
'''


def text(
    class_name: str, path: Path, file: Path | Sequence[Path], client: str, *, is_app: bool = False
) -> tuple[str, str]:
    """Return the content of the system's file at `path`, and the command that runs the test.

    `client` is the text of an example client, which has marked methods if `is_app`. Raises
    UsageError for an invalid compose `file`.
    """
    files = [file] if isinstance(file, Path) else file
    services = services_in(files)
    fields, tiers = fields_for(services, is_app), _tiers_in(services, is_app)
    nodes = fields.get("services") or [name for tier in tiers for name in tier.services]
    first = services[_new_roles.serving(tiers).services[0] if tiers else nodes[0]]
    port = (tiers and _new_roles.serving(tiers).port) or port_of(first)
    words = [f"--compose {shlex.quote(str(each))}" for each in files]
    words += [f"--{field} {','.join(map(str, values))}" for field, values in fields.items()]
    start = f"labrys test {' '.join(words)}"
    faults = "partition,kill,pause" if _count(nodes, services) > 1 else "kill,pause"
    if is_app and len(tiers) > 1:
        faults += ",answers"  # a lost response makes an application repeat its request
    more = f"--system {_typed(path)} --faults {faults}"
    is_etcd = not (tiers or is_app) and _image_name(first).startswith("etcd")
    known = _parts(class_name, is_app) | {"port": port}
    known["imports"] = ", Role" * bool(tiers) + known["imports"]
    kind = "an application" if tiers or is_app else "the nodes of one cluster"
    head = _HEAD.format(
        services=" and ".join(filter(None, [", ".join(nodes[:-1]), nodes[-1]])),
        file=files[0].name,
        kind=kind + " and what it depends on" * bool(tiers),
        command=f"{start} \\\n        {more}",
        advice=_ETCD_ADVICE if is_etcd else known["advice"],
    )
    body = _ETCD.format(**known) if is_etcd else _SYSTEM.format(**known) + _with_todos(client)
    if tiers:
        roles = "".join(
            f"    {_new_roles.declared(tier, services, is_last=tier is tiers[-1])}\n"
            for tier in tiers
        )
        body = body.replace("    port = ", f"{_ROLES}{roles}\n    port = ", 1)
    return head + body, f"{start} {more}"


def choices(files: Sequence[Path], is_app: bool) -> list[str]:
    """Return the lines that say what the system's file makes of each service."""
    services = services_in(files)
    if tiers := _tiers_in(services, is_app):
        return _new_roles.choices(tiers, Application(services, _ports_of), services)
    nodes = nodes_among(services)
    others = [name for name in services if name not in nodes]
    lines = [f"nodes      {', '.join(nodes)}, with clients on port {port_of(services[nodes[0]])}"]
    return lines + [f"no faults  for {', '.join(others)}"] * bool(others)


def _parts(class_name: str, is_app: bool) -> dict[str, Any]:
    """Return what differs between the file for an application and that for a database."""
    return {
        "name": class_name,
        "advice": (_APP_ADVICE if is_app else _ADVICE).format(name=class_name),
        "imports": ", creates, invariant, operation" if is_app else "",
        "offers": "" if is_app else _OFFERS.format(name=class_name),
    }


def _with_todos(client: str) -> str:
    for mark, todo in _TODOS.items():
        client = client.replace(f"    @{mark}", f"    # TODO: {todo}.\n    @{mark}")
    return client


def has_application(files: Sequence[Path]) -> bool:
    """Whether the file is most likely about an application, and not about a database."""
    services = services_in(files)
    application, whole = Application(services, _ports_of), _tiers_in(services, is_app=True)
    if len(whole) > 1:
        front = _new_roles.serving(whole).services[0]
        if application.publishes(front) and not application.is_store(front):
            return True
    tiers = _tiers_in(services, is_app=False)
    names = _new_roles.serving(tiers).services if tiers else nodes_among(services)
    first = services[names[0]]
    if tiers and "build" in first:
        return True
    words = {*re.findall(r"[a-z]+", f"{names[0]} {_image_name(first)}".lower())}
    if words & (_PRODUCTS - {"etcd"}):  # for etcd, the file that is written works unchanged
        return bool(whole) and not {*_new_roles.serving(whole).services} <= {*names}
    is_alone = len(names) - len(_new_roles.workers_among(names, services)) == 1
    return _DATABASES.isdisjoint(words) and (bool(tiers) or is_alone)


def _image_name(service: Mapping[str, Any]) -> str:
    return str(service.get("image", "")).rpartition("/")[2].partition(":")[0]


def services_in(files: Sequence[Path]) -> Mapping[str, Any]:
    """Return the services of compose files, without those of profiles that only add tools."""
    every = compose_model.files_of([*map(str, files)])
    model = compose_model.read(every)
    services, on = model["services"], compose_model.switched_on(every, model)
    wanted = on | {*nodes_among(services)}
    return {name: service for name, service in services.items() if name in wanted}


def fields_for(services: Mapping[str, Any], is_app: bool) -> dict[str, list[Any]]:
    """Return `services` for a spec, and `ports` and `without` if these services need them.

    An application has roles in place of the first two.
    """
    tiers = _tiers_in(services, is_app)
    nodes = [name for tier in tiers for name in tier.services] or [*nodes_among(services)]
    ports = [_named_ports(services[name]) for name in nodes]
    differ = all(ports) and not all(ports[0][0] in its for its in ports)
    others = [name for name in services if name not in nodes]
    fields: dict[str, list[Any]] = {
        "services": [] if tiers else nodes,
        "ports": [its[0] for its in ports if differ and not tiers],
        "without": [
            name for name in others if service_obstacle({"services": services}, name, nodes)
        ],
    }
    return {field: values for field, values in fields.items() if values}


def _tiers_in(services: Mapping[str, Any], is_app: bool) -> list[_new_roles.Tier]:
    groups, likeliest = _servers(services), nodes_among(services)
    return _new_roles.tiers_of(Application(services, _ports_of), groups, likeliest, is_app)


def _count(names: Sequence[str], services: Mapping[str, Any]) -> int:
    return sum(len(entries_of(name, services[name])) for name in names)


def for_image(
    class_name: str, path: Path, image: str, client: str, is_app: bool
) -> tuple[str, str]:
    """Return the same for an image. Raises UsageError for what cannot be the name of one."""
    if not _IMAGE_NAME.fullmatch(image):
        raise UsageError(
            f"--image {image!r}: is not a valid image name; write one like postgres:16"
        )
    port = port_of({"image": image})
    system = _IMAGE.format(image=image, port=port, **_parts(class_name, is_app))
    return system + _with_todos(client), f"labrys test --system {_typed(path)} --faults kill,pause"


def _typed(path: Path) -> str:
    return shlex.quote(str(path if path.is_absolute() else f"./{path}"))


def nodes_among(services: Mapping[str, Any]) -> Sequence[str]:
    """Return the services that are most likely the nodes of a database.

    They are the largest group with the same image, without one-shot jobs; of several, one that
    keeps data.
    """
    application, groups = Application(services, _named_ports), _servers(services)
    groups = [group for group in groups if not application.left_out(group[0])] or groups
    return max(groups, key=lambda g: (_count(g, services), bool(services[g[0]].get("volumes"))))


def _servers(services: Mapping[str, Any]) -> list[list[str]]:
    """Return the services by image, without one-shot jobs and services that a test cannot start,
    unless there is nothing else."""
    groups: dict[str, list[str]] = {}
    for name, service in services.items():
        image = json.dumps(service.get("build") or service.get("image"), sort_keys=True)
        groups.setdefault(image, []).append(name)
    usable = [
        [name for name in group if not service_obstacle({"services": services}, name, ())] or group
        for group in groups.values()
    ]
    servers = [[name for name in group if not _is_job(name, group, services)] for group in usable]
    return [group for group in servers if group] or list(groups.values())


def _is_job(name: str, group: Sequence[str], services: Mapping[str, Any]) -> bool:
    """Whether a service is waited for until it ends, or most likely only prepares its group."""
    for other in services.values():
        needed = other.get("depends_on")
        how = needed.get(name) if isinstance(needed, Mapping) else None
        if how and how.get("condition") == "service_completed_successfully":
            return True
    service = services[name]
    others = [services[other] for other in group if other != name]
    is_after_them = bool({*group} & {*(service.get("depends_on") or ())})
    if service.get("ports") or service.get("expose") or not is_after_them:
        return False
    if len(others) > 1 and all(_named_ports(other) for other in others):
        return True
    commands = {json.dumps(other.get("command")) for other in others}
    is_odd = len(others) > 1 and len(commands) == 1
    return bool(_JOB_NAME.search(name)) or (
        is_odd and json.dumps(service.get("command")) not in commands
    )


def port_of(service: Mapping[str, Any]) -> int:
    """Return the port inside the container that a service names, or its image."""
    return (_ports_of(service) or [_PORT])[0]


def _ports_of(service: Mapping[str, Any]) -> Sequence[int]:
    return _named_ports(service) or from_image.ports(str(service.get("image")))


def _named_ports(service: Mapping[str, Any]) -> list[int]:
    ports = (*(service.get("ports") or ()), *(service.get("expose") or ()))
    targets = (p["target"] if isinstance(p, Mapping) else str(p).split(":")[-1] for p in ports)
    firsts = (str(target).partition("/")[0].partition("-")[0] for target in targets)
    return [int(first) for first in firsts if first.isdecimal()]
