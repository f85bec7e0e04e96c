"""The credentials that only a run reveals, such as a session token that its server has issued."""

import re
import threading
from collections.abc import Callable, Mapping
from typing import Final

from labrys.control.base.secrets import spellings

_SIGN_CHARS: Final = 6
_WORDS: Final = re.compile(f"[A-Za-z0-9]{{{_SIGN_CHARS},}}")
_FEW: Final = 64
"""Up to this many signs are searched for one by one. A server may issue a token per request."""
_UNMISTAKABLE_CHARS: Final = 16
"""A shorter value is not replaced inside a longer word."""


class Found:
    """Values with their labels. Once a value is here, it is masked with or without its context."""

    def __init__(self) -> None:
        self.labels: dict[str, str] = {}
        self.taken: set[str] = set()
        """All labels so far."""
        self.sent: set[str] = set()
        """The values that have turned out to be the test's own data."""
        self.listeners: list[Callable[[str, str], None]] = []
        """They get each new value with its label."""
        self._by_sign: dict[str, list[str]] = {}
        self._short_signs: set[str] = set()
        self._lock = threading.RLock()

    def add(self, value: str, label: str) -> None:
        """Mask a value from now on. If it has a label already, it keeps that."""
        with self._lock:
            if value in self.labels or value in self.sent:
                return
            self.labels[value] = label
            self.taken.add(label)
            words = spellings.longest_word(value), *(it.sign for it in spellings.rewritten(value))
            for sign in {word[-_SIGN_CHARS:] for word in words}:
                self._by_sign.setdefault(sign, []).append(value)
                if not _WORDS.fullmatch(sign):
                    self._short_signs.add(sign)
            for listener in [*self.listeners]:
                listener(value, label)

    def update(self, labels: Mapping[str, str]) -> None:
        """Add several values."""
        for value, label in [*labels.items()]:
            self.add(value, label)

    def keep_visible(self, value: str) -> None:
        """Stop masking a value that the test sends, because a replay must send it again."""
        with self._lock:
            self.sent.add(value)
            self.labels.pop(value, None)

    def candidates(self, text: str) -> list[str]:
        """Return the values that a text may have in some spelling, the longest first."""
        if not self.labels:
            return []
        with self._lock:
            is_few = len(self._by_sign) <= _FEW
            signs = {
                sign for sign in (self._by_sign if is_few else self._short_signs) if sign in text
            }
            for word in () if is_few else {*_WORDS.findall(text)}:
                parts = (word[at : at + _SIGN_CHARS] for at in range(len(word) - _SIGN_CHARS + 1))
                signs.update(part for part in parts if part in self._by_sign)
            values = {it for sign in signs for it in self._by_sign[sign] if it in self.labels}
        return sorted(values, key=lambda value: (-len(value), value))

    def is_in(self, text: str) -> bool:
        """Whether a text has one of the values, even in the middle of other data."""
        return any(value in text for value in self.candidates(text)) or self.hide(text) != text

    def hide(self, text: str, label_of: Callable[[str], str] | None = None) -> str:
        """Replace the values in a text, by default with their own labels."""
        values = self.candidates(text)
        if len(values) > 1 and "\n" in text:
            return "\n".join(self.hide(line, label_of) for line in text.split("\n"))
        for value in values:
            if label := self.labels.get(value):  # unless another thread has just removed it
                text = _replaced(text, value, label_of or label)
        return text


def _replaced(text: str, value: str, label: str | Callable[[str], str]) -> str:
    def replacement(match: re.Match[str]) -> str:
        if match[1]:
            return match[0]
        return label if isinstance(label, str) else label(match[0])

    listed = "|".join(map(re.escape, sorted({*spellings.exact(value)}, key=len, reverse=True)))
    if len(value) < _UNMISTAKABLE_CHARS:
        listed = rf"(?:(?<![A-Za-z0-9])|(?<=\\[nrt])|(?<=%\w\w))(?:{listed})(?![A-Za-z0-9])"
    others = (each for each in spellings.rewritten(value) if each.sign in text)
    patterns = (it.pattern if it.is_base64 else rf"{it.pattern}(?![A-Za-z0-9])" for it in others)
    return re.sub("|".join((r"(\[masked:[^\]\s]+\])", listed, *patterns)), replacement, text)
