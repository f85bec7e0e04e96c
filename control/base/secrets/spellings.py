"""The forms in which a secret can appear, in a log as in a request or a data file."""

import base64
import json
import re
from collections.abc import Iterator
from typing import Final, NamedTuple
from urllib.parse import quote

from labrys.control.base.secrets.credentials import is_distinctive

_WORD: Final = re.compile("[A-Za-z0-9]+")
_NEEDS_QUOTING: Final = re.compile(r"[^\w@%+=:,./\n-]", re.ASCII)
_ESCAPE: Final = r"&#?\w{2,6};|\\u[0-9a-fA-F]{4}|\\x[0-9a-f]{2}|%(?:25)?[0-9a-fA-F]{2}"
_QUOTED_SIGNS: Final = rf"(?:{_ESCAPE}|[^A-Za-z0-9\n]){{1,400}}?"
"""What punctuation can become in a shell, SQL, JSON, XML or a URL, however often it is quoted."""
_BASE64: Final = "[A-Za-z0-9+/]"


class Rewritten(NamedTuple):
    """Forms of a value that cannot be listed."""

    sign: str
    """Letters and digits that all of them contain."""
    pattern: str
    is_base64: bool = False


def exact(value: str) -> Iterator[str]:
    """Yield a value as it is, as Python and JSON write it, and as it is in a URL."""
    yield from (value, repr(value)[1:-1], json.dumps(value)[1:-1])
    yield in_json(value)
    yield quote(value, safe="", errors="surrogateescape")


def rewritten(value: str) -> Iterator[Rewritten]:
    """Yield what a value becomes by any other quoting, and as part of a text in Base64."""
    words = _WORD.findall(value)
    if words != [value] and is_distinctive("".join(words)):
        is_loose = _NEEDS_QUOTING.search(value)
        pattern = _QUOTED_SIGNS.join(words) if is_loose else "".join(map(_escaped, value))
        yield Rewritten(longest_word(value), pattern)
    data = value.encode(errors="replace")
    for before in range(3):  # Base64 encodes three bytes at a time.
        encoded = base64.b64encode(bytes(before) + data).decode()
        core = encoded[-(-before * 4 // 3) : (before + len(data)) * 4 // 3]
        either = core.replace("+", "(?:[+-]|%2B)").replace("/", r"(?:\\?/|_|%2F)")
        pattern = f"(?<!{_BASE64}){_BASE64}*?{either}{_BASE64}*={{0,2}}"
        yield Rewritten(longest_word(core), pattern, is_base64=True)


def longest_word(value: str) -> str:
    """Return the longest part of a value that no quoting changes."""
    return max(_WORD.findall(value), key=len, default=value)


def in_json(text: str) -> str:
    """Return a text as it is between the quotes of a JSON string."""
    return json.dumps(text, ensure_ascii=False)[1:-1]


def _escaped(char: str) -> str:
    return char if char.isalnum() else rf"(?:\\*{re.escape(char)}|{_ESCAPE})"
