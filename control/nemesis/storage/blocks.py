"""Blocks that a disk has failed to write, or has written in the wrong place.

The text of this module is also run on nodes, so it uses only the standard library.
"""

from collections.abc import Mapping
from typing import Any, Final

STALE: Final = "stale-block"
MISPLACED: Final = "misplaced-block"
BLOCK_DAMAGES: Final = (STALE, MISPLACED)


def wrong_block(
    content: bytes, earlier: bytes, span: int, plan: Mapping[str, Any]
) -> tuple[dict[str, int], bytes] | None:
    """Choose a whole block among the first `span` bytes of a file, and other content for it.

    A stale block gets its `earlier` content, or zeros if the file was shorter then. A misplaced one
    gets the content of another block. Returns the facts for the ledger and that content, or None if
    no block would change.
    """
    size: int = plan["block_bytes"]
    offsets = range(0, span - size + 1, size)

    def block(data: bytes, offset: int) -> bytes:
        return data[offset : offset + size].ljust(size, b"\0")

    if not offsets:
        return None
    if plan["damage"] == STALE:
        facts = {}
        possible = [each for each in offsets if block(content, each) != block(earlier, each)]
    else:
        facts = {"from_offset": offsets[int(plan["from"] * len(offsets))]}
        copied = block(content, facts["from_offset"])
        possible = [each for each in offsets if block(content, each) != copied]
    if not possible:
        return None
    offset = possible[int(plan["block"] * len(possible))]
    wrong = copied if facts else block(earlier, offset)
    return {"offset": offset, "block_bytes": size, **facts}, wrong
