"""What a simulated container has mounted: volumes, folders, files, secrets, configs and tmpfs."""

import os
import posixpath
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any, Final, NamedTuple

import msgspec

from labrys.control.environments.docker.containers.compose import Model
from labrys.control.errors import UsageError
from labrys.control.spec.compose import contents, trees

DISK_FILES_MAX: Final = 2000
DISK_MIB_MAX: Final = 256
"""A mounted folder that a service may change is copied for each run, if it is within these."""
_USUAL_SHM_BYTES: Final = 64 << 20


class Mount(msgspec.Struct, frozen=True, kw_only=True):
    """Anything that is mounted."""

    target: str
    is_read_only: bool = False


class Volume(Mount, frozen=True, kw_only=True):
    """A folder of the run, which faults can hit."""

    key: str
    """Containers share the volumes with the same key."""
    tree: str | None = None
    """The snapshot with which it begins."""
    copies_image: bool = True
    """Otherwise: whether it begins with what the image has at the target."""


class Overlay(Mount, frozen=True, kw_only=True):
    """A snapshot. What the container writes there is its own, and is never lost."""

    tree: str
    source: str


class OneFile(Mount, frozen=True, kw_only=True):
    """A file of the user, a secret or a config."""

    file: contents.File
    owner: trees.Owner = trees.ANYONE


class Tmpfs(Mount, frozen=True, kw_only=True):
    """A folder that is empty at each start."""

    options: Mapping[str, str] = {}


class Folders(NamedTuple):
    """What all services together do with the folders of this machine."""

    changed: Collection[str] = ()
    """Those that may become volumes."""
    hidden: Mapping[str, frozenset[str]] = {}
    """By folder: the paths within it that other mounts hide."""


class _Given(NamedTuple):
    """An entry of `volumes`."""

    kind: str
    source: str
    target: str
    is_read_only: bool
    more: Mapping[str, Any]


def unescaped(value: object) -> str:
    """Return a text of the model, in which compose has doubled each dollar sign."""
    return str(value).replace("$$", "$")


def bound_paths(service: Model, *, only_writable: bool = False) -> Iterator[str]:
    """Yield the files and folders of this machine that a service mounts."""
    for each in map(_given, service.get("volumes") or ()):
        if each.kind == "bind" and not (only_writable and each.is_read_only):
            yield each.source


def hidden_folders(services: Iterable[Model]) -> dict[str, frozenset[str]]:
    """Return, for each mounted folder, the paths within it that no container can see."""
    hidden: dict[str, frozenset[str]] = {}
    for service in services:
        mounts, tmpfs = [*map(_given, service.get("volumes") or ())], service.get("tmpfs") or ()
        in_memory = map(_tmpfs, [tmpfs] if isinstance(tmpfs, str) else tmpfs)
        targets = {PurePosixPath(each.target) for each in mounts}
        targets |= {PurePosixPath(each.target) for each in in_memory}
        for bind in (each for each in mounts if each.kind == "bind"):
            inner = (each for each in targets if PurePosixPath(bind.target) in each.parents)
            own = frozenset(str(each.relative_to(bind.target)) for each in inner)
            hidden[bind.source] = hidden.get(bind.source, own) & own
    return hidden


def mounts_of(
    entry: str, service: Model, model: Model, of_image: Collection[str], folders: Folders
) -> tuple[Mount, ...]:
    """Return the mounts of a container, the outer ones first. Raises UsageError.

    `of_image` are the volumes that its image declares.
    """
    shm = {"size": str(service.get("shm_size") or _USUAL_SHM_BYTES)}
    found: list[Mount] = [Tmpfs(target="/dev/shm", options=shm)]
    anonymous = [_given(target) for target in of_image]
    found += (_mount(entry, each, folders) for each in anonymous)
    found += (_mount(entry, _given(each), folders) for each in service.get("volumes") or ())
    tmpfs = service.get("tmpfs") or ()
    found += map(_tmpfs, [tmpfs] if isinstance(tmpfs, str) else tmpfs)
    for kind, folder in (("secrets", "/run/secrets"), ("configs", "/")):
        found += (_secret(use, model[kind], folder) for use in service.get(kind) or ())
    by_target = {posixpath.normpath(each.target): each for each in found}
    return tuple(msgspec.structs.replace(by_target[at], target=at) for at in sorted(by_target))


