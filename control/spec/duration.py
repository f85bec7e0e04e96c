"""Times as people write them: 90, 90s, 45m, 1h30m."""

import re
from typing import Final

from labrys.control.errors import UsageError

_UNITS_S: Final = {"h": 3600, "m": 60, "s": 1}


def parse_duration(text: str, flag: str) -> float:
    """Return the seconds for `45m`, `1h30m`, `90s` or `90`. Raises UsageError."""
    if re.fullmatch(r"\d+(\.\d+)?", text):
        seconds = float(text)
    else:
        match = re.fullmatch(r"(\d+h)?(\d+m)?(\d+s)?", text)
        parts = [part for part in match.groups() if part] if match else []
        seconds = float(sum(int(part[:-1]) * _UNITS_S[part[-1]] for part in parts))
    if seconds <= 0:
        raise UsageError(
            f"{flag} {text}: must be a positive duration such as 45m, 1h30m, 90s or 90"
        )
    return seconds
