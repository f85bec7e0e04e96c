"""The files of a simulated node, and what a power failure leaves of them.

They are real files in memory, which the program reads and writes itself. At each flush the content
is saved here. A power failure goes back to it as `labrys.control.disks.volume` does: unflushed
writes are lost, kept, torn or full of holes.

Kinder than a real disk: names of files survive without a flush of their folder.
"""

import random
from collections.abc import Iterator, Mapping
from pathlib import Path

from labrys.control.disks import volume


class Files:
    """The files below the home of one node."""

    def __init__(self, home: Path) -> None:
        home.mkdir()
        self._home = home
        self._installed: frozenset[Path] | None = None
        """What was there before the first start; it survives as it is."""
        self._known: dict[int, volume.File] = {}
        """By number of the inode: what a flush saved or lost."""
        self.ignores_flushes = False

    def upload(self, files: Mapping[str, bytes]) -> None:
        """Write files, by path below the home."""
        for name, content in files.items():
            path = self._home / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)

    def begin(self) -> None:
        """Note what is installed, before the first start."""
        if self._installed is None:
            self._installed = frozenset(self._all())

    def flush(self, inode: int, content: bytes, *, fails: bool = False) -> None:
        """Make the content of a file durable, or lose it: see `volume.File.fail_to_sync`."""
        if self.ignores_flushes and not fails:
            return
        file = self._updated(inode, content)
        if fails:
            file.fail_to_sync()
        else:
            file.sync()

    def lose_unflushed(self, unsynced: str, seed: str) -> dict[str, int]:
        """Leave what survives a power failure; return what was lost. No process may run."""
        rng = random.Random(seed)
        facts = {"lost_names": 0, "lost_bytes": 0, "torn_files": 0}
        written = [path for path in self._all() if path not in (self._installed or ())]
        if not written:
            facts["never_written"] = 1
        for path in written:
            inode = path.stat().st_ino
            file = self._updated(inode, path.read_bytes())
            content, lost_bytes, is_torn = volume.surviving(file, unsynced, rng)
            facts["lost_bytes"] += lost_bytes
            facts["torn_files"] += is_torn
            path.write_bytes(content)
            self._known[inode] = fresh = volume.File(0, 0, 0, 0)
            fresh.content = content
            fresh.sync()
        return facts

    def _all(self) -> Iterator[Path]:
        return (path for path in sorted(self._home.rglob("*")) if path.is_file())

    def _updated(self, inode: int, now: bytes) -> volume.File:
        """Return a file as `volume` describes it, with its content of now."""
        file = self._known.setdefault(inode, volume.File(0, 0, 0, 0))
        old = file.content
        changed = [(len(old), len(now))]
        if not now.startswith(old):
            starts = range(0, max(len(old), len(now)), volume.SECTOR_BYTES)
            parts = ((low, low + volume.SECTOR_BYTES) for low in starts)
            changed = [(low, high) for low, high in parts if old[low:high] != now[low:high]]
        for low, high in changed:
            file.rewrite(low, high)
            file.save(low, min(high, file.synced_size))
        file.content = bytearray(now)
        return file
