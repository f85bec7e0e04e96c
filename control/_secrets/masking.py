"""Replaces credentials in what labrys prints and stores.

A *known* credential is the value of a variable or an option that this process has learned. It is
replaced wherever it appears, by a label with its name: `[masked:SHOP_TOKEN]`. Other credentials are
recognized by their context, as a password in a URL is, and get a number: `[masked:1]`.

Different values get different labels, so a checker finds the same values equal as before.
"""

import json
import os
import re
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from typing import Any, Final
from urllib.parse import quote

from labrys.control._secrets.credentials import (
    TOKEN,
    URL_PASSWORD,
    credentials_in,
    is_distinctive,
)

MARK: Final = "[masked:"
LABEL: Final = re.compile(r"\[masked:([^\]\s]+)\]")
_VALUE: Final = r"""[^\s"'\\,;&<>(){}\[\]]+"""
_QUOTE: Final = r"""\\?["']"""
_PASSWORD: Final = r"(?:password|passwd|secret|api[_-]?key|(?:access|auth|api)[_-]token)"
_BY_CONTEXT: Final = tuple(
    re.compile(rf"({before})({_VALUE})(?![^\s\"'\\,;&<>)}}\]])", re.IGNORECASE)
    for before in (
        rf"authorization(?:{_QUOTE})?[:=,] ?b?(?:{_QUOTE})?(?:(?:basic|bearer|token) )?",
        r"\bbearer ",
        rf"{_PASSWORD}(?:=(?:{_QUOTE})?|{_QUOTE}: ?{_QUOTE})|[?&]token=|x-api-key: ",
    )
)
_PRIVATE_KEY: Final = re.compile(
    r"(-----BEGIN [A-Z ]*PRIVATE KEY-----(?:\s|\\n)+)((?:[\w+/=]{16,}(?:\s|\\n)*)+)"
)
_PLACEHOLDER: Final = re.compile(r"[$%{<*].*|.*\[masked:.*|pass(word)?", re.IGNORECASE)
_SIGNS: Final = (
    *("://", "authorization", "bearer ", "passw", "secret", "token", "apikey", "api_key"),
    *("-----begin", "ghp_", "gho_", "ghu_", "ghs_", "ghr_", "_pat_", "glpat-", "xox", "k_live_"),
    *("k_test_", "akia", "eyj", "api-key"),
)  # fmt: skip
"""Text without any of these has nothing that the patterns would find."""
_HEAD_CHARS: Final = 6
"""How much of a known credential has to precede an ellipsis to be masked."""
_LONG_HEAD_CHARS: Final = 16
"""How much of it is masked whatever follows."""

_labels: dict[str, str] = {}
"""By each spelling of a known credential."""


def learn(variables: Mapping[str, object]) -> None:
    """Mask the credentials among these variables or options from now on."""
    for name, value in sorted(variables.items()):
        for credential in credentials_in(name, value) if isinstance(value, str) else ():
            learn_value(name, credential)


def learn_value(name: str, value: str) -> None:
    """Mask a credential from now on, unless it is so common that it could appear by chance."""
    if value in _labels or not is_distinctive(value) or MARK in value:
        return
    name = re.sub(r"[^\w.-]", "_", name)
    for spelling in _spellings(value):
        if spelling not in _labels:
            taken = {*_labels.values()}
            suffixes = ("", *(f"#{number}" for number in range(2, len(taken) + 2)))
            labels = (f"{MARK}{name}{suffix}]" for suffix in suffixes)
            _labels[spelling] = next(label for label in labels if label not in taken)
    _known.cache_clear()


def keep_visible(text: str) -> None:
    """Stop masking the values that are part of a public text, such as the path of the project."""
    for value in [value for value in _labels if value in text]:
        del _labels[value]
        _known.cache_clear()


def has_known(content: bytes) -> bool:
    """Whether a file contains a known credential."""
    return any(os.fsencode(value) in content for value in _labels)


