"""The names of signals, as Docker and compose files write them."""

from signal import Signals


def signal_number(signal: str) -> int:
    """Return the number of a signal; 0 for a name that only Docker knows."""
    if signal.isdecimal():
        return int(signal)
    return Signals.__members__.get(f"SIG{signal.upper().removeprefix('SIG')}", 0)
