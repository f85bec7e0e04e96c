"""A sorted table: a file that never changes, with one record for each block of keys and values."""

import json
import time
from bisect import bisect_right
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import records

BLOCK_BYTES = 4096


class Table:
    """Only the keys at the edges of each block are in memory."""

    def __init__(self, path: Path) -> None:
        self.path = path
        blocks = records.scan(path, may_be_torn=False)
        self._index = [(min(block), max(block), offset) for offset, block in blocks]

    def block_for(self, key: str) -> Mapping[str, Any]:
        """Return the only block in which the key can be."""
        place = bisect_right(self._index, key, key=lambda edges: edges[0]) - 1
        if place < 0 or key > self._index[place][1]:
            return {}
        return records.read(self.path, self._index[place][2])

    def items(self) -> Iterator[tuple[str, Any]]:
        for _, block in records.scan(self.path, may_be_torn=False):
            yield from block.items()


def write_table(path: Path, entries: Mapping[str, Any], bytes_per_s: float | None = None) -> Table:
    """Write a table durably, and no faster than this."""
    file = records.Writer(path)
    for block in _blocks(entries):
        before = file.size
        file.add(block)
        if bytes_per_s:
            time.sleep((file.size - before) / bytes_per_s)
    file.sync()
    file.close()
    records.sync_folder(path.parent)
    return Table(path)


def _blocks(entries: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    block, size = {}, 0
    for key in sorted(entries):
        block[key] = entries[key]
        size += len(key) + len(json.dumps(entries[key]))
        if size >= BLOCK_BYTES:
            yield block
            block, size = {}, 0
    if block:
        yield block
