"""The files of one simulated container: its volumes, and all else that is mounted into it.

All of them are in the folder of the run, in memory. The user's own folders are never mounted.
"""

import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import Final, NamedTuple

from labrys.control.sim.programs.zygote import PLACE
from labrys.control.spec.compose import trees
from labrys.control.spec.compose.contents import File
from labrys.control.spec.compose.mounts import Mount, OneFile, Overlay, Tmpfs, Volume
from labrys.control.spec.compose.service import Service

KERNEL_FILES: Final = "/dev/.labrys"
LOGS: Final = "/var/log/labrys"
"""Where a container has the kernel's own files, and those that are collected with its log."""
_ENTER: Final = str(Path(__file__).with_name("enter.py"))


class OverlayFolders(NamedTuple):
    """An overlay that a container has mounted."""

    folder: Path
    """It has the folder `upper`, with all that the container has written."""
    lower: Path
    target: str


class Layer:
    """What outlasts the kills of a container."""

    def __init__(
        self, service: Service, folder: Path, volumes: Mapping[str, Path], logs: Path | None
    ) -> None:
        """`folder` is a new one in the folder of the run, and `volumes` has the place of each by
        its key. Raises OSError."""
        self._service = service
        self._folder = folder
        self._overlays = folder / "overlays"
        self.is_held = False
        """Whether a snapshot has the overlays mounted, so that a new start needs a copy of them."""
        self._volumes = volumes
        self._logs = logs
        self._image = trees.root_of(service.image.tree)
        (folder / "kernel").mkdir(parents=True)
        (folder.parent / "locks").mkdir(exist_ok=True)
        if logs is not None:
            trees.set_owner(logs, trees.ANYONE)
        for number, mount in enumerate(service.mounts):
            if isinstance(mount, OneFile):
                self._write(f"file-{number}", mount.file, mount.owner)
        self._fill_volumes()

    def targets_below(self, folder: Path) -> list[str]:
        """Return where the container has the volumes that lie in a folder."""
        mounts = (each for each in self._service.mounts if isinstance(each, Volume))
        targets = [each.target for each in mounts if self._volumes[each.key].parent == folder]
        return [*dict.fromkeys([*targets, *(trees.within(self._image, at) for at in targets)])]

    @cached_property
    def first_contents(self) -> dict[Path, Path]:
        """The folder that each volume began as a copy of, by the place of the volume."""
        volumes = (each for each in self._service.mounts if isinstance(each, Volume))
        sources = {self._volumes[each.key].resolve(): self._first_content(each) for each in volumes}
        return {place: source for place, source in sources.items() if source is not None}

    def written_folder(self, folder: PurePosixPath) -> Path:
        """Return where the files lie that the container has written in one of its folders."""
        folder = PurePosixPath(trees.within(self._image, str(folder)))
        places = {PurePosixPath("/"): self._overlays / "image/upper"}
        for mount in self._service.mounts:
            if isinstance(mount, Volume):
                target = PurePosixPath(trees.within(self._image, mount.target))
                places[target] = self._volumes[mount.key]
        nearest = next(each for each in (folder, *folder.parents) if each in places)
        return places[nearest] / folder.relative_to(nearest)

    def overlays(self) -> list[OverlayFolders]:
        """Return the overlays that it has mounted, first that of its image."""
        found = [OverlayFolders(self._overlays / "image", self._image, "")]
        for number, mount in enumerate(self._service.mounts):
            if isinstance(mount, Overlay):
                folder, target = self._overlays / str(number), self._target_of(mount)
                found.append(OverlayFolders(folder, trees.root_of(mount.tree), target))
        return [each for each in found if each.folder.exists()]

    def folders_in_memory(self) -> list[str]:
        """Return where it has a tmpfs of its own."""
        return [self._target_of(each) for each in self._service.mounts if isinstance(each, Tmpfs)]

    def _target_of(self, mount: Mount) -> str:
        return trees.within(self._image, mount.target)

    def _copy_overlays(self) -> None:
        """Continue with a copy of what the container has written. Raises OSError."""
        for overlay in self.overlays():
            (copy := self._folder / "copied" / overlay.folder.name).mkdir(parents=True)
            command = ["cp", "--archive", "--", str(overlay.folder / "upper"), str(copy)]
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            if done.returncode:
                raise OSError(done.stderr.strip())
        self._overlays, self.is_held = self._folder / "copied", False

    def command(self, etc: Mapping[str, str]) -> list[str]:
        """Return what runs the kernel in the container; `etc` has Docker's files for /etc."""
        self._fill_volumes()  # a fault may have removed one
        if self.is_held:
            self._copy_overlays()
        mounts: list[str] = []
        for name, text in etc.items():
            mounts += ["bind", self._write(name, File(text.encode(), 0o644)), f"/etc/{name}"]
        for number, mount in enumerate(self._service.mounts):
            kind, source = self._source(number, mount)
            mounts += [kind + ":ro" * mount.is_read_only, source, mount.target]
        if self._logs is not None:
            mounts += ["bind", self._inside(self._logs), LOGS]
        mode = "ro" if self._service.is_read_only else "rw"
        places = str(self._image), self._inside(self._folder), self._inside(self._overlays)
        return [sys.executable, "-I", "-S", _ENTER, *places, self._service.workdir, mode, *mounts]

    def _source(self, number: int, mount: Mount) -> tuple[str, str]:
        match mount:
            case Volume():
                return "bind", self._inside(self._volumes[mount.key])
            case Overlay():
                return f"overlay:{number}", str(trees.root_of(mount.tree).resolve())
            case Tmpfs():
                return "tmpfs", ",".join(map("=".join, mount.options.items()))
        return "bind", self._inside(self._folder / f"file-{number}")

    def _inside(self, path: Path) -> str:
        return f"{PLACE}/{path.relative_to(self._folder.parent)}"

    def _write(self, name: str, file: File, owner: trees.Owner = trees.ROOT) -> str:
        (path := self._folder / name).unlink(missing_ok=True)
        path.write_bytes(file.content)
        trees.set_owner(path, owner)
        path.chmod(file.mode)
        return self._inside(path)

    def _fill_volumes(self) -> None:
        """Create its volumes. As in Docker, one that is empty gets what the image has there."""
        for mount in self._service.mounts:
            if isinstance(mount, Volume):
                place = self._volumes[mount.key]
                is_new = not place.exists()
                if is_new:
                    place.mkdir(parents=True)
                    place.chmod(0o755)
                source = self._first_content(mount)
                is_unused = is_new or not (self._has_started or mount.tree or any(place.iterdir()))
                if source is not None and is_unused:
                    _copy(source, place)

    @property
    def _has_started(self) -> bool:
        return (self._folder / "root").exists()

    def _first_content(self, volume: Volume) -> Path | None:
        if volume.tree is not None:
            return trees.root_of(volume.tree)
        in_image = Path(f"{self._image}{trees.within(self._image, volume.target)}")
        return in_image if volume.copies_image and in_image.is_dir() else None


def places_of(keys: list[str], folder: Path) -> Iterator[tuple[str, Path]]:
    """Yield a place in a folder for each volume, named so that a user recognises it."""
    taken: list[str] = []
    for key in dict.fromkeys(keys):
        name = re.sub(r"[^\w.-]", "-", Path(key).name).lstrip(".") or "volume"
        taken.append(name + (f".{len(taken)}" if name in taken else ""))
        yield key, folder / taken[-1]


def _copy(source: Path, target: Path) -> None:
    """Copy what is in a folder, in an order that does not depend on the cache's file system."""
    for path in sorted(source.iterdir()):
        if path.is_dir() and not path.is_symlink():
            (target / path.name).mkdir()
            _copy(path, target / path.name)
        else:
            shutil.copy2(path, target / path.name, follow_symlinks=False)
    shutil.copystat(source, target)
