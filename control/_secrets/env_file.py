"""Reads a `.env` file or an `env_file` of compose."""

import re
from pathlib import Path
from typing import Final

_BYTES_MAX: Final = 1 << 20
_ASSIGNMENT: Final = re.compile(
    r"""^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*"""
    r"""(?:"((?:\\.|[^"\\])*)"|'([^']*)'|(.*))""",
    re.MULTILINE,
)


def read(path: Path) -> dict[str, str]:
    """Return the variables of a file, without expanding them; none if it cannot be read."""
    try:
        if not path.is_file() or path.stat().st_size > _BYTES_MAX:
            return {}
        text = path.read_text(errors="replace")
    except OSError:
        return {}
    return {
        name: re.sub(r'\\(["\\])', r"\1", double) or single or bare.partition(" #")[0].strip()
        for name, double, single, bare in _ASSIGNMENT.findall(text)
    }
