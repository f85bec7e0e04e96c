"""Runs a `Follower` for a program in a container of the user."""

import os
import shutil
import tarfile
import threading
import time
from collections.abc import Collection, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Final, cast

from labrys.control.base.temporary import on_disk, temporary_folder
from labrys.control.environments import process
from labrys.control.environments.backends import Backend
from labrys.control.environments.supervisor import supervisor_of
from labrys.control.errors import ClusterError
from labrys.control.nemesis.disks.layer import NEED
from labrys.control.run.logs.log_follower import Follower
from labrys.control.run.logs.log_followings import MARKS, WITHIN_S, OnNode
from labrys.control.run.logs.log_names import DEPTH_MAX, is_match, stem_of
from labrys.control.systems.base import KeepsData
from labrys.control.systems.process_system import ProcessSystem

if TYPE_CHECKING:
    from labrys.control.environments.docker.containers.supervisor import ContainerSupervisor

_MIRROR_EVERY_S: Final = 0.25
_MIRROR_REST: Final = 3
"""The mirror rests this many times as long as it took to copy the files."""


class Mirrored:
    """Copies the files of a container again and again, because its image may have no shell."""

    def __init__(
        self, backend: Backend, system: ProcessSystem, part: ProcessSystem, node: str, into: Path
    ) -> None:
        from labrys.control.environments.docker.containers.inside import is_bind_mounted

        self._env, self._node = system.env, node
        self._supervisor = _of_container(part)
        self._left = ExitStack()
        self._root = self._left.enter_context(temporary_folder("log-files", on_disk()))
        self._patterns = [*map(PurePosixPath, part.log_files)]
        mirrored = [f"{self._root}{pattern}" for pattern in self._patterns]
        self._follower = Follower(
            lambda: mirrored, str(into), self._life, MARKS, keeps_open=False, busy_looks=1
        )
        self._lock = threading.Lock()
        self._ended = threading.Event()
        self._error: OSError | None = None
        # The other folders belong to containers of this run, which may have started already.
        older = [
            pattern
            for pattern in self._patterns
            if backend.is_attached
            or (backend.uses_given_containers and is_bind_mounted(self._env, node, pattern.parent))
        ]
        if older:
            self._mirror()
            self._follower.skip(f"{self._root}{pattern}" for pattern in older)
        self._supervisor.log_readers.setdefault(node, []).append(self)
        self._thread = threading.Thread(target=self._run, name="log-files", daemon=True)
        self._thread.start()

    def end(self) -> Collection[str]:
        self._ended.set()
        self._thread.join()
        self._supervisor.log_readers[self._node].remove(self)
        with self._left:
            if self._error is not None:
                raise self._error
            try:
                self._look(is_last=True)
            except ClusterError:  # The container still runs, and may just have rotated a file.
                self._look(is_last=True)
        return self._follower.matched

    def _life(self) -> tuple[int, bool]:
        """Never say that the process has ended: news of the next one may still be on its way."""
        return self._supervisor.life(self._node).number, False

    def _run(self) -> None:
        rest_s = _MIRROR_EVERY_S
        while not self._ended.wait(rest_s):
            began_s = time.monotonic()
            self._try_to_look()
            rest_s = max(_MIRROR_EVERY_S, _MIRROR_REST * (time.monotonic() - began_s))

    def catch_up(self, *, is_starting: bool) -> None:
        if is_starting:
            self._try_to_look()
            self._try_to_look()  # This shows that the files were at rest, should they be replaced.

    def _try_to_look(self) -> None:
        try:
            with suppress(ClusterError):  # The container is changing, and the next look catches up.
                self._look()
        except OSError as error:
            self._error = error

    def _look(self, *, is_last: bool = False) -> None:
        with self._lock:
            try:
                self._mirror()
            except tarfile.TarError as error:
                raise ClusterError(
                    f"{self._node}: its log files changed while they were copied"
                ) from error
            self._follower.look(is_thorough=True, is_last=is_last)

    def _mirror(self) -> None:
        copied: set[Path] = set()
        for folder in {pattern.parent for pattern in self._patterns}:
            names = [pattern.name for pattern in self._patterns if pattern.parent == folder]
            copied |= self._copy_folder(folder, names, Path(f"{self._root}{folder}"))
        for file in [*self._root.rglob("*")]:
            if file.is_file() and file not in copied:
                file.unlink()

    def _copy_folder(self, folder: PurePosixPath, patterns: Sequence[str], into: Path) -> set[Path]:
        """Copy the files that match, and those that they may have been rotated to."""
        from labrys.control.environments.docker.containers.inside import NoFolderError, archive_of

        stems = {*map(stem_of, self._follower.matched)}
        wanted = [*patterns, *(stem + rest for stem in stems for rest in (".*", "[-_][0-9]*"))]
        copied, until_s = set(), time.monotonic() + WITHIN_S
        with (
            suppress(NoFolderError),
            archive_of(self._env, self._node, str(folder), WITHIN_S) as archive,
        ):
            for member in archive:
                name = PurePosixPath(member.name)
                is_near = len(name.parts) <= DEPTH_MAX + 1 and {"/", ".."}.isdisjoint(name.parts)
                if member.isfile() and is_near and any(is_match(name.name, one) for one in wanted):
                    (into / name).parent.mkdir(parents=True, exist_ok=True)
                    began_s, content = time.monotonic(), archive.extractfile(member)
                    assert content is not None, f"{name} is a file"
                    with (into / name).open("wb") as copy:
                        shutil.copyfileobj(content, copy)
                    os.utime(into / name, (member.mtime, member.mtime))
                    copied.add(into / name)
                    until_s += time.monotonic() - began_s
                elif time.monotonic() > until_s:
                    raise ClusterError(
                        f"{self._node}: reading {folder} took over {WITHIN_S:g} s; put the files "
                        "of log_files into a folder of their own"
                    )
        return copied


class BesideContainer(OnNode):
    """The same for files on a faulty disk, which the node can read but the engine cannot."""

    def __init__(self, part: ProcessSystem, node: str, patterns: Sequence[str]) -> None:
        super().__init__(part, node, patterns)
        self._name = part.process_name
        self._supervisor = _of_container(part)
        self._supervisor.log_readers.setdefault(node, []).append(self)

    def catch_up(self, *, is_starting: bool) -> None:
        life = self._supervisor.life(self._node).number
        process.let_follower_catch_up(
            self._env, self._node, self._name, life, is_starting=is_starting
        )

    def end(self) -> Collection[str]:
        self._supervisor.log_readers[self._node].remove(self)
        return super().end()


def on_faulty_disk(part: ProcessSystem, node: str) -> list[str]:
    """Return the patterns of a container that lie on its faulty disk, if it has one."""
    if NEED not in getattr(part.env, "_needs", ()) or not isinstance(part, KeepsData):
        return []
    data = part.data_dir(node)
    return [each for each in part.log_files if PurePosixPath(each).is_relative_to(data)]


def _of_container(part: ProcessSystem) -> "ContainerSupervisor":
    return cast("ContainerSupervisor", supervisor_of(part.env, part.process_name))
