"""Copies the folders, files and volumes that the containers of a run could otherwise change.

The copies of folders and files lie in one volume, each below its own absolute path. So mounts that
overlap on this machine overlap in the copy too, and single files can be mounted from it.

Containers do the copying, because only the engine may be able to read the originals. They stay
until the run is removed, so that `labrys heal` finds the copies of a run that has nothing else yet.
"""

import glob
import os
import re
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from secrets import token_hex
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from labrys.control.base.stored_file import is_stored_run
from labrys.control.environments import ownership
from labrys.control.environments.docker.containers.log_options import READABLE
from labrys.control.errors import MachineError, UsageError

if TYPE_CHECKING:
    import docker

_PREFIX: Final = "labrys-copies-"
_IN_VOLUME: Final = re.compile(rf".*/{_PREFIX}[0-9a-f]+/_data(?=/)")
_OF_KERNEL: Final = re.compile(r"/(proc|sys|dev(?!/shm(/|$)))(/|$)")
_STAMP: Final = "[0-9]*T[0-9]*Z-[0-9]*"
_COPY: Final = """\
keep='--numeric-owner --xattrs --xattrs-include=* --acls --warning=none'
set -f
tar -C /original -c --sparse $keep --anchored --exclude="$1" -T /dev/null "${@:3:$2}" |
    tar -C /copy -x $keep --skip-old-files
# The first tar exits with 1 if a file has changed while it was read.
[[ ${PIPESTATUS[*]} == [01]' 0' ]] && cd /copy && mkdir -p . "${@:3+$2}"
"""
"""The arguments: a pattern to omit, the number of paths to copy, these, and folders to create."""


class Bind(NamedTuple):
    """A bind mount."""

    source: str
    is_read_only: bool


