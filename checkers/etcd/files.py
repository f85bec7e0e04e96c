"""Finds the files of a report and reads them in pieces, so that a check can end at any time."""

import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from labrys.checkers.budget import Budget
from labrys.checkers.history import HistoryError

_PIECE_BYTES: Final = 1 << 16
_FILES: Final = ("operations.json", "watch.json")
_FIRST_LAYOUT: Final = "full-history.json"
"""The file that held the operations of all clients until May 2023."""
TOO_OLD: Final = (
    "this report is from etcd tests older than 26 June 2023, which did not record watch requests; "
    "record a new one with newer tests (they can run an old etcd)"
)


def recorded_files(folder: Path) -> Iterator[Path]:
    """Yield the files in which clients recorded something, also packed ones."""
    for name in _FILES:
        yield from sorted(folder.glob(f"client-*/{name}"))
        yield from sorted(folder.glob(f"client-*/{name}.*"))
    yield from folder.glob(_FIRST_LAYOUT)


def client_folders(folder: Path) -> dict[int, Path]:
    """Return the folders of the clients, by number.

    Raises HistoryError if one would be left out: its writes would seem to come from nowhere.
    """
    found: dict[int, Path] = {}
    for path in recorded_files(folder):
        if path.name == _FIRST_LAYOUT:
            raise HistoryError(f"{path}: {TOO_OLD}")
        number = re.fullmatch(r"client-(\d+)", path.parent.name)
        if not number or found.setdefault(int(number[1]), path.parent) != path.parent:
            raise HistoryError(
                f"{path.parent}: each client needs a folder client-N with a number of its own; "
                "rename this one, or move it out of the report"
            )
        if path.name not in _FILES and not path.with_suffix("").is_file():
            raise HistoryError(f"{path}: unpack or rename this file to {path.stem}")
    return dict(sorted(found.items()))


def objects(path: Path, budget: Budget) -> Iterator[tuple[int, bytes]]:
    """Yield the first line number and the text of each JSON object of a file, if it exists.

    Indented or not, an object begins at the start of a line, and no object inside it does.
    """
    line = 1
    pending: list[bytes] = []
    for piece in _pieces(path, budget):
        first, *others = (b"\n" + piece).split(b"\n{")
        pending.append(first)
        for other in others:
            text = b"".join(pending)
            if text.strip():
                yield line, text
            line += text.count(b"\n") + text.startswith(b"{")
            pending = [b"{", other]
    text = b"".join(pending)
    if text.strip():
        yield line, text


def has_field(paths: Iterable[Path], name: str, value: str, budget: Budget) -> bool:
    """Whether one of these files has a field whose value begins like the pattern `value`."""
    pattern = re.compile(rf'"{name}": *(?:{value})'.encode())
    return any(pattern.search(piece) for path in paths for piece in _pieces(path, budget))


def _pieces(path: Path, budget: Budget) -> Iterator[bytes]:
    """Yield some whole lines at a time, without the last line break."""
    if not path.exists():
        return
    with path.open("rb") as file:
        line: list[bytes] = []
        while piece := file.read(_PIECE_BYTES):
            budget.poll()
            whole, found, rest = piece.rpartition(b"\n")
            if found:
                yield b"".join([*line, whole])
                line = []
            line.append(rest)
        yield b"".join(line)
