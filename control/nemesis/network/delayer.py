"""Delays packets on a node: the program behind an iptables NFQUEUE rule.

This file is uploaded to the node and run there, so it uses only the standard library. Packets stay
in the kernel: this program receives their numbers, and sends a verdict for each when it is due
(linux/netfilter/nfnetlink_queue.h). It works without netem, and as root of a user namespace.

    python3 delayer.py QUEUE DELAY_MS JITTER_MS KBIT_S keep|reorder SEED STATS

With KBIT_S above 0 packets also pass one after the other, at that rate. Packets that would have to
wait for more than a second are dropped, as in the full buffer of a router.

On SIGTERM it releases all packets, writes to STATS how many it delayed for how long, and ends. If
it dies, `--queue-bypass` lets packets pass.
"""

import heapq
import json
import os
import random
import select
import signal
import socket
import struct
import sys
import time
from collections.abc import Iterator

_NETLINK_NETFILTER = 12
_SOL_NETLINK, _NO_ENOBUFS = 270, 5
_SO_RCVBUFFORCE = 33
_BUFFER_BYTES = 16 << 20
_QUEUE = 3 << 8
_PACKET, _VERDICT, _CONFIG = _QUEUE | 0, _QUEUE | 1, _QUEUE | 2
_ERROR = 2
_REQUEST, _ACK = 1, 4
_CFG_CMD, _CFG_PARAMS, _CFG_MAXLEN, _CFG_MASK, _CFG_FLAGS = 1, 2, 3, 4, 5
_BIND = 1
_COPY_META, _COPY_PACKET = 1, 2
_COPY_BYTES = 4
"""Bytes to copy of each packet: the kernel gives the length of a packet only with a copy."""
_FAIL_OPEN, _GSO = 1, 4
_PACKET_HDR, _VERDICT_HDR, _PAYLOAD, _CAP_LEN = 1, 2, 10, 13
_DROP, _ACCEPT = 0, 1
_MAXLEN = 65_000
_BUFFER_S = 1.0


class Queue:
    """One queue of this network namespace."""

    def __init__(
        self, number: int, copied_bytes: int, *, splits: bool = False, is_strict: bool = False
    ) -> None:
        """Receive the first `copied_bytes` of each packet. If it `splits`, the kernel cuts large
        TCP segments into packets, as on a real link. Packets that find the buffer full pass
        unseen; if it `is_strict`, `packets` then raises an OSError with ENOBUFS.

        Raises OSError if the kernel has no such queue, or another process uses it.
        """
        self._number = number
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER)
        self._socket.bind((0, 0))
        try:
            self._socket.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, _BUFFER_BYTES)
        except PermissionError:  # in a user namespace
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _BUFFER_BYTES)
        self._socket.setsockopt(_SOL_NETLINK, _NO_ENOBUFS, not is_strict)
        copied = struct.pack(">IB", copied_bytes, _COPY_PACKET if copied_bytes else _COPY_META)
        mask = struct.pack(">I", _FAIL_OPEN | _GSO)
        flags = struct.pack(">I", _FAIL_OPEN) if splits else mask
        for attributes in (
            _attribute(_CFG_CMD, struct.pack(">BxH", _BIND, socket.AF_INET)),
            _attribute(_CFG_PARAMS, copied),
            _attribute(_CFG_MAXLEN, struct.pack(">I", _MAXLEN)),
            _attribute(_CFG_MASK, mask) + _attribute(_CFG_FLAGS, flags),
        ):
            self._send(_CONFIG, _REQUEST | _ACK, attributes)
            for kind, body in _messages(self._socket.recv(1 << 16)):
                (code,) = struct.unpack_from("=i", body)
                if kind == _ERROR and code:
                    raise OSError(-code, f"queue {number}: {os.strerror(-code)}")
        self._socket.setblocking(False)

    def fileno(self) -> int:
        """Return the descriptor that is readable when packets have come."""
        return self._socket.fileno()

    def packets(self) -> Iterator[tuple[int, int, bytes]]:
        """Yield each packet that has come; see `_packet`."""
        while True:
            try:
                data = self._socket.recv(1 << 16)
            except BlockingIOError:
                return
            yield from (_packet(body) for kind, body in _messages(data) if kind == _PACKET)

    def accept(self, packet: int) -> None:
        """Let the packet with this number pass."""
        self._judge(packet, _ACCEPT)

    def drop(self, packet: int) -> None:
        """Drop the packet with this number."""
        self._judge(packet, _DROP)

    def _judge(self, packet: int, verdict: int) -> None:
        attribute = _attribute(_VERDICT_HDR, struct.pack(">II", verdict, packet))
        self._send(_VERDICT, _REQUEST, attribute)

    def _send(self, kind: int, flags: int, attributes: bytes) -> None:
        body = struct.pack(">BBH", socket.AF_UNSPEC, 0, self._number) + attributes
        self._socket.send(struct.pack("=IHHII", 16 + len(body), kind, flags, 0, 0) + body)


