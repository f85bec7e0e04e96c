"""Copies the data directories at the end of a run, for the case that it turns out invalid.

The verdict comes when the nodes are gone. So every run reads the files into memory, within a limit
of size and time, and only an invalid one writes them. Runs are uploaded and passed on, so it writes
neither secrets nor the user's files that the run has not changed.
"""

import io
import os
import shutil
import stat
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path, PurePosixPath
from tarfile import TarFile, TarInfo
from typing import Any, Final

import msgspec

from labrys.control.base.secrets import masking
from labrys.control.base.secrets.files import has_secret_name, is_private_key
from labrys.control.base.secrets.found import Found
from labrys.control.environments.backends import Backend
from labrys.control.environments.base import on_nodes
from labrys.control.environments.supervisor import Origin, supervisor_of
from labrys.control.errors import ClusterError, LabrysError
from labrys.control.run.diagnostics import node_files
from labrys.control.run.diagnostics.node_files import (
    TOO_LATE,
    UNCHANGED,
    Copy,
    File,
    copy_of,
    files_in,
    is_older,
    smallest_first,
)
from labrys.control.run.diagnostics.on_node import run_module
from labrys.control.run.diagnostics.tested import files_read_by
from labrys.control.run.diagnostics.users_files import IGNORED, users_files
from labrys.control.store.files import originals
from labrys.control.store.files.kept_data import DATA, NOTE, KeptData, KeptNode, LeftOut
from labrys.control.systems.base import KeepsData
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of
from labrys.control.systems.user_code.own_file import in_words

_READ_S: Final = 5.0
"""No more files of a node are begun after this time."""
_WITHIN_S: Final = 20.0
"""How long the answer of a node may take."""
_LISTED_MAX: Final = 100
_SECRET: Final = "a secret"
_WITHHELD: Final = (_SECRET, UNCHANGED, IGNORED)
_PASSED_MAX: Final = 8
"""How many times the limit may be read past in a stream of files."""


class DataCopies:
    """The files of all nodes, in memory."""

    def __init__(
        self,
        backend: Backend,
        system: ProcessSystem,
        *,
        is_left_running: bool = False,
        began_at: float = 0.0,
    ) -> None:
        """Read them, after the processes have ended and before the disks go. Raises nothing.

        `began_at` is the Unix time at which the run began.
        """
        self._began_at = began_at
        self._backend = backend
        self._system = system
        self._room_bytes = round(system.keeps_data_mib * 2**20)
        self._copies: dict[str, Copy | str] = {}
        """By node; a text says why there is none."""
        self._folders: dict[str, str] = {}
        if not self._room_bytes:
            return
        keeping = [part for part in parts_of(system) if isinstance(part, KeepsData)]
        nodes = [node for part in keeping for node in part.nodes]
        if not nodes:
            self._copies = dict.fromkeys(system.nodes, "the system has no data_dir")
        elif backend.is_attached or is_left_running:
            self._copies = dict.fromkeys(
                nodes, "the cluster is still running, so the files remain on its nodes"
            )
        elif backend.is_simulated:  # side by side, the simulation would go on
            self._copies = {node: self._copy(node) for node in nodes}
        else:
            self._copies = on_nodes(nodes, self._copy)

    def write(self, run_dir: Path) -> None:
        """Write them to the run directory. What fails is said in the note, if that can be."""
        if not self._copies:
            return
        folder = run_dir / DATA
        found = originals.found(run_dir)
        read = files_read_by(self._system)
        nodes = {
            node: _written(_publishable(copy, self._folders[node], read, found), folder / node)
            if isinstance(copy, Copy)
            else KeptNode(problem=copy)
            for node, copy in self._copies.items()
        }
        note = msgspec.json.encode(KeptData(self._system.keeps_data_mib, nodes))
        with suppress(OSError):  # a full disk must not change the verdict
            folder.mkdir(exist_ok=True)
            (folder / NOTE).write_bytes(msgspec.json.format(note, indent=1))

    def _copy(self, node: str) -> Copy | str:
        try:
            return self._read(node)
        except Exception as error:  # of a user's system, too: evidence never changes a verdict
            why = str(error) if isinstance(error, LabrysError) else in_words(error)
            return _printable(
                masking.masked(why).removeprefix(f"{node}: ").partition("\n")[0][:300]
            )

    def _read(self, node: str) -> Copy:
        system, env = self._system, self._system.env
        assert isinstance(system, KeepsData), "it has a data_dir"
        folder = self._folders[node] = str(system.data_dir(node))
        until_s = time.monotonic() + _READ_S
        if self._backend.is_simulated:
            from labrys.control.sim.base_environment import simulated

            machine, is_raftkv = simulated(env).machines[node], not self._backend.runs_programs
            if (files := _simulated(machine, folder, until_s, is_raftkv=is_raftkv)) is not None:
                return copy_of(smallest_first(files), self._room_bytes, until_s)
        is_container = supervisor_of(env, system.process_name).origin is not Origin.INSTALLED
        # A faulty disk is mounted on the node, and placed into the container from there.
        if is_container and not _has_own_disk(system, node, folder):
            from labrys.control.environments.docker.containers.inside import archive_of

            with archive_of(env, node, folder, _WITHIN_S) as archive:
                files = _streamed(archive, self._room_bytes * _PASSED_MAX, until_s, self._began_at)
                return copy_of(files, self._room_bytes, until_s)
        age_s = time.time() - self._began_at
        words = PurePosixPath(env.home(node), folder), self._room_bytes, _READ_S, age_s
        said = run_module(env, node, node_files, *words, what="reading them", timeout_s=_WITHIN_S)
        return node_files.unpacked(said)


