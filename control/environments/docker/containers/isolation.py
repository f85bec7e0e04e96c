"""Keeps a test of a compose file away from the user's real files, volumes and networks.

`compose.labelled` gives a project new volumes and networks by dropping their names. That is not
enough for those that exist outside the project: external ones, those whose driver options name
a folder or a device, and bind mounts. The test gets a copy or a replacement of each, or is refused,
unless the file lists it under `x-labrys`.
"""

import os
import re
import sys
from collections.abc import Collection, Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from labrys.control.environments.docker.containers import project
from labrys.control.environments.docker.containers.compose import Model, project_name
from labrys.control.environments.docker.containers.copies import Bind, Copies, volume_names
from labrys.control.errors import UsageError

if TYPE_CHECKING:
    import docker

SETTING: Final = "x-labrys"
_HOST_NETWORK_OPTIONS: Final = ("parent", "com.docker.network.bridge.name")
"""Driver options that connect a new network to an interface of this machine."""
_PATH_STARTS: Final = ("/", ".", "~")
_OWN_MODES: Final = ("", "none", "bridge", "default", "service")
_LOOPBACK: Final = ("localhost", "127.0.0.1", "0.0.0.0")
_NAMES_HOSTS: Final = re.compile(
    r"(HOST|HOSTNAME|ADDR|ADDRESS|SERVER|BROKER|ENDPOINT)(E?S)?$", re.I
)
_HOST: Final = re.compile(r"\w[\w.-]*")
_HOST_IN_TEXT: Final = re.compile(rf"(?:://(?:[^\s/]*@)?|\bhost=)({_HOST.pattern})")


