"""Reads a `.env` file or an `env_file` of compose."""

import json
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.control.errors import UsageError

NAMES: Final = (".env", ".env[._-]*", ".envrc", "*.env")
_BYTES_MAX: Final = 1 << 20
_ASSIGNMENT: Final = re.compile(
    r"""^[ \t\ufeff]*(?:(?:export|set|declare -x)[ \t]+|\$env:)?["']?([\w.-]+)["']?"""
    r"""[ \t]*[=:][ \t]*(?=(.*))(?:"((?:\\.|[^"\\])*)"|'([^']*)'|.*)""",
    re.MULTILINE,
)
"""The name, the rest of its line, and the value if that is in double or in single quotes."""
_BEGINS_AS_TEXT: Final = re.compile(
    rb"\xff\xfe|\xfe\xff|(\xef\xbb\xbf)?(\s|#.*\n)*+(export )?[\w.-]+ *="
)
_ESCAPES: Final = {"n": "\n", "r": "\r", "t": "\t"}
_REFERENCE: Final = re.compile(r"\$(?:\$|(\w+)|\{(\w+)(?::?-([^}]*))?\})")


def read(path: Path) -> dict[str, str]:
    """Return the variables of a file, without expanding them; none if it cannot be read.

    Raises UsageError for a `.env` file that is not valid text.
    """
    return {name: value for name, value, _ in _assignments(path)}


def every_reading(path: Path) -> Iterator[tuple[str, str]]:
    """Yield each name with every value that some program may take from the file.

    Libraries and shells differ in quotes, escapes, comments, references and repeated names.
    """
    earlier = dict(os.environ)

    def expanded(found: re.Match[str]) -> str:
        name = found[1] or found[2]
        return earlier.get(name) or found[3] or "" if name else "$"

    for name, value, line in _assignments(path):
        earlier[name] = _REFERENCE.sub(expanded, value)
        unescaped = re.sub(r"\\(.)", lambda found: _ESCAPES.get(found[1], found[1]), value)
        readings = [value, earlier[name], unescaped]
        if len(line) > 1 and line[0] in "\"'`" and (end := line.rfind(line[0])):
            readings += [line[1:end], re.sub(r"\\(.)", r"\1", line[1:end])]
        else:
            readings += [line.partition("#")[0], line.rstrip(";,")]
        yield from ((name, reading.strip()) for reading in dict.fromkeys(readings))


def decoded(content: bytes) -> str:
    """Return the text of a file that any editor may have written, with plain line ends.

    Bytes that are not text stay as they are in a log.
    """
    try:
        text = content.decode(json.detect_encoding(content))
    except UnicodeDecodeError:
        text = content.decode(errors="surrogateescape")
    return re.sub(r"\r\n?", "\n", text)


def _assert_text(path: Path, content: bytes) -> None:
    """Refuse a file whose values a program may read in a form that labrys would not mask."""
    try:
        content.decode(json.detect_encoding(content))
    except UnicodeDecodeError as error:
        # An editor's swap file or an encrypted copy has such a name too.
        has_variables = path.name == ".env" or _BEGINS_AS_TEXT.match(content)
        if has_variables and any(map(path.match, NAMES)):
            line = content.count(b"\n", 0, error.start) + 1
            raise UsageError(
                f"{path}:{line}: is not valid {error.encoding.upper()} text, so labrys cannot mask "
                "its secrets; save the file as UTF-8"
            ) from None


def _assignments(path: Path) -> Iterator[tuple[str, str, str]]:
    """Yield each name with its usual value, and with the rest of its line."""
    text = ""
    with suppress(OSError):
        if path.is_file() and path.stat().st_size <= _BYTES_MAX:
            _assert_text(path, content := path.read_bytes())
            text = decoded(content)
    for found in _ASSIGNMENT.finditer(text):
        name, line, double, single = found.groups()
        if double is not None:
            value = re.sub(r'\\(["\\])', r"\1", double)
        else:
            value = re.split(r"[ \t]#", line)[0].strip() if single is None else single
        yield name, value, line.strip()
