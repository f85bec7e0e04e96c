"""Copies what was installed in the data folder to the volume that is about to cover it.

This file runs on the nodes, so it uses only the standard library and the volume.
"""

import os
import stat
import sys

from labrys.control.nemesis.disks.volume import CAPACITY_BYTES, Directory, Node, Volume

CANNOT_COPY = "cannot copy"
"""The start of the message with which the process exits if the folder is the problem."""


def copy_of(folder: str) -> Volume:
    """Return a volume on which the files, folders and symbolic links of a folder are durable."""
    volume = Volume()
    copies: dict[tuple[int, int], tuple[Node, os.stat_result]] = {}
    """By device and inode, so that hard links stay linked."""
    path = os.fsencode(folder)
    try:
        facts = os.stat(path)
        copies[facts.st_dev, facts.st_ino] = volume.root, facts
        waiting = [(path, volume.root)]
        for parent, directory in waiting:
            path = parent
            for name in sorted(os.listdir(parent)):
                path = os.path.join(parent, name)
                facts = os.lstat(path)
                if known := copies.get((facts.st_dev, facts.st_ino)):
                    volume.add_name(known[0], directory, name)
                elif copy := _copy(volume, directory, path, facts):
                    copies[facts.st_dev, facts.st_ino] = copy, facts
                    if isinstance(copy, Directory):
                        waiting.append((path, copy))
    except OSError as error:
        sys.exit(f"{CANNOT_COPY} {os.fsdecode(path)} to the faulty disk: {error.strerror}")
    for copy, facts in copies.values():
        copy.mode, copy.uid, copy.gid = stat.S_IMODE(facts.st_mode), facts.st_uid, facts.st_gid
        copy.modified_ns = facts.st_mtime_ns
    volume.begin_test()
    return volume


def _copy(volume: Volume, directory: Directory, path: bytes, facts: os.stat_result) -> Node | None:
    """Return the new entry, or None for a socket, pipe or device, which a volume cannot hold."""
    name = os.path.basename(path)
    if stat.S_ISDIR(facts.st_mode):
        return volume.make_directory(directory, name, 0, 0, 0)
    if stat.S_ISLNK(facts.st_mode):
        return volume.make_link(directory, name, os.readlink(path), 0, 0)
    if not stat.S_ISREG(facts.st_mode):
        return None
    if volume.used_bytes + facts.st_size > CAPACITY_BYTES:
        raise OSError(0, "it holds at most 1 GiB; install less, or keep it outside the data_dir")
    file = volume.create(directory, name, 0, 0, 0)
    with open(path, "rb") as source:
        while part := source.read(1 << 20):
            volume.write(file, file.size, part)
    return file