class _Shared(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The setting: what a test may use as it is, by the names in the compose file."""

    shared_volumes: tuple[str, ...] = ()
    """Keys under `volumes`, and the paths of bind mounts."""
    shared_networks: tuple[str, ...] = ()
    shared_containers: tuple[str, ...] = ()


class Original(NamedTuple):
    """Real data that a test gets a copy of."""

    name: str
    """The name of the volume, or its folder or device."""
    driver_opts: Mapping[str, str] | None = None
    """How to mount a folder or device; None for a volume that exists."""


class Isolated(NamedTuple):
    """A compose project as a test may start it."""

    model: Model
    originals: dict[str, Original]
    """By the key of the volume that `with_copies` replaces."""
    binds: set[Bind]
    """The bind mounts that are not shared."""
    notes: list[str]
    """What the user has to know, one line each."""


def isolated(model: Model, folder: Path) -> Isolated:
    """Decide what a test gets instead of each real resource. Raises UsageError if nothing fits."""
    try:
        shared = msgspec.convert(model.get(SETTING) or {}, _Shared)
    except msgspec.ValidationError as error:
        raise UsageError(
            f"{SETTING}: {error}; the allowed keys are {', '.join(_Shared.__struct_fields__)}, and "
            "each takes a list"
        ) from error
    prefix, notes = project_name(model, folder), list[str]()
    volumes, originals = _volumes(model, prefix, shared, notes)
    networks = _networks(model, prefix, shared, notes)
    own_containers = project.services_by_container(model, folder)
    for name, service in model["services"].items():
        for key, kind, other in _outside(service, own_containers):
            if other not in getattr(shared, f"shared_{kind}s"):
                raise UsageError(
                    f"service {name}: its `{key}` uses the {kind} {other}, which is not part of "
                    f"the test. Remove that setting, or {_how_to_share(kind, other)} to allow it"
                )
            notes.append(f"{name} uses the real {kind} {other} for its `{key}`")
    mounts = {each for service in model["services"].values() for each in _mounts(service)}
    binds = {Bind(_unescaped(source), is_ro) for source, is_bind, is_ro in mounts if is_bind}
    real = {bind for bind in binds if _is_shared(bind.source, shared.shared_volumes, folder)}
    written = sorted(bind.source for bind in real if not bind.is_read_only)
    notes += [f"the test writes into the real {source}" for source in written]
    rest = {key: value for key, value in model.items() if key != SETTING}
    rest |= {"volumes": volumes, "networks": networks}
    return Isolated(rest, originals, binds - real, notes)


def real_data(model: Model, folder: Path) -> set[tuple[str, str]]:
    """Return each service with every real folder, file or volume that it can write to."""
    setting = model.get(SETTING)
    shared = setting.get("shared_volumes") or () if isinstance(setting, Mapping) else ()
    return {
        (name, source)
        for name, service in model["services"].items()
        for source, is_bind, is_read_only in _mounts(service)
        if not is_read_only
        and (_is_shared(_unescaped(source), shared, folder) if is_bind else source in shared)
    }


def _is_shared(source: str, shared: Collection[str], folder: Path) -> bool:
    """Whether the source of a bind mount is among the shared paths, or below one of them."""
    paths = (source, *(each for each in shared if str(each).startswith(_PATH_STARTS)))
    own, *others = (os.path.realpath(folder / os.path.expanduser(path)) for path in paths)
    return any(map(Path(own).is_relative_to, others))


def _unescaped(text: object) -> str:
    return str(text).replace("$$", "$")


def real_servers(model: Model) -> set[tuple[str, str, str]]:
    """Return each service with every variable that names a host outside the project, and that
    host."""
    own = {*_LOOPBACK, *model["services"]}
    for service in model["services"].values():
        networks = service.get("networks")
        places = networks.values() if isinstance(networks, Mapping) else ()
        own |= {service.get("hostname"), service.get("container_name")}
        own |= {each for place in places if place for each in place.get("aliases") or ()}
        own |= {place.get("ipv4_address") for place in places if place}
    return {
        (name, variable, host)
        for name, service in model["services"].items()
        for variable, value in _variables(service)
        for host in _hosts_in(variable, value)
        if host not in own
    }


def _variables(service: Model) -> Iterator[tuple[str, str]]:
    given = service.get("environment") or {}
    pairs = given.items() if isinstance(given, Mapping) else (e.partition("=")[::2] for e in given)
    return ((name, str(value)) for name, value in pairs if value is not None)


def _hosts_in(variable: str, value: str) -> list[str]:
    if "://" in value or not _NAMES_HOSTS.search(variable):
        return _HOST_IN_TEXT.findall(value)
    hosts = (each.partition(":")[0].strip() for each in value.split(","))
    return [host for host in hosts if _HOST.fullmatch(host)]


def announce(plan: Isolated) -> None:
    """Print the notes of a project."""
    for note in plan.notes:
        print_once(note)


@cache
def print_once(note: str) -> None:
    """Print a note on standard error, which hunts, suites and the fixture do not silence."""
    print(f"compose: {note}", file=sys.stderr, flush=True)


def assert_originals_exist(client: "docker.DockerClient", plan: Isolated) -> None:
    """Raise UsageError for a missing external volume, which mounting it would create."""
    existing = volume_names(client) if plan.originals else ()
    for key, original in plan.originals.items():
        if original.driver_opts is None and original.name not in existing:
            raise UsageError(
                f"volume {key}: the external volume {original.name} does not exist; create it "
                f"with `docker volume create {original.name}`"
            )


def with_copies(client: "docker.DockerClient", plan: Isolated, copies: Copies) -> Model:
    """Copy the volumes, folders and files that the test may not change; return the model with
    these."""
    assert_originals_exist(client, plan)
    volumes = dict(plan.model["volumes"])
    for key, (name, driver_opts) in plan.originals.items():
        if driver_opts is None and (users := client.containers.list(filters={"volume": name})):
            print_once(f"{users[0].name} is using {name}, so the copy may be inconsistent")
        volumes[key] = {"external": True, "name": copies.of_volume(name, driver_opts)}
    sources = copies.of_binds(plan.binds)
    services = {
        name: {**its, "volumes": [_rebound(each, sources) for each in its.get("volumes") or ()]}
        for name, its in plan.model["services"].items()
    }
    return {**plan.model, "services": services, "volumes": volumes}


def _rebound(mount: Any, sources: Mapping[str, str]) -> Any:
    """Return an entry of a service's `volumes` with the replacement of its source, if any."""
    for source, is_bind, _ in _mounts({"volumes": [mount]}):
        if is_bind and (copy := sources.get(_unescaped(source), "").replace("$", "$$")):
            is_long = isinstance(mount, Mapping)
            return {**mount, "source": copy} if is_long else copy + mount.removeprefix(source)
    return mount


def _volumes(
    model: Model, prefix: str, shared: _Shared, notes: list[str]
) -> tuple[dict[str, Any], dict[str, Original]]:
    """Return the volumes that the services mount, and the originals among them."""
    mounts = (mount for service in model["services"].values() for mount in _mounts(service))
    used = {source for source, is_bind, _ in mounts if not is_bind}
    volumes, originals = {}, {}
    for key, name, part in _parts(model, "volumes", prefix):
        if key not in used:
            continue
        volumes[key], options = part, part.get("driver_opts") or {}
        if key in shared.shared_volumes:
            volumes[key] = _as_it_is(part, name)
            notes.append(f"the test writes into the real volume {options.get('device', name)}")
            continue
        if part.get("external"):
            originals[key] = Original(name)
        elif options and part.get("driver", "local") != "local":
            raise UsageError(
                f"volume {key}: the options of its driver {part['driver']} may point to real data. "
                f"Remove the options, or {_how_to_share('volume', key)} to allow them"
            )
        elif "device" in options and options.get("type") != "tmpfs":
            plain = {option: _unescaped(value) for option, value in options.items()}
            originals[key] = Original(plain["device"], plain)
        else:
            continue
        notes.append(
            f"the test gets a copy of the volume {originals[key].name}; to let it write into the "
            f"real one, {_how_to_share('volume', key)}"
        )
    return volumes, originals


def _networks(model: Model, prefix: str, shared: _Shared, notes: list[str]) -> dict[str, Any]:
    """Return the networks that the services are connected to."""
    places = [
        (key, its[key] if isinstance(its, Mapping) else None)
        for service in model["services"].values()
        if not service.get("network_mode")
        for its in [service.get("networks") or ["default"]]
        for key in its
    ]
    networks = {}
    for key, name, part in _parts(model, "networks", prefix):
        members = [place or {} for network, place in places if network == key]
        if not members:
            continue
        networks[key], how = part, _how_to_share("network", key)
        if key in shared.shared_networks:
            networks[key] = _as_it_is(part, name)
            notes.append(f"the test joins the real network {name}")
        elif part.get("external"):
            if any(place.get("ipv4_address") for place in members):
                raise UsageError(
                    f"network {key} is external, so labrys replaces it with a test network, which "
                    f"cannot provide the fixed addresses. Remove `ipv4_address`, or {how} to join "
                    f"the real network {name}"
                )
            networks[key] = {"name": name}  # only for aliases: `labelled` drops the name
            notes.append(
                f"the test gets a new network instead of {name}, so it cannot reach the containers "
                f"on that network; to join the real one, {how}"
            )
        elif not {*_HOST_NETWORK_OPTIONS}.isdisjoint(part.get("driver_opts") or ()):
            raise UsageError(
                f"network {key}: its `driver_opts` connect it to a real interface of this machine. "
                f"Remove the options, or {how} to allow them"
            )
    return networks


def _parts(model: Model, kind: str, prefix: str) -> Iterator[tuple[str, str, Model]]:
    """Yield the key, the real name and the definition of each volume or network."""
    for key, given in (model.get(kind) or {}).items():
        part = given or {}
        external = part.get("external")
        name = external.get("name") if isinstance(external, Mapping) else None
        yield key, name or part.get("name") or (key if external else f"{prefix}_{key}"), part


def _as_it_is(part: Model, name: str) -> Model:
    """Return a definition that leads to the real resource, which labrys must never remove."""
    return part if part.get("driver_opts") else {"external": True, "name": name}


def _mounts(service: Model) -> Iterator[tuple[str, bool, bool]]:
    """Yield the source of each mount, whether it is a bind mount, and whether it is read-only."""
    for mount in service.get("volumes") or ():
        if isinstance(mount, Mapping):
            yield (
                str(mount.get("source")),
                mount.get("type") == "bind",
                bool(mount.get("read_only")),
            )
        elif ":" in mount:  # as Compose 1 prints it
            source, _, mode = (*mount.split(":"), "")[:3]
            yield source, source.startswith(_PATH_STARTS), "ro" in mode.split(",")


def _outside(service: Model, own: Mapping[str, str]) -> Iterator[tuple[str, str, str]]:
    """Yield each key by which a service could change something outside the project, with the kind
    and the name of that."""
    references = [(key, service.get(key) or "") for key in project.NAMESPACES]
    references += [("volumes_from", source) for source in service.get("volumes_from") or ()]
    for key, reference in references:
        kind, name, mode = (*reference.split(":"), "", "")[:3]
        if kind == "container":
            if name not in own and mode != "ro":
                yield key, kind, name
        elif key == "network_mode" and kind not in _OWN_MODES:
            yield key, "network", kind


def _how_to_share(kind: str, name: str) -> str:
    return f"add `{SETTING}: {{shared_{kind}s: [{name}]}}` to the compose file"