class Copies:
    """Makes the copies for one run. They carry its labels, and are removed with it."""

    def __init__(
        self,
        client: "docker.DockerClient",
        image: str,
        run_dir: Path,
        labels: Mapping[str, str],
        say: Callable[[str], None],
    ) -> None:
        """`image` has bash, cp and GNU tar."""
        self._client, self._image, self._run_dir = client, image, run_dir
        self._labels, self._say = {**labels}, say
        self._volume = f"{_PREFIX}{token_hex(8)}"
        self._copied: set[Path] = set()
        self._volumes: dict[str, str] = {}
        self._lock = threading.Lock()

    def of_binds(self, binds: Collection[Bind]) -> dict[str, str]:
        """Return by source what to mount instead. Raises MachineError and UsageError.

        A read-only mount gets a copy only if Docker would create its source, or if it has to show
        what another mount changes. A later call adds to the copies, and overwrites nothing.
        """
        with self._lock:
            paths = {bind: _real(bind.source) for bind in binds if can_be_copied(bind.source)}
            missing = {path for path in {*paths.values()} if self._is_missing(path)}
            self._copied |= missing | {paths[bind] for bind in paths if not bind.is_read_only}
            self._copied |= {
                path
                for path in paths.values()
                if any(path in each.parents for each in self._copied)
                and not Path.home().is_relative_to(path)
                and len(path.parts) > 2  # not /var or /tmp
            }
            wanted = {
                bind.source: path
                for bind, path in paths.items()
                if any(map(path.is_relative_to, self._copied))
            }
            if not wanted:
                return {}
            top = self._copy({*wanted.values()} - missing, missing)
            return {source: f"{top}{path}" for source, path in wanted.items()}

    def of_volume(self, name: str, driver_opts: Mapping[str, str] | None = None) -> str:
        """Return a new volume with the content of one that exists, or of what these options mount.

        The copy of a volume that does not exist is empty. Raises MachineError.
        """
        from docker.types import DriverConfig, Mount

        with self._lock:
            if name not in self._volumes:
                copy, words = f"labrys-{token_hex(8)}", ["true"]
                mounts = [Mount("/copy", copy, labels=self._labels)]
                if driver_opts is not None or name in volume_names(self._client):
                    self._say(f"docker: copying {name}")
                    source, more = name, dict[str, Any]()
                    if driver_opts is not None:
                        driver = DriverConfig("local", {**driver_opts})
                        source = f"labrys-{token_hex(8)}"
                        more = {"labels": self._labels, "driver_config": driver}
                    mounts.append(Mount("/original", source, read_only=True, no_copy=True, **more))
                    words = ["cp", "-a", "/original/.", "/copy"]
                self._run(words, mounts, name)
                self._volumes[name] = copy
            return self._volumes[name]

    def _copy(self, paths: set[Path], missing: set[Path]) -> str:
        """Copy these paths, create the missing ones, and return the engine's path of the volume."""
        from docker.types import Mount

        outer = sorted(path for path in paths if paths.isdisjoint(path.parents))
        store = Path(self._client.info()["DockerRootDir"])
        if too_wide := [path for path in outer if store.is_relative_to(path)]:
            raise UsageError(
                f"{too_wide[0]}: a container can write to this folder, which labrys cannot copy "
                "because it contains the engine's own data; mount it with :ro, or mount less"
            )
        names = ", ".join(map(str, outer or sorted(missing)))
        if outer:
            self._say(f"docker: copying {names}")
        mounts = [Mount(f"/original{path}", str(path), "bind", read_only=True) for path in outer]
        mounts.append(Mount("/copy", self._volume, labels=self._labels))
        runs = _real(self._run_dir).parent.parent
        omitted = f".{glob.escape(str(runs))}/*/{_STAMP}" if is_stored_run(self._run_dir) else "/"
        places = [f".{path}" for path in (*outer, *missing)]
        self._run(["bash", "-c", _COPY, "copy", omitted, str(len(outer)), *places], mounts, names)
        return str(self._client.volumes.get(self._volume).attrs["Mountpoint"])

    def _is_missing(self, path: Path) -> bool:
        from docker.errors import APIError
        from docker.types import Mount

        try:
            path.stat()
        except OSError as error:
            if isinstance(error, FileNotFoundError) and not ownership.own_container():
                return True
            try:  # The engine may see more than labrys.
                self._created(["true"], [Mount("/original", str(path), "bind", read_only=True)])
            except APIError:
                return True
        return False

    def _run(self, words: Sequence[str], mounts: Sequence[Any], what: str) -> None:
        from docker.errors import APIError

        try:
            container = self._created(words, mounts)
            container.start()
        except APIError as error:
            raise MachineError(f"cannot copy {what}: {error.explanation}") from error
        if container.wait()["StatusCode"] != 0:
            said = container.logs(tail=2).decode(errors="replace").strip()
            raise MachineError(f"cannot copy {what}: {said}")

    def _created(self, words: Sequence[str], mounts: Sequence[Any]) -> Any:
        return self._client.containers.create(
            self._image,
            entrypoint=[*words],
            mounts=[*mounts],
            network_mode="none",
            security_opt=["label=disable"],
            log_config=READABLE,
            labels=self._labels,
        )


def can_be_copied(source: str) -> bool:
    """Whether a mount's source is a file or folder, and no socket, device or part of the kernel."""
    is_special = os.path.exists(source) and not (os.path.isfile(source) or os.path.isdir(source))
    return not is_special and not _OF_KERNEL.match(str(_real(source)))


def is_copy(source: str) -> bool:
    """Whether the source of a bind mount is a copy."""
    return _IN_VOLUME.match(source) is not None


def original_of(source: str) -> Path:
    """Return the path on this machine for the source of a bind mount, which may be a copy."""
    return Path(_IN_VOLUME.sub("", source))


def volume_names(client: "docker.DockerClient") -> set[str]:
    """Return the names of the engine's volumes."""
    return {str(volume.name) for volume in client.volumes.list()}


def _real(source: str | Path) -> Path:
    return Path(os.path.realpath(os.path.expanduser(source)))
