"""Which services of its compose files a test starts, and whether it can."""

import os
import shlex
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from labrys.checkers.fault_kinds import fault_kind
from labrys.control.base.choices import check_choice
from labrys.control.base.secrets import masking, sources
from labrys.control.base.secrets.variables import learn_named
from labrys.control.environments.backends import backend_of
from labrys.control.environments.docker.containers import compose
from labrys.control.environments.docker.containers.compose import (
    Model,
    entries_of,
    service_of_entry,
)
from labrys.control.environments.docker.containers.discovery import Cluster, obstacle
from labrys.control.environments.docker.containers.isolation import (
    isolated,
    real_data,
    real_servers,
)
from labrys.control.environments.docker.containers.project import borrowed_from
from labrys.control.errors import UsageError
from labrys.control.spec.compose import contents
from labrys.control.spec.compose import model as compose_model
from labrys.control.spec.compose.mounts import bound_paths, unescaped
from labrys.control.spec.compose.project import Project, project_of
from labrys.control.spec.spec import Spec


def cluster_of(spec: Spec) -> Cluster | None:
    """Return the user's cluster that a spec describes, or None. Raises UsageError."""
    entries, ports = tuple(spec.services), tuple(spec.ports)
    if not entries:
        return None
    files = compose_model.files_of(spec.compose)
    if spec.attach or not files:
        return Cluster(entries, files[0].parent if files else None, None, ports, _stopped(spec))
    model = _started(files, entries, spec.without)
    _learn_secrets(model)
    learn_named(files=files)
    where = " with ".join(dict.fromkeys(map(str, files)))
    for name in model["services"]:
        is_node = name in _services_of(entries)
        if (reason := service_obstacle(model, name, entries)) is not None:
            hint = "" if is_node else f", or do not start it: --without {name}"
            raise UsageError(f"{where}: service {name} {reason}{hint}")
    try:
        isolated(model, files[0].parent)
    except UsageError as error:
        raise UsageError(f"{where}: {error}") from error
    if not backend_of(spec.env).is_simulated:
        _assert_no_protection_is_lost(files, model, _services_of(entries))
    elif len({*files}) > 1 and compose.command() is None:
        raise UsageError(
            f"{where}: only compose can merge these files; install it (apt-get install "
            "docker-compose)"
        )
    return Cluster(entries, files[0].parent, model, ports)


def _learn_secrets(model: Model) -> None:
    """Mask the credentials that the containers get."""
    for service in model["services"].values():
        variables = service.get("environment")
        if isinstance(variables, Mapping):
            masking.learn({name: unescaped(value) for name, value in variables.items()})
            learn_named(" ".join(variables))
        for path in bound_paths(service):
            sources.learn_mounted(path)
    for secret in (model.get("secrets") or {}).values():
        if secret and "file" in secret:
            sources.learn_file(Path(unescaped(secret["file"])))
        elif secret and (name := secret.get("environment")) in os.environ:
            masking.learn_value(name, os.environ[name])


def _assert_no_protection_is_lost(files: Sequence[Path], model: Model, nodes: list[str]) -> None:
    """Raise UsageError if a test would reach real data that an unused override protects.

    A stored run keeps the files that it had, and earlier releases left overrides out by themselves.
    """
    overrides = compose_model.left_out(files)
    exposed = _exposed(model, files[0].parent) if overrides else set()
    if not exposed:
        return
    every = [*dict.fromkeys([*files, *overrides])]
    with suppress(UsageError):  # an unreadable override may protect any of them
        exposed -= _exposed(compose_model.read(every, nodes), files[0].parent)
    if exposed:
        service, harm, kind = min(exposed)
        flags = shlex.join(word for file in every for word in ("--compose", str(file)))
        raise UsageError(
            f"{files[0]}: without {overrides[0].name}, service {service} would {harm}; run the "
            f"test with {flags}, or replace that {kind} in a second compose file of your own"
        )


def _exposed(model: Model, folder: Path) -> set[tuple[str, str, str]]:
    """Return each service with the harm that it could do, and the setting that allows it."""
    data = real_data(model, folder)
    return {(name, f"write into your real data in {source}", "mount") for name, source in data} | {
        (name, f"connect to the real server {host} in {variable}", "variable")
        for name, variable, host in real_servers(model)
    }


def simulated_project(spec: Spec) -> Project:
    """Return the containers that the simulation runs. Raises UsageError and MachineError."""

    def read() -> Project:
        cluster = cluster_of(spec)
        assert cluster is not None, "it has services"
        assert cluster.model is not None, "it has a compose file"
        nodes = dict(zip(spec.services, spec.node_names, strict=True))
        return project_of(cluster.model, compose_model.files_of(spec.compose)[0], nodes)

    key = contents.model_key(spec.compose, spec.services, spec.without)
    projects = contents.remembered(key, dict[tuple[str, ...], Project])
    if spec.node_names not in projects:
        projects[spec.node_names] = read()
    return projects[spec.node_names]


