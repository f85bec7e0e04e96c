"""Follows the files that a system names in `log_files`, and stores what the run adds to them.

The same `Follower` reads them everywhere. It runs on the node if labrys has installed the program,
after each turn of a simulated program, and on a mirror of the files if they are in a container.
"""

import json
import os
import shlex
import shutil
import tarfile
import threading
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Final, Protocol, cast

from labrys.checkers.run._logs.excerpt import excerpt
from labrys.checkers.run._logs.marks import GAP, LEFT_OUT, STARTED
from labrys.checkers.run.logs import LogPatterns
from labrys.control._secrets import compressed
from labrys.control.disks.layer import NEED
from labrys.control.environments import process
from labrys.control.environments._backends.table import Backend
from labrys.control.environments.base import on_nodes
from labrys.control.environments.supervisor import Origin, supervisor_of
from labrys.control.errors import ClusterError
from labrys.control.run._diagnostics import node_logs
from labrys.control.run._diagnostics.node_logs import Follower, Marks
from labrys.control.run._diagnostics.on_node import source_of
from labrys.control.store._files.log_files import FOLDER, folder_of
from labrys.control.store.log_lines import LogLines
from labrys.control.systems._roles.stack import parts_of
from labrys.control.systems.base import KeepsData
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.temporary import temporary_folder

if TYPE_CHECKING:
    from labrys.control.environments.docker._supervisor import ContainerSupervisor

_KEPT_BYTES: Final = 16 << 20
"""Of the lines before this many bytes at the end, only those that matter are stored."""
_MARKS: Final = Marks(STARTED, GAP, LEFT_OUT)
_WITHIN_S: Final = 60.0
_POLL_S: Final = 0.01
_MIRROR_EVERY_S: Final = 0.25
_MIRROR_REST: Final = 3
"""The mirror rests this many times as long as it took to copy the files."""


class _Following(Protocol):
    """The following of one node's files."""

    def end(self) -> Collection[str]:
        """Copy the last lines, and return the names of the files that were found.

        Raises ClusterError and OSError if lines may be missing.
        """


class LogFiles:
    """The extra logs of all nodes of one run."""

    def __init__(self, backend: Backend, system: ProcessSystem, say: Callable[[str], None]) -> None:
        self._backend = backend
        self._system = system
        self._say = say
        self._parts = {
            node: part for part in parts_of(system) for node in part.nodes if part.log_files
        }
        self._followings: dict[str, list[_Following]] = {}
        self._gaps: dict[str, str] = {}
        """By node: why its files were not followed to their end."""

    def begin(self, run_dir: Path) -> None:
        """Begin to follow the files, without what they have already. Raises ClusterError."""
        for node, part in self._parts.items():
            followings = self._followings[node] = []
            if self._backend.is_simulated:
                followings += [_Simulated(part, node)] if self._backend.runs_programs else []
            elif supervisor_of(part.env, part.process_name).origin is Origin.INSTALLED:
                followings.append(_OnNode(part, node, part.log_files))
            else:
                into = folder_of(run_dir, node)
                followings.append(_Mirrored(self._backend, self._system, part, node, into))
                if patterns := _on_faulty_disk(part, node):
                    followings.append(_BesideContainer(part, node, patterns))

    def end(self) -> None:
        """Copy the last lines. Call it after the nodes have stopped, while their disks exist."""
        if self._backend.is_simulated:
            for node in self._followings:
                self._end(node)
        else:
            on_nodes(self._followings, self._end)
        self._followings = {}

    def store(self, run_dir: Path) -> None:
        """Shorten the copies, after the logs have been collected. Raises OSError."""
        for node in self._parts:
            folder = folder_of(run_dir, node)
            for file in sorted(folder.glob("*")):
                if file.stat().st_size > _KEPT_BYTES:
                    self._shorten(node, file)
            if node in self._gaps:
                folder.mkdir(parents=True, exist_ok=True)
                (folder / "missing").write_text(f"{GAP}{self._gaps[node]}\n")

    def _end(self, node: str) -> None:
        found: list[str] = []
        for following in self._followings[node]:
            try:
                found += following.end()
            except (ClusterError, OSError) as error:
                self._gaps[node] = " ".join(str(error).removeprefix(f"{node}: ").split())
        for pattern in () if node in self._gaps else self._parts[node].log_files:
            if not any(node_logs.is_match(name, os.path.basename(pattern)) for name in found):
                self._say(f"log_files: {node} has no file {pattern}")

    def _shorten(self, node: str, file: Path) -> None:
        with file.open("rb") as content:
            content.seek(-_KEPT_BYTES, os.SEEK_END)
            last_lines = sum(1 for _ in content)
        readers = [each._of_node(node)._reader for each in log_checkers(self._system)]
        shorter = file.with_name(f".{file.name}")
        with shorter.open("w", encoding="utf-8") as out:
            out.writelines(f"{line}\n" for line in excerpt(LogLines([file]), readers, last_lines))
        shorter.replace(file)
        self._say(
            f"log_files: all of {file.name} on {node} is checked, but only its last "
            f"{_KEPT_BYTES >> 20} MiB and the lines around crashes are stored"
        )


