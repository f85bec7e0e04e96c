"""`data/`: the data directories of an invalid run, and `kept.json`, which says what is missing."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.text import counted
from labrys.control.base.stored_file import read_stored

DATA: Final = "data"
NOTE: Final = "kept.json"
_NAMED_MAX: Final = 3


class LeftOut(msgspec.Struct, frozen=True):
    """A file that was not copied."""

    file: str
    size: int
    why: str

    def in_words(self) -> str:
        """Return its name and the reason."""
        return f"{self.file} ({f'{size_in_words(self.size)}, ' if self.size else ''}{self.why})"


class KeptNode(msgspec.Struct, frozen=True, omit_defaults=True):
    """What was copied of one data directory."""

    files: int = 0
    size: int = 0
    left_out: tuple[LeftOut, ...] = ()
    """The largest of those that were not."""
    left_out_files: int = 0
    left_out_size: int = 0
    problem: str | None = None
    """Why nothing was."""
    withheld_size: int = 0
    """The part of `left_out_size` that is secret or unchanged, which no higher limit would keep."""

    def missing(self) -> str:
        """Return the files that were left out, in words."""
        words = [each.in_words() for each in self.left_out[:_NAMED_MAX]]
        if more := self.left_out_files - len(words):
            words.append(f"and {more} more, {size_in_words(self.left_out_size)} in all: see {NOTE}")
        return ", ".join(words)


class KeptData(msgspec.Struct, frozen=True):
    """`kept.json`. Sizes are in bytes."""

    limit_mib: float
    """For each node."""
    nodes: Mapping[str, KeptNode]

    def lines(self, folder: Path | str) -> Iterator[str]:
        """Yield where the data are and how much that is, then what is missing."""
        copied = {node: kept for node, kept in self.nodes.items() if kept.problem is None}
        if copied:
            files = counted(sum(kept.files for kept in copied.values()), "file")
            size = size_in_words(sum(kept.size for kept in copied.values()))
            yield (
                f"{folder}: {files} from {', '.join(copied)}, copied at the end of the run, {size}"
            )
        for problem, nodes in _alike({n: kept.problem for n, kept in self.nodes.items()}).items():
            whose = f" of {', '.join(nodes)}" if len(nodes) < len(self.nodes) else ""
            yield f"not kept{whose}: {problem}"
        for files, nodes in _alike({n: kept.missing() for n, kept in copied.items()}).items():
            yield f"left out of {', '.join(nodes)}: {files}"
        wanted = (kept.size + kept.left_out_size - kept.withheld_size for kept in copied.values())
        if any(size > self.limit_mib * 2**20 for size in wanted):
            yield (
                f"the limit is {self.limit_mib:g} MiB per node; set keeps_data_mib in the system "
                "class to raise it"
            )


def data_lines(run_dir: Path, shown_as: Path | str) -> list[str]:
    """Return what a run kept of its data, in words; nothing if it has no note that can be read."""
    try:
        kept = msgspec.json.decode(read_stored(run_dir / DATA / NOTE), type=KeptData)
    except (OSError, msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return []
    return [*kept.lines(shown_as)]


def _alike(texts: Mapping[str, str | None]) -> dict[str, list[str]]:
    """Return the nodes by their text, without those that have none."""
    nodes: dict[str, list[str]] = {}
    for node, text in texts.items():
        if text:
            nodes.setdefault(text, []).append(node)
    return nodes


def size_in_words(size_bytes: int) -> str:
    for unit, name in ((1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")):
        if size_bytes >= unit:
            return f"{size_bytes / unit:.1f} {name}"
    return counted(size_bytes, "byte")
