"""A session with one ZooKeeper server: each request is sent once, and never to another server."""

import json
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, KazooException, NodeExistsError, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

_SESSION_S: Final = 4.0
_CONNECT_S: Final = 2.0
_NUMBER_CHARS: Final = 10
"""ZooKeeper appends a number of this length to the names of sequential nodes."""

# It reports every lost connection on the terminal.
logging.getLogger("kazoo").setLevel(logging.CRITICAL)


class ZooKeeperClient:
    """Values are JSON. The elements of a list are the names of sequential nodes below its key."""

    def __init__(self, endpoint: tuple[str, int], timeout_s: float, *, is_synced: bool) -> None:
        """Connect only when opened."""
        host, port = endpoint
        self._timeout_s = timeout_s
        self._is_synced = is_synced
        self._session = KazooClient(f"{host}:{port}", timeout=_SESSION_S)

    def open(self) -> None:
        """Begin the session. Raises UnavailableError."""
        try:
            self._session.start(timeout=min(_CONNECT_S, self._timeout_s))
        except (KazooTimeoutError, KazooException, OSError) as error:
            raise UnavailableError("no-connection", str(error)) from error

    def close(self) -> None:
        """End the session."""
        self._session.stop()
        self._session.close()

    def get(self, key: str) -> Any:
        """Return the value or the list of a key, or None."""
        try:
            data, state = self._node(key)
            if not state.numChildren:
                return json.loads(data)
            names = self._do(self._session.get_children_async, f"/{key}")
        except NoNodeError:
            return None
        in_order = sorted(names, key=lambda name: name[-_NUMBER_CHARS:])
        return [json.loads(name[:-_NUMBER_CHARS]) for name in in_order]

    def put(self, key: str, value: Any) -> None:
        """Set the value; creates the key if need be."""
        data = json.dumps(value).encode()
        try:
            self._do(self._session.set_async, f"/{key}", data)
        except NoNodeError:
            try:
                self._do(self._session.create_async, f"/{key}", data)
            except NodeExistsError as error:
                raise DefiniteError("conflict") from error

    def cas(self, key: str, expect: Any, value: Any) -> None:
        """Set the value if it is `expect`, by the version that was read."""
        try:
            data, state = self._node(key)
            if json.loads(data) != expect:
                raise DefiniteError("mismatch")
            new = json.dumps(value).encode()
            self._do(self._session.set_async, f"/{key}", new, version=state.version)
        except NoNodeError as error:
            raise DefiniteError("not-found") from error
        except BadVersionError as error:
            raise DefiniteError("conflict") from error

    def append(self, key: str, value: Any) -> None:
        """Add an element to the list."""
        element = f"/{key}/{json.dumps(value)}"
        try:
            self._do(self._session.create_async, element, b"", sequence=True)
        except NoNodeError:
            with suppress(NodeExistsError):
                self._do(self._session.create_async, f"/{key}", b"null")
            self._do(self._session.create_async, element, b"", sequence=True)

    def _node(self, key: str) -> Any:
        """Return the data and the state of a key's node."""
        if self._is_synced:  # catches up with the leader, which may be a deposed one
            self._do(self._session.sync_async, f"/{key}")
        return self._do(self._session.get_async, f"/{key}")

    def _do(self, request: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Send one request and return its answer.

        Raises IndefiniteError without one, and the errors with which ZooKeeper refuses.
        """
        try:
            return request(*args, **options).get(timeout=self._timeout_s)
        except (NoNodeError, BadVersionError, NodeExistsError):
            raise
        except (KazooTimeoutError, KazooException, OSError) as error:
            raise IndefiniteError("broken", type(error).__name__) from error
