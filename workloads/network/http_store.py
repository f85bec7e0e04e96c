"""One worker's connection to a key-value store over HTTP, and the outcomes of its requests.

The main question is always whether an op may have had an effect. If the connection was refused, it
certainly had none. If the answer has `"definite": true`, the node guarantees that it had none.
After anything else but a success (a timeout, a reset, a partial or invalid answer) the outcome is
unknown. So no request is ever sent twice: there are no retries and no redirects; and environment
variables for proxies are ignored.
"""

import json
import time
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from http import HTTPStatus
from typing import Any, Final, NoReturn
from urllib.parse import quote

import msgspec
import requests
from requests.adapters import HTTPAdapter
from urllib3.exceptions import (
    HTTPError,
    MaxRetryError,
    NewConnectionError,
    ReadTimeoutError,
)

from labrys.workloads.client import (
    REFUSALS,
    DefiniteError,
    IndefiniteError,
    RefusedError,
    UnavailableError,
)
from labrys.workloads.network.http_connection import HttpLink

ANSWER_BYTES_MAX: Final = 1 << 20
"""No value of the workloads is nearly as long; a longer answer is an error."""

_CHUNK_BYTES: Final = 1 << 16


@lru_cache(maxsize=1024)
def _quoted(key: str) -> str:
    """Return the key as written in a URL; cached, because few keys are in use at a time."""
    return quote(key, safe="")


