"""What a power failure did to each file: the difference between before and after it.

This file runs on the nodes, so it uses only the standard library. A loss is a dict with the fields
of `labrys.checkers.run.facts.losses.FileLoss`.
Nothing here draws a random number or changes a file.
"""

import os
from collections.abc import Hashable, Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any, NamedTuple

FILES = "files"
"""Where the facts of a power failure have the losses, if there are any."""
_FILES_MAX = 20
_SHOWN_BYTES = 60
_CHUNK_BYTES = 1 << 14

Loss = dict[str, Any]
_Bytes = bytes | bytearray


class Named(NamedTuple):
    """The file that a name stands for."""

    identity: Hashable
    size: int


def of_names(before: Mapping[str, Named], after: Mapping[str, Named]) -> Iterator[Loss]:
    """Yield the paths that stand for another file than before, or for none."""
    new_names = {each.identity: path for path, each in after.items() if path not in before}
    for path, was in before.items():
        now = after.get(path)
        if now is not None and now.identity == was.identity:
            continue
        loss = {"file": path, "what": "gone" if now is None else "older", "size": was.size}
        if was.identity in new_names:
            loss["name"] = new_names.pop(was.identity)
        yield loss if now is None else {**loss, "left": now.size}
    for path in new_names.values():
        yield {"file": path, "what": "back", "left": after[path].size}


def of_content(
    path: str, before: _Bytes, after: _Bytes, sizes: tuple[int, int] | None = None, at: int = 0
) -> Iterator[Loss]:
    """Yield the loss of a file, if it has one.

    For only a part of the file, `at` is where the part begins, and `sizes` are those of the whole.
    """
    size, left = sizes or (len(before), len(after))
    low, common = _same_at_first(before, after), min(len(before), len(after))
    loss = {"file": path, "size": size, "left": left}
    if low < common:
        high = common - _same_at_first(before[low:common][::-1], after[low:common][::-1])
        texts = {"lost": _text(before, low), "instead": _text(after, low)}
        yield {**loss, "what": "changed", "low": at + low, "high": at + high, **texts}
    elif left < size:
        end = len(before)
        is_long = end - low > _SHOWN_BYTES and at + end == size
        last = _text(before, max(low + _SHOWN_BYTES, end - _SHOWN_BYTES)) if is_long else ""
        yield {**loss, "what": "cut", "lost": _text(before, low), "last": last}
    elif left > size:
        yield {**loss, "what": "longer"}


def seen_from(home: str, loss: Loss, folder: str = "") -> Loss:
    """Return a loss with paths from `home` if they are below it; now they are from `folder`."""

    def seen(path: str) -> str:
        whole = PurePosixPath(folder or home, path)
        shown = whole.relative_to(home) if whole.is_relative_to(home) else whole
        return os.fsencode(shown).decode(errors="backslashreplace")

    return loss | {field: seen(loss[field]) for field in ("file", "name") if field in loss}


def listed(losses: list[Loss]) -> dict[str, Any]:
    """Return them as facts of a power failure: the first by path, and how many more there are."""
    first = sorted(losses, key=lambda loss: loss["file"])[:_FILES_MAX]
    return {FILES: {"first": first, "more": len(losses) - len(first)}} if losses else {}


def _same_at_first(one: _Bytes, other: _Bytes) -> int:
    """Return the length of the beginning that both have in common."""
    same, common, step = 0, min(len(one), len(other)), _CHUNK_BYTES
    while step and same < common:
        if one[same : same + step] == other[same : same + step]:
            same += step
        else:
            step //= 2
    return min(same, common)


def _text(content: _Bytes, start: int) -> str:
    """Return some bytes from `start` on, each as one character."""
    return content[start : start + _SHOWN_BYTES].decode("latin-1")
