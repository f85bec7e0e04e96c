"""Writes the IP packets of all interfaces to a pcap file, until it is killed.

Its text is run on a node, so it uses only the standard library.

    python3 - FILE BYTES [PID_FILES PORTS ADDRESSES]

The last three are given on a host that other programs share, where only the test's own packets may
be stored. The files are a pattern, and the ports and the nodes' addresses are separated by commas.
"""

import glob
import os
import socket
import struct
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress

_ALL_PROTOCOLS, _IP_PROTOCOLS = 0x0003, (0x0800, 0x86DD)
_SO_TIMESTAMP, _SO_RCVBUFFORCE = 29, 33
_BUFFER_BYTES = 32 << 20
"""Packets wait here while a fault has frozen the node."""
_PACKET_BYTES_MAX = 1 << 18
_RAW_IP = 101
_FILE_HEADER = struct.pack("=IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, _PACKET_BYTES_MAX, _RAW_IP)
_TIME = struct.Struct("@ll")
_TCP, _LISTENING = socket.IPPROTO_TCP, "0A"
_TABLES: dict[int, str] = {_TCP: "tcp", socket.IPPROTO_UDP: "udp"}
_LOOK_AGAIN_S = 1.0
"""How long a port counts as another program's before the sockets are read again."""


class OwnTraffic:
    """Separates the test's packets from other programs' traffic.

    A packet is the test's if a process of the test has its socket on this host, or if the other end
    is a node's port on which the system listens. In any doubt it is not.
    """

    def __init__(self, pid_files: str, ports: Iterable[int], addresses: Iterable[str]) -> None:
        self._pid_files = pid_files
        self._nodes = {socket.inet_aton(address) for address in addresses}
        self._served = {(_TCP, port) for port in ports}
        self._own: set[tuple[int, int]] = set()
        """The protocol and the local port of each socket of the test."""
        self._looked_s: dict[tuple[int, int], float] = {}

    def has(self, packet: bytes, *, is_outgoing: bool, is_loopback: bool) -> bool:
        """Whether an IP packet belongs to the test."""
        if packet[0] >> 4 == 4:
            protocol, addresses, at = packet[9], (packet[12:16], packet[16:20]), packet[0] % 16 * 4
            is_later_fragment = int.from_bytes(packet[6:8]) & 0x1FFF != 0
        else:
            protocol, addresses, at = packet[6], (packet[8:24], packet[24:40]), 40
            is_later_fragment = False
        if protocol not in _TABLES or is_later_fragment or len(packet) < at + 4:
            return False
        ends = [(protocol, port) for port in struct.unpack_from(">HH", packet, at)]
        for address, end in zip(addresses, ends, strict=True):
            if end in self._served and (address in self._nodes or is_loopback):
                return True
        local = ends if is_loopback else [ends[0 if is_outgoing else 1]]
        if self._own.isdisjoint(local) and self._is_due(local[0]):
            self._look()
        return not self._own.isdisjoint(local)

    def _is_due(self, end: tuple[int, int]) -> bool:
        now_s = time.monotonic()
        if self._looked_s.get(end, -_LOOK_AGAIN_S) + _LOOK_AGAIN_S > now_s:
            return False
        self._looked_s[end] = now_s
        return True

    def _look(self) -> None:
        links = set()
        for pid in self._processes():
            for descriptor in glob.glob(f"/proc/{pid}/fd/*"):
                with suppress(OSError):  # It has just been closed.
                    links.add(os.readlink(descriptor))
        self._own = set()
        for protocol, name in _TABLES.items():
            for table in glob.glob(f"/proc/net/{name}") + glob.glob(f"/proc/net/{name}6"):
                for row in map(str.split, _text(table).splitlines()[1:]):
                    if f"socket:[{row[9]}]" in links:
                        self._own.add(end := (protocol, int(row[1].partition(":")[2], 16)))
                        if protocol == _TCP and row[3] == _LISTENING:
                            self._served.add(end)

    def _processes(self) -> Iterator[str]:
        left = [pid for file in glob.glob(self._pid_files) for pid in _text(file).split()[:1]]
        while left:
            yield (pid := left.pop())
            for children in glob.glob(f"/proc/{pid}/task/*/children"):
                left += _text(children).split()


def _text(path: str) -> str:
    with suppress(OSError), open(path) as file:  # Its process may have ended.
        return file.read()
    return ""


def _listen() -> socket.socket:
    link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(_ALL_PROTOCOLS))
    link.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMP, 1)
    link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _BUFFER_BYTES)
    with suppress(PermissionError):  # Only the machine's root may exceed the system's limit.
        link.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, _BUFFER_BYTES)
    return link


def _main(path: str, bytes_max: str, pid_files: str = "", ports: str = "", nodes: str = "") -> None:
    served = map(int, filter(None, ports.split(",")))
    own = OwnTraffic(pid_files, served, nodes.split(",")) if pid_files else None
    try:
        link = _listen()
    except PermissionError:
        sys.exit("capturing packets needs the capability NET_RAW")
    with link, open(path, "wb", buffering=0) as file:
        written = file.write(_FILE_HEADER)
        while written < int(bytes_max):
            packet, notes, _, origin = link.recvmsg(
                _PACKET_BYTES_MAX, socket.CMSG_SPACE(_TIME.size)
            )
            interface, protocol, direction, *_ = origin
            is_loopback, is_outgoing = interface == "lo", direction == socket.PACKET_OUTGOING
            is_seen_twice = is_loopback and is_outgoing
            if protocol not in _IP_PROTOCOLS or is_seen_twice or len(packet) < 20:
                continue
            if own is None or own.has(packet, is_outgoing=is_outgoing, is_loopback=is_loopback):
                header = struct.pack("=IIII", *_TIME.unpack(notes[0][2]), len(packet), len(packet))
                written += file.write(header + packet)
    sys.exit(f"the file has reached its limit of {int(bytes_max) >> 20} MiB")


if __name__ == "__main__":
    _main(*sys.argv[1:])
