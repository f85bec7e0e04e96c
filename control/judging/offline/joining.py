"""Whether files that were checked one by one look like the parts of one history."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from labrys.checkers.formats.read import AUTO, detect, read_text
from labrys.checkers.formats.records.join import is_of_one_client
from labrys.checkers.formats.text_file import read_head
from labrys.control.judging.offline.check_file import Reading

JOIN_HINT: Final = (
    "hint: each of these files has the operations of one client; if they used the same system, "
    "add --join to check them as one history"
)
_HEAD_BYTES: Final = 1 << 14


def are_of_one_client_each(paths: Sequence[str], reading: Reading) -> bool:
    """Whether every path is a file that begins with the timed operations of a single client."""
    try:
        return all(Path(path).is_file() and _is_of_one_client(path, reading) for path in paths)
    except (ValueError, OSError):
        return False  # its beginning cannot be read alone, and this is only for a hint


def _is_of_one_client(path: str, reading: Reading) -> bool:
    form = detect(path) if reading.file_format == AUTO else reading.file_format
    head = read_head(path, _HEAD_BYTES)
    lines = head[: head.rfind("\n") + 1] or head
    return is_of_one_client(read_text(lines.encode(), form, reading.layout))
