"""The images and the mounted files of simulated containers, as they were when a command began.

Each is looked up once, so all seeds of a hunt see the same, whatever the user edits meanwhile.
Forked processes inherit what is known, and the workers of a cluster are sent it, so they need
neither Docker nor the user's folders.
"""

import hashlib
import json
import os
import shutil
import stat
import subprocess
import sys
import tarfile
from collections.abc import Callable, Hashable, Iterator, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, Final, TypeVar

import msgspec

from labrys.control.base.temporary import temporary_folder
from labrys.control.environments.docker.containers import compose
from labrys.control.errors import MachineError, UsageError
from labrys.control.spec.compose import trees

FOLDER_GIB_MAX: Final = 1
FOLDER_FILES_MAX: Final = 100_000
FILE_MIB_MAX: Final = 64
_BUILT: Final = "labrys-built:"
_YEAR_2000_S: Final = 946_684_800
_OF_MACHINE: Final = ("/dev", "/proc", "/sys", "/run", "/var/run")
_LEFT_OUT: Final = frozenset(
    {".git", "__pycache__", ".pytest_cache", ".mypy_cache", ".ruff_cache", ".hypothesis"}
)
"""Folders that change whenever the user works, which would change every run."""
_T = TypeVar("_T")

known: dict[Hashable, Any] = {}
"""All that has been looked up."""
_has_command_begun = False


class Image(msgspec.Struct, frozen=True):
    """An exported image."""

    name: str
    tree: str
    digest: str
    """What a run records, as for real containers: what `docker pull` takes, or else its id."""
    built_s: int
    """None of its files is younger."""
    config: Mapping[str, Any]


class Folder(msgspec.Struct, frozen=True):
    """The snapshot of a folder of this machine."""

    tree: str
    files: int
    size_bytes: int


class File(msgspec.Struct, frozen=True):
    """A file of this machine."""

    content: bytes
    mode: int


def remembered(key: Hashable, find: Callable[[], _T]) -> _T:
    """Return `find()`, which is called once in a command."""
    if key not in known:
        known[key] = find()
    found: _T = known[key]
    return found


def begin_command() -> None:
    """Forget what an earlier command of this process has looked up, since it may have changed."""
    global _has_command_begun
    if _has_command_begun:
        known.clear()
        trees.release()
    _has_command_begun = True


def model_key(*fields: object) -> Hashable:
    """Return the key for the model that these fields of a spec name."""
    return "model", repr(fields)


def variable(name: str) -> str | None:
    """Return a variable of labrys' own environment."""
    return remembered(("variable", name), lambda: os.environ.get(name))


def trees_in(contents: Mapping[Hashable, Any]) -> list[str]:
    """Return the names of the trees that are needed with these contents."""
    return sorted({each.tree for each in contents.values() if isinstance(each, Image | Folder)})


# ---- images --------------------------------------------------------------------------------------


def image(name: str, *, may_pull: bool = True) -> Image:
    """Return an image, exported to the cache. Raises UsageError and MachineError."""
    return remembered(("image", name), lambda: _exported(name, may_pull))


def built(service: str, build: Any, folder: Path, secrets: Mapping[str, Any] = {}) -> str:
    """Build the image of a service under a name of labrys' own, and return that name.

    The name stays, so that Docker keeps the layers for the next build. `secrets` are those that the
    compose file defines. Raises UsageError.
    """
    if isinstance(build, Mapping):
        build = {key: value for key, value in build.items() if key != "tags"}
    recipe = json.dumps([str(folder), build], sort_keys=True)
    name = f"{_BUILT}{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"

    def call_compose() -> None:
        _say(f"building {service}")
        with temporary_folder("compose") as place:
            model: dict[str, Any] = {"services": {service: {"image": name, "build": build}}}
            uses = build.get("secrets") or () if isinstance(build, Mapping) else ()
            if used := {use["source"] if isinstance(use, Mapping) else use for use in uses}:
                model["secrets"] = {key: secrets[key] for key in used & secrets.keys()}
            (file := place / "compose.json").write_text(json.dumps(model))
            compose.call(
                "--project-directory", str(folder), "-p", "labrys", "-f", str(file), "build"
            )

    remembered(("built", name), call_compose)
    return name


def _exported(name: str, may_pull: bool) -> Image:
    found = _docker("image", "inspect", name)
    if may_pull and found.returncode:
        from labrys.control.environments.docker.containers.from_image import pull

        pull(name, _say)
    (facts,) = json.loads(_answer("image", "inspect", name) if found.returncode else found.stdout)
    if (platform := f"{facts['Os']}/{facts['Architecture']}") != "linux/amd64":
        raise UsageError(
            f"image {name}: was built for {platform}; the simulation needs linux/amd64"
        )
    if facts["Size"] > trees.CACHE_GIB_MAX << 30:
        raise UsageError(
            f"image {name}: is larger than the limit of {trees.CACHE_GIB_MAX} GiB; use --env docker"
        )
    created = datetime.fromisoformat(facts.get("Created") or "1970-01-01T00:00:00Z")
    built_s = max(int(created.timestamp()), _YEAR_2000_S)
    # Some engines give each build a new id, even if nothing has changed.
    content = json.dumps([facts["RootFS"], facts.get("Config"), built_s], sort_keys=True)
    checksum = hashlib.sha256(content.encode()).hexdigest()
    tree = f"image-{checksum[:24]}"
    trees.store(tree, lambda: _entries_of(name, facts["Id"], built_s))
    digest = min(facts.get("RepoDigests") or [facts["Id"]]).rpartition("@")[2]
    if name.startswith(_BUILT) and facts.get("RepoDigests"):
        digest = f"sha256:{checksum}"
    return Image(name, tree, digest, built_s, facts.get("Config") or {})


