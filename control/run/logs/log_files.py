"""Follows the files that a system names in `log_files`, and stores what the run adds to them.

The same `Follower` reads them everywhere. It runs on the node if labrys has installed the program,
after each turn of a simulated program, and on a mirror of the files if they are in a container.
"""

import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from labrys.checkers.logs.checker import LogPatterns
from labrys.checkers.logs.excerpt import excerpt
from labrys.checkers.logs.marks import GAP
from labrys.control.environments.backends import Backend
from labrys.control.environments.base import on_nodes
from labrys.control.environments.supervisor import Origin, supervisor_of
from labrys.control.errors import ClusterError
from labrys.control.run.logs.log_followings import Following, OnNode, Simulated
from labrys.control.run.logs.log_lengths import count_lines
from labrys.control.run.logs.log_mirror import BesideContainer, Mirrored, on_faulty_disk
from labrys.control.run.logs.log_names import is_match
from labrys.control.store.files.log_files import folder_of
from labrys.control.store.files.log_lines import LogLines
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of

_KEPT_BYTES: Final = 16 << 20
"""Of the lines before this many bytes at the end, only those that matter are stored."""


class LogFiles:
    """The extra logs of all nodes of one run."""

    def __init__(self, backend: Backend, system: ProcessSystem, say: Callable[[str], None]) -> None:
        self._backend = backend
        self._system = system
        self._say = say
        self._parts = {
            node: part for part in parts_of(system) for node in part.nodes if part.log_files
        }
        self._followings: dict[str, list[Following]] = {}
        self.local_copies: dict[str, Path] = {}
        """By node: the folder on this machine with the copies, unless the node makes them."""
        self._gaps: dict[str, str] = {}
        """By node: why its files were not followed to their end."""

    def begin(self, private: Path) -> None:
        """Begin to follow the files, without what they have already. Raises ClusterError.

        `private` is the run's folder for unmasked files.
        """
        for node, part in self._parts.items():
            followings = self._followings[node] = []
            if self._backend.is_simulated:
                followings += [Simulated(part, node)] if self._backend.runs_programs else []
            elif supervisor_of(part.env, part.process_name).origin is Origin.INSTALLED:
                followings.append(OnNode(part, node, part.log_files))
            else:
                into = self.local_copies[node] = folder_of(private, node)
                into.mkdir(parents=True, exist_ok=True)
                followings.append(Mirrored(self._backend, self._system, part, node, into))
                if patterns := on_faulty_disk(part, node):
                    followings.append(BesideContainer(part, node, patterns))

    def lengths(self, node: str) -> dict[str, int]:
        """Return how many lines the output and each copy of a real node have so far."""
        part = next(part for part in parts_of(self._system) if node in part.nodes)
        return count_lines(part, node, self.local_copies.get(node))

    def end(self) -> None:
        """Copy the last lines. Call it after the nodes have stopped, while their disks exist."""
        if self._backend.is_simulated:
            for node in self._followings:
                self._end(node)
        else:
            on_nodes(self._followings, self._end)
        self._followings = {}

    def complete(self, private: Path) -> None:
        """Shorten the copies and note gaps, after the logs have been collected. Raises OSError."""
        for node in self._parts:
            folder = folder_of(private, node)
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
            if not any(is_match(name, os.path.basename(pattern)) for name in found):
                self._say(f"log_files: {node} has no file {pattern}")

    def _shorten(self, node: str, file: Path) -> None:
        with file.open("rb") as content:
            content.seek(-_KEPT_BYTES, os.SEEK_END)
            last_lines = sum(1 for _ in content)
        readers = [each.of_node(node).reader for each in log_checkers(self._system)]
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
