"""Requests and answers as JSON bodies, for nodes and clients that speak lines on standard streams.

A request has a `type`. Its answer has that type with `_ok`, or the type `error` and a `code`.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, Protocol

from labrys.workloads.client import DefiniteError, IndefiniteError, RefusedError, UnavailableError

Body = dict[str, Any]

UNAVAILABLE: Final = 11
REFUSED: Final = {20: "not-found", 22: "mismatch"}
DEFINITE: Final = {
    1: "node-not-found",
    10: "not-supported",
    12: "malformed-request",
    14: "abort",
    21: "key-already-exists",
    30: "txn-conflict",
}
INDEFINITE: Final = {0: "timeout", 13: "crash"}
"""Any code that is not listed here or above is indefinite too."""


class Messenger(Protocol):
    """One worker's way to one node. A system whose clients are such offers `request`."""

    @property
    def node(self) -> str:
        """The program's own name of its node, such as `n0`."""

    @property
    def nodes(self) -> Sequence[str]:
        """The same of all nodes, in their order."""

    def open(self) -> None:
        """Connect; nothing is sent."""

    def request(self, body: Mapping[str, Any]) -> Body:
        """Send a body once, with a new `msg_id`, and return the body that answers it.

        That may be an error; see `error_of`. Raises IndefiniteError without an answer in time.
        """

    def close(self) -> None:
        """Disconnect. Never raises."""


def error_of(answer: Mapping[str, Any]) -> DefiniteError | IndefiniteError:
    """Return what an answer of the type `error` means."""
    code, text = answer.get("code"), str(answer.get("text") or "")
    if type(code) is not int:
        return IndefiniteError(
            "error", f"the error code is {code!r:.50}, not a whole number: {text}"
        )
    if code == UNAVAILABLE:
        return UnavailableError("temporarily-unavailable", text, reconnects=True)
    if code in REFUSED:
        return RefusedError(REFUSED[code], text)
    if code in DEFINITE:
        return DefiniteError(DEFINITE[code], text)
    return IndefiniteError(INDEFINITE.get(code, f"error-{code}"), text)