class KvClient:
    """`KeyValue` over the node's HTTP API: JSON, keep-alive, one connection."""

    def __init__(
        self,
        url: str,
        *,
        timeout_s: float = 5.0,
        connect_timeout_s: float = 1.0,
        consistency: str = "linearizable",
        session: Callable[[], requests.Session] | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """Talk to the node at `url` (http://HOST:PORT).

        Connecting may take `connect_timeout_s`, and after that the response may take
        `timeout_s`; so an op usually ends within the sum. The interpreter has a hard deadline
        beyond that. `consistency` applies to reads: linearizable, lease or stale. With a
        `session`, requests go through `requests`, and `clock` (seconds) times them.
        """
        self._url = url.rstrip("/")
        self._timeout_s = timeout_s
        self._connect_timeout_s = min(connect_timeout_s, timeout_s)
        self._consistency = consistency
        # Only `requests` logs in with the credentials of a URL.
        self._make_session = session or (requests.Session if "@" in url else None)
        self._clock = clock
        self._session: requests.Session | None = None
        self._links: dict[str, HttpLink] = {}
        """By URL, because a `SessionClient` also asks other nodes."""

    def open(self) -> None:
        """Create the session, if one is used. The first request opens the connection."""
        if self._make_session is None:
            return
        session = self._make_session()
        session.trust_env = False  # no proxies, no .netrc
        adapter = session.get_adapter(self._url)
        if isinstance(adapter, HTTPAdapter):
            retries = adapter.max_retries
            assert retries.total == 0, f"requests would repeat writes: {retries}"
        self._session = session

    def close(self) -> None:
        """Close the connection."""
        for link in [*self._links.values()]:
            link.close()
        if self._session is not None:
            self._session.close()
            self._session = None

    def get(self, key: str) -> Any:
        path = f"/v1/kv/{_quoted(key)}?consistency={self._consistency}"
        try:
            body = self._request("GET", path)
        except DefiniteError as error:
            if error.code == "not-found":
                return None
            raise
        if "value" not in body:
            raise IndefiniteError("bad-answer", f"no value in {body!r:.200}")
        return body["value"]

    def put(self, key: str, value: Any) -> None:
        self._request("PUT", f"/v1/kv/{_quoted(key)}", {"value": value})

    def delete(self, key: str) -> None:
        self._request("DELETE", f"/v1/kv/{_quoted(key)}")

    def cas(self, key: str, expect: Any, value: Any) -> None:
        body = {"expect": expect, "value": value}
        self._request("POST", f"/v1/kv/{_quoted(key)}/cas", body)

    def append(self, key: str, value: Any) -> None:
        self._request("POST", f"/v1/kv/{_quoted(key)}/append", {"value": value})

    def add(self, key: str, delta: int) -> int:
        body = self._request("POST", f"/v1/kv/{_quoted(key)}/add", {"delta": delta})
        total = body.get("value")
        if type(total) is not int:
            raise IndefiniteError("bad-answer", f"no sum in {body!r:.200}")
        return total

    def attempt(self, f: str, *arguments: Any) -> dict[str, Any]:
        try:
            return {"ok": getattr(self, f)(*arguments)}
        except RefusedError as refused:
            return {refused.code: refused.found}

    def txn(self, ops: Sequence[Sequence[Any]]) -> list[list[Any]]:
        body = self._request("POST", "/v1/txn", {"ops": ops})
        results = body.get("results")
        if not _fits(ops, results):
            raise IndefiniteError("bad-answer", f"no results of {ops!r:.200} in {body!r:.200}")
        assert isinstance(results, list), "it fits"
        return results

    def _request(self, method: str, path: str, body: Any = None) -> dict[str, Any]:
        """Return the JSON object of a 200 answer; raise the right error for any other."""
        return self._send(method, path, body, {}, self._timeout_s)

    def _send(
        self, method: str, path: str, body: Any, headers: Mapping[str, str], timeout_s: float
    ) -> dict[str, Any]:
        ask = self._ask_link if self._make_session is None else self._ask_session
        status, content = ask(method, path, body, headers, timeout_s)
        answer = json_object(content)
        if status == HTTPStatus.OK:
            return answer
        _raise_refusal(status, answer)

    def _ask_link(
        self, method: str, path: str, body: Any, headers: Mapping[str, str], timeout_s: float
    ) -> tuple[int, bytes]:
        if self._url not in self._links:
            self._links[self._url] = HttpLink(self._url, self._connect_timeout_s, ANSWER_BYTES_MAX)
        lines, content = "", b""
        if body is not None:
            lines, content = "Content-Type: application/json\r\n", msgspec.json.encode(body)
        for name, value in headers.items():
            lines += f"{name}: {value}\r\n"
        answer = self._links[self._url].request(method, path, timeout_s, lines, content)
        return answer.status, answer.content

    def _ask_session(
        self, method: str, path: str, body: Any, headers: Mapping[str, str], timeout_s: float
    ) -> tuple[int, bytes]:
        assert self._session is not None, "open() comes first"
        deadline = self._clock() + timeout_s
        if body is not None:
            headers = {"Content-Type": "application/json", **headers}
        try:
            with self._session.request(
                method,
                self._url + path,
                data=None if body is None else msgspec.json.encode(body),
                headers=headers or None,
                timeout=(min(self._connect_timeout_s, timeout_s), timeout_s),
                allow_redirects=False,
                stream=True,  # so that a slow answer cannot outlast the deadline
            ) as response:
                return response.status_code, self._content(response, deadline, timeout_s)
        except (requests.RequestException, HTTPError, OSError) as error:
            raise_failure(error)

    def _content(self, response: requests.Response, deadline: float, timeout_s: float) -> bytes:
        content = bytearray()
        # read1 returns the available data. `iter_content` waits for full chunks, and so for as long
        # as data arrives slowly.
        while chunk := response.raw.read1(_CHUNK_BYTES):
            content += chunk
            if len(content) > ANSWER_BYTES_MAX:
                raise IndefiniteError("bad-answer", f"longer than {ANSWER_BYTES_MAX} bytes")
            if self._clock() > deadline:
                raise IndefiniteError("timeout", f"the answer took over {timeout_s:g} s")
        return bytes(content)


def _fits(ops: Sequence[Sequence[Any]], results: Any) -> bool:
    """Whether `results` belong to `ops`: equal op by op, except for the values of reads."""
    return (
        isinstance(results, list)
        and len(results) == len(ops)
        and all(
            isinstance(result, list)
            and len(result) == len(op)
            and (result[:2] == list(op[:2]) if op[0] == "r" else result == list(op))
            for op, result in zip(ops, results, strict=True)
        )
    )


def raise_failure(error: Exception) -> NoReturn:
    """Translate a `requests` exception into the labrys error for a missing response, and raise it.

    This is UnavailableError if no connection was made, and IndefiniteError otherwise.
    """
    cause = error.args[0] if error.args else None
    if isinstance(cause, MaxRetryError):
        cause = cause.reason
    # Both mean that there was no connection, so nothing was sent. A read timeout is neither.
    if isinstance(error, requests.ConnectTimeout) or isinstance(cause, NewConnectionError):
        raise UnavailableError("no-connection", str(cause), reconnects=True) from error
    if isinstance(error, requests.Timeout | ReadTimeoutError):
        raise IndefiniteError("timeout", str(cause or error)) from error
    raise IndefiniteError("broken-connection", f"{type(error).__name__}: {error}") from error


def _raise_refusal(status: int, answer: dict[str, Any]) -> NoReturn:
    """Raise the error for a status other than 200: the answer says whether it is definite."""
    code, definite = answer.get("error"), answer.get("definite")
    if not isinstance(code, str) or not isinstance(definite, bool):
        raise IndefiniteError("bad-answer", f"status {status} with {answer!r:.200}")
    message = str(answer.get("message", ""))
    if "actual" in answer:
        message = f"the value is {json.dumps(answer['actual'])}"
    if definite and code in REFUSALS:
        raise RefusedError(code, message, found=answer.get("actual"))
    if definite and status == HTTPStatus.SERVICE_UNAVAILABLE:
        raise UnavailableError(code, message, reconnects=True)
    if definite:
        raise DefiniteError(code, message)
    raise IndefiniteError(code, message)


def json_object(content: bytes) -> dict[str, Any]:
    """Return the JSON object of an answer; raises IndefiniteError for anything else."""
    try:
        answer = msgspec.json.decode(content)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise IndefiniteError("bad-answer", f"not JSON ({error}): {content[:200]!r}") from error
    if not isinstance(answer, dict):
        raise IndefiniteError("bad-answer", f"not a JSON object: {content[:200]!r}")
    return answer