def may_have_credential(text: str) -> bool:
    """Whether masking could change a text. This is much faster than masking it."""
    lower = text.lower()
    if any(sign in lower for sign in _SIGNS):
        return True
    return any(value[:_HEAD_CHARS] in text for value in _labels)


def masked(text: str) -> str:
    """Return a text without its credentials."""
    return Masker().text(text)


def masked_data(data: Any) -> Any:
    """Return JSON data without the credentials in its strings."""
    return Masker().data(data)


class Masker:
    """Masks one file or stream, in which a credential has the same number throughout."""

    def __init__(self) -> None:
        self._numbered: dict[str, str] = {}

    def text(self, text: str) -> str:
        """Mask a message, in which a credential may have been cut short."""
        return _without_heads(self.value(text)) if may_have_credential(text) else text

    def value(self, text: str) -> str:
        """Mask a string in a way that `restored` can undo."""
        if not may_have_credential(text):
            return text
        text = _known().sub(lambda found: _labels.get(found[0], found[0]), text)
        text = TOKEN.sub(lambda found: self._label(found[0]), text)
        for pattern in (URL_PASSWORD, _PRIVATE_KEY):
            text = pattern.sub(self._second_group, text)
        for pattern in _BY_CONTEXT:
            text = pattern.sub(self._second_group_if_distinctive, text)
        return text

    def data(self, data: Any) -> Any:
        """Mask the messages in JSON data."""
        return with_strings(data, self.text)

    def restored(self, data: Any) -> Any:
        """Return JSON data with the credentials in place of their labels, if they are known."""
        values = {label: value for value, label in (*_labels.items(), *self._numbered.items())}

        def restore(text: str) -> str:
            return LABEL.sub(lambda found: values.get(found[0], found[0]), text)

        return with_strings(data, restore)

    def _label(self, value: str) -> str:
        return self._numbered.setdefault(value, f"{MARK}{len(self._numbered) + 1}]")

    def _second_group(self, found: re.Match[str]) -> str:
        return found[0] if _PLACEHOLDER.fullmatch(found[2]) else found[1] + self._label(found[2])

    def _second_group_if_distinctive(self, found: re.Match[str]) -> str:
        return self._second_group(found) if is_distinctive(found[2]) else found[0]


def with_strings(data: Any, change: Callable[[str], str]) -> Any:
    """Return JSON data in which `change` was applied to every string."""
    if type(data) is str:
        return change(data)
    if isinstance(data, dict):
        return {with_strings(k, change): with_strings(v, change) for k, v in data.items()}
    if isinstance(data, list):
        return [with_strings(each, change) for each in data]
    return tuple(with_strings(each, change) for each in data) if type(data) is tuple else data


def _spellings(value: str) -> Iterator[str]:
    """Yield a value as it is, as Python and JSON write it, and as it is in a URL."""
    yield from (value, repr(value)[1:-1], json.dumps(value)[1:-1])
    yield json.dumps(value, ensure_ascii=False)[1:-1]
    yield quote(value, safe="", errors="surrogateescape")


@cache
def _known() -> re.Pattern[str]:
    """Return the pattern of all known credentials. It also matches labels, so as to skip them."""
    values = sorted(_labels, key=len, reverse=True)
    patterns = (rf"(?<![\d.]){v}(?![\d.])" if v.isdecimal() else re.escape(v) for v in values)
    return re.compile("|".join([LABEL.pattern, *patterns]))


def _without_heads(text: str) -> str:
    """Mask what is left of known credentials that a message has cut short."""
    for value, label in [*_labels.items()]:
        at = text.find(value[:_HEAD_CHARS])
        while at >= 0:
            differing = (n for n, char in enumerate(value) if not text.startswith(char, at + n))
            end = at + next(differing, len(value))
            if end - at >= _LONG_HEAD_CHARS or text.startswith(("…", "..."), end):
                text, end = text[:at] + label + text[end:], at + len(label)
            at = text.find(value[:_HEAD_CHARS], end)
    return text
