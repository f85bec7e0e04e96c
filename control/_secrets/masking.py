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
_AFTER: Final = rf"({_VALUE})(?![^\s\"'\\,;&<>)}}\]])"
_BY_CONTEXT: Final = {
    signs: re.compile(f"({before}){_AFTER}", re.IGNORECASE)
    for signs, before in {
        ("authorization",): rf"authorization(?:{_QUOTE}, ?|(?:{_QUOTE})?[:=] ?)(?:b?{_QUOTE})?"
        r"(?:(?:basic|bearer|token) )?",
        ("bearer ",): r"\bbearer ",
        ("cookie",): rf"cookie(?:{_QUOTE})?: ?(?:{_QUOTE})?[\w.-]+=",
        # A short token is more likely that of a lock, which a reader needs to see.
        ("token",): rf"token(?:=| is |{_QUOTE}: ?){_QUOTE}(?=[\w.+/=-]{{16}})",
        ("passw", "secret", "apikey", "api_key", "api-key", "_token", "-token", "token="): (
            rf"{_PASSWORD}(?:=(?:{_QUOTE})?|(?:{_QUOTE})?(?:: ?| is ){_QUOTE})"
            r"|[?&]token=|x-api-key: "
        ),
    }.items()
}
"""Patterns of what precedes a credential, by the words without which they cannot match."""
_TOKEN_SIGNS: Final = (
    *("ghp_", "gho_", "ghu_", "ghs_", "ghr_", "_pat_", "glpat-", "xox", "k_live_", "k_test_"),
    *("akia", "eyj"),
)
_SIGNS: Final = ("://", "-----begin", *_TOKEN_SIGNS, *(sign for its in _BY_CONTEXT for sign in its))
_PRIVATE_KEY: Final = re.compile(
    r"(-----BEGIN [A-Z ]*PRIVATE KEY-----(?:\s|\\n)+)([\w+/=]{16,}(?:(?:\r?\n|\\n)[\w+/=]+$|"
    r"(?:\r?\n|\\n)[\w+/=]+(?=\r|\\n))*)",
    re.MULTILINE,
)
_PLACEHOLDER: Final = re.compile(r"[$%{<*].*|.*\[masked:.*|pass(word)?", re.IGNORECASE)
_HEAD_CHARS: Final = 6
"""How much of a known credential has to precede an ellipsis to be masked."""
_LONG_HEAD_CHARS: Final = 16
"""How much of it is masked whatever follows."""

_labels: dict[str, str] = {}
"""By each spelling of a known credential."""
_public: set[str] = set()
_examined: set[tuple[str, str]] = set()


def learn(variables: Mapping[str, object]) -> None:
    """Mask the credentials among these variables or options from now on."""
    given = {(name, value) for name, value in variables.items() if isinstance(value, str)}
    for name, value in sorted(given - _examined):
        _examined.add((name, value))
        for credential in credentials_in(name, value):
            learn_value(name, credential)


def learn_value(name: str, value: str) -> None:
    """Mask a credential from now on, unless it is so common that it could appear by chance."""
    if value in _labels or not is_distinctive(value) or MARK in value:
        return
    if any(value in text for text in _public):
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
    """Never mask a value that is part of this public text, such as the path of the project."""
    _public.add(text)
    for value in [value for value in _labels if value in text]:
        del _labels[value]
        _known.cache_clear()


def labels_in(text: str) -> dict[str, str]:
    """Return the known credentials of a text with their labels, for another process to `adopt`."""
    found = (value for value in _labels if value in text)
    return {each: _labels[each] for value in found for each in _spellings(value) if each in _labels}


def adopt(labels: Mapping[str, str]) -> None:
    """Use the labels of another process instead of those learned so far."""
    _labels.clear()
    _examined.clear()
    _labels.update(labels)
    _known.cache_clear()


def is_known(value: str) -> bool:
    """Whether a value is a known credential."""
    return value in _labels


def has_known(content: str | bytes) -> bool:
    """Whether a text or a file contains a known credential."""
    if isinstance(content, bytes):
        return any(os.fsencode(value) in content for value in [*_labels])
    return any(value in content for value in [*_labels])


def with_labels(text: str) -> str:
    """Return a text in which only the known credentials are masked."""
    if not has_known(text):
        return text
    return _known().sub(lambda found: _labels.get(found[0], found[0]), text)


def may_have_credential(text: str) -> bool:
    """Whether masking could change a text. This is much faster than masking it."""
    lower = text.lower()
    if any(sign in lower for sign in _SIGNS):
        return True
    return any(value[:_HEAD_CHARS] in text for value in [*_labels])


def masked(text: str) -> str:
    """Return a text without its credentials."""
    return Masker().text(text)


def masked_json(encoded: bytes) -> Any:
    """Return decoded JSON without the credentials in its strings."""
    import msgspec  # not at the top, so that `labrys --help` answers at once

    data = msgspec.json.decode(encoded)
    return with_strings(data, Masker().text) if may_have_credential(encoded.decode()) else data


class Masker:
    """Masks one file or stream, in which a credential has the same number throughout."""

    def __init__(self) -> None:
        self._numbered: dict[str, str] = {}

    def text(self, text: str) -> str:
        """Mask a message, in which a credential may have been cut short."""
        return self.value(_without_heads(with_labels(text))) if may_have_credential(text) else text

    def value(self, text: str) -> str:
        """Mask a string in a way that `restored` can undo."""
        if not may_have_credential(text):
            return text
        text = with_labels(text)
        lower = text.lower()
        if any(sign in lower for sign in _TOKEN_SIGNS):
            text = TOKEN.sub(lambda found: self._label(found[0]), text)
        for pattern in (URL_PASSWORD, _PRIVATE_KEY):
            text = pattern.sub(self._second_group, text)
        for signs, pattern in _BY_CONTEXT.items():
            if any(sign in lower for sign in signs):
                text = pattern.sub(self._second_group_if_distinctive, text)
        return text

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
        at = -1 if "://" in value else text.find(value[:_HEAD_CHARS])  # many URLs begin alike
        while at >= 0:
            differing = (n for n, char in enumerate(value) if not text.startswith(char, at + n))
            end = at + next(differing, len(value))
            if end - at >= _LONG_HEAD_CHARS or text.startswith(("…", "..."), end):
                text, end = text[:at] + label + text[end:], at + len(label)
            at = text.find(value[:_HEAD_CHARS], end)
    return text