def _entries_of(name: str, image_id: str, built_s: int) -> Iterator[trees.Entry]:
    """Yield the files of an image, by way of a container that never starts."""
    from labrys.control.environments.docker import engine

    _say(f"exporting {'the new image' if name.startswith(_BUILT) else name}, only once")
    labels = [f"--label={key}={value}" for key, value in engine.labels(trees.cache()).items()]
    create = ("create", "--pull=never", "--network=none", *labels, image_id, "unused")
    container = _answer(*create).strip()
    try:
        with subprocess.Popen(["docker", "export", container], stdout=subprocess.PIPE) as export:
            with tarfile.open(fileobj=export.stdout, mode="r|", bufsize=1 << 16) as archive:
                for info, content in trees.entries_in(archive):
                    info.mtime = min(int(info.mtime), built_s)
                    yield info, content
            export.communicate()  # the rest is padding
        if export.returncode:
            raise MachineError(
                f"image {name}: docker export failed with exit code {export.returncode}"
            )
    except tarfile.TarError as error:
        raise MachineError(f"image {name}: docker export has failed: {error}") from error
    finally:
        _docker("rm", "--volumes", container)


def _answer(*words: str) -> str:
    done = _docker(*words)
    if done.returncode:
        raise MachineError(f"docker {' '.join(words[:3])}: {done.stderr.strip()}")
    return done.stdout


def _docker(*words: str) -> "subprocess.CompletedProcess[str]":
    if shutil.which("docker") is None:
        raise MachineError(
            "the simulation needs the docker command to read images, but it is not installed"
        )
    command = ["docker", *words]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)


def _say(line: str) -> None:
    print(f"compose: {line}", file=sys.stderr, flush=True)


# ---- files of this machine -----------------------------------------------------------------------


def at_path(path: str, hidden: frozenset[str] = frozenset()) -> File | Folder:
    """Return what a bind mount gets; as in Docker, an empty folder if nothing is there.

    The folders at the relative paths `hidden` stay empty. Raises UsageError, with words that
    continue "mounts PATH, ".
    """
    return remembered(
        ("path", path, *sorted(hidden)), lambda: _read(Path(os.path.realpath(path)), hidden)
    )


def _read(path: Path, hidden: frozenset[str]) -> File | Folder:
    try:
        facts = path.stat() if path.exists() else None
        if facts is not None and stat.S_ISREG(facts.st_mode):
            if facts.st_size > FILE_MIB_MAX << 20:
                raise UsageError(f"which is larger than {FILE_MIB_MAX} MiB; mount its folder")
            return File(path.read_bytes(), _portable(facts.st_mode))
        is_special = facts is not None and not stat.S_ISDIR(facts.st_mode)
        if is_special or str(path) in ("/", *_OF_MACHINE) or path.parts[1] in ("proc", "sys"):
            raise UsageError("which is a socket, a device or a system folder of the host")
        return _snapshot(path, [] if facts is None else _listed(path, hidden))
    except OSError as error:
        raise UsageError(f"but {error.filename} cannot be read: {error.strerror}") from error


def _listed(top: Path, hidden: frozenset[str]) -> list[Path]:
    """Return a folder and all below it, in a fixed order."""
    found, waiting, size_bytes = [], [top], 0
    while waiting:
        found.append(path := waiting.pop())
        facts = path.lstat()
        size_bytes += facts.st_size
        if size_bytes > FOLDER_GIB_MAX << 30 or len(found) > FOLDER_FILES_MAX:
            raise UsageError(
                f"which has more than {FOLDER_GIB_MAX} GiB or {FOLDER_FILES_MAX} files"
            )
        if stat.S_ISDIR(facts.st_mode) and str(path.relative_to(top)) not in hidden:
            inner = (each for each in path.iterdir() if each.name not in _LEFT_OUT)
            waiting += sorted(each for each in inner if not _has_runs(each, top))
    return found


def _has_runs(folder: Path, top: Path) -> bool:
    """Whether it is where labrys stores its runs, which is near the top if it is there at all."""
    if len(folder.parts) > len(top.parts) + 2 or not folder.is_dir():
        return False
    is_still_empty = folder.name == "runs" and not any(folder.glob("*/*"))
    return is_still_empty or any(folder.glob("*/*Z-*/history.jsonl*"))


def _snapshot(top: Path, paths: list[Path]) -> Folder:
    def entries() -> Iterator[trees.Entry]:
        # Owners and times differ between two checkouts of the same project.
        empty = tarfile.TarInfo(".")
        empty.type, empty.mode = tarfile.DIRTYPE, 0o755
        for info, content in trees.described(top, paths) if paths else [(empty, None)]:
            info.uid, info.gid = trees.ANYONE
            info.mode, info.mtime = _portable(info.mode), _YEAR_2000_S
            yield info, content

    checksum, size_bytes = hashlib.sha256(), 0
    for info, content in entries():
        checksum.update(repr((info.name, info.type, info.mode, info.size, info.linkname)).encode())
        size_bytes += info.size
        while content is not None and (piece := content.read(1 << 20)):
            checksum.update(piece)
    tree = f"folder-{checksum.hexdigest()[:24]}"
    trees.store(tree, entries)
    return Folder(tree, len(paths), size_bytes)


def _portable(mode: int) -> int:
    """Return a mode without the bit in which the usual values of umask differ."""
    return mode & 0o777 & ~stat.S_IWGRP