def _given(mount: Any) -> _Given:
    if isinstance(mount, Mapping):
        kind, source = mount["type"], unescaped(mount.get("source") or "")
        is_read_only = bool(mount.get("read_only"))
        return _Given(kind, source, unescaped(mount["target"]), is_read_only, mount.get(kind) or {})
    words = unescaped(mount).split(":")  # as Compose 1 prints it
    source, target, modes = (*words, "")[:3] if len(words) > 1 else ("", words[0], "")
    kind = "bind" if source.startswith(("/", ".", "~")) else "volume"
    source = os.path.abspath(os.path.expanduser(source)) if kind == "bind" else source
    return _Given(kind, source, target, "ro" in modes.split(","), {"nocopy": "nocopy" in modes})


def _mount(entry: str, given: _Given, folders: Folders) -> Mount:
    kind, source, target, is_read_only, more = given
    if kind == "tmpfs":
        options = {"size": str(more["size"])} if more.get("size") else {}
        return Tmpfs(
            target=target,
            options=options | ({"mode": f"{_mode(more['mode']):o}"} if more.get("mode") else {}),
        )
    if kind == "volume":
        key, copies = source or f"{entry}:{target}", not more.get("nocopy")
        return Volume(target=target, is_read_only=is_read_only, key=key, copies_image=copies)
    found = _at_path(source, folders.hidden.get(source, frozenset()))
    if isinstance(found, contents.File):
        return OneFile(target=target, is_read_only=is_read_only, file=found)
    is_small = found.files <= DISK_FILES_MAX and found.size_bytes <= DISK_MIB_MAX << 20
    if source in folders.changed and is_small:
        return Volume(target=target, is_read_only=is_read_only, key=source, tree=found.tree)
    return Overlay(target=target, is_read_only=is_read_only, tree=found.tree, source=source)


def _at_path(path: str, hidden: frozenset[str]) -> contents.File | contents.Folder:
    try:
        return contents.at_path(path, hidden)
    except UsageError as error:
        raise UsageError(f"mounts {path}, {error}") from error


def _tmpfs(text: str) -> Tmpfs:
    target, _, words = unescaped(text).partition(":")
    pairs = (word.split("=", 1) for word in words.split(",") if "=" in word)
    return Tmpfs(target=target, is_read_only="ro" in words.split(","), options=dict(pairs))


def _secret(use: Any, defined: Model, folder: str) -> Mount:
    """Return the mount of a secret or a config."""
    use = use if isinstance(use, Mapping) else {"source": use}
    name, source = use["source"], defined[use["source"]]
    target = posixpath.join(folder, use.get("target") or name)
    if "file" in source:  # compose mounts it, and so ignores `uid`, `gid` and `mode`
        path = unescaped(source["file"])
        if not contents.remembered(("exists", path), lambda: os.path.exists(path)):
            raise UsageError(f"needs the file {path} for {name}, which does not exist")
        return _mount(name, _Given("bind", path, target, True, {}), Folders())
    if variable := source.get("environment"):
        text = contents.variable(variable)
        if text is None:
            raise UsageError(f"needs the variable {variable} for {name}, which is not set")
    else:
        text = unescaped(source.get("content", ""))
    file = contents.File(os.fsencode(text), _mode(use.get("mode", 0o444)))
    return OneFile(target=target, file=file, owner=(int(use.get("uid", 0)), int(use.get("gid", 0))))


def _mode(given: int | str) -> int:
    return int(given, 8) if isinstance(given, str) else given
