"""What the end of a change says: whether it had an effect, and whether it saw the value."""

import re
from typing import Final

from labrys.checkers.history import Operation, without_effect

_ABOUT_THE_VALUE: Final = re.compile(
    r"mismatch|not.?found|no.?such|exist|precondition|compar|expect|\bcas\b|\b(20|22|404|409|412)\b",
    re.IGNORECASE,
)


def assert_had_effect(operation: Operation) -> None:
    """Raise `HistoryError` if a change ended ok with `false`, which is how many databases say that
    it was not done.

    `History` refuses that for functions that mean the same everywhere. The others are left to the
    models: to add to a set may change nothing and still be right.
    """
    end = operation.completion
    if end is not None and operation.is_ok and end.value is False:
        raise without_effect(end)


def has_compared(failed_cas: Operation) -> bool:
    """Return whether a failed cas has compared the value: it has no error, or one that says so."""
    error = None if failed_cas.completion is None else failed_cas.completion.error
    code = error[0] if isinstance(error, list | tuple) and error else error
    return code is None or _ABOUT_THE_VALUE.search(str(code)) is not None
