"""Requests to etcd's JSON gateway, and what all clients of one cluster know from the responses."""

import math
import threading
from base64 import b64decode, b64encode
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from labrys.control.systems.builtin.etcd import DEFINITE, error
from labrys.control.systems.clients.json_client import JsonClient
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError

if TYPE_CHECKING:
    from labrys.control.systems.builtin.etcd_revisions.watch import OpenWatch

COMPACTED: Final = "compacted"
_REFUSALS: Final = {
    "etcdserver: mvcc: required revision has been compacted": COMPACTED,
    "etcdserver: mvcc: required revision is a future revision": "future-revision",
    "etcdserver: requested lease not found": "no-lease",
}


class Known:
    """The facts about the whole cluster, which no model of a single folder can hold."""

    def __init__(self, *, has_other_users: bool, has_progress: bool = False) -> None:
        self.has_progress = has_progress
        """Whether the test has progress notifications. Their bugs come early, and hide others."""
        self.lock = threading.Lock()
        self.newest = 1
        """The highest revision in a linearizable response."""
        self.compacted = 0
        """The highest revision whose compaction was acknowledged."""
        self.may_be_compacted = math.inf if has_other_users else 0
        """The highest revision whose compaction was requested."""
        self.events: dict[int, list[tuple[str, str | None]]] = {}
        """By recent revision: the keys and values that the first watch has reported for it."""
        self.watches: dict[str, list[OpenWatch]] = {}
        """By node: the watches that no client is reading. They outlive faults and timeouts."""
        self.goal: tuple[int, OpenWatch] | None = None
        """The revision that all watches have yet to reach, and a new watch that starts there."""


class Gateway(JsonClient):
    """A connection to one member."""

    def __init__(self, node: str, url: str, timeout_s: float, known: Known) -> None:
        super().__init__(url, timeout_s)
        self.node, self.timeout_s, self.known = node, timeout_s, known
        self.revision = 0
        """The revision in the last linearizable response of this member."""

    def post(self, what: str, body: Mapping[str, Any]) -> dict[str, Any]:
        """Return the response to a request, or raise the outcome that its error stands for."""
        status, response = self.ask(f"/v3/{what}", body)
        if status == 200:
            return response
        said = error(response)
        if said in DEFINITE:
            raise UnavailableError(DEFINITE[said], said)
        if said in _REFUSALS:
            raise DefiniteError(_REFUSALS[said], said)
        raise IndefiniteError("unclear", f"HTTP {status}: {said}")

    def linearizable(self, what: str, body: Mapping[str, Any]) -> tuple[int, dict[str, Any]]:
        """Do the same for a request that goes through Raft, and return its revision too."""
        known, acknowledged = self.known, self.known.newest
        response = self.post(what, body)
        revision = int(response["header"]["revision"])
        assert revision >= acknowledged, "the revision went back"
        self.revision = revision
        with known.lock:
            known.newest = max(known.newest, revision)
        return revision, response


def encoded(text: str) -> str:
    """Return a key or a value as the gateway takes it."""
    return b64encode(text.encode()).decode()


def decoded(text: str) -> str:
    """Return a key or a value that the gateway has sent."""
    return b64decode(text).decode(errors="replace")
