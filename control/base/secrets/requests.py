"""Masks the credentials in requests and commands.

A bug report is meant to be published, so this goes further than the masking of a history: any
value is masked whose header, field or flag is named like a credential. The test's own data
stays visible, because the reader has to send it again.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from functools import lru_cache
from typing import Final

from labrys.control.base.secrets import masking
from labrys.control.base.secrets.credentials import (
    is_distinctive,
    is_doubtful_name,
    is_secret_name,
    is_setting,
    is_wordlike,
    random_parts,
)
from labrys.control.base.secrets.found import Found

_FIRST_NUMBER: Final = 101
"""The lower numbers stand for other values in the history and the logs."""
_NAME: Final = r"(?<![\w.-])([\w.-]{1,60})"
_QUOTED: Final = (
    rf'"{_NAME}"\s*:\s*"((?:[^"\\]|\\.)+)',
    rf"'{_NAME}'\s*:\s*'([^'\n]+)",
    rf'{_NAME} ?= ?"([^"\n]+)',
    rf"{_NAME} ?= ?'([^'\n]+)",
    r"""\b(auth)=\([^,()]+, ["']([^"']+)""",
)
_UNQUOTED: Final = (
    rf"""{_NAME}=([^\s&;"']+)""",
    rf"""(?m)^ *{_NAME}(?::| =) ["']?([^\n"']+)""",
    r"""(?<!\S)--([\w-]+) +["']?([^\s"'-][^\s"']*)""",
    rf'name="{_NAME}"\r\n\r\n([^\r]+)',
    r"(?i)\b(password) '([^']+)",
    r"(?i)(?:^|· |HELLO \d )(AUTH) ([^·\n]+)",
)
"""Each matches a name and its value: in JSON, a form, a script, SQL or a Redis command."""
_NO_SECRET: Final = re.compile(r"(?i)true|false|yes|no|on|off|none|null|\d{1,3}|\$\{?[A-Z_]+\}?")
_SIGNS: Final = b"auth cookie token secret pass session credential _key -key apikey".split()
_SHAPE_BYTES_MAX: Final = 500
_COUNT: Final = re.compile(r"(?i)[_-]per[_-]key$")
_SCHEME: Final = re.compile(r"(?i)(?:bearer|basic|token|digest) +")
_OF_LOGIN: Final = re.compile(r"(?i)auth|session|cookie|pass|pw|dsn|token|secret|credential")
_OF_DATA: Final = re.compile(
    r"(?i)(object|s3|blob|file|row|item|record|entry|message|document|parent|source|target|dest"
    r"|destination|range|hash|start|end|next|last|evaluated|lookup)[_-]?key$"
    r"|(next|lock|lease|cursor)[_-]?token$"
)


class Secrets:
    """Gives a value the same label everywhere, once it has been seen under a secret name."""

    def __init__(self, sent: Collection[str] = (), found: Found | None = None) -> None:
        """`sent` has the keys and arguments of the test's operations.

        A value that the run has `found` keeps its label.
        """
        self._found = found or Found()
        self._sent = sent
        self._masker = masking.Masker(_FIRST_NUMBER + len(self._found.taken), sent)
        self._labels: dict[str, str] = {}

    def text(self, text: str, *, is_payload: bool = False) -> str:
        """Mask a script, or the payload of a request or response, which is mostly plain data."""
        text = self._found.hide(masking.without_known(text))
        return self._by_name(text, _QUOTED + _UNQUOTED, is_payload=is_payload)

    def payload(self, text: str) -> str:
        """Mask the URL or body of a request, or a response."""
        return self.text(text, is_payload=True)

    def found(self) -> dict[str, str]:
        """Return the labels of the values so far that can be masked wherever they appear."""
        return {
            value: label
            for value, label in (self._masker.guessed() | self._labels).items()
            if is_distinctive(value)
            and masking.MARK not in value
            and not (is_wordlike(value) and masking.is_public(value))
            and not any(value in each for each in self._sent)
        }

    def source(self, text: str) -> str:
        """Mask Python code, in which only a string can be a credential."""
        return self._by_name(masking.with_labels(text), _QUOTED, is_payload=True)

    def header(self, name: str, value: str) -> str:
        """Mask the value of a header."""
        if name.lower() == "cookie":
            pairs = re.findall(r"\s*([^=;]+=)?([^;]+)", value)
            return "; ".join(key + self.label("cookie", its) for key, its in pairs)
        if not _is_secret(name, value) or _OF_DATA.search(name):
            return self.text(value)
        scheme = found[0] if (found := _SCHEME.match(value)) else ""
        return scheme + self.label(name, value.removeprefix(scheme))

    def command(self, words: Sequence[str]) -> Iterator[str]:
        """Mask the words of a command."""
        for before, word in zip(("", *words), words, strict=False):
            name, _, value = word.partition("=")
            if re.fullmatch(r"-[\w.-]+", before) and word[:1] != "-" and _is_secret(before, word):
                yield self.label(before, word)
            elif re.fullmatch(r"[\w.-]+", name) and _is_secret(name, value):
                yield f"{name}={self.label(name, value)}"
            else:
                yield self.text(word)

    def label(self, name: str, value: str) -> str:
        """Return the label of a value that is certainly a credential."""
        if masking.LABEL.fullmatch(known := masking.without_known(value)) or value in self._sent:
            return known
        name = re.sub(r"[^\w.-]", "_", name.lower().strip("-"))
        label, number = f"{masking.MARK}{name}]", max(len(self._labels), len(self._found.taken))
        others = {*self._labels.values(), *masking.known_values().values()}
        while label in others or label in self._found.taken:
            label = f"{masking.MARK}{name}-{(number := number + 1)}]"
        return self._labels.setdefault(value, self._found.labels.get(value, label))

    def _by_name(self, text: str, patterns: Sequence[str], *, is_payload: bool) -> str:
        def if_secret(found: re.Match[str]) -> str:
            name, value = found.groups()
            if not _is_secret(name, value) or (is_payload and _is_data(name, value)):
                return found[0]
            return found[0].removesuffix(value) + self.label(name, value)

        for pattern in patterns:
            text = re.sub(pattern, if_secret, text)
        distinctive = {value: it for value, it in self._labels.items() if is_distinctive(value)}
        return self._masker.text(masking.without(text, distinctive))


def _is_data(name: str, value: str) -> bool:
    """Whether a field has ordinary data, although its name suggests a credential."""
    if _OF_DATA.search(name):
        return True
    return is_doubtful_name(name) and not _OF_LOGIN.search(name) and not random_parts(value)


def _is_secret(name: str, value: str) -> bool:
    name = name.strip("-")
    if not value or _NO_SECRET.fullmatch(value) or (_COUNT.search(name) and value.isdecimal()):
        return False
    if re.search(r"(?i)(requirepass|auth|session[_-]?id|signature)$", name):
        return True
    return is_secret_name(name) and not is_setting(name, value)


def watch(data: bytes, found: Found) -> None:
    """Add the generated credentials in a request or a response to those that a run has found."""
    is_short = len(data) <= _SHAPE_BYTES_MAX  # Short messages differ mostly in their digits.
    if not (_shape_has_sign(data.translate(None, b"0123456789")) if is_short else _has_sign(data)):
        return
    for line in data.decode(errors="replace").splitlines():
        name, is_header, value = re.sub(r"(?i)^set-(cookie: [^;]*).*", r"\1", line).partition(": ")
        is_old = value.rpartition(" ")[2].rpartition("=")[2] in found.labels and " " not in name
        if not is_old and _has_sign(line.encode()) and random_parts(masking.with_labels(line)):
            secrets = Secrets(found=found)
            if is_header and re.fullmatch(r"[\w-]+", name):
                secrets.header(name, value)
            else:
                secrets.payload(line)
            found.update({v: it for v, it in secrets.found().items() if random_parts(v)})


def watch_action(words: Sequence[str], found: Found, *, is_command: bool) -> None:
    """Do the same for a command or a script, whose credentials the system may have made up."""
    if _has_sign(" ".join(words).encode(errors="replace")):
        secrets = Secrets(found=found)
        list(secrets.command(words) if is_command else map(secrets.text, words))
        found.update({v: it for v, it in secrets.found().items() if random_parts(v)})


def _has_sign(data: bytes) -> bool:
    return any(map(data.lower().__contains__, _SIGNS))


_shape_has_sign = lru_cache(maxsize=1024)(_has_sign)
