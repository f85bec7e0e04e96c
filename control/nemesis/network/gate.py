"""The gate of a node: all packets to its peers pass here, and its faulty disk reports here.

This file runs on the nodes, so it uses only the standard library, `delayer` and `_gate_link`.

    python3 -m labrys.control.nemesis.network.gate QUEUE

A link that is cut keeps its TCP packets, and delivers them when it heals. To a program, that looks
like a loss with a prompt retransmission, but nobody has to wait for the timers of TCP. Other
packets are dropped, since nothing would repeat them.

Each line of its standard input is an order: the name of a method of `Gate` and its arguments, as a
JSON list. Each line of its standard output is a list of these events:

    ["sent", ADDRESS, NUMBER]              data for a peer; with a number it waits for `let_pass`
    ["file", VERB, NAME, CAN_TEAR, WAITS]  a file operation; if it waits, for `answer_disk`
    ["cut", ADDRESS]                       a packet has met a cut link
    ["delayed", ADDRESS, SECONDS]          a delayed packet has left after this time
    ["ended", FACTS]                       the last one, with what the gate has measured

When its input ends, it lets everything pass and exits. If it dies, `--queue-bypass` does that. So
does the kernel if the gate falls behind, and then the gate exits with an error.
"""

import errno
import json
import math
import os
import random
import select
import socket
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from labrys.control.nemesis.disks.gate_link import ADDRESS
from labrys.control.nemesis.network.delayer import Queue

_HEADERS_BYTES = 80
_KEPT_MAX = 2000
"""A link with this many packets drops further ones, like the full buffer of a router."""


class _Packet(NamedTuple):
    due_s: float
    number: int
    came_s: float
    is_tcp: bool
    has_data: bool


class _Link:
    """The way to one peer."""

    def __init__(self) -> None:
        self.packets: list[_Packet] = []
        self.is_cut = self.may_reorder = False
        self.delay_s = self.jitter_s = 0.0
        self.rng = random.Random(0)


