"""Rewrites the model of a compose file for a run, so that its containers notice no difference.

The project of a run has a name of its own. So the names that the containers would have had in the
user's project become aliases. Each replica becomes a service, since it needs its own aliases, and
as a node its own volume and labels.
"""

import errno
import socket
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

from labrys.control.environments.docker.containers.compose import Model, entries_of, project_name
from labrys.control.environments.docker.containers.discovery import ENTRY
from labrys.control.environments.docker.containers.log_options import KEEPS_ALL

NAMESPACES: Final = ("network_mode", "pid", "ipc")
"""What a service can have of another: `service:NAME` or `container:NAME`."""


def service_for(entry: str) -> str:
    """Return the service that `one_each` makes of `db` or `app:2`. The first keeps its name."""
    return entry.removesuffix(":1").replace(":", ".")


def one_each(model: Model, folder: Path, log_options: Mapping[str, str] = KEEPS_ALL) -> Model:
    """Return the model with one service for each container, and with logs that can be read."""
    project, given = project_name(model, folder), model["services"]
    entries = {name: entries_of(name, service) for name, service in given.items()}
    names, own = _names_by_entry(model, project), services_by_container(model, folder)
    renamed = {f"container:{container}": f"service:{own[container]}" for container in own}
    services = {}
    for name, service in given.items():
        for entry in entries[name]:
            one = services[service_for(entry)] = _alone(service, entry, f"{project}-{name}")
            one["logging"] = {"driver": "json-file", "options": {**log_options}}
            one |= {key: renamed[one[key]] for key in NAMESPACES if one.get(key) in renamed}
            if "volumes_from" in one:
                one["volumes_from"] = [_of_service(each, own) for each in one["volumes_from"]]
            one["depends_on"] = {
                service_for(each): how
                for needed, how in (service.get("depends_on") or {}).items()
                for each in entries[needed]
            }
            if not service.get("network_mode"):
                one["networks"] = _with_aliases(model, project, service, name, names[entry])
    return {**model, "services": services}


def services_by_container(model: Model, folder: Path) -> dict[str, str]:
    """Return the service in `one_each` for each container name of the user's own project."""
    names = _names_by_entry(model, project_name(model, folder))
    return {container: service_for(entry) for entry in names for container in names[entry]}


def _names_by_entry(model: Model, project: str) -> dict[str, list[str]]:
    return {
        entry: _container_names(project, name, number, service)
        for name, service in model["services"].items()
        for number, entry in enumerate(entries_of(name, service), start=1)
    }


def _of_service(source: str, own: Mapping[str, str]) -> str:
    """Return an entry of `volumes_from` that names the test's service, not the user's container."""
    kind, _, rest = source.partition(":")
    container, colon, mode = rest.partition(":")
    return f"{own[container]}{colon}{mode}" if kind == "container" and container in own else source


def _container_names(project: str, name: str, number: int, service: Model) -> list[str]:
    """Return what Compose 2 and Compose 1 call a container."""
    if own := service.get("container_name"):
        return [own]
    return [f"{project}-{name}-{number}", f"{project}_{name}_{number}"]


def _alone(service: Model, entry: str, image: str) -> dict[str, Any]:
    """Return the service of one container; `image` is the name for one that is built."""
    one = {key: its for key, its in service.items() if key not in ("scale", "container_name")}
    if "deploy" in one:
        one["deploy"] = {key: its for key, its in one["deploy"].items() if key != "replicas"}
    if "build" in one:
        one.setdefault("image", image)
        if ":" in entry and not entry.endswith(":1"):  # the first builds it
            del one["build"]
            one["pull_policy"] = "never"
    one["labels"] = {**(service.get("labels") or {}), ENTRY: entry}
    return one


def _with_aliases(
    model: Model, project: str, service: Model, name: str, containers: Collection[str]
) -> dict[str, Any]:
    networks = {}
    for key, place in (service.get("networks") or {"default": None}).items():
        network = ((model.get("networks") or {}).get(key) or {}).get("name", f"{project}_{key}")
        own = [name, *containers, *(place or {}).get("aliases", ())]
        # Docker's name server also knows NAME.NETWORK.
        aliases = dict.fromkeys([*own, *(f"{each}.{network}" for each in own)])
        networks[key] = {**(place or {}), "aliases": [*aliases]}
    return networks


def on_free_ports(model: Model, published: Collection[int], say: Callable[[str], None]) -> Model:
    """Return the model without the ports of this machine that are taken, also by an earlier
    service. `published` are those that the engine has given to other containers."""
    services = {}
    with ExitStack() as held:
        for name, service in model["services"].items():
            ports, entry = [], service.get("labels", {}).get(ENTRY, name)
            for port in map(_in_full, service.get("ports") or ()):
                wanted = str(port.get("published") or 0)
                first, _, last = wanted.partition("-")
                numbers = range(int(first), int(last or first) + 1)
                free = (n for n in numbers if n not in published and _holds(held, port, n))
                if wanted == "0":
                    ports.append(port)
                elif number := next(free, None):
                    ports.append({**port, "published": number})
                else:
                    say(
                        f"compose: port {wanted} is already in use on this machine, so {entry} "
                        "does not publish it; clients have to use the containers' addresses"
                    )
            services[name] = {**service, "ports": [*map(_in_short, ports)]}
    return {**model, "services": services}


def _in_full(port: Any) -> Mapping[str, Any]:
    """Return a port as Compose 2 prints it; Compose 1 prints `127.0.0.1:80:8000/tcp`."""
    if isinstance(port, Mapping):
        return port
    place, _, protocol = str(port).partition("/")
    parts = zip(("target", "published", "host_ip"), place.rsplit(":", 2)[::-1], strict=False)
    return {**dict(parts), "protocol": protocol}


def _in_short(port: Mapping[str, Any]) -> str:
    """Return a port as both can read it."""
    host = str(port.get("host_ip") or "").strip("[]")
    words = [f"[{host}]" if ":" in host else host, port.get("published") or "", port["target"]]
    return f"{':'.join(map(str, words)).lstrip(':')}/{port.get('protocol') or 'tcp'}"


def _holds(held: ExitStack, port: Mapping[str, Any], number: int) -> bool:
    """Take a port until `held` ends, so that the kernel decides which ones clash."""
    host = str(port.get("host_ip") or "").strip("[]")
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        if port.get("protocol") == "udp":
            held.enter_context(socket.socket(family, socket.SOCK_DGRAM)).bind((host, number))
        else:
            held.enter_context(socket.create_server((host, number), family=family))
    except OSError as error:  # the engine may have ports that this user may not
        return error.errno != errno.EADDRINUSE
    return True


def borrowed_from(service: Model) -> Iterator[tuple[str, str]]:
    """Yield each key by which a service has something of another, with that service."""
    for key in NAMESPACES:
        kind, _, name = str(service.get(key)).partition(":")
        if kind == "service":
            yield key, name
    for source in service.get("volumes_from") or ():
        if not source.startswith("container:"):
            yield "volumes_from", source.removeprefix("service:").partition(":")[0]
