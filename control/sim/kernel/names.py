"""The names in the data folder of a node, and which of them survive a power failure.

The rules are those of `nemesis.disks.volume`: with `journal` any commit of the journal makes
all names durable, with `posix` only a flush of their folder. A program changes the real folders by
itself, so they are listed at each flush. A second link keeps each file with a durable name from
going away.

Kinder than `volume`: the changes since the last commit are lost together or not at all.
"""

import os
import shutil
from pathlib import Path
from typing import Final

from labrys.control.nemesis.disks import losses as _losses
from labrys.control.nemesis.disks import volume
from labrys.control.sim.kernel.programs.listings import Listings

_Tree = dict[int, dict[str, int]]
"""By the inode of each folder: the inode for each of its names."""
_NO_FOLDER: Final = -1


class Names:
    """The names below one folder, whose own name is always durable, like that of a mount."""

    def __init__(self, folder: Path, kept: Path, rule: str) -> None:
        """`kept` is a new folder for the second links; `rule` one of `volume.NAMES`."""
        kept.mkdir()
        self._folder = folder
        self._kept = kept
        self._rule = rule
        self._root = _NO_FOLDER
        self._durable: _Tree = {}
        self._journaled: _Tree = {}
        """What a journal would have made durable."""
        self._left: _Tree = {}
        """As the last program left it."""
        self._files: set[int] = set()
        """Those that have a second link."""
        self._folders: dict[int, os.stat_result] = {}
        self._paths: dict[int, str] = {}
        """Where each inode was at the last listing."""
        self._listings = Listings()
        self.flush_all()

    def flush(self, inode: int, *, commits: bool, is_data_only: bool) -> bool:
        """Make the names durable that a flush of this file or folder covers.

        `commits` says whether its content needs a commit of the journal. Returns whether there is
        one, which its names can need too; see `labrys.control.nemesis.disks.journal`.
        """
        now = self._list()
        if commits := commits or self._waits_for_names(inode, now, is_data_only=is_data_only):
            self._journaled = now
        if self._rule == volume.JOURNAL and commits:
            self._keep(now)
        elif self._rule == volume.POSIX and inode in now:
            self._keep(self._durable | {each: now.get(each, {}) for each in self._tied(inode, now)})
        return commits

    def flush_all(self) -> None:
        """Make all names durable."""
        self._journaled = self._list()
        self._keep(self._journaled)

    def end_life(self) -> None:
        """Note how a program has left the names."""
        self._left = self._list()

    def settle(self) -> None:
        """Make all names durable if somebody else has changed one since `end_life`."""
        if self._list() != self._left:
            self.flush_all()

    def lose(self, *, are_kept: bool) -> tuple[dict[str, int], list[_losses.Loss]]:
        """Leave the names that survive; return how many are lost with their bytes, and which."""
        now = self._list()
        changed = set() if are_kept else _differences(now, self._durable)
        facts = {"lost_names": len(changed), "lost_bytes": 0}
        if self._rule == volume.POSIX:
            facts["names_a_journal_keeps"] = len(changed - _differences(now, self._journaled))
        losses: list[_losses.Loss] = []
        if changed:
            gone = self._paths.keys() - now.keys() - self._files
            facts["lost_bytes"] = sum(os.lstat(self._paths[inode]).st_size for inode in gone)
            before = self._named(now)
            self._restore(now)
            losses += _losses.of_names(before, self._named(self._list()))
        self.flush_all()
        self.end_life()
        return facts, losses

    def _waits_for_names(self, inode: int, now: _Tree, *, is_data_only: bool) -> bool:
        """Whether the running transaction has a change of names that a flush needs."""
        if now == self._journaled:
            return False
        if now.get(inode) != self._journaled.get(inode):
            return True
        names, before = _names_of(inode, now), _names_of(inode, self._journaled)
        return names != before and not (is_data_only and before)

    def _named(self, tree: _Tree) -> dict[str, _losses.Named]:
        """Return the files of the last listing, by path."""
        paths = {
            f"{self._paths[folder]}/{name}": inode
            for folder, names in tree.items()
            for name, inode in names.items()
            if inode not in tree
        }
        return {path: _losses.Named(paths[path], os.lstat(path).st_size) for path in sorted(paths)}

    def _list(self) -> _Tree:
        """Return the names of now. If the folder itself is a new one, they are durable."""
        try:
            root = os.stat(f"{self._folder}/").st_ino  # with the slash only of a folder
        except OSError:
            root = _NO_FOLDER
        if root == _NO_FOLDER or (root != self._root and self._leads_out()):
            self._root, self._paths = _NO_FOLDER, {}
            self._keep({})
            return {}
        tree: _Tree = {}
        self._paths, waiting = {root: str(self._folder)}, [root]
        while waiting:
            folder = waiting.pop()
            listing = self._listings.of(self._paths[folder])
            tree[folder] = listing.inodes
            self._paths |= listing.paths
            waiting += listing.folders
            self._folders |= {inode: os.stat(self._paths[inode]) for inode in listing.folders}
        if root != self._root:
            self._root = root
            self._keep(tree)
        return tree

    def _leads_out(self) -> bool:
        """Whether a link makes it a folder of this machine, which no power failure may touch."""
        return not self._folder.resolve().is_relative_to(self._kept.parent.resolve())

    def _tied(self, folder: int, now: _Tree) -> set[int]:
        """Return a folder, and those with which it shares a rename: that is atomic."""
        moved: dict[int, set[int]] = {}
        for each in now.keys() | self._durable.keys():
            moved[each] = {*now.get(each, {}).values()} ^ {*self._durable.get(each, {}).values()}
        tied, inodes = {folder}, moved[folder]
        while more := {each for each in moved if each not in tied and moved[each] & inodes}:
            tied |= more
            inodes = inodes.union(*(moved[each] for each in more))
        return tied

    def _keep(self, durable: _Tree) -> None:
        if durable == self._durable:
            return
        self._durable = durable
        files = {inode for names in durable.values() for inode in names.values()}
        files -= self._folders.keys()
        for inode in files - self._files:
            os.link(self._paths[inode], self._kept / str(inode), follow_symlinks=False)
        for inode in self._files - files:
            (self._kept / str(inode)).unlink()
        self._files = files

    def _restore(self, now: _Tree) -> None:
        """Build the durable names in place of the real ones.

        A folder that is where it belongs stays, since a container may have it mounted. One that
        comes back gets the extended attributes of its parent, which have its owner in a container.
        """
        waiting = [(self._root, self._folder, now[self._root])]
        while waiting:
            folder, path, there = waiting.pop()
            durable = self._durable.get(folder, {})
            for name, inode in there.items():
                if inode not in now:
                    os.unlink(path / name)
                elif durable.get(name) != inode:
                    shutil.rmtree(path / name)
            for name, inode in sorted(durable.items()):
                if inode in self._files:
                    os.link(self._kept / str(inode), path / name, follow_symlinks=False)
                elif there.get(name) == inode:
                    waiting.append((inode, path / name, now[inode]))
                else:
                    facts = self._folders[inode]
                    (path / name).mkdir()
                    for attribute in (each for each in os.listxattr(path) if each[:5] == "user."):
                        os.setxattr(path / name, attribute, os.getxattr(path, attribute))
                    (path / name).chmod(facts.st_mode)
                    os.chown(path / name, facts.st_uid, facts.st_gid)
                    waiting.append((inode, path / name, {}))


def _names_of(inode: int, tree: _Tree) -> set[tuple[int, str]]:
    return {
        (folder, name)
        for folder, names in tree.items()
        for name, each in names.items()
        if each == inode
    }


def _differences(one: _Tree, other: _Tree) -> set[tuple[int, str]]:
    """Return the folders and names that mean something else in the other tree."""
    return {
        (folder, name)
        for folder in one.keys() | other.keys()
        for name, _ in one.get(folder, {}).items() ^ other.get(folder, {}).items()
    }