class Gate:
    """The packets and file operations of one node. It does one thing at a time."""

    def __init__(self, queue: Queue) -> None:
        self._queue = queue
        self._links: defaultdict[str, _Link] = defaultdict(_Link)
        self._undecided: set[int] = set()
        self._disk: socket.socket | None = None
        self._is_held = self._has_ended = False
        self._asks_for_packets = self._asks_for_files = False
        self._stalls_flushes = self._has_stopped_disk = False
        self._file_s = 0.0
        self._events: list[list[Any]] = []
        self._facts: dict[str, float] = {"packets": 0, "file_operations": 0, "longest_wait_ms": 0}

    # ---- orders ----

    def hold(self, is_held: bool) -> None:
        """Keep all packets, or stop doing so."""
        self._is_held = is_held

    def ask(self, for_packets: bool, for_files: bool, file_s: float) -> None:
        """Say what has to wait for a decision, and how long each file operation takes."""
        self._asks_for_packets, self._asks_for_files, self._file_s = for_packets, for_files, file_s

    def let_pass(self, number: int) -> None:
        """Treat a packet that has waited for a decision like any other."""
        self._undecided.discard(number)

    def cut(self, address: str, is_cut: bool) -> None:
        """Cut the link to a peer, or heal it."""
        link = self._links[address]
        if is_cut and not link.is_cut:
            self._events += [["cut", address]] * len(link.packets)
            self._drop(link, lambda packet: not packet.is_tcp)
        link.is_cut = is_cut

    def drop_data(self) -> None:
        """Drop all packets with data that are waiting."""
        for link in self._links.values():
            self._drop(link, lambda packet: packet.has_data)

    def delay(
        self, address: str, delay_s: float, jitter_s: float, reorder: bool, seed: str
    ) -> None:
        """Delay the packets to a peer. Those that wait for an earlier delay may leave."""
        link = self._links[address]
        link.delay_s, link.jitter_s, link.may_reorder = delay_s, jitter_s, reorder
        link.rng = random.Random(seed)
        link.packets = [each._replace(due_s=each.came_s) for each in link.packets]

    def answer_disk(self, stops: bool) -> None:
        """Let the file operation that waits begin, or stop the disk before it."""
        self._has_stopped_disk = stops
        self._tell_disk(math.inf if stops else self._file_s)

    def stall_flushes(self) -> None:
        """Stop the disk before its next flush."""
        self._stalls_flushes = True

    def free_disk(self) -> None:
        """Let a disk that was stopped continue."""
        if self._has_stopped_disk:
            self._tell_disk(0.0)
        self._stalls_flushes = self._has_stopped_disk = False

    def end(self) -> None:
        """Let everything pass, and exit."""
        self._has_ended = True

    # ---- its work ----

    def serve(self, disks: socket.socket) -> None:
        """Work until the end. A faulty disk may connect to `disks`."""
        orders, unfinished, wait_s = sys.stdin.fileno(), b"", None
        print("[]", flush=True)
        while not self._has_ended:
            watched: list[Any] = [orders, self._queue, disks, *filter(None, [self._disk])]
            ready = select.select(watched, [], [], wait_s)[0]
            if orders in ready:
                data = os.read(orders, 1 << 16)
                *lines, unfinished = (unfinished + data).split(b"\n")
                for name, *arguments in map(json.loads, lines if data else [b'["end"]']):
                    getattr(self, name)(*arguments)
            # The disk waits for its answer, so these packets were sent before its operation.
            self._take_packets()
            if self._disk in ready:
                self._take_operation()
            if disks in ready:
                self._disk = disks.accept()[0]
            wait_s = None if self._is_held else self._forward()
            self._report()
        for packet in (each for link in self._links.values() for each in link.packets):
            self._queue.accept(packet.number)
        self._events.append(["ended", self._facts])
        self._report()

    def _take_packets(self) -> None:
        for number, _, headers in self._queue.packets():
            address, is_tcp = socket.inet_ntoa(headers[16:20]), headers[9] == socket.IPPROTO_TCP
            link, now_s = self._links[address], time.monotonic()
            self._facts["packets"] += 1
            self._events += [["cut", address]] * link.is_cut
            is_lost = len(link.packets) >= _KEPT_MAX or (link.is_cut and not is_tcp)
            if has_data := not is_tcp or _has_data(headers):
                waits = self._asks_for_packets and not is_lost
                self._undecided.update([number] * waits)
                self._events.append(["sent", address, number if waits else None])
            if is_lost:
                self._queue.drop(number)
                continue
            due_s = now_s + link.delay_s + link.rng.uniform(-1, 1) * link.jitter_s
            link.packets.append(_Packet(due_s, number, now_s, is_tcp, has_data))
            if link.may_reorder:
                link.packets.sort()

    def _drop(self, link: _Link, is_lost: Callable[[_Packet], bool]) -> None:
        for packet in filter(is_lost, link.packets):
            self._queue.drop(packet.number)
        link.packets = [each for each in link.packets if not is_lost(each)]

    def _take_operation(self) -> None:
        assert self._disk is not None, "it has sent something"
        data = b""
        with suppress(OSError):
            data = self._disk.recv(4096)
        if not data:
            self._disk = None
            return
        verb, name, can_tear = json.loads(data)
        self._facts["file_operations"] += 1
        if self._stalls_flushes and verb == "flush":
            self.answer_disk(True)
            return
        self._events.append(["file", verb, name, can_tear, self._asks_for_files])
        if not self._asks_for_files:
            self.answer_disk(False)

    def _tell_disk(self, wait_s: float) -> None:
        if self._disk is not None:
            with suppress(OSError):  # It has been unmounted.
                self._disk.send(str(wait_s).encode())

    def _forward(self) -> float | None:
        """Let the packets pass that may, and return after how long the next one is due."""
        waits_s, now_s = [], time.monotonic()
        for address, link in self._links.items():
            while link.packets and not (link.is_cut or link.packets[0].number in self._undecided):
                if link.packets[0].due_s > now_s:
                    waits_s.append(link.packets[0].due_s - now_s)
                    break
                packet = link.packets.pop(0)
                self._queue.accept(packet.number)
                waited_ms = round((now_s - packet.came_s) * 1e3, 3)
                self._facts["longest_wait_ms"] = max(self._facts["longest_wait_ms"], waited_ms)
                if packet.due_s > packet.came_s:
                    self._events.append(["delayed", address, now_s - packet.came_s])
        return min(waits_s, default=None)

    def _report(self) -> None:
        if self._events:
            with suppress(BrokenPipeError):  # labrys has died, so the input is about to end.
                print(json.dumps(self._events), flush=True)
            self._events.clear()


def _has_data(headers: bytes) -> bool:
    """Whether a TCP packet is longer than its headers."""
    ip_bytes = (headers[0] & 15) * 4
    return int.from_bytes(headers[2:4], "big") != ip_bytes + (headers[ip_bytes + 12] >> 4) * 4


def main(queue: str) -> None:
    """Bind the queue, and serve."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as disks:
        disks.bind(ADDRESS)
        disks.listen()
        try:
            Gate(Queue(int(queue), _HEADERS_BYTES, is_strict=True)).serve(disks)
        except OSError as error:
            if error.errno != errno.ENOBUFS:
                raise
            sys.exit("it fell behind and let packets through; lower the load on this machine")


if __name__ == "__main__":
    main(*sys.argv[1:])
