"""How many nodes a test has, and where they run: by roles, on hosts, or in a user's containers."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import msgspec

from labrys.control.environments.backends import (
    ATTACH,
    AUTO,
    COMPOSE,
    DOCKER,
    LOCAL,
    NETNS,
    SIM,
    backend_of,
)
from labrys.control.errors import UsageError
from labrys.control.scenario import roles
from labrys.control.spec.compose import model as compose_model
from labrys.control.spec.spec import MAELSTROM
from labrys.control.systems.hosting.system import host_of
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import Stack
from labrys.control.systems.user_code.file_names import short_name

if TYPE_CHECKING:
    from labrys.control.spec.spec import Spec

_HOST = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]*")


def with_nodes(spec: Spec, system: type[ProcessSystem], fields: Mapping[str, Any]) -> Spec:
    """Return the spec with the nodes that its roles, hosts or services make. Raises UsageError."""
    spec = _with_roles(spec, system, fields)
    spec = _with_services(_with_hosts(spec, fields), fields)
    roles.assert_placed(
        spec.roles, "--hosts" if spec.hosts else "--services", spec.hosts or spec.services
    )
    return spec


def clients_per_node(concurrency: object) -> int | None:
    """Return the 2 of a concurrency such as `2n`, or None for a number. Raises UsageError."""
    if not isinstance(concurrency, str):
        return None
    if not re.fullmatch(r"[1-9][0-9]{0,8}n", concurrency):
        raise UsageError(
            f"--concurrency {concurrency}: write a number, or e.g. 2n for two clients per node"
        )
    return int(concurrency[:-1])


def with_only_nodes(spec: Spec, system: type[ProcessSystem], fields: Mapping[str, Any]) -> Spec:
    """Return the spec with the fixed number of nodes of its system. Raises UsageError."""
    is_chosen = "nodes" in fields or spec.roles or spec.services or system.only_nodes
    if host_of(system) and not is_chosen:  # Nodes share no files, so a library gets only one.
        return msgspec.structs.replace(spec, nodes=1)
    if system.only_nodes is None or spec.nodes == system.only_nodes:
        return spec
    if "nodes" in fields or spec.hosts:
        count = "one node" if system.only_nodes == 1 else f"{system.only_nodes} nodes"
        fix = f"name {system.only_nodes}" if spec.hosts else f"use --nodes {system.only_nodes}"
        what = f"--hosts: {spec.nodes} hosts" if spec.hosts else f"--nodes {spec.nodes}"
        raise UsageError(f"{what}: {short_name(spec.system)} runs on {count}; {fix}")
    return msgspec.structs.replace(spec, nodes=system.only_nodes)


def _with_roles(spec: Spec, system: type[ProcessSystem], fields: Mapping[str, Any]) -> Spec:
    """Return the spec with the nodes of each role, and their services. Raises UsageError."""
    if not issubclass(system, Stack):
        if spec.roles:
            raise UsageError(f"--roles: {short_name(spec.system)} has no roles; use --nodes")
        return spec
    given, services = spec.roles, spec.services
    if spec.compose and not services:
        given, services = roles.in_compose(system, given, spec.compose)
    counts = roles.counts_of(system, given)
    if spec.compose or spec.attach:  # There the user's file runs the roles that run once.
        counts = {name: count for name, count in counts.items() if not system.roles[name].once}
    total = sum(counts.values())
    if "nodes" in fields and spec.nodes != total:
        raise UsageError(
            f"--nodes {spec.nodes}: {short_name(spec.system)} has roles; instead of --nodes, give "
            f"the number of nodes for each role, e.g. --roles {roles.notation(counts)}"
        )
    return msgspec.structs.replace(spec, roles=counts, nodes=total, services=services)


def _with_hosts(spec: Spec, fields: Mapping[str, Any]) -> Spec:
    """Return the spec with one node for each host. Raises UsageError."""
    if not spec.hosts:
        return spec
    if not backend_of(spec.env).uses_hosts:
        raise UsageError(f"--hosts: only works with --env ssh; --env {spec.env} does not use hosts")
    check_hosts(spec.hosts)
    count = len(spec.hosts)
    if "nodes" in fields and spec.nodes != count:
        raise UsageError(
            f"--hosts: {count} hosts for {spec.nodes} nodes; name one host per node, or use "
            f"--nodes {count}"
        )
    return msgspec.structs.replace(spec, nodes=count)


def _with_services(spec: Spec, fields: Mapping[str, Any]) -> Spec:
    """Return the spec with one node for each service. Raises UsageError."""
    if spec.without and (spec.attach or not spec.compose):
        raise UsageError(
            "--without: only works with --compose, because --attach starts no services"
        )
    if not (spec.compose or spec.services or spec.attach or spec.ports):
        return spec
    env = (ATTACH if spec.attach else SIM if spec.env == SIM.env else COMPOSE).env
    if spec.env not in (AUTO, DOCKER.env, env):
        fix = "leave out --env" + ("" if spec.attach else ", or use --env sim")
        raise UsageError(f"--compose, --attach, --services: not with --env {spec.env}; {fix}")
    if not (spec.compose or spec.attach):
        raise UsageError(
            "no cluster was specified: use --compose FILE to start one for the test, or --attach "
            "to test one that is running"
        )
    if not spec.services:
        raise UsageError("--services: name the service of each node, e.g. --services db1,db2,db3")
    if spec.ports and len(spec.ports) != len(spec.services):
        raise UsageError(f"--ports: give one port for each of {', '.join(spec.services)}")
    if wrong := [port for port in spec.ports if not 0 < port < 2**16]:
        raise UsageError(f"--ports: {wrong[0]} is not a valid port; use one from 1 to 65535")
    files = compose_model.files_of(spec.compose)
    # The spec of a run has a node for each entry, and is read without compose.
    is_resolved = "nodes" in fields and spec.nodes == len(spec.services)
    if not (is_resolved or spec.attach) and all(map(os.path.isfile, files)):
        spec = _with_replicas(spec)
    count = len(spec.services)
    if len({*spec.services}) < count:
        raise UsageError("--services: an entry is listed twice; each node needs its own container")
    if "nodes" in fields and spec.nodes != count:
        raise UsageError(
            f"--services: {count} containers for {spec.nodes} nodes; leave out --nodes"
        )
    named = compose_model.as_named([*map(str, files)])
    return msgspec.structs.replace(spec, env=env, nodes=count, compose=named)


def _with_replicas(spec: Spec) -> Spec:
    """Return the spec with each replica in the place of its service. Raises UsageError."""
    known = compose_model.containers_by_service(spec.compose)
    entries = [known.get(service) or [service] for service in spec.services]
    ports = [port for port, its in zip(spec.ports, entries, strict=False) for _ in its]
    return msgspec.structs.replace(spec, services=[e for its in entries for e in its], ports=ports)


def with_only_env(spec: Spec, system: type[ProcessSystem]) -> Spec:
    """Return the spec with the environment of its system, if that is fixed. Raises UsageError."""
    backend = backend_of(spec.env)
    if system._speaks_lines:
        if spec.env == AUTO:
            return msgspec.structs.replace(spec, env=LOCAL.env)
        if backend.has_network and not backend.is_simulated:
            raise UsageError(
                f"--env {spec.env}: the nodes of {short_name(spec.system)} communicate over "
                f"standard input and output, not over a network; use --env {LOCAL.env} or sim"
            )
        return spec
    if backend.uses_given_containers:
        raise UsageError(f"--env {spec.env}: needs --compose FILE or --attach, and --services")
    if not backend.has_network:
        raise UsageError(
            f"--env {spec.env}: has no network, so it only works with --system {MAELSTROM}; use "
            "--env netns, docker or sim"
        )
    if host_of(system) and not backend.is_simulated:
        if spec.env not in (AUTO, NETNS.env):
            raise UsageError(
                f"--env {spec.env}: the client of {short_name(spec.system)} runs inside the nodes, "
                f"which need this machine's Python and packages; use --env {NETNS.env} or sim"
            )
        return msgspec.structs.replace(spec, env=NETNS.env)
    only = system.only_env if system.image is None else DOCKER.env
    is_simulated_too = system.image is not None or (
        backend_of(only).uses_namespaces and system._is_simulated_too
    )
    if only is None or (backend.is_simulated and is_simulated_too):
        return spec
    if spec.env not in (AUTO, only):
        why = f"runs only in {only}" if system.image is None else "runs from an image"
        fix = f"use --env {only}" + " or sim" * (system.image is not None)
        raise UsageError(f"--env {spec.env}: {short_name(spec.system)} {why}; {fix}")
    return msgspec.structs.replace(spec, env=only)


def check_hosts(hosts: Sequence[str]) -> None:
    """Raise UsageError for anything but a host name, and for a host that is listed twice."""
    for place, host in enumerate(hosts):
        if not _HOST.fullmatch(host):
            raise UsageError(
                f"--hosts: {host!r} is not a host name; write NAME,NAME,... (set user, port and "
                "keys in ~/.ssh/config)"
            )
        if host in hosts[:place]:
            raise UsageError(f"--hosts: {host!r} is listed twice; each node needs its own host")
