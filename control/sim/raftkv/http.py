"""HTTP clients of simulated nodes: `requests` sessions that call the API handlers of a node.

No bytes are sent, but connections behave as real ones: a dead node refuses them, a paused node does
not answer, and a node that dies breaks them.

A `requests.Session` takes ten times as long for a request as the node: it merges settings, cookies
and hooks, which do not exist here. `SimSession` calls its adapter directly for plain requests.
"""

from collections.abc import Mapping
from typing import Any, Final

import msgspec
import requests
from requests.adapters import BaseAdapter
from requests.structures import CaseInsensitiveDict
from urllib3.exceptions import MaxRetryError, NewConnectionError

from labrys.control.base.transcript.traffic import current_process
from labrys.control.sim.raftkv.machine import Machine
from labrys.control.sim.raftkv.request import Exchange
from labrys.control.sim.simulator import SECOND_NS, World
from labrys.control.store.files.trace import CLIENTS
from labrys.node.answers import JSON, Answer
from labrys.node.api import Call

_PLAIN: Final = frozenset({"data", "json", "headers", "timeout", "allow_redirects", "stream"})
_SCHEME_LENGTH: Final = len("http://")
_TYPE_ONLY: Final = {"Content-Type": None}.keys()
_JSON_HEADERS: Final = CaseInsensitiveDict({"Content-Type": JSON})
"""Shared, because no client changes the headers of an answer."""
_NO_COOKIES: Final = requests.cookies.RequestsCookieJar()


class SimSession(requests.Session):
    """The HTTP session of a simulated client."""

    def __init__(self, world: World, machines: Mapping[str, Machine]) -> None:
        """`machines` by host."""
        super().__init__()
        self._adapter = SimAdapter(world, machines)
        self.mount("http://", self._adapter)

    def request(self, method: Any, url: Any, **how: Any) -> requests.Response:  # type: ignore[override]
        # Some versions of `Session.get` pass `params=None`.
        how = {name: value for name, value in how.items() if value is not None}
        if not how.keys() <= _PLAIN:
            return super().request(method, url, **how)
        headers, body = how.get("headers"), how.get("data")
        if how.get("json") is not None:
            body = msgspec.json.encode(how["json"])
        # Most requests have no header but the type of the body, which the node does not need.
        if not headers or headers.keys() == _TYPE_ONLY:
            headers = {}
        else:
            headers = CaseInsensitiveDict(headers)
        return self._adapter.ask(method, url, headers, body, how.get("timeout"))


class SimAdapter(BaseAdapter):
    """Sends requests to the machine that their URL names."""

    def __init__(self, world: World, machines: Mapping[str, Machine]) -> None:
        super().__init__()
        self._world = world
        self._machines = machines

    def send(  # type: ignore[override]
        self, request: requests.PreparedRequest, timeout: Any = None, **_: Any
    ) -> requests.Response:
        """Wait for the answer; raises the same errors as the adapter of `requests`."""
        assert request.url is not None
        assert request.method is not None
        return self.ask(request.method, request.url, request.headers, request.body, timeout)

    def ask(
        self, method: str, url: str, headers: Mapping[str, Any], body: Any, timeout: Any
    ) -> requests.Response:
        """Send a request that is given by its parts."""
        # http://HOST:PORT/...
        place, slash, path = url[_SCHEME_LENGTH:].partition("/")
        read_s = timeout[1] if isinstance(timeout, tuple) else timeout
        host, _, port = place.partition(":")
        machine = self._machines.get(host)
        process = machine.process if machine is not None else None
        world = self._world
        if process is None or not process.is_listening:
            if world.tracer is not None and machine is not None:
                world.tracer.lost(CLIENTS, machine.name, "connect", "refused")
            world.sleep(0.0002)
            reason = NewConnectionError(None, "[Errno 111] Connection refused")  # type: ignore[arg-type]
            raise requests.ConnectionError(
                MaxRetryError(None, url, reason)  # type: ignore[arg-type]
            )
        body = body or b""
        call = Call(
            method,
            f"{slash}{path}".encode(),
            body if isinstance(body, bytes) else body.encode(),
            _header(headers, "Labrys-Session"),
            _header(headers, "Labrys-Seq"),
        )
        exchange = Exchange(process)
        if world.tracer is not None:
            request = b"%s %s %s" % (method.encode(), call.url, call.body)
            world.tracer.sent(exchange, CLIENTS, process.name, request)
        lines = "".join([f"{name}: {value}\r\n" for name, value in headers.items()])
        head = f"{method} /{path} HTTP/1.1\r\n{lines}\r\n".encode()
        noted = world.traffic.sent(
            None, host, int(port or 80), head + call.body, current_process.get()
        )
        process.exchanges[exchange] = None
        world.call_at(process.client_due_ns(), process.deliver, exchange.begin, call)
        timeout_ns = float("inf") if read_s is None else read_s * SECOND_NS
        if not world.wait(exchange.done, timeout_ns):
            raise requests.ReadTimeout(f"Read timed out. (read timeout={read_s})")
        if exchange.answer is None:
            raise requests.ConnectionError(
                "('Connection aborted.', RemoteDisconnected('Remote end closed connection without "
                "response'))"
            )
        answer = exchange.answer
        world.traffic.received(noted, b"HTTP/1.1 %d\r\n\r\n%s" % (answer.status, answer.body))
        return SimResponse(url, answer)

    def close(self) -> None:
        """Nothing to close."""


class SimResponse(requests.Response):
    """A complete answer."""

    def __init__(self, url: str, answer: Answer) -> None:
        # Does not call the base class, which creates a cookie jar: that takes longer than all the
        # rest.
        self._content = answer.body
        self._content_consumed = True
        self._next = None
        self.status_code = answer.status
        self.headers = (
            _JSON_HEADERS
            if answer.content_type == JSON
            else CaseInsensitiveDict({"Content-Type": answer.content_type})
        )
        self.raw = _Body(answer.body)
        self.url = url
        self.encoding = "utf-8"
        self.history = []
        self.reason = ""
        self.cookies = _NO_COOKIES
        self.request = None  # type: ignore[assignment]

    def close(self) -> None:
        """Nothing to close."""


class _Body:
    def __init__(self, data: bytes) -> None:
        self._data = data

    def read1(self, size: int = -1) -> bytes:
        """Return the whole content."""
        data, self._data = self._data, b""
        return data


def _header(headers: Mapping[str, Any], name: str) -> bytes | None:
    value = headers.get(name)
    return value if value is None or isinstance(value, bytes) else str(value).encode()
