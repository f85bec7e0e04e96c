"""The common part of clients for JSON APIs over HTTP: one request, sent once.

It speaks HTTP/1.1 itself: `requests`, and even the reader of `http.client`, took most of the CPU
time of the clients.
"""

import re
import select
import socket
from collections.abc import Collection, Mapping
from http.client import HTTPConnection, HTTPSConnection
from typing import Any, Final
from urllib.parse import quote, urlsplit

import msgspec

from labrys.control.systems._clients.http_answer import Answer, read_answer
from labrys.control.systems._clients.operation import operation
from labrys.workloads.client import IndefiniteError, UnavailableError
from labrys.workloads.http_store import json_object

CONNECT_TIMEOUT_S = 1.0
_UNQUOTED: Final = "!$%&'()*+,/:;=?@[]"
_HEADER_NAME: Final = re.compile(r"[\w!#$%&'*+.^`|~-]+", re.ASCII)


class JsonClient:
    """One worker's connection to one node. Never sends a request twice, or through a proxy."""

    def __init__(self, url: str, timeout_s: float) -> None:
        """Talk to the node at `url`; a request fails after `timeout_s` without an answer."""
        self._url = url
        self._timeout_s = timeout_s
        self._place = urlsplit(url)
        kind = HTTPSConnection if self._place.scheme == "https" else HTTPConnection
        self._connection = kind(self._place.netloc, timeout=min(CONNECT_TIMEOUT_S, timeout_s))

    def open(self) -> None:
        """Do nothing: the first request opens the connection."""

    def close(self) -> None:
        """Disconnect."""
        self._connection.close()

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
    ) -> Any:
        """Send a request, with a JSON body unless it is None, and return the JSON of a success.

        A success has the status 200, 201 or 204, or one in `successes`. 202 has to be listed there,
        because it says that the request is not done yet. With `raw`, the result is the response
        itself, with its `status`, its `headers` by their names in lower case, and its `content`.

        `refusals` has the statuses that certainly had no effect, each with the code of its
        DefiniteError. Raises UnavailableError if there was no connection, and IndefiniteError for
        everything else. Once an operation has sent a request that was not refused, a lack of
        connection is indefinite too.
        """
        content = b"" if body is None else msgspec.json.encode(body)
        answer = self._exchange(method, path, content, headers)
        if answer.status in (200, 201, 204, *successes):
            return answer.raw() if raw else answer.decoded()
        if refusals and answer.status in refusals:
            operation.count(-1)
            raise answer.refusal(refusals[answer.status])
        text = answer.content[:200].decode(errors="replace")
        raise IndefiniteError(f"http-{answer.status}", text)

    def ask(self, path: str, body: Any) -> tuple[int, dict[str, Any]]:
        """Post a JSON value and return the status and the JSON object of the answer.

        Raises UnavailableError if there was no connection, otherwise IndefiniteError: no complete
        answer.
        """
        status, answer = self.send("POST", path, body)
        return status, json_object(answer)

    def send(self, method: str, path: str, body: Any) -> tuple[int, bytes]:
        """Send a JSON value and return the status and the answer, whatever it is.

        Raises the same errors.
        """
        answer = self._exchange(method, path, msgspec.json.encode(body))
        return answer.status, answer.content

    def _exchange(
        self, method: str, path: str, content: bytes, headers: Mapping[str, object] | None = None
    ) -> Answer:
        fields = {"Host": self._place.netloc, "Content-Type": "application/json"}
        fields.update(_header(name, value) for name, value in (headers or {}).items())
        lines = "".join(f"{name}: {value}\r\n" for name, value in fields.items())
        head = (
            f"{method} {quote(self._place.path + path, _UNQUOTED)} HTTP/1.1\r\n"
            f"{lines}Content-Length: {len(content)}\r\n\r\n"
        )
        connected = self._connected()
        operation.count(1)
        try:
            connected.sendall(head.encode() + content)
            with connected.makefile("rb") as stream:
                answer = read_answer(stream)
        except (OSError, ValueError) as error:
            self._connection.close()
            code = "timeout" if isinstance(error, TimeoutError) else "broken-connection"
            raise IndefiniteError(code, str(error)) from error
        if answer.is_last:
            self._connection.close()
        return answer

    def _connected(self) -> socket.socket:
        """Return the connection; a new one if the node has closed the last. Nothing is sent yet."""
        connection = self._connection
        if connection.sock is not None and _has_news(connection.sock):
            connection.close()
        connected: socket.socket = connection.sock or self._connect()
        return connected

    def _connect(self) -> socket.socket:
        try:
            self._connection.connect()
        except OSError as error:
            self._connection.close()
            problem = f"{self._place.netloc}: {error}"
            if operation.sent:
                problem += "; an earlier request of the operation was sent"
                raise IndefiniteError("no-connection", problem) from error
            raise UnavailableError("no-connection", problem, reconnects=True) from error
        connected: socket.socket = self._connection.sock
        connected.settimeout(self._timeout_s)
        return connected


def _header(name: str, value: object) -> tuple[str, str]:
    """Return a header as it is sent. An error does not show the value, which may be a secret."""
    if not _HEADER_NAME.fullmatch(name):
        raise ValueError('headers: a name is not valid; write {"Idempotency-Key": value}')
    if name.lower() in ("content-length", "transfer-encoding"):
        raise ValueError(f"headers: leave out {name}; JsonClient sends the length of the body")
    if not isinstance(value, str | int) or not str(value).isprintable():
        raise ValueError(f"headers: {name} must be a whole number or a string without line breaks")
    return name.title(), str(value)


def _has_news(idle: socket.socket) -> bool:
    waiting = select.poll()
    waiting.register(idle, select.POLLIN)
    return bool(waiting.poll(0))