def _services_of(entries: Sequence[str]) -> list[str]:
    return [*map(service_of_entry, entries)]


def _started(files: Sequence[Path], entries: Sequence[str], without: Collection[str]) -> Model:
    """Return the model with only the services that run. Raises UsageError for a wrong name."""
    nodes = _services_of(entries)
    model = compose_model.read(files, nodes)
    services = model["services"]
    for entry, node in zip(entries, nodes, strict=True):
        where = f"{files[0]}: --services"
        check_choice("service", node, services, where=where, list_all=True)
        if entry not in (its := entries_of(node, services[node])):
            told = f"{len(its)} containers; name {','.join(its) or 'another'}"
            raise UsageError(f"{where}: {entry}: the service {node} has {told}")
    for name in without:
        check_choice("service", name, services, where=f"{files[0]}: --without", list_all=True)
        if name in nodes:
            raise UsageError(
                f"--without {name}: this service is a node under test; remove it from --services "
                "first"
            )
    off = {*without, *(name for name in services if not entries_of(name, services[name]))}
    names = _with_needed(services, _wanted(files, model, nodes), off)
    kept = {name: _among(services[name], names) for name in services if name in names}
    return {**model, "services": kept}


def _wanted(files: Sequence[Path], model: Model, nodes: Collection[str]) -> set[str]:
    """Return the services of the profiles that are on: the user's, and the first of a node's."""
    names, services = compose_model.switched_on(files, model), model["services"]
    for node in nodes:
        if node not in names:
            profile = services[node]["profiles"][0]
            names |= {name for name in services if profile in services[name].get("profiles", ())}
    return names


def _with_needed(services: Model, names: set[str], off: set[str]) -> set[str]:
    """Return these services and all that they require, except those that are `off`."""
    found, waiting = set(), [*names]
    while waiting:
        name = waiting.pop()
        if name not in found and name not in off and name in services:
            found.add(name)
            needs = _needs(services[name])
            waiting += [each for each in needs if needs[each].get("required", True)]
    return found


def _needs(service: Model) -> Mapping[str, Any]:
    needs = service.get("depends_on") or {}  # a list only if there is no compose to read the file
    return needs if isinstance(needs, Mapping) else {name: {} for name in needs}


def _among(service: Model, names: Collection[str]) -> Model:
    """Return a service that starts without a profile, and waits for no others than these."""
    kept = {key: value for key, value in service.items() if key != "profiles"}
    kept["depends_on"] = {name: how for name, how in _needs(service).items() if name in names}
    if "links" in kept:
        kept["links"] = [link for link in kept["links"] if link.partition(":")[0] in names]
    return kept


def service_obstacle(model: Model, name: str, entries: Sequence[str]) -> str | None:
    """Return why a test cannot start this service, or not keep faults to it; or None."""
    services, nodes = model["services"], _services_of(entries)
    service = services[name]
    for key, other in borrowed_from(service):
        if other not in services:
            return f"refers to the service {other} in its `{key}`; start that service too"
    owner = _network_owner(services, name)
    mode = services[owner].get("network_mode") or ""
    if name in nodes:
        pairs = zip(entries, nodes, strict=True)
        sharing = [entry for entry, node in pairs if _network_owner(services, node) == owner]
        if owner != name and len(sharing) > 1:
            return (
                f"shares the network of {owner}, so no fault could separate the nodes "
                f"{' and '.join(sharing)}; name only one of them in --services"
            )
        for network in services[owner].get("networks") or ["default"] * (not mode):
            if ((model.get("networks") or {}).get(network) or {}).get("enable_ipv6"):
                return (
                    "has an IPv6 address, which partitions do not cover; remove `enable_ipv6` "
                    f"from the network {network}"
                )
    return obstacle(
        privileged=service.get("privileged", False),
        network_mode=mode if name in nodes or mode == "host" else "",
        pid=service.get("pid") or "",
    )


def _network_owner(services: Model, name: str) -> str:
    """Return the service whose network this one has: mostly itself."""
    for _ in services:
        other = dict(borrowed_from(services[name])).get("network_mode")
        if other not in services:
            break
        name = str(other)
    return name


def _stopped(spec: Spec) -> tuple[str, ...]:
    """Return the services whose programs the faults of a test may end."""
    given = spec.faults if isinstance(spec.faults, dict) else {}
    faults = [(each.kind, each.options) for each in spec.fault_plan]
    nodes, hit = spec.node_names, set[str]()
    for kind, options in faults or [(kind, given.get(kind) or {}) for kind in spec.fault_kinds]:
        if fault_kind(kind).ends_process:
            targets = options.get("targets") or ["all"]
            words = [word for it in targets for word in ([it] if isinstance(it, str) else it)]
            hit.update(words if {*words} <= {*nodes} else nodes)
    return tuple(entry for node, entry in zip(nodes, spec.services, strict=False) if node in hit)
