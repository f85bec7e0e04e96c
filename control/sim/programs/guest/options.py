"""The options of a socket. One that is not named here is refused."""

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
SEND_BUFFER: Final = real.SOL_SOCKET, real.SO_SNDBUF
RECEIVE_BUFFER: Final = real.SOL_SOCKET, real.SO_RCVBUF
BUFFER_BYTES: Final = 128 << 10
"""The usual size of both for TCP; as in `labrys.control.sim.kernel.tcp`."""
LINUX_BUFFER_BYTES: Final = 212_992
"""That for other sockets, and the most for which a program can ask."""
MULTICAST: Final = real.IPPROTO_IP, real.IP_ADD_MEMBERSHIP

_SIZES: Final = {SEND_BUFFER: 4608, RECEIVE_BUFFER: 2304}
"""With their minimum."""
_SWITCHES: Final = {
    **dict.fromkeys((REUSE_ADDRESS, REUSE_PORT, ONLY_6, _KEEP_ALIVE), 0),
    # Like the second group of `_NUMBERS` these only tune Linux, and are just kept.
    (real.SOL_SOCKET, real.SO_BROADCAST): 0,
    (real.SOL_SOCKET, real.SO_OOBINLINE): 0,
    (real.IPPROTO_TCP, real.TCP_NODELAY): 0,
    (real.IPPROTO_TCP, real.TCP_CORK): 0,
    (real.IPPROTO_TCP, real.TCP_QUICKACK): 1,
    (real.IPPROTO_IP, real.IP_MULTICAST_LOOP): 1,
    (real.IPPROTO_IP, 24): 0,  # IP_BIND_ADDRESS_NO_PORT
}
_NUMBERS: Final = {
    **{_IDLE: 7200, _INTERVAL: 75, _PROBES: 9, _USER_TIMEOUT: 0},
    **dict.fromkeys(_SIZES, BUFFER_BYTES),
    (real.SOL_SOCKET, real.SO_PRIORITY): 0,
    (real.IPPROTO_TCP, real.TCP_DEFER_ACCEPT): 0,
    (real.IPPROTO_TCP, real.TCP_MAXSEG): 1448,
    (real.IPPROTO_TCP, real.TCP_SYNCNT): 6,
    (real.IPPROTO_TCP, real.TCP_LINGER2): 60,
    (real.IPPROTO_TCP, real.TCP_WINDOW_CLAMP): 0,
    (real.IPPROTO_TCP, 23): 0,  # TCP_FASTOPEN
    (real.IPPROTO_TCP, 25): 0,  # TCP_NOTSENT_LOWAT
    (real.IPPROTO_IP, real.IP_TOS): 0,
    (real.IPPROTO_IP, real.IP_TTL): 64,
    (real.IPPROTO_IP, real.IP_MULTICAST_TTL): 1,
    (real.IPPROTO_IPV6, real.IPV6_TCLASS): 0,
    (real.IPPROTO_IPV6, real.IPV6_UNICAST_HOPS): 64,
}
_DEFAULTS: Final = _SWITCHES | _NUMBERS
_INT_BYTES: Final = 4
_LEAST_BYTES: Final = {RECEIVE_TIMEOUT: 16, SEND_TIMEOUT: 16, _LINGER: 8}
KNOWN: Final = frozenset({*_DEFAULTS, *_LEAST_BYTES})
_SECOND_NS: Final = 10**9


def put(options: Options, key: tuple[int, int], value: Any) -> bool:
    """Set an option as Linux would keep it; False if Linux would not take the value."""
    if not isinstance(value, int):
        value = bytes(value or b"")
        if len(value) == _INT_BYTES:
            (value,) = struct.unpack("i", value)
    if isinstance(value, bytes):
        is_good = key in _LEAST_BYTES and len(value) >= _LEAST_BYTES[key]
    else:
        is_good = key not in _LEAST_BYTES and (value > 0 or key not in (_IDLE, _INTERVAL, _PROBES))
        if key in _SIZES:
            value = max(2 * min(value % (1 << 32), LINUX_BUFFER_BYTES), _SIZES[key])
        elif key in _SWITCHES:
            value = int(bool(value))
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


def reuse(options: Options) -> int:
    """Return with whom it shares a port; see `HeldPort` in `labrys.control.sim.kernel`."""
    bits: int = get(options, REUSE_ADDRESS) | get(options, REUSE_PORT) << 1
    return bits


def timeouts(options: Options) -> tuple[int, int, int, int]:
    """Return the arguments for `Sockets.set_timeouts`."""
    return (
        get(options, _KEEP_ALIVE) * get(options, _IDLE) * _SECOND_NS,
        get(options, _INTERVAL) * _SECOND_NS,
        get(options, _PROBES),
        get(options, _USER_TIMEOUT) * _SECOND_NS // 1000,
    )
