"""Which settings of a service the simulation has, which it ignores, and which it refuses."""

import re
from collections.abc import Iterator, Mapping
from typing import Final

from labrys.control.environments.docker.containers.compose import Model

CAPABILITIES: Final = {
    **{"CHOWN": 0, "DAC_OVERRIDE": 1, "FOWNER": 3, "FSETID": 4, "KILL": 5, "SETGID": 6},
    **{"SETUID": 7, "SETPCAP": 8, "NET_BIND_SERVICE": 10, "NET_RAW": 13, "SYS_CHROOT": 18},
    **{"MKNOD": 27, "AUDIT_WRITE": 29, "SETFCAP": 31},
}
"""Those that Docker gives by default, with their numbers."""
_SIMULATED: Final = frozenset(
    {
        *("image", "build", "pull_policy", "entrypoint", "command", "environment", "working_dir"),
        *("user", "group_add", "cap_drop", "cap_add", "init", "read_only", "stdin_open", "tty"),
        *("deploy", "scale", "depends_on", "healthcheck", "restart"),
        *("networks", "network_mode", "hostname", "container_name", "links", "extra_hosts"),
        *("volumes", "tmpfs", "shm_size", "secrets", "configs", "stop_signal", "stop_grace_period"),
    }
)
_WITHOUT_EFFECT: Final = frozenset(
    {
        *("labels", "annotations", "logging", "attach", "develop", "profiles", "platform"),
        *("ports", "expose", "dns", "security_opt"),
    }
)
"""They concern the machine around the containers."""
_IGNORED: Final = frozenset(
    {
        *("mem_limit", "mem_reservation", "memswap_limit", "mem_swappiness", "oom_kill_disable"),
        *("oom_score_adj", "cpus", "cpu_count", "cpu_percent", "cpu_period", "cpu_quota"),
        *("cpu_rt_period", "cpu_rt_runtime", "cpu_shares", "cpuset", "blkio_config", "pids_limit"),
        *("ulimits", "storage_opt", "sysctls", "cgroup", "cgroup_parent", "dns_opt", "dns_search"),
        *("mac_address", "userns_mode"),
    }
)
"""They limit or tune a container, which works the same without them."""
_IGNORED_CAPABILITIES: Final = ("SYS_NICE", "SYS_RESOURCE", "SYS_PTRACE")
_IGNORED_SECURITY: Final = re.compile(r"(seccomp|apparmor|systempaths)[:=]unconfined|label[:=].*")
_OF_SWARM: Final = frozenset({"placement", "update_config", "rollback_config", "endpoint_mode"})
"""Compose ignores these too."""
_OF_DEPLOY: Final = _OF_SWARM | {"replicas", "mode", "restart_policy", "labels", "resources"}
_OF_MOUNT: Final = frozenset(
    {"type", "source", "target", "read_only", "consistency", "bind", "volume", "tmpfs"}
)


def unsupported(service: Model, model: Model) -> Iterator[str]:
    """Yield what a service has and the simulation lacks, as the compose file names it."""
    given = {key for key, value in service.items() if value and not key.startswith("x-")}
    yield from sorted(given - _SIMULATED - _WITHOUT_EFFECT - _IGNORED)
    deploy = service.get("deploy") or {}
    yield from (f"deploy.{key}" for key in sorted(deploy.keys() - _OF_DEPLOY) if deploy[key])
    resources = deploy.get("resources") or {}
    if (resources.get("reservations") or {}).get("devices"):
        yield "deploy.resources.reservations.devices"
    for name in map(capability, service.get("cap_add") or ()):
        if name not in (*CAPABILITIES, *_IGNORED_CAPABILITIES, "IPC_LOCK"):  # locking always works
            yield f"cap_add: {name}"
    for option in service.get("security_opt") or ():
        # No program ever gains privileges.
        if not (option.startswith("no-new-privileges") or _IGNORED_SECURITY.fullmatch(option)):
            yield f"security_opt: {option}"
    if (mode := service.get("network_mode") or "none") != "none" and not mode.startswith(
        "service:"
    ):
        yield f"network_mode: {mode}"
    yield from _of_networks(service, model)
    yield from _of_mounts(service, model)


def ignored(service: Model) -> Iterator[str]:
    """Yield the settings of a service that have no effect in the simulation."""
    yield from (key for key in sorted(_IGNORED) if service.get(key))
    if ((service.get("deploy") or {}).get("resources") or {}).get("limits"):
        yield "deploy.resources.limits"
    added = map(capability, service.get("cap_add") or ())
    yield from (f"cap_add: {name}" for name in added if name in _IGNORED_CAPABILITIES)
    options = service.get("security_opt") or ()
    yield from (f"security_opt: {each}" for each in options if _IGNORED_SECURITY.fullmatch(each))


def capability(name: str) -> str:
    """Return the name of a capability as `CAPABILITIES` has it."""
    return name.upper().removeprefix("CAP_")


def _of_networks(service: Model, model: Model) -> Iterator[str]:
    places = {key: place or {} for key, place in (service.get("networks") or {}).items()}
    if sum("ipv4_address" in place for place in places.values()) > 1:
        yield "more than one ipv4_address"
    for key, place in places.items():
        yield from (f"networks.{key}.{each}" for each in place.keys() - {"aliases", "ipv4_address"})
        network = (model.get("networks") or {}).get(key) or {}
        if network.get("enable_ipv6"):
            yield f"enable_ipv6 of the network {key}"
        if (driver := network.get("driver") or "bridge") != "bridge":
            yield f"the driver {driver} of the network {key}"


def _of_mounts(service: Model, model: Model) -> Iterator[str]:
    for mount in service.get("volumes") or ():
        if isinstance(mount, Mapping):
            if mount["type"] not in ("volume", "bind", "tmpfs"):
                yield f"a mount of the type {mount['type']}"
            if (mount.get("volume") or {}).get("subpath"):
                yield f"the subpath of the mount {mount['target']}"
            yield from (f"{key} of the mount {mount['target']}" for key in mount.keys() - _OF_MOUNT)
        source = mount.get("source") if isinstance(mount, Mapping) else mount.partition(":")[0]
        volume = (model.get("volumes") or {}).get(source) or {}
        if volume.get("external"):
            yield f"the external volume {source}"
        elif volume.get("driver_opts") or volume.get("driver", "local") != "local":
            yield f"the driver or driver_opts of the volume {source}"
    for kind in ("secrets", "configs"):
        for use in service.get(kind) or ():
            source = use["source"] if isinstance(use, Mapping) else use
            if model[kind][source].get("external"):
                yield f"the external {kind.removesuffix('s')} {source}"