def _simulated(
    machine: Any, folder: str, until_s: float, *, is_raftkv: bool
) -> Iterator[File] | None:
    """Return the files of a simulated machine; None if only a script on it finds them."""
    if is_raftkv:
        return (
            File(os.path.relpath(path, folder), inode.size, partial(bytes, inode.content))
            for path, inode in machine.disk.names_now.items()
        )
    real: Path | None = machine._data()
    if real is None:
        return None
    if (real := machine.followed(real)) is None:
        raise ClusterError(f"{folder}: a symbolic link points outside the node's files")
    if not real.exists():
        raise ClusterError(f"{folder}: No such file or directory")
    is_unchanged = getattr(machine, "is_unchanged", lambda file: False)  # only in a container
    return (
        file._replace(read=UNCHANGED) if is_unchanged(real / file.path) else file
        for file in files_in(real, until_s)
    )


def _has_own_disk(system: ProcessSystem, node: str, folder: str) -> bool:
    mounts = system.env.run(node, "cat /proc/mounts").out
    return f" {PurePosixPath(folder)} fuse " in mounts


def _streamed(
    archive: TarFile, passed_max: int, until_s: float, began_at: float = 0.0
) -> Iterator[File]:
    """Yield the files of a stream; it ends at a file that would take too long to read past."""

    def read(member: TarInfo) -> bytes:
        content = archive.extractfile(member)
        assert content is not None, f"{member.name} is a file"
        return content.read()

    for member in archive:
        path = str(PurePosixPath(member.name))
        if member.isfile():
            is_old = is_older(member.mtime, began_at)
            yield File(
                path, member.size, UNCHANGED if is_old else partial(read, member), member.mode
            )
        elif not member.isdir():
            yield File(path, 0, "a link" if member.issym() or member.islnk() else "no regular file")
        if member.offset_data + member.size > passed_max or time.monotonic() > until_s:
            yield File(f"any files after {path}", 0, TOO_LATE)
            return


def _publishable(copy: Copy, folder: str, read: Iterable[str], found: Found) -> Copy:
    """Leave out secrets and the user's own files. For the arguments, see `users_files`."""
    own = users_files(copy.files, folder, read)
    masker = masking.Masker(found=found)
    kept = Copy({}, [(masker.text(path), size, why) for path, size, why in copy.left_out])
    for path, content in copy.files.items():
        data, shown = content.data, masker.text(path)
        has_credential = shown != path or masking.is_revealing(path, io.BytesIO(data), found)
        if has_secret_name(path) or is_private_key(data) or has_credential:
            kept.left_out.append((shown, len(data), _SECRET))
        elif path in own:
            kept.left_out.append((path, len(data), own[path]))
        else:
            kept.files[path] = content
    return kept


def _written(copy: Copy, folder: Path) -> KeptNode:
    try:
        folder.mkdir(parents=True, exist_ok=True)
        for path, (data, mode) in copy.files.items():
            target = Path(os.path.normpath(folder / path))
            if not target.is_relative_to(folder):
                raise OSError(0, "a path points outside the data directory")
            target.parent.mkdir(parents=True, exist_ok=True)
            target.touch(mode=0o600)
            target.write_bytes(data)
            target.chmod(mode | stat.S_IRUSR)
    except OSError as error:
        shutil.rmtree(folder, ignore_errors=True)  # the report needs room, too
        return KeptNode(problem=f"they cannot be written: {error.strerror}")
    largest = sorted(copy.left_out, key=lambda each: (-each[1], each[0]))[:_LISTED_MAX]
    return KeptNode(
        files=len(copy.files),
        size=sum(len(data) for data, _ in copy.files.values()),
        left_out=tuple(LeftOut(_printable(path), size, why) for path, size, why in largest),
        left_out_files=len(copy.left_out),
        left_out_size=sum(size for _, size, _ in copy.left_out),
        withheld_size=sum(size for _, size, why in copy.left_out if why in _WITHHELD),
    )


def _printable(path: str) -> str:
    return os.fsencode(path).decode(errors="backslashreplace")
