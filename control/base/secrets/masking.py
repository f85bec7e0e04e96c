"""Replaces credentials in what labrys prints and stores.

A *known* credential is the value of a variable or an option that this process has learned. It is
replaced wherever it appears, by a label with its name: `[masked:SHOP_TOKEN]`. Other credentials are
recognized by their context, as a password in a URL is, and get a number: `[masked:1]`.

Context is only a guess, so it never hides what a test sends: those values must be sent again when
the test is shrunk. Checkers see no labels at all; see `store/files/originals.py`.
"""

import re
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from functools import lru_cache, partial
from typing import IO, Any, Final

from labrys.control.base.secrets import compressed, spellings
from labrys.control.base.secrets.credentials import (
    TOKEN,
    URL_PASSWORD,
    credentials_in,
    is_distinctive,
    is_wordlike,
    logins_with_common_password,
)
from labrys.control.base.secrets.found import Found

MARK: Final = "[masked:"
LABEL: Final = re.compile(r"\[masked:([^\]\s]+)\]")
_VALUE: Final = r"""[^\s"'\\,;&<>(){}\[\]]+"""
_QUOTE: Final = r"""\\?["']"""
_PASSWORD: Final = (
    r"(?:passw(?:or)?d|passphrase|secret|(?:api|secret|private|signing|access)[_-]?key"
    r"|(?:access|auth|api|refresh)[_-]token)"
)
_KEY_SIGNS: Final = tuple(
    f"{kind}{gap}key" for kind in ("api", "private", "signing", "access") for gap in ("", "_", "-")
)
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
        ("passw", "passphrase", "secret", *_KEY_SIGNS, "_token", "-token", "token="): (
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
_SHAPE_BYTES_MAX: Final = 500
_PIECE_BYTES: Final = 1 << 20
_OVERLAP_BYTES: Final = 16 << 10
_IN_BASE64: Final = f"{MARK}base64]"

_labels: dict[str, str] = {}
"""By each spelling of a known credential."""
_visible: dict[str, str] = {}
"""The same for those that are part of a public text, whose labels an earlier run may have."""
_public: set[str] = set()
_examined: set[Hashable] = set()
_version = 0
"""Counts the changes of `_labels`. Another thread may be building a pattern during one."""
listeners: list[Callable[[str, str], None]] = []
"""They get each credential that becomes known, with its label."""


def learn(variables: Mapping[str, object]) -> None:
    """Mask the credentials among these variables or options from now on."""
    given = {(name, value) for name, value in variables.items() if isinstance(value, str)}
    for name, value in sorted(given - _examined):
        _examined.add((name, value))
        for credential in (*credentials_in(name, value), *logins_with_common_password(value)):
            learn_value(name, credential)
            for line in credential.splitlines():  # a log may put a time before each of them
                if not line.startswith("-----"):
                    learn_value(name, line.strip())


def is_new(source: Hashable) -> bool:
    """Whether a source of credentials is still to be examined. It no longer is after this call."""
    was_examined = source in _examined
    _examined.add(source)
    return not was_examined


def learn_value(name: str, value: str) -> None:
    """Mask a credential from now on, unless it is so common that it could appear by chance."""
    if is_known(value) or not is_distinctive(value) or MARK in value:
        return
    known = _visible if is_public(value) else _labels
    name = re.sub(r"[^\w.-]", "_", name)
    for spelling in spellings.exact(value):
        if not is_known(spelling):
            taken = {*_labels.values(), *_visible.values()}
            suffixes = ("", *(f"#{number}" for number in range(2, len(taken) + 2)))
            labels = (f"{MARK}{name}{suffix}]" for suffix in suffixes)
            known[spelling] = next(label for label in labels if label not in taken)
    _forget_patterns()
    for listener in [*listeners] if known is _labels else ():
        listener(value, known[value])


def keep_visible(text: str) -> None:
    """Never mask a value that is part of this public text, such as the path of the project."""
    if text in _public:
        return
    _public.add(text)
    for value in [value for value in _labels if value in text]:
        _visible[value] = _labels.pop(value)
        _forget_patterns()


def is_public(value: str) -> bool:
    """Whether a value is part of a text that was passed to `keep_visible`."""
    return any(value in text for text in [*_public])


def labels_in(text: str) -> dict[str, str]:
    """Return the known credentials of a text with their labels, for another process to `adopt`."""
    found = (value for value in [*_labels] if value in text)
    return {it: _labels[it] for value in found for it in spellings.exact(value) if it in _labels}


def adopt(labels: Mapping[str, str]) -> None:
    """Use the labels of another process instead of those learned so far."""
    _labels.clear()
    _visible.clear()
    _public.clear()
    _examined.clear()
    _labels.update(labels)
    _forget_patterns()


def is_known(value: str) -> bool:
    """Whether a value is a known credential."""
    return value in _labels or value in _visible


def known_values() -> dict[str, str]:
    """Return the labels of all known credentials, by each of their exact spellings."""
    return _labels.copy()


def has_known(text: str) -> bool:
    """Whether a text contains a known credential in one of its exact spellings."""
    return any(value in text for value in [*_labels])


def is_revealing(name: str, file: IO[bytes], found: Found | None = None) -> bool:
    """Whether a file has anything that would be masked in a log, or may and cannot be unpacked."""
    found = found or Found()
    format_ = compressed.format_of(name, file.read(compressed.HEAD_BYTES))
    file.seek(0)
    plain = iter(partial(file.read, _PIECE_BYTES), b"")
    masker, before = Masker(sent=found.sent.copy()), b""
    try:
        for piece in compressed.unpacked(file, format_) if format_ else plain:
            text = (before + piece).decode(errors="surrogateescape")
            if has_known(text) or found.is_in(text):
                return True
            if may_change(text):
                if without_known(text) != text:
                    return True
                masker.value(text)
            before = (before + piece)[-_OVERLAP_BYTES:]
    except (EOFError, compressed.UnreadableError):
        return bool(_labels or found.labels)
    # In binary data, other bytes may follow a value that the test has sent.
    return any(not it.startswith((*found.sent.copy(),)) for it in masker.guessed())


def with_labels(text: str) -> str:
    """Return a text in which only the known credentials are masked."""
    if not has_known(text):
        return text
    return _known(_version).sub(lambda found: _labels.get(found[0], found[0]), text)


def without_known(text: str) -> str:
    """Return a message without the known credentials, which it may have cut short."""
    for pattern, label in _rewritten_in(text):
        for found in {*pattern.findall(text)}:
            if not any(found in value and value in text for value in [*_labels]):
                text = text.replace(found, label)
    # Many URLs begin alike.
    return without(with_labels(text), {v: it for v, it in [*_labels.items()] if "://" not in v})


def quoted_in(text: str, labels: Mapping[str, str]) -> dict[str, str]:
    """Return those values, with their labels, whose beginnings appear in JSON text."""
    heads = {
        it for it in {value[:_HEAD_CHARS] for value in labels} if spellings.in_json(it) in text
    }
    return {value: label for value, label in labels.items() if value[:_HEAD_CHARS] in heads}


def without(text: str, labels: Mapping[str, str]) -> str:
    """Replace these values by their labels, also where a message has cut them short."""
    by_head: dict[str, list[str]] = {}
    for value in labels:
        by_head.setdefault(value[:_HEAD_CHARS], []).append(value)
    for head, values in by_head.items():
        end = 0
        while (at := text.find(head, end)) >= 0:
            size, is_whole, value = max(_match(value, text, at) for value in values)
            end = at + size
            # Tokens of one kind begin alike, and masking half of another would expose the rest.
            is_another = not is_known(value) and text[end : end + 1].isalnum()
            is_long = size >= _LONG_HEAD_CHARS and not is_another
            is_cut = is_long or text.startswith(("…", "..."), end)
            if (is_cut or (is_whole and not value.isdecimal())) and not _is_in_label(text, at):
                text, end = text[:at] + labels[value] + text[end:], at + len(labels[value])
    return text


def may_have_credential(text: str) -> bool:
    """Whether masking could change a text. This is much faster than masking it."""
    return _has_sign(text) or _has_known_sign(text)


def _line_may_have_credential(line: bytes) -> bool:
    """The same for a line of a history. These differ mostly in digits, which no sign has."""
    if len(line) > _SHAPE_BYTES_MAX:
        return may_have_credential(line.decode(errors="replace"))
    if _shape_has_sign(line.translate(None, b"0123456789")):
        return True
    return bool(_labels) and _has_known_sign(line.decode(errors="replace"))


def may_change(log: str) -> bool:
    """Whether masking could change a long part of a log. Most have URLs, but no credential."""
    from labrys.checkers.logs.skim import possibly_in  # see `masked_json`

    words = possibly_in(log, {*_SIGNS, *_known_signs(_version)})
    lower = log.lower()
    return any(
        URL_PASSWORD.search(log) if word == "://" else word.lower() in lower for word in words
    )


def masked(text: str) -> str:
    """Return a text without its credentials."""
    return Masker().text(text)


def masked_json(encoded: bytes, sent: Iterable[str] = ()) -> Any:
    """Return decoded JSON without the credentials in its strings. For `sent`, see `Masker`."""
    import msgspec  # not at the top, so that `labrys --help` answers at once

    data = msgspec.json.decode(encoded)
    if not may_have_credential(text := encoded.decode()):
        return data
    taken = (int(name) for name in LABEL.findall(text) if name.isdecimal() and len(name) < 10)
    return with_strings(data, Masker(max(taken, default=0) + 1, sent).text)


class Masker:
    """Masks one file or stream, in which a credential has the same number throughout."""

    def __init__(
        self, first_number: int = 1, sent: Iterable[str] = (), found: Found | None = None
    ) -> None:
        """`sent` has strings that are known to be the test's own data.

        The maskers of a run share `found`. Each adds the values that a context gives away, and
        masks all of them wherever they appear.
        """
        self.found = found or Found()
        self._is_adding = found is not None
        self._next_number = first_number
        self._numbered: dict[str, str] = {}
        self._sent = {*sent}
        for text in [*self._sent]:
            self.sent(text)

    def may_change(self, text: str) -> bool:
        """Whether masking could change a text. This is much faster than masking it."""
        return may_have_credential(text) or bool(self.found.candidates(text))

    def may_change_line(self, line: bytes) -> bool:
        """The same for a line of a history."""
        if self.found.labels and self.found.candidates(line.decode(errors="replace")):
            return True
        return _line_may_have_credential(line)

    def text(self, text: str) -> str:
        """Mask a message, in which a credential may have been cut short."""
        return self.value(without_known(text)) if self.may_change(text) else text

    def lines(self, text: str) -> str:
        """Mask a part of a log, in which every line keeps its number."""
        if not may_change(text):
            return self.found.hide(text, self._label)
        result = self.text(text)
        if result.count("\n") == text.count("\n"):
            return result
        for value, label in (_labels | self._numbered).items():
            if count := value.count("\n"):
                text = text.replace(value, label + "\n" * count)
        return self.text(text)

    def sent(self, text: str) -> str:
        """Mask only the known credentials in a string that the test sends.

        What merely looks like a credential is test data, and stays visible from now on.
        """
        finder = Masker()
        finder._sent, finder.found = self._sent, self.found
        while finder.value(text) != (visible := with_labels(text)):
            self._sent.update(finder._numbered)  # the next pattern may then match more
            for value in finder._numbered if self._is_adding else ():
                for part in (value, *_parts_of(value)):
                    self.found.keep_visible(part)
        return visible

    def blanked(self, data: bytes) -> bytes:
        """Mask data whose length must not change, with asterisks."""
        text = data.decode(errors="surrogateescape")
        if not may_change(text) and not self.found.candidates(text):
            return data
        finder = Masker(found=self.found)
        finder.value(text)
        for value in sorted({*labels_in(text), *finder._numbered}, key=len, reverse=True):
            encoded = value.encode(errors="surrogateescape")
            data = data.replace(encoded, b"*" * len(encoded))
        return data

    def sent_later(self) -> dict[str, str]:
        """Return the labels of the values that were masked before the test sent them."""
        sent = self._sent | self.found.sent
        return {value: label for value, label in self._numbered.items() if value in sent}

    def guessed(self) -> dict[str, str]:
        """Return the labels of the values that only their context has given away, as far as they
        cannot appear elsewhere by chance."""
        return {
            part: label
            for value, label in self._numbered.items()
            for part in _parts_of(value)
            if value not in self._sent
        }

    def value(self, text: str) -> str:
        """Mask a string in a way that `restored` can undo."""
        if not may_have_credential(text):
            return self.found.hide(text, self._label)
        text = with_labels(text)
        for pattern, _ in _rewritten_in(text):
            text = pattern.sub(lambda found: self._label(found[0]), text)
        lower = text.lower()
        if any(sign in lower for sign in _TOKEN_SIGNS):
            text = TOKEN.sub(lambda found: self._label(found[0]), text)
        for pattern in (URL_PASSWORD, _PRIVATE_KEY):
            text = pattern.sub(self._second_group, text)
        for signs, pattern in _BY_CONTEXT.items():
            if any(sign in lower for sign in signs):
                text = pattern.sub(self._second_group_if_distinctive, text)
        return self.found.hide(text, self._label)

    def restored(self, data: Any) -> Any:
        """Return JSON data with the credentials in place of their labels, if they are known."""
        values = {label: value for value, label in (_visible | _labels | self._numbered).items()}

        def restore(text: str) -> str:
            return LABEL.sub(lambda found: values.get(found[0], found[0]), text)

        return with_strings(data, restore)

    def _label(self, value: str) -> str:
        if value in self._sent:
            return value
        if value not in self._numbered:
            self._numbered[value] = label = self.found.labels.get(value) or self._new_label()
            for part in _parts_of(value) if self._is_adding else ():
                self.found.add(part, label if part == value else self._new_label())
        return self._numbered[value]

    def _new_label(self) -> str:
        while (label := f"{MARK}{self._next_number}]") in self.found.taken:
            self._next_number += 1
        self._next_number += 1
        if self._is_adding:
            self.found.taken.add(label)
        return label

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


def _has_sign(text: str) -> bool:
    return any(map(text.lower().__contains__, _SIGNS))


@lru_cache(maxsize=2048)
def _shape_has_sign(shape: bytes) -> bool:
    return _has_sign(shape.decode(errors="replace"))


def _has_known_sign(text: str) -> bool:
    return any(map(text.__contains__, _known_signs(_version)))


def _parts_of(value: str) -> list[str]:
    """Return the parts of a guessed credential that cannot appear elsewhere by chance."""
    parts = re.split(r"\s+|\\n", value)  # a private key is quoted line by line
    return [part for part in parts if is_distinctive(part) and not is_wordlike(part)]


@lru_cache(maxsize=1)
def _known(_of_version: int) -> re.Pattern[str]:
    """Return the pattern of all known credentials. It also matches labels, so as to skip them."""
    values = sorted(_labels, key=len, reverse=True)
    patterns = (rf"(?<![\d.]){v}(?![\d.])" if v.isdecimal() else re.escape(v) for v in values)
    return re.compile("|".join([LABEL.pattern, *patterns]))


@lru_cache(maxsize=1)
def _rewritten(_of_version: int) -> list[tuple[spellings.Rewritten, str]]:
    """Return the further forms of the known credentials, each with its label."""
    return [
        (each, _IN_BASE64 if each.is_base64 else label)
        for value, label in [*_labels.items()]
        for each in spellings.rewritten(value)
    ]


def _rewritten_in(text: str) -> Iterator[tuple[re.Pattern[str], str]]:
    """Yield the pattern and the label of each of those forms that a text may have."""
    for each, label in _rewritten(_version):
        if each.sign in text:
            pattern = re.compile(each.pattern)
            if not any(each.sign in it and pattern.search(it) for it in [label, *_public]):
                yield pattern, label


@lru_cache(maxsize=1)
def _known_signs(version: int) -> set[str]:
    """Return strings of which every text with a known credential has at least one."""
    heads = (value if "://" in value else value[:_HEAD_CHARS] for value in [*_labels])
    return {*heads, *(each.sign for each, _ in _rewritten(version))}


def _forget_patterns() -> None:
    global _version
    _version += 1


def _is_in_label(text: str, at: int) -> bool:
    return MARK in text[text.rfind("]", 0, at) + 1 : at]


def _match(value: str, text: str, at: int) -> tuple[int, bool, str]:
    """Return how many characters of a value a text has at a place, and whether those are all."""
    differing = (n for n, char in enumerate(value) if not text.startswith(char, at + n))
    size = next(differing, len(value))
    return size, size == len(value), value
