"""Keeps large values from flooding the explanation of a finding."""

import re
from typing import Final

_LONG_WORD: Final = re.compile(r'[^\s"]{1000,}')
_KEPT_CHARS: Final = 30


def without_long_words(text: str) -> str:
    """Replace each very long word with its start, its length and its end."""

    def shortened(found: re.Match[str]) -> str:
        word = found[0]
        return f"{word[:_KEPT_CHARS]}…({len(word):,} characters)…{word[-_KEPT_CHARS:]}"

    return _LONG_WORD.sub(shortened, text)
