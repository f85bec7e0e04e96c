"""A watch of etcd through its gateway: one request with an endless answer, a line of JSON each.

With `requests` a client cannot check for data without waiting, and after a timeout the connection
cannot be used any more. So a feed that is silent for a moment ends, and the next one continues
after the last revision, as after any other end.
"""

import time
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec
import requests
from urllib3.exceptions import ReadTimeoutError

from labrys.control.systems.clients.json_client import CONNECT_TIMEOUT_S
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.network.http_store import json_object, raise_failure

FOLLOWED_S: Final = 0.1
"""How long changes are collected for one answer."""

SILENT_S: Final = 0.5
"""After this silence of a member the feed ends."""


class Feed:
    """The changes of the keys with a prefix, as reported by one member."""

    def __init__(
        self,
        session: requests.Session,
        url: str,
        prefix: str,
        after: int | None,
        *,
        bookmark: bool,
    ) -> None:
        """Watch from the revision after `after` on; None: from now on.

        With `bookmark` the member reports its current revision at once. Connects at the first
        `take`.
        """
        self._session = session
        self._url = f"{url}/v3/watch"
        self._prefix = prefix
        self._after = after
        """The last reported revision."""
        self._wants_bookmark = bookmark
        self._answer: requests.Response | None = None
        self._lines: Iterator[bytes] = iter(())
        self._is_over = False
        self._kept: list[list[Any]] = []
        """The rest of a message that does not belong to the last answer."""

    def goes_on(self, prefix: str, after: int | None) -> bool:
        """Whether this feed continues after the revision `after`; None: after its last report."""
        return not self._is_over and prefix == self._prefix and after in (None, self._after)

    def close(self) -> None:
        """Close the connection."""
        self._is_over = True
        if self._answer is not None:
            self._answer.close()

    def take(self) -> list[list[Any]]:
        """Return the changes that come within FOLLOWED_S; empty if the member is silent for
        SILENT_S.

        Raises IndefiniteError if the feed ended before any change, DefiniteError `compacted` if its
        first revision is gone, UnavailableError if there was no connection.
        """
        told, self._kept = self._kept, []
        part: list[list[Any]] = []
        """The parts of a message that comes in fragments."""
        until = time.monotonic() + FOLLOWED_S
        try:
            if self._answer is None:
                self._begin()
            while part or not told or time.monotonic() < until:
                message = self._message()
                if message is None:
                    self.close()
                    break
                part += _changes(message)
                if message.get("fragment"):
                    continue
                if _is_split(told, part):
                    self._kept = part
                    break
                told += part
                part = []
        except (DefiniteError, IndefiniteError):
            self.close()
            if not told:
                raise
        if told:
            self._after = max(revision for revision, *_ in told)
        return told

    def _begin(self) -> None:
        wanted = {"key": _text(self._prefix), "range_end": _text(_behind(self._prefix))}
        if self._after is not None:  # etcd regards a start at 0 as a start from now on
            wanted["start_revision"] = str(self._after + 1)
        body = msgspec.json.encode({"create_request": wanted})
        if self._wants_bookmark:
            body += msgspec.json.encode({"progress_request": {}})
        try:
            self._answer = self._session.post(
                self._url,
                data=body,
                headers={"Content-Type": "application/json"},
                timeout=(CONNECT_TIMEOUT_S, SILENT_S),
                allow_redirects=False,
                stream=True,
            )
        except requests.RequestException as error:
            raise_failure(error)
        self._lines = self._answer.iter_lines(chunk_size=None)

    def _message(self) -> dict[str, Any] | None:
        """Return the member's next message, or None if it is silent."""
        try:
            line = next(self._lines, b"{}")
        except requests.RequestException as error:
            if error.args and isinstance(error.args[0], ReadTimeoutError):
                return None
            raise_failure(error)
        found = json_object(line)
        message = found.get("result")
        if not isinstance(message, dict):
            raise IndefiniteError(
                "ended", f"{found.get('error', 'the member closed the connection')!s:.200}"
            )
        if oldest := message.get("compact_revision"):
            said = f"the revisions after {self._after} are compacted, up to {oldest}"
            raise DefiniteError("compacted", said)
        if message.get("canceled"):
            raise IndefiniteError("canceled", str(message.get("cancel_reason", "")))
        return message


def _is_split(told: Sequence[list[Any]], new: Sequence[list[Any]]) -> bool:
    """Whether a message continues the revision with which the last one ended.

    etcd must not do that, and it would not be visible any more if both were one answer.
    """
    return bool(told and new) and len(told[-1]) == len(new[0]) == 2 and told[-1][0] == new[0][0]


def _changes(message: Mapping[str, Any]) -> list[list[Any]]:
    """Return the changes in a message; one without changes reports the current revision."""
    if "events" in message:
        return [
            [int(event["kv"]["mod_revision"]), _value(event["kv"])] for event in message["events"]
        ]
    return [] if message.get("created") else [[int(message["header"]["revision"])]]


def _value(pair: Mapping[str, str]) -> Any:
    """Return the written value; None: the key was removed."""
    return msgspec.json.decode(b64decode(pair["value"])) if "value" in pair else None


def _text(text: str) -> str:
    return b64encode(text.encode()).decode()


def _behind(prefix: str) -> str:
    """Return the first key after all keys with a prefix."""
    return prefix[:-1] + chr(ord(prefix[-1]) + 1)
