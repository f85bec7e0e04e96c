"""The names of signals, as Docker and compose files write them."""

from signal import Signals
from typing import Final

_RTMIN, _RTMAX = 34, 64
"""As Docker numbers them, whichever C library this machine has."""
_NUMBERS: Final = {
    **{name.removeprefix("SIG"): int(number) for name, number in Signals.__members__.items()},
    **{f"RTMIN+{number - _RTMIN}": number for number in range(_RTMIN, _RTMAX + 1)},
    **{f"RTMAX-{_RTMAX - number}": number for number in range(_RTMIN, _RTMAX + 1)},
    **{"RTMIN": _RTMIN, "RTMAX": _RTMAX},
}


def signal_number(signal: str) -> int:
    """Return the number of a signal; 0 for an unknown name."""
    return (
        int(signal) if signal.isdecimal() else _NUMBERS.get(signal.upper().removeprefix("SIG"), 0)
    )