def log_checkers(system: ProcessSystem) -> Sequence[LogPatterns]:
    """Return the checkers that search the logs of a system for crashes."""
    return [each for each in system.checkers() if isinstance(each, LogPatterns)] or [LogPatterns()]


class _OnNode:
    """A process on the node, which writes the copies among that node's logs."""

    def __init__(self, part: ProcessSystem, node: str, patterns: Sequence[str]) -> None:
        self._env = env = part.env
        self._node = node
        self._control = f"{env.home(node)}/{process._FOLLOWER}"
        life_file = f"{process.pid_file(env, node, part.process_name)}.life"
        words = f"{env.log_dir(node)}/{FOLDER}", life_file, self._control, json.dumps(_MARKS)
        argv = [env.python(node), "-I", "-S", "-c", source_of(node_logs, compressed), *words]
        process.start(env, node, node_logs.NAME, [*argv, *patterns], f"{self._control}.log")
        self._await(node_logs.READY)

    def end(self) -> Collection[str]:
        try:
            names: list[str] = json.loads(self._await(node_logs.ENDED, asks=node_logs.LAST))
        finally:
            process.kill(self._env, self._node, node_logs.NAME)
        return names

    def _await(self, name: str, asks: str = "") -> str:
        """Return the contents of a file of the process, once it exists. Raises ClusterError."""
        script = f"""control={shlex.quote(self._control)}
{f': >"$control/{asks}"' if asks else ""}
read -r pid _ <"$control.pid"
polls={round(_WITHIN_S / _POLL_S)}
while [ ! -e "$control/{name}" ] && [ $polls -gt 0 ] && [ -e "/proc/$pid/cwd" ]; do
    polls=$((polls - 1))
    sleep {_POLL_S}
done
cat "$control/{name}" || {{ tail -n 1 "$control.log"; exit 1; }}
"""
        done = self._env.run(self._node, script, timeout_s=3 * _WITHIN_S)
        if done.code:
            why = done.out.strip() or "it was killed, or did not respond"
            raise ClusterError(f"{self._node}: the process that follows log_files failed: {why}")
        return done.out


class _BesideContainer(_OnNode):
    """The same for files on a faulty disk, which the node can read but the engine cannot."""

    def __init__(self, part: ProcessSystem, node: str, patterns: Sequence[str]) -> None:
        super().__init__(part, node, patterns)
        self._name = part.process_name
        self._supervisor = _of_container(part)
        self._supervisor.log_readers.setdefault(node, []).append(self)

    def catch_up(self, *, is_starting: bool) -> None:
        life = self._supervisor.life(self._node).number
        process._let_follower_catch_up(
            self._env, self._node, self._name, life, is_starting=is_starting
        )

    def end(self) -> Collection[str]:
        self._supervisor.log_readers[self._node].remove(self)
        return super().end()


def _on_faulty_disk(part: ProcessSystem, node: str) -> list[str]:
    """Return the patterns of a container that lie on its faulty disk, if it has one."""
    if NEED not in getattr(part.env, "_needs", ()) or not isinstance(part, KeepsData):
        return []
    data = part.data_dir(node)
    return [each for each in part.log_files if PurePosixPath(each).is_relative_to(data)]


def _of_container(part: ProcessSystem) -> "ContainerSupervisor":
    return cast("ContainerSupervisor", supervisor_of(part.env, part.process_name))


