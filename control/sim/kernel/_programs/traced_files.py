"""Tells a tracer what a program does to its files.

A guest reports renames and removals only if it is watched, which would change the run. So they are
found by looking at the names, once a turn: before its first send or flush, or at its end.
"""

from contextlib import suppress
from pathlib import Path

from labrys.control.sim._inspection.tracer import Tracer
from labrys.control.sim.kernel.files import _files
from labrys.control.store._files.trace import Kind


class TracedFiles:
    """The files of one process."""

    def __init__(self, tracer: Tracer, node: str, home: Path, data: Path | None) -> None:
        """Without a folder for `data`, the names of the whole home are looked at."""
        self._tracer = tracer
        self._node = node
        self._home = home
        self._folder = data or home
        self._names: dict[int, str] = {}
        """By inode, as they were last seen or written."""
        self._has_looked = False

    def wrote(self, inode: int, name: str) -> None:
        """Record a write."""
        if self._tracer.is_recording:
            self._note(f"write {self._names.setdefault(inode, name)}")

    def begins_flush(self, inode: int) -> None:
        """Record that a thread asks for a flush."""
        self.look()
        self.flush(inode, "begins")

    def flush(self, inode: int, what: str) -> None:
        """Record what becomes of a flush."""
        if self._tracer.is_recording:
            self._note(f"flush of {self._names.get(inode) or self._name_of_other(inode)} {what}")

    def look(self) -> None:
        """Record what has become of the names in this turn."""
        if self._has_looked or not self._tracer.is_recording:
            return
        before, self._has_looked = self._names, True
        self._names = {inode: self._short(path) for inode, path in _files(self._folder)}
        for inode, name in before.items():
            now = self._names.get(inode)
            if now is None and name not in self._names.values():
                self._note(f"remove {name}")
            elif now is not None and now != name and not now.endswith(f"/{name}"):
                self._note(f"rename {name} to {now}")

    def end_turn(self) -> None:
        """Record the rest of a turn."""
        self.look()
        self._has_looked = False

    def _name_of_other(self, inode: int) -> str:
        with suppress(OSError):  # it would end the run
            for path in (self._home, *self._home.rglob("*")):
                if path.lstat().st_ino == inode:
                    return f"the folder {path.name}" if path.is_dir() else path.name
        return "another file"

    def _short(self, path: Path) -> str:
        return str(path.relative_to(self._folder))

    def _note(self, text: str) -> None:
        self._tracer.note(Kind.DISK, self._node, text)