class Delayer:
    """Delays the packets of one queue."""

    def __init__(
        self,
        queue: int,
        delay_s: float,
        jitter_s: float,
        *,
        bits_s: float,
        reorder: bool,
        seed: str,
    ) -> None:
        """`bits_s` is the rate of the link; 0: unlimited.

        Raises OSError if the kernel has no such queue, or another process uses it.
        """
        self._queue = Queue(queue, _COPY_BYTES if bits_s else 0, splits=bool(bits_s))
        self._delay_s, self._jitter_s, self._reorder = delay_s, jitter_s, reorder
        self._bits_s = bits_s
        self._rng = random.Random(seed)
        self._held: list[tuple[float, int, float, int]] = []
        """(due time, packet number, arrival time, length)."""
        self._last_due = 0.0
        self._count = self._queued = self._dropped = self._bytes = 0
        self._held_s = 0.0
        self._line_free = 0.0
        """When the link will have sent all packets so far."""
        self._last_release = 0.0
        self._busy_s = 0.0
        """How long the link was busy."""

    def run(self, until: int) -> None:
        """Serve until the descriptor `until` is readable."""
        while True:
            now = time.monotonic()
            while self._held and self._held[0][0] <= now:
                self._release(now)
            wait = self._held[0][0] - now if self._held else None
            ready, _, _ = select.select([self._queue.fileno(), until], [], [], wait)
            if until in ready:
                return
            if ready:
                self._take_in()

    def let_go(self) -> dict[str, float]:
        """Release all packets; return the same as `held`."""
        line = self._line()  # packets released early do not count for the rate
        self._take_in()
        while self._held:
            self._release(time.monotonic())
        return self._waits() | line

    def held(self) -> dict[str, float]:
        """Return the number of delayed packets, their mean delay, and the requested delay.

        With a limited rate also how many packets waited or were dropped, and the actual rate.
        """
        return self._waits() | self._line()

    def _waits(self) -> dict[str, float]:
        mean_ms = 1e3 * self._held_s / self._count if self._count else 0.0
        facts = {"packets": self._count, "mean_ms": round(mean_ms, 3)}
        if self._delay_s:
            facts["asked_ms"] = round(1e3 * self._delay_s, 3)
        return facts

    def _line(self) -> dict[str, float]:
        if not self._bits_s:
            return {}
        kbit_s = 8e-3 * self._bytes / self._busy_s if self._busy_s else 0.0
        return {
            "queued": self._queued,
            "dropped": self._dropped,
            "kbit_s": round(kbit_s, 1),
            "asked_kbit_s": round(self._bits_s / 1e3, 3),
        }

    def _take_in(self) -> None:
        for number, size_bytes, _ in self._queue.packets():
            now = time.monotonic()
            due = now + self._delay_s + self._rng.uniform(-1, 1) * self._jitter_s
            if self._bits_s:
                if self._line_free - now > _BUFFER_S:
                    self._dropped += 1
                    self._queue.drop(number)
                    continue
                self._queued += self._line_free > now
                self._line_free = max(now, self._line_free) + 8 * size_bytes / self._bits_s
                due = max(due, self._line_free)
            if not self._reorder:
                due = self._last_due = max(due, self._last_due)
            heapq.heappush(self._held, (due, number, now, size_bytes))

    def _release(self, now: float) -> None:
        _, number, came, size_bytes = heapq.heappop(self._held)
        self._count += 1
        self._held_s += now - came
        self._bytes += size_bytes
        self._busy_s += now - max(came, self._last_release)
        self._last_release = now
        self._queue.accept(number)


def _attribute(kind: int, data: bytes) -> bytes:
    return struct.pack("=HH", 4 + len(data), kind) + data + bytes(-len(data) % 4)


def _messages(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield kind and body of the netlink messages in a datagram."""
    place = 0
    while place + 16 <= len(data):
        length, kind = struct.unpack_from("=IH", data, place)
        yield kind, data[place + 16 : place + length]
        place += length + (-length % 4)


def _packet(body: bytes) -> tuple[int, int, bytes]:
    """Return a packet's number, its length if it was copied in part (else 0), and the copy."""
    number, size_bytes, copy = -1, 0, b""
    place = 4  # behind family, version and queue
    while place + 4 <= len(body):
        length, kind = struct.unpack_from("=HH", body, place)
        if kind & 0x3FFF == _PACKET_HDR:
            (number,) = struct.unpack_from(">I", body, place + 4)
        elif kind & 0x3FFF == _CAP_LEN:
            (size_bytes,) = struct.unpack_from(">I", body, place + 4)
        elif kind & 0x3FFF == _PAYLOAD:
            copy = body[place + 4 : place + length]
        place += length + (-length % 4)
    if number < 0:
        raise ValueError("a packet without a header")
    return number, size_bytes, copy


def main(argv: list[str]) -> None:
    """Delay packets until SIGTERM."""
    queue, delay_ms, jitter_ms, kbit_s, order, seed, stats = argv
    stop_fd, wake_fd = os.pipe()
    os.set_blocking(wake_fd, False)
    signal.set_wakeup_fd(wake_fd)
    signal.signal(signal.SIGTERM, lambda *_: None)
    delayer = Delayer(
        int(queue),
        float(delay_ms) / 1e3,
        float(jitter_ms) / 1e3,
        bits_s=float(kbit_s) * 1e3,
        reorder=order == "reorder",
        seed=seed,
    )
    _write(stats, delayer.held())
    delayer.run(stop_fd)
    _write(stats, delayer.let_go())


def _write(path: str, facts: dict[str, float]) -> None:
    with open(f"{path}.new", "w") as file:
        json.dump(facts, file)
    os.rename(f"{path}.new", path)


if __name__ == "__main__":
    main(sys.argv[1:])
