"""A client that repeats a write until it knows the outcome, each time at the next node.

That is safe only in a session: the store executes a command with the session's id and its sequence
number at most once, and always returns the same answer (Raft dissertation 6.3). So most unknown
outcomes become known, and errors in the handling of duplicates become visible.
"""

from collections.abc import Callable, Mapping
from itertools import cycle
from typing import Any, Final

from labrys.workloads.client import DefiniteError, IndefiniteError, RefusedError
from labrys.workloads.network import sockets
from labrys.workloads.network.http_store import KvClient

ATTEMPTS: Final = 4
"""The time for an op is divided into this number of attempts."""
PAUSE_S: Final = 0.05
"""The pause before a write is repeated."""
TTL_MS: Final = 60_000
"""How long a session lives without a request."""


class SessionClient(KvClient):
    """A `KvClient` whose writes belong to a session, which the first write opens."""

    def __init__(
        self,
        url: str,
        *,
        sleep: Callable[[float], object] = sockets.sleep,
        others: Mapping[str, str] | None = None,
        **how: Any,
    ) -> None:
        """See `KvClient`; `sleep` waits for some seconds, and `others` are more nodes: their URLs
        by name."""
        super().__init__(url, **how)
        self._sleep = sleep
        self._nodes = [(None, self._url), *(others or {}).items()]
        self.answered_by: str | None = None
        """The other node that was asked last, if one was."""
        self._id: int | None = None
        self._seq = 0

    def close(self) -> None:
        """Close the connection and drop the session."""
        super().close()
        self._id, self._seq = None, 0

    def _request(self, method: str, path: str, body: Any = None) -> dict[str, Any]:
        nodes = cycle(self._nodes)
        self.answered_by, self._url = next(nodes)
        if method == "GET":
            return super()._request(method, path, body)
        self._seq += 1
        attempt_s = self._timeout_s / ATTEMPTS
        headers = {"Labrys-Session": str(self._opened(attempt_s)), "Labrys-Seq": str(self._seq)}
        last_s = self._clock() + self._timeout_s - attempt_s
        unknown: IndefiniteError | None = None
        while True:
            try:
                return self._send(method, path, body, headers, attempt_s)
            except RefusedError:
                raise  # Every repetition gets this answer.
            except DefiniteError as error:
                if error.code == "session-expired":
                    self._id = None
                if unknown is None:
                    raise
                # It is about this attempt; the outcome of the earlier ones remains unknown.
            except IndefiniteError as error:
                unknown = error
            if self._id is None or self._clock() + PAUSE_S > last_s:
                raise unknown
            self._sleep(PAUSE_S)
            self.answered_by, self._url = next(nodes)

    def _opened(self, timeout_s: float) -> int:
        """Return the session's id; raises DefiniteError, because without a session nothing was
        sent."""
        if self._id is None:
            try:
                answer = self._send("POST", "/v1/sessions", {"ttl_ms": TTL_MS}, {}, timeout_s)
            except IndefiniteError as error:
                raise DefiniteError("no-session", str(error)) from error
            session = answer.get("session")
            if not isinstance(session, int):
                raise DefiniteError(
                    "no-session", f"unexpected answer to the new session: {answer!r:.200}"
                )
            self._id = session
        return self._id
