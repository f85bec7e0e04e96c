"""The common part of clients for JSON APIs over HTTP: one request, sent once."""

import re
import socket
from collections.abc import Collection, Mapping
from functools import lru_cache
from itertools import starmap
from typing import Any, Final
from urllib.parse import quote, urlencode, urlsplit

import msgspec

from labrys.control.systems.clients.json_stream import JsonStream
from labrys.control.systems.clients.operation import operation
from labrys.workloads.client import IndefiniteError, UnavailableError
from labrys.workloads.network.http_answer import Answer, TooLongError
from labrys.workloads.network.http_connection import BYTES_MAX, connected, connection_to, exchange
from labrys.workloads.network.http_store import json_object

CONNECT_TIMEOUT_S = 1.0
_UNQUOTED: Final = "!$%&'()*+,/:;=?@[]"
_HEADER_NAME: Final = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)
_JSON, _FORM = "application/json", "application/x-www-form-urlencoded"
_DELETES_COOKIE: Final = re.compile(r";\s*(max-age=(0|-\d+)\s*(;|$)|expires=[^;]*\b1970\b)", re.I)


class JsonClient:
    """A base class for HTTP clients that use JSON. It never retries a request or uses a proxy."""

    response_bytes_max: float = BYTES_MAX
    """A response with a longer body raises IndefiniteError. The default is 128 MiB."""

    def __init__(self, url: str, timeout_s: float) -> None:
        """Talk to the node at `url`; a request fails after `timeout_s` without an answer."""
        self._url = url
        self._timeout_s = timeout_s
        self.__place = urlsplit(url)
        self.__connection = connection_to(self.__place, min(CONNECT_TIMEOUT_S, timeout_s))
        # With two underscores, since subclasses of users may have these names with one.
        self.__cookies: dict[str, str] = {}
        self.__login: dict[str, str] | None = None
        """The headers of every request, once `keep_login` was called."""

    def keep_login(self, headers: Mapping[str, object] | None = None) -> dict[str, str]:
        """Send the server's cookies, and these `headers`, with every request from now on.

        Returns the cookies by name. That dictionary stays up to date, and you may change it.
        """
        self.__login = (self.__login or {}) | dict(starmap(_header, (headers or {}).items()))
        return self.__cookies

    def open(self) -> None:
        """Do nothing: the first request opens the connection."""

    def close(self) -> None:
        """Disconnect."""
        self.__connection.close()

    def call(
        self,
        method: str,
        path: str,
        body: Any = None,
        *,
        refusals: Mapping[int, str] | None = None,
        successes: Collection[int] = (),
        headers: Mapping[str, object] | None = None,
        raw: bool = False,
        data: Mapping[str, object] | bytes | str | None = None,
    ) -> Any:
        """Send a request and return the JSON of a successful response. `body` is sent as JSON.

        Instead of `body`, `data` sends a mapping as a form, or bytes or a string as they are. A
        `body` of bytes is also sent as it is if `headers` has a Content-Type other than JSON.

        The statuses 200, 201 and 204 and those in `successes` count as success. 202 counts only if
        you list it, because it means that the request is not complete. With `raw`, the result is
        the response itself, with `status`, `headers` (with lowercase names) and `content`.

        `refusals` maps each status that certainly had no effect to the code of the DefiniteError to
        raise. Raises UnavailableError if no connection could be made, and IndefiniteError for any
        other failure. Once an operation has sent a request that was not refused, a failure to
        connect is indefinite too.
        """
        content, headers = _content(body, data, headers or {})
        answer = self.__exchange(method, path, content, headers)
        if answer.status in (200, 201, 204, *successes):
            return answer.raw() if raw else answer.decoded()
        if refusals and answer.status in refusals:
            operation.count(-1)
            raise answer.refusal(refusals[answer.status])
        text = answer.content[:200].decode(errors="replace")
        raise IndefiniteError(f"http-{answer.status}", text)

    def ask(self, path: str, body: Any) -> tuple[int, dict[str, Any]]:
        """POST a JSON value, and return the status and the JSON object of the response.

        Raises UnavailableError if no connection could be made, and IndefiniteError if there was no
        complete response.
        """
        status, answer = self.send("POST", path, body)
        return status, json_object(answer)

    def send(self, method: str, path: str, body: Any) -> tuple[int, bytes]:
        """Send a JSON value, and return the status and any response body. Raises as `ask` does."""
        answer = self.__exchange(method, path, msgspec.json.encode(body))
        return answer.status, answer.content

    def stream(self, method: str, path: str, *bodies: Any) -> JsonStream:
        """Send a request whose response has one JSON value per line, such as a watch.

        The `bodies` are sent as JSON, one per line. Raises as `call` does, also for any status
        other than 200. Close the stream when you are done with it.
        """
        request = self.__request(method, path, msgspec.json.Encoder().encode_lines(bodies), None)
        opened, self.__connection.sock = self.__connected(), None  # The next request reconnects.
        operation.count(1)
        return JsonStream(opened, request, self.response_bytes_max)

    def __request(
        self, method: str, path: str, content: bytes, headers: Mapping[str, object] | None
    ) -> bytes:
        if headers or self.__login is not None:
            lines = self.__header_lines(headers or {})
        else:
            lines = f"Host: {self.__place.netloc}\r\nContent-Type: {_JSON}\r\n"
        head = (
            f"{method} {_quoted(self.__place.path + path)} HTTP/1.1\r\n"
            f"{lines}Content-Length: {len(content)}\r\n\r\n"
        )
        return head.encode() + content

    def __exchange(
        self, method: str, path: str, content: bytes, headers: Mapping[str, object] | None = None
    ) -> Answer:
        request, bytes_max = self.__request(method, path, content, headers), self.response_bytes_max
        opened = self.__connected()
        operation.count(1)
        try:
            answer = exchange(self.__connection, opened, request, bytes_max=bytes_max)
        except TooLongError as error:
            raise IndefiniteError(
                error.code,
                f"the response is longer than {bytes_max} bytes; if that is expected, raise "
                "response_bytes_max in the client's class",
            ) from error
        for line in answer.cookies:
            cookie = line.decode("latin-1")
            name, _, value = cookie.partition(";")[0].strip().partition("=")
            self.__cookies[name] = value
            if _DELETES_COOKIE.search(cookie):
                del self.__cookies[name]
        return answer

    def __connected(self) -> socket.socket:
        """Return the connection; a new one if the node has closed the last. Nothing is sent yet."""
        try:
            return connected(self.__connection, self._timeout_s)
        except OSError as error:
            problem = f"{self.__place.netloc}: {error}"
            if operation.sent:
                problem += "; an earlier request of the operation was sent"
                raise IndefiniteError("no-connection", problem) from error
            raise UnavailableError("no-connection", problem, reconnects=True) from error

    def __header_lines(self, headers: Mapping[str, object]) -> str:
        fields = {"Host": self.__place.netloc, "Content-Type": _JSON, **(self.__login or {})}
        if self.__login is not None and self.__cookies:
            cookies = "; ".join(map("=".join, self.__cookies.items()))
            fields.update([_header("Cookie", cookies)])
        fields.update(starmap(_header, headers.items()))
        return "".join(f"{name}: {value}\r\n" for name, value in fields.items())


