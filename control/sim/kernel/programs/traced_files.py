"""Tells a tracer what a program does to its files.

A guest reports renames and removals only if it is watched, which would change the run. So they are
found by looking at the names, once a turn: before its first send or flush, or at its end.
"""

from contextlib import suppress
from pathlib import Path

from labrys.control.sim.inspection.tracer import Tracer
from labrys.control.sim.kernel.programs.listings import Listing, Listings
from labrys.control.store.files.trace import Kind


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
        self._listings = Listings()
        self._listed: tuple[list[Listing], int] = [], 0
        """All folders at the last look, and how many files they had."""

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
        listings = self._list_folders()
        if (listings, len(before)) == self._listed:
            return
        top = f"{self._folder}/"
        files = sorted(
            (path, inode)
            for each in listings
            for inode, path in each.paths.items()
            if inode not in each.folders
        )
        self._names = {inode: path.removeprefix(top) for path, inode in files}
        self._listed = listings, len(self._names)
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

    def _list_folders(self) -> list[Listing]:
        folders, listings = [str(self._folder)], []
        for folder in folders:  # which grows
            with suppress(OSError):  # It has not been created yet.
                listings.append(listing := self._listings.of(folder))
                folders += (listing.paths[inode] for inode in listing.folders)
        return listings

    def _note(self, text: str) -> None:
        self._tracer.note(Kind.DISK, self._node, text)
