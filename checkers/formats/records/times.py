"""Times as recorders write them, in nanoseconds."""

import math
import re
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any, Final

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_FRACTION: Final = re.compile(r"(?<=:\d\d)[.,](\d+)")
_GO_ZONE: Final = re.compile(r" ([+-]\d{4}) \S+(?: m=\S+)?$")
"""How Go prints the end of a time: ` +0100 CET m=+0.25`."""
_SLASHED: Final = re.compile(r"^(\d{4})/(\d\d)/(?=\d\d)")
"""A date as Go's `log` package writes it: `2026/01/31`."""
_EXACT_BELOW: Final = 1e15
"""Above this many nanoseconds, multiplying floats invents digits that the file does not have."""
_FOREVER: Final = 9e18
"""Programs write the largest integer, or one near it, for a return that never came."""
_NEVER_TEXTS: Final = ("0001-01-01", "inf", "+inf", "never", "∞")


def nanoseconds(time: Any, unit_ns: int) -> int:
    """Return a number of units, or a date and time, in nanoseconds. Raises `ValueError`."""
    if type(time) is int:
        return time * unit_ns
    if type(time) is float and math.isfinite(time * 1e9):
        if abs(product := time * unit_ns) < _EXACT_BELOW:
            return round(product)
        return round(Decimal(repr(time)) * unit_ns)
    if type(time) is not str:
        raise ValueError(f"not a time: {str(time)[:40]}")
    if time.isdecimal():
        return int(time) * unit_ns
    fraction = _FRACTION.search(time)  # `datetime` would drop the last three digits
    text = _GO_ZONE.sub(r"\1", _FRACTION.sub("", time))
    try:
        moment = datetime.fromisoformat(_SLASHED.sub(r"\1-\2-", text) if "/" in text else text)
    except ValueError:
        raise ValueError(
            f"not a time: {time[:40]!r}; use a number or a timestamp such as 2026-01-31T12:00:00.5Z"
        ) from None
    seconds = (moment.replace(tzinfo=moment.tzinfo or UTC) - _EPOCH) // timedelta(seconds=1)
    return seconds * 10**9 + (int(fraction[1][:9].ljust(9, "0")) if fraction else 0)


def is_never(ret: Any, call_ns: int) -> bool:
    """Whether this is what recorders write for the return of an operation that had none."""
    if type(ret) is int or type(ret) is float:
        return bool(ret >= _FOREVER or (ret in (0, -1) and ret < call_ns))
    return ret is None or (type(ret) is str and (not ret or ret.lower().startswith(_NEVER_TEXTS)))
