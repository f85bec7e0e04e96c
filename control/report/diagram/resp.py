"""Shows RESP, the protocol of Redis and Valkey, in a notation close to that of `redis-cli`."""

import json
import re
from typing import Final

_DEPTH_MAX: Final = 8
_CUT: Final = "…"
_HEADER: Final = re.compile(
    rb"([$=!*~>%](?:-1|\d{1,9})|[:(]-?\d+|,[-+.\deinfa]+|#[tf]|_|\+[ -~]*|-[A-Z][ -~]*)\r\n"
)
_COMMAND: Final = re.compile(
    r"[A-Z][A-Z._]{2,}|[hm]?(get|set)(nx|ex|all|del)?|h?(del|incr|decr)(by)?|[lr](push|pop)|lrange"
    r"|[szx](add|rem|range|read|members)|append|eval(sha)?|exec|multi|watch|wait|p?expire|exists"
    r"|auth|client|hello|info|ping|publish|select|subscribe"
)
"""Clients send a command as an array of strings, which a response can also be."""
_BARE_WORD: Final = re.compile(r'"([^\s"\\]+)"')
_PREFIXES: Final = {"-": "(error) ", "!": "(error) ", ":": "(integer) "}
_SEPARATOR: Final = " · "
_HANDSHAKE: Final = re.compile(
    r"(HELLO|AUTH|SELECT|QUIT|CLIENT (SETINFO|SETNAME|MAINT_NOTIFICATIONS))( |$)", re.IGNORECASE
)
_ACCEPTED: Final = re.compile(r'OK$|[\[{]"server"[:,] ')


class Handshakes:
    """Recognizes the commands that open or close a connection, and their successful responses.

    A trace does not identify connections. After any other command between the same two machines,
    an `OK` may be the response to that command, so it no longer counts as part of a handshake.
    """

    def __init__(self) -> None:
        self._awaited: dict[tuple[str, str], int] = {}
        """The number of outstanding handshake responses, by client and server."""

    def see(self, sender: str, target: str, description: str) -> bool:
        """Take the next message, and return whether it is only part of a handshake."""
        values = description.split(_SEPARATOR)
        outstanding = self._awaited.pop((sender, target), 0)
        if all(map(_HANDSHAKE.match, values)):
            self._awaited[sender, target] = outstanding + len(values)
            return True
        awaited = self._awaited.get((target, sender), 0)
        self._awaited[target, sender] = max(0, awaited - len(values))
        return len(values) <= awaited and all(map(_ACCEPTED.match, values))


class _NotResp(Exception):
    """The data belongs to another protocol."""


def describe(data: bytes) -> str | None:
    """Return the commands or responses in `data`, or None if it is not RESP."""
    if _HEADER.match(data) is None:
        return None
    reader = _Reader(data)
    values = []
    try:
        while reader.at < len(data):
            values.append(reader.value(0))
    except _NotResp:
        return None
    return _SEPARATOR.join(values)


class _Reader:
    def __init__(self, data: bytes) -> None:
        self._data = data
        self.at = 0

    def value(self, depth: int) -> str:
        """Read the next value, as far as the data goes. Raises _NotResp."""
        header = _HEADER.match(self._data, self.at)
        if header is None and self._data.find(b"\r\n", self.at) < 0:
            self.at = len(self._data)
            return _CUT
        if header is None or depth > _DEPTH_MAX:
            raise _NotResp
        self.at = header.end()
        kind, text = header[1][:1].decode(), header[1][1:].decode()
        prefix = _PREFIXES.get(kind, "") if depth == 0 else ""
        if kind == "_" or (kind in "$=!*~>%" and text == "-1"):
            return "(nil)"
        if kind in "$=!":
            return prefix + self._string(int(text))
        if kind in "*~>%":
            return self._aggregate(kind, int(text), depth)
        return {"t": "true", "f": "false"}[text] if kind == "#" else prefix + text

    def _string(self, length: int) -> str:
        start, end = self.at, self.at + length
        if not b"\r\n".startswith(self._data[end : end + 2]):
            raise _NotResp
        self.at = end + 2
        text = self._data[start:end].decode(errors="replace") + _CUT * (end > len(self._data))
        return json.dumps(text, ensure_ascii=False)

    def _aggregate(self, kind: str, count: int, depth: int) -> str:
        count *= 2 if kind == "%" else 1
        items: list[str] = []
        while len(items) < count and self.at < len(self._data):
            items.append(self.value(depth + 1))
        if len(items) < count and not "".join(items[-1:]).rstrip('"').endswith(_CUT):
            items.append(_CUT)
        if kind == "%":
            pairs = (": ".join(items[at : at + 2]) for at in range(0, len(items), 2))
            return f"{{{', '.join(pairs)}}}"
        if kind == "*" and depth == 0 and items and _COMMAND.fullmatch(items[0][1:-1]):
            bare = ((_BARE_WORD.fullmatch(item), item) for item in items)
            return " ".join(word[1] if word else item for word, item in bare)
        return f"[{', '.join(items)}]"
