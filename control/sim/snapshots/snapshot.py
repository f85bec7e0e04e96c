"""A snapshot of all machines of a simulation, with their files and their processes.

The objects of the simulation stay in the process that has taken the snapshot. Each branch is a fork
of that process, so it gets its own copy of them, greenlets included. The native kernel keeps its
processes; see `kernel/snapshot.c`. A program on the Python guest is started again, and gets the
same frames once more.
"""

import os
import stat
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from labrys.control.sim.containers.container import ContainerMachine
from labrys.control.sim.kernel.programs.recording import RecordedProcess
from labrys.control.sim.native.process import NativeProcess
from labrys.control.sim.programs.environment import OwnEnvironment
from labrys.control.sim.snapshots.files import Content, SavedFolder, SavedOverlay, SnapshotError

_LINKS: Final = "locks/snapshot"
"""The kernel looks for this folder, to hide its links from programs."""
_DELETED: Final = " (deleted)"


class Snapshot:
    """One moment of a simulation. Its environment must not run on, except in branches."""

    def __init__(self, env: OwnEnvironment) -> None:
        """Take it. Raises SnapshotError and OSError, after which `env` can only be destroyed."""
        self._env = env
        machines = env.all_machines()
        processes = [machine.process for machine in machines if machine.process is not None]
        self._native = [each for each in processes if isinstance(each, NativeProcess)]
        self._recorded = [each for each in processes if isinstance(each, RecordedProcess)]
        self._containers = [m for m in machines if isinstance(m, ContainerMachine) and m.is_created]
        if not self._native:
            raise SnapshotError("nothing runs on the native kernel")
        for recorded in self._recorded:
            if not recorded.can_start_again():
                raise SnapshotError(f"{recorded.name} has changed files on the Python guest")
        for process in self._native:
            if not process.freeze():
                raise SnapshotError(f"the kernel cannot save {process.name}")
        overlays = [each for machine in self._containers for each in machine.layer.overlays()]
        root = env.zygote.root
        skipped = [*env.zygote.own_files, *(each.folder for each in overlays)]
        self._folders = [SavedFolder(root, root / _LINKS, skipped), *self._saved_mounts()]
        self._changes_of_view = env.view.changes()
        self._open_files = [_OpenFiles(process.keeper) for process in self._native]

    def restore_files(self) -> None:
        """Undo what the last branch has done to the files. Raises SnapshotError and OSError."""
        if self._env.view.changes() != self._changes_of_view:
            raise SnapshotError("a file outside the nodes has changed")
        for folder in self._folders:
            folder.restore()
        for files in self._open_files:
            files.restore()

    def begin_branch(self) -> None:
        """Start all processes again, in a forked process. Raises SnapshotError and OSError."""
        # The files and the zygote belong to the snapshot, so the branch must not remove them.
        self._of_snapshot, self._env.left = self._env.left, ExitStack()
        self._env.guests.records = False
        for machine in self._containers:
            machine.layer.is_held = True
        for process in self._native:
            if not process.revive():
                raise SnapshotError(f"the saved processes of {process.name} have ended")
        for recorded in self._recorded:
            if not recorded.start_again():
                raise SnapshotError(f"{recorded.name} has behaved differently this time")

    def _saved_mounts(self) -> list[SavedFolder]:
        """Save the files that containers have outside of their volumes."""
        saved: list[SavedFolder] = []
        for machine in self._containers:
            if not isinstance(machine.process, NativeProcess):
                continue  # Its next start works on a copy.
            root = f"/proc/{machine.process.keeper}/root"
            saved += [
                SavedOverlay(each.folder / "upper", each.lower, Path(root + each.target))
                for each in machine.layer.overlays()
            ]
            saved += [SavedFolder(Path(root + at)) for at in machine.layer.folders_in_memory()]
        return saved


class _OpenFiles:
    """The real files that the saved processes of one node have open."""

    def __init__(self, keeper: int) -> None:
        folder = f"/proc/{keeper}/fd"
        # The kernel's copies have the highest numbers, after its control channel and its store.
        numbers = sorted(map(int, os.listdir(folder)))
        store = next(n for n in numbers if os.readlink(f"{folder}/{n}").startswith("/memfd:snaps"))
        self._names = {f"{folder}/{n}": _name_of(f"{folder}/{n}") for n in numbers if n > store}
        self._nameless = {
            path: Content.of(path)
            for path in self._names
            if stat.S_ISREG((facts := os.stat(path)).st_mode) and not facts.st_nlink
        }

    def restore(self) -> None:
        for path, name in self._names.items():
            if _name_of(path) != name:
                raise SnapshotError(f"{name} was renamed and removed")
        for path, content in self._nameless.items():
            if Content.of(path) != content:
                content.write(path)


def _name_of(open_file: str) -> str:
    return os.readlink(open_file).removesuffix(_DELETED)