class _Simulated:
    """Looks whenever the program has had a turn, which takes no simulated time."""

    def __init__(self, part: ProcessSystem, node: str) -> None:
        from labrys.control.sim.base_environment import simulated
        from labrys.control.sim.own.machine import OwnMachine

        machine = simulated(part.env).machines[node]
        assert isinstance(machine, OwnMachine), "it runs a program"
        self._machine = machine
        self._patterns = [*map(PurePosixPath, part.log_files)]
        self._real: list[str] = []
        self._life: tuple[int, bool] | None = None
        self._given: set[Path] = set()
        # No file stays open, because a snapshot shares its descriptors with other runs.
        self._follower = Follower(
            self._real_patterns, str(machine.logs / FOLDER), self._now, _MARKS, keeps_open=False
        )
        if not machine._lives:  # `install` may have written to them.
            folders = ((each, machine.written_folder(each.parent)) for each in self._patterns)
            self._follower.skip(f"{at}/{it.name}" for it, at in folders if at and it.is_absolute())
        machine.on_turn = self._follower.look

    def end(self) -> Collection[str]:
        self._follower.look(is_last=True)
        return self._follower.matched

    def _now(self) -> tuple[int, bool]:
        return self._machine._lives, self._machine.process is None

    def _real_patterns(self) -> list[str]:
        """Return the patterns as labrys sees them. Links in them may change with each process."""
        if self._life != self._now():
            self._life, self._real = self._now(), []
            for pattern in self._patterns:
                if (folder := self._machine.written_folder(pattern.parent)) is not None:
                    self._real.append(f"{folder}/{pattern.name}")
                    given = self._machine.source_of(folder)
                    if given is not None and (older := given / pattern.name) not in self._given:
                        self._given.add(older)
                        self._follower.skip([str(older)])
        return self._real


class _Mirrored:
    """Copies the files of a container again and again, because its image may have no shell."""

    def __init__(
        self, backend: Backend, system: ProcessSystem, part: ProcessSystem, node: str, into: Path
    ) -> None:
        from labrys.control.environments.docker._containers.inside import is_bind_mounted

        self._env, self._node = system.env, node
        self._supervisor = _of_container(part)
        self._left = ExitStack()
        self._root = self._left.enter_context(temporary_folder("log-files"))
        self._patterns = [*map(PurePosixPath, part.log_files)]
        mirrored = [f"{self._root}{pattern}" for pattern in self._patterns]
        self._follower = Follower(
            lambda: mirrored, str(into), self._life, _MARKS, keeps_open=False, busy_looks=1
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
        for folder in {pattern.parent for pattern in self._patterns}:
            names = [pattern.name for pattern in self._patterns if pattern.parent == folder]
            into = Path(f"{self._root}{folder}")
            into.mkdir(parents=True, exist_ok=True)
            copied = self._copy_folder(folder, names, into)
            for file in into.iterdir():
                if file.is_file() and file.name not in copied:
                    file.unlink()

    def _copy_folder(self, folder: PurePosixPath, patterns: Sequence[str], into: Path) -> set[str]:
        """Copy the files that match, and those that they may have been rotated to."""
        from labrys.control.environments.docker._containers.inside import NoFolderError, archive_of

        wanted = [*patterns, *(f"{node_logs.stem_of(name)}.*" for name in self._follower.matched)]
        copied, until_s = set(), time.monotonic() + _WITHIN_S
        with (
            suppress(NoFolderError),
            archive_of(self._env, self._node, str(folder), _WITHIN_S) as archive,
        ):
            for member in archive:
                name = str(PurePosixPath(member.name))
                is_wanted = any(node_logs.is_match(name, pattern) for pattern in wanted)
                if member.isfile() and "/" not in name and is_wanted:
                    began_s, content = time.monotonic(), archive.extractfile(member)
                    assert content is not None, f"{name} is a file"
                    with (into / name).open("wb") as copy:
                        shutil.copyfileobj(content, copy)
                    os.utime(into / name, (member.mtime, member.mtime))
                    copied.add(name)
                    until_s += time.monotonic() - began_s
                elif time.monotonic() > until_s:
                    raise ClusterError(
                        f"{self._node}: reading {folder} took over {_WITHIN_S:g} s; put the files "
                        "of log_files into a folder of their own"
                    )
        return copied
