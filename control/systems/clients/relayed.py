"""Carries the error of a client from the process where it runs to the one that has called it."""

import re
from typing import Any, Final

from labrys.control.systems.clients.assertions import message_of
from labrys.control.systems.clients.raised import (
    RelayedError,
    failed_assertion,
    failed_request,
    is_unserved,
    name_of,
)
from labrys.control.systems.user_code import own_file
from labrys.workloads.client import DefiniteError, IndefiniteError, UnavailableError
from labrys.workloads.network.http_answer import NotServedError

RETURNED: Final = "returned"
"""Stands where the name of an error would, if a call has a result."""
OUTCOMES: Final = {
    kind.__name__: kind
    for kind in (UnavailableError, NotServedError, DefiniteError, IndefiniteError)
}
"""The errors by which a client reports an outcome, by name; subclasses first."""
_FOLDER: Final = re.compile(r"^[^:]*/(?=[^/:]+:\d+)")


def described_error(error: BaseException, *, has_short_places: bool = False) -> tuple[Any, ...]:
    """Return the name of an error, and what else `relayed_error` needs.

    With `has_short_places`, files are named without their folders.
    """

    def shortened(text: str | None) -> str | None:
        return _FOLDER.sub("", text, count=1) if text and has_short_places else text

    is_refusal = isinstance(error, DefiniteError) and not isinstance(error, UnavailableError)
    if isinstance(error, DefiniteError) and is_refusal and is_unserved(error):
        error = NotServedError(error.code, error.message)
    for name, kind in OUTCOMES.items():
        if isinstance(error, kind):
            return name, str(error.code), shortened(str(error.message or ""))
    where = shortened(own_file.place(error))
    told = f"{message_of(error)} ({where})" if where else message_of(error)
    return name_of(error), told, shortened(failed_assertion(error)), failed_request(error)


def relayed_error(name: str, *facts: Any) -> Exception:
    """Return the error that was described. One that is not an outcome keeps its name."""
    if name in OUTCOMES:
        return OUTCOMES[name](*facts)
    message, assertion, request = facts
    kind = type(name, (RelayedError,), {"assertion": assertion, "request": request})
    error: Exception = kind(message)
    return error