@lru_cache(maxsize=1024)
def _quoted(path: str) -> str:
    return quote(path, _UNQUOTED)


def _content(
    body: Any, data: object, headers: Mapping[str, object]
) -> tuple[bytes, Mapping[str, object]]:
    """Return the content of a request, and its headers with the type of that content."""
    if data is None:
        kinds = (str(value) for name, value in headers.items() if name.lower() == "content-type")
        if isinstance(body, bytes) and "json" not in next(kinds, _JSON).lower():
            return body, headers
        return b"" if body is None else msgspec.json.encode(body), headers
    if body is not None:
        raise TypeError("call: give either `body`, which is sent as JSON, or `data`, but not both")
    if isinstance(data, Mapping):
        return urlencode(data, doseq=True).encode(), {"Content-Type": _FORM, **headers}
    if isinstance(data, str):
        return data.encode(), {"Content-Type": "text/plain; charset=utf-8", **headers}
    if isinstance(data, bytes):
        return data, {"Content-Type": "application/octet-stream", **headers}
    raise TypeError(f"call: data must be a mapping, bytes or a string, not {type(data).__name__}")


def _header(name: str, value: object) -> tuple[str, str]:
    """Return a header as it is sent. An error does not show the value, which may be a secret."""
    if not _HEADER_NAME.fullmatch(name):
        raise ValueError(
            'headers: a header name is not valid; write, for example, {"Idempotency-Key": value}'
        )
    if name.lower() in ("content-length", "transfer-encoding"):
        raise ValueError(f"headers: leave out {name}; JsonClient sets Content-Length itself")
    if not isinstance(value, str | int) or not str(value).isprintable():
        raise ValueError(f"headers: {name} must be a whole number or a string without line breaks")
    return name.title(), str(value)
