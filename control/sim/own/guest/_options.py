"""The options of a socket. Those that are named here have an effect; others are only kept."""

import _socket as real
import struct
from typing import Any, Final

Options = dict[tuple[int, int], Any]
"""By level and number: an int, or bytes."""

REUSE_ADDRESS: Final = real.SOL_SOCKET, real.SO_REUSEADDR
REUSE_PORT: Final = real.SOL_SOCKET, real.SO_REUSEPORT
ONLY_6: Final = real.IPPROTO_IPV6, real.IPV6_V6ONLY
RECEIVE_TIMEOUT: Final = real.SOL_SOCKET, real.SO_RCVTIMEO
SEND_TIMEOUT: Final = real.SOL_SOCKET, real.SO_SNDTIMEO
_LINGER: Final = real.SOL_SOCKET, real.SO_LINGER
_KEEP_ALIVE: Final = real.SOL_SOCKET, real.SO_KEEPALIVE
_IDLE: Final = real.IPPROTO_TCP, real.TCP_KEEPIDLE
_INTERVAL: Final = real.IPPROTO_TCP, real.TCP_KEEPINTVL
_PROBES: Final = real.IPPROTO_TCP, real.TCP_KEEPCNT
_USER_TIMEOUT: Final = real.IPPROTO_TCP, 18  # a Python for older C libraries lacks the name
OF_TIMEOUTS: Final = frozenset({_KEEP_ALIVE, _IDLE, _INTERVAL, _PROBES, _USER_TIMEOUT})
"""What `timeouts` depends on."""
MULTICAST: Final = real.IPPROTO_IP, real.IP_ADD_MEMBERSHIP

_SIZES: Final = (real.SOL_SOCKET, real.SO_SNDBUF), (real.SOL_SOCKET, real.SO_RCVBUF)
_SWITCHES: Final = frozenset(
    {REUSE_ADDRESS, REUSE_PORT, ONLY_6, _KEEP_ALIVE, (real.IPPROTO_TCP, real.TCP_NODELAY)}
)
_DEFAULTS: Final = {_IDLE: 7200, _INTERVAL: 75, _PROBES: 9, **dict.fromkeys(_SIZES, 128 << 10)}
_INT_BYTES: Final = 4
_LEAST_BYTES: Final = {RECEIVE_TIMEOUT: 16, SEND_TIMEOUT: 16, _LINGER: 8}
_SECOND_NS: Final = 10**9


def put(options: Options, key: tuple[int, int], value: Any) -> bool:
    """Set an option as Linux would keep it; False if Linux would not take the value."""
    if not isinstance(value, int):
        value = bytes(value or b"")
        if len(value) == _INT_BYTES:
            (value,) = struct.unpack("i", value)
    if isinstance(value, bytes):
        is_number = key in _SWITCHES or key in OF_TIMEOUTS or key in _SIZES
        is_good = not is_number and len(value) >= _LEAST_BYTES.get(key, 0)
    else:
        is_good = key not in _LEAST_BYTES and (value > 0 or key not in (_IDLE, _INTERVAL, _PROBES))
        value = int(bool(value)) if key in _SWITCHES else value * (2 if key in _SIZES else 1)
    if is_good:
        options[key] = value
    return is_good


def get(options: Options, key: tuple[int, int], size: int | None = None) -> Any:
    """Return an option as a number, or as at most so many bytes."""
    value = options.get(key, _DEFAULTS.get(key))
    if size is None:
        return (
            struct.unpack("i", value[:4].ljust(4, b"\0"))[0] if type(value) is bytes else value or 0
        )
    if value is None:
        return bytes(size)
    return (struct.pack("i", value) if isinstance(value, int) else value)[:size]


def wait_s(options: Options, key: tuple[int, int]) -> float | None:
    """Return how long a call that blocks may wait; None: for ever."""
    if key not in options:
        return None
    seconds, microseconds = struct.unpack_from("ll", options[key])
    return seconds + microseconds / 1e6 or None


def resets_at_close(options: Options) -> bool:
    """Whether it lingers for no time."""
    if _LINGER not in options:
        return False
    is_on, seconds = struct.unpack_from("ii", options[_LINGER])
    return bool(is_on and not seconds)


def timeouts(options: Options) -> tuple[int, int, int, int]:
    """Return the arguments for `Sockets.set_timeouts`."""
    return (
        get(options, _KEEP_ALIVE) * get(options, _IDLE) * _SECOND_NS,
        get(options, _INTERVAL) * _SECOND_NS,
        get(options, _PROBES),
        get(options, _USER_TIMEOUT) * _SECOND_NS // 1000,
    )
