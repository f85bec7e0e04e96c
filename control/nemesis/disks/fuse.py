"""Serves a `Volume` to the kernel as a file system that fails on command.

This file runs on the nodes, so it uses only the standard library and the volume. It speaks the
kernel's protocol (linux/fuse.h) over /dev/fuse, so a node needs no FUSE library.

    python3 -m labrys.control.nemesis.disks.fuse DIRECTORY TOKEN

mounts a volume with a copy of DIRECTORY over it, and serves it until it is unmounted or the process
ends. The kernel caches nothing: every read and write takes about 16 us of CPU here.

Commands come through a hidden file in the mounted directory, `.labrys-disk`: write a JSON object to
it, and read the answer from the same descriptor. So the control works wherever a shell can reach
the directory, and ends with the file system.

    {"do": "status"}                                   the current fault, and counts
    {"do": "fail", "mode": MODE, ...}                  inject a fault, see `Condition`
    {"do": "lift"}                                     end the fault; returns its counts
    {"do": "sync"}                                     make everything durable: the test begins
    {"do": "keep", "names": WHEN, "writeback_s": S}    set what is durable by itself, see `volume`
    {"do": "cut"}                                      power off: all requests wait
    {"do": "restore", "unsynced": HOW, "seed": SEED}   power on, see `Volume.power_failure`
    {"do": "lie", "writeback_s": S}                    ignore flushes; write everything back each S
    {"do": "watch", "within_s": S, ...}                stop before some operation, see `Places`
    {"do": "unwatch"}                                  go on

Requests that have to wait (for a hung or slow disk, or one without power) are answered later, from
a heap. As on a real disk, a signal does not end the wait, but a process can still be killed. The
kernel reports only the first signal of a wait, so the server then polls for a fatal one.

A process cannot end before changes of its memory-mapped files are written. So a disk without power
answers these writes and drops their data.

Lookups and attributes never fail: a real kernel caches them, too.
"""

import contextlib
import ctypes
import errno
import heapq
import json
import os
import select
import signal
import sys
import time
from typing import Any, NamedTuple

from labrys.control.nemesis.disks import syncs, wire
from labrys.control.nemesis.disks.filesystem import FileSystem
from labrys.control.nemesis.disks.gate_link import GateLink
from labrys.control.nemesis.disks.installed import copy_of
from labrys.control.nemesis.disks.places import Places, Steps
from labrys.control.nemesis.disks.volume import CAPACITY_BYTES, LOSE, WRITEBACK_S, Volume
from labrys.control.nemesis.disks.wire import CONTROL_NUMBER, Op, Request

CONTROL = b".labrys-disk"
READ, WRITE, FSYNC, NAME = "read", "write", "fsync", "name"
OPERATIONS = (READ, WRITE, FSYNC, NAME)
FULL, ERROR, SLOW, READONLY, HANG = "full", "error", "slow", "readonly", "hang"
LOST_FLUSH = "lost-flush"
"""The next flush of each file fails and loses the data that it should have written; later ones
succeed."""
MODES = (FULL, ERROR, SLOW, READONLY, HANG, LOST_FLUSH)

_KIND_OF: dict[int, str] = {
    Op.READ: READ, Op.READDIR: READ, Op.READLINK: READ, Op.WRITE: WRITE, Op.FALLOCATE: WRITE,
    Op.FSYNC: FSYNC, Op.FSYNCDIR: FSYNC, Op.CREATE: NAME, Op.MKNOD: NAME, Op.MKDIR: NAME,
    Op.SYMLINK: NAME, Op.UNLINK: NAME, Op.RMDIR: NAME, Op.RENAME: NAME, Op.RENAME2: NAME,
    Op.LINK: NAME,
}  # fmt: skip
_MS_NOSUID, _MS_NODEV = 2, 4
_MNT_DETACH = 2
_NEVER = float("inf")
_KILL_POLL_S = 0.01
_OPEN = "open"
"""To write."""


class Condition:
    """A disk fault, and its effects."""

    def __init__(self, wish: dict[str, Any], short: int) -> None:
        """`short` is the count of cut writes before the fault. Raises ValueError for an invalid
        fault."""
        self.mode: str = wish["mode"]
        self.operations = frozenset[str](wish.get("operations", OPERATIONS))
        """The operations that fail or wait."""
        self.delay_s: float = wish.get("delay_ms", 0) / 1e3
        self.room_bytes: int = wish.get("room_bytes", 0)
        """How many bytes still fit on a full disk."""
        self.failed = self.held = 0
        self.flushed: set[int] = set()
        """The files whose flush has failed already, in the mode `lost-flush`."""
        self.short_before = short
        if self.mode not in MODES or not self.operations <= {*OPERATIONS}:
            raise ValueError(f"unknown disk fault {wish}")


class _Due(NamedTuple):
    at: float
    unique: int
    request: Request


class Server:
    """One mounted volume and its faults. Single-threaded: everything happens in `serve`."""

    def __init__(self, device: int, token: str, volume: Volume | None = None) -> None:
        """`device` is an open /dev/fuse that is mounted; `token` names the run that mounted it."""
        self._device = device
        self._token = token
        self._volume = volume or Volume()
        self._files = FileSystem(self._volume, self._lies)
        self._condition: Condition | None = None
        self._is_cut = False
        self._writeback_s: float | None = None
        """While flushes are ignored: after how long data is durable. None: flushes are honoured."""
        self._writes_back_s: float | None = WRITEBACK_S
        """After how long the kernel writes unflushed changes back; None: never."""
        self._written_back_at = time.monotonic()
        self._lied = self._interrupted = 0
        self._held: dict[int, Request] = {}
        self._threads: dict[int, int] = {}
        """By waiting request: the thread that has made it."""
        self._signalled: set[int] = set()
        """The waiting requests whose threads have received a signal."""
        self._in_flight: list[Request] = []
        """Requests that waited when the power failed, and were then interrupted by the end of a
        process."""
        self._due: list[_Due] = []
        """Waiting requests that have a due time, as a heap."""
        self._answers: dict[int, bytearray] = {}
        """By open control file: the rest of the answer."""
        self._last_handle = 0
        self._has_ended = False
        self._places, self._steps = Places(), Steps()
        self._watched_since: float | None = None
        self._stopped: tuple[int, str] | None = None
        """The request before which the disk has stopped for a fault, and its place."""
        self._gate, self._is_at_gate = GateLink(), False
        self._is_sync_due = False
        self._let_write_back()

    def note_sync(self) -> None:
        """Flush everything before the next request is handled. Any thread may call this."""
        self._is_sync_due = True

    def serve(self) -> None:
        """Answer the kernel until the file system is unmounted."""
        buffer = bytearray(wire.WRITE_BYTES + 4096)
        view = memoryview(buffer)
        buffers = [buffer]
        unpack, header_size = wire.HEADER.unpack_from, wire.HEADER.size
        while not self._has_ended:
            if (self._due or self._signalled or self._is_at_gate) and not self._await_request():
                continue
            try:
                size = os.readv(self._device, buffers)
            except OSError as error:
                if error.errno in (errno.ENOENT, errno.EINTR, errno.EAGAIN):
                    continue  # the request was cancelled meanwhile
                if error.errno == errno.ENODEV:
                    return
                raise
            if self._is_sync_due:
                self._is_sync_due = False
                if not self._lies():
                    self._volume.sync_all()
            _, opcode, unique, number, uid, gid, pid, _, _ = unpack(buffer)
            request = Request(opcode, unique, number, uid, gid, view[header_size:size])
            is_faulty = self._is_cut or self._condition is not None
            if is_faulty and _is_read_of_logs(request, pid):
                self._answer(request)
            else:
                self._take(request)
                if unique in self._held:
                    self._threads = {each: self._threads.get(each, pid) for each in self._held}

    def _take(self, request: Request) -> None:
        if request.opcode == Op.INIT:
            self._reply(request.unique, wire.hello(request.body))
        elif request.opcode == Op.DESTROY:
            self._has_ended = True
        elif request.opcode == Op.INTERRUPT:
            self._signalled.add(*wire.U64.unpack_from(request.body))
        elif request.number == CONTROL_NUMBER:
            self._answer_control(request)
        elif _is_control_looked_up(request):
            entry = wire.ENTRY.pack(CONTROL_NUMBER, 0, 0, 0, 0, 0)
            self._reply(request.unique, entry + wire.control_attributes())
        elif self._watched_since is not None and self._stops_at(request):
            self._hold(request, _NEVER)
        elif self._gate.is_open and (wait_s := self._wait_at_gate(request)):
            self._hold(request, time.monotonic() + wait_s)
        elif not (self._is_cut or self._condition is not None) or not self._is_hit(request):
            self._answer(request)

    def _answer(self, request: Request) -> None:
        try:
            answer = self._files.answer(request)
        except OSError as error:
            if error.errno == errno.ENOSPC and self._condition is not None:
                self._condition.failed += 1
            self._reply_error(request.unique, error.errno or errno.EIO)
        else:
            if answer is not None:
                self._reply(request.unique, answer)

    def _reply(self, unique: int, answer: bytes) -> None:
        # ENOENT: the request was cancelled.
        with contextlib.suppress(FileNotFoundError):
            os.write(self._device, wire.OUT.pack(wire.OUT.size + len(answer), 0, unique) + answer)

    def _reply_error(self, unique: int, number: int) -> None:
        with contextlib.suppress(FileNotFoundError):
            os.write(self._device, wire.OUT.pack(wire.OUT.size, -number, unique))

    # ---- faults -------------------------------------------------------------------------------

    def _stops_at(self, request: Request) -> bool:
        """Whether a request waits for a fault at an operation: the chosen one, and all after it."""
        assert self._watched_since is not None
        operation = None if self._is_cut else self._files.operation(request)
        if operation is not None and self._stopped is None:
            place = self._steps.before(*operation, can_tear=self._files.can_tear(request))
            waited_s = time.monotonic() - self._watched_since
            if self._places.chooses(place, waited_s, is_poor=self._steps.is_first):
                self._stopped = request.unique, place
        return operation is not None and self._stopped is not None

    def _wait_at_gate(self, request: Request) -> float:
        """Return how long the gate lets a request wait. After a stop, all later ones wait too."""
        operation = None if self._is_cut else self._files.operation(request)
        if operation is None or self._is_at_gate:
            return 0.0 if operation is None else _NEVER
        wait_s = self._gate.ask(*operation, can_tear=self._files.can_tear(request))
        if wait_s == _NEVER:
            self._stopped, self._is_at_gate = (request.unique, "the gate"), True
            return wait_s
        return wait_s if self._condition is None else 0.0

    def _is_hit(self, request: Request) -> bool:
        """Make the request fail or wait if the fault affects it, and return whether it does."""
        kind = _kind(request)
        if kind is None:
            return False
        if self._is_cut:
            return kind != _OPEN and (self._forget(request) or self._hold(request, _NEVER))
        condition = self._condition
        assert condition is not None, "called without a fault"
        if condition.mode == READONLY:
            # Unflushed data cannot be written any more; without such data a flush succeeds.
            is_idle = kind == READ or (request.opcode == Op.FSYNC and self._files.is_clean(request))
            return not is_idle and self._fail(request, errno.EROFS)
        if condition.mode == LOST_FLUSH:
            if request.opcode != Op.FSYNC or request.number in condition.flushed:
                return False
            condition.flushed.add(request.number)
            return not self._files.is_clean(request) and self._fail(request, errno.EIO)
        if kind not in condition.operations:
            return False
        if condition.mode == ERROR:
            return self._fail(request, errno.EIO)
        if condition.mode == HANG:
            return self._hold(request, _NEVER)
        if condition.mode == SLOW:
            return self._hold(request, time.monotonic() + condition.delay_s)
        return False

    def _fail(self, request: Request, number: int) -> bool:
        assert self._condition is not None, "called without a fault"
        self._condition.failed += 1
        if request.opcode == Op.FSYNC and number == errno.EIO:
            self._files.fail_to_sync(request)
        self._reply_error(request.unique, number)
        return True

    def _forget(self, request: Request) -> bool:
        """Answer a write of a memory-mapped file and drop its data; False for any other request."""
        if request.opcode != Op.WRITE:
            return False
        _, _, size, flags, _, _, _ = wire.WRITE_IN.unpack_from(request.body)
        if flags & wire.WRITE_CACHE:
            self._reply(request.unique, wire.WRITE_OUT.pack(size, 0))
        return bool(flags & wire.WRITE_CACHE)

    def _hold(self, request: Request, until: float) -> bool:
        kept = request._replace(body=memoryview(bytes(request.body)))
        self._held[request.unique] = kept
        if self._condition is not None:
            self._condition.held += 1
        if until != _NEVER:
            heapq.heappush(self._due, _Due(until, request.unique, kept))
        return True

    def _await_request(self) -> bool:
        """Answer requests that are due, and wait for a new one; False if another one is due
        first."""
        now = time.monotonic()
        while self._due and self._due[0].at <= now:
            request = heapq.heappop(self._due).request
            if self._held.get(request.unique) is request:
                del self._held[request.unique]
                self._answer(request)
        self._signalled &= self._held.keys()
        for unique in self._signalled:
            if _is_killed(self._threads[unique]):
                self._interrupt(unique)
        waits_s = [due.at - now for due in self._due[:1]] + [_KILL_POLL_S] * bool(self._signalled)
        if not (waits_s or self._is_at_gate):
            return True
        poll = select.poll()
        for readable in (self._device, *[self._gate.fileno()] * self._is_at_gate):
            poll.register(readable, select.POLLIN)
        ready = [each for each, _ in poll.poll(min(waits_s) * 1e3 if waits_s else None)]
        if self._is_at_gate and self._gate.fileno() in ready:
            self._is_at_gate = False
            self._gate.answer()
            self._unwatch()
        return self._device in ready

    def _interrupt(self, unique: int) -> None:
        """Interrupt a waiting request, because its process is being killed."""
        request = self._held.pop(unique)
        self._interrupted += 1
        if self._is_cut and self._stopped is None:
            self._in_flight.append(request)
        self._reply_error(unique, errno.EINTR)

    def _lies(self) -> bool:
        """Whether to ignore this flush; writes everything back when that is due."""
        if self._writeback_s is None:
            return False
        now = time.monotonic()
        if now - self._written_back_at >= self._writeback_s:
            self._volume.sync_all()
            self._written_back_at = now
            return False
        self._lied += 1
        return True

    # ---- control ------------------------------------------------------------------------------

    def _answer_control(self, request: Request) -> None:
        body, unique = request.body, request.unique
        match request.opcode:
            case Op.OPEN:
                self._last_handle += 1
                self._answers[self._last_handle] = bytearray()
                self._reply(unique, wire.OPEN_OUT.pack(self._last_handle, wire.FOPEN_DIRECT_IO, 0))
            case Op.WRITE:
                handle, _, size, *_ = wire.WRITE_IN.unpack_from(body)
                said = json.dumps(self._obey(bytes(body[wire.WRITE_IN.size :][:size])))
                self._answers[handle] = bytearray(said.encode())
                self._reply(unique, wire.WRITE_OUT.pack(size, 0))
            case Op.READ:
                handle, _, size = wire.READ_IN.unpack_from(body)
                self._reply(unique, bytes(self._answers[handle][:size]))
                del self._answers[handle][:size]
            case Op.RELEASE:
                self._answers.pop(*wire.U64.unpack_from(body))
                self._reply(unique, b"")
            case Op.GETATTR | Op.SETATTR:
                self._reply(unique, bytes(16) + wire.control_attributes())
            case Op.FORGET:
                pass
            case _:
                self._reply_error(unique, errno.ENOSYS)

    def _obey(self, command: bytes) -> dict[str, Any]:
        try:
            return {"token": self._token, **self._do(json.loads(command))}
        except (ValueError, KeyError, TypeError) as error:
            return {"error": f"{type(error).__name__}: {error}"}

    def _do(self, wish: dict[str, Any]) -> dict[str, Any]:
        match wish["do"]:
            case "status":
                return self._facts()
            case "fail":
                condition = Condition(wish, self._files.counts["short"])
                self._lift()
                self._condition = condition
                self._let_write_back()
                if condition.mode == FULL:
                    self._volume.capacity_bytes = self._volume.used_bytes + condition.room_bytes
                return {}
            case "lift":
                return self._lift()
            case "sync":
                self._volume.begin_test()
                return {}
            case "keep":
                self._volume.names = wish["names"]
                self._writes_back_s = wish["writeback_s"]
                self._let_write_back()
                return {}
            case "cut":
                self._is_cut = True
                self._let_write_back()
                return {}
            case "restore":
                return self._restore(wish.get("unsynced", LOSE), wish.get("seed", ""))
            case "watch":
                self._places.begin(wish["within_s"], wish["matching"], wish["seed"])
                self._watched_since, self._steps = time.monotonic(), Steps()
                return {}
            case "unwatch":
                return self._unwatch()
            case "lie":
                self._writeback_s = wish["writeback_s"]
                return {}
        raise ValueError(f"unknown disk command {wish['do']!r}")

    def _unwatch(self) -> dict[str, Any]:
        stopped, self._stopped, self._watched_since = self._stopped, None, None
        for unique in [each for each in self._held if stopped and each >= stopped[0]]:
            self._take(self._held.pop(unique))
        return {}

    def _let_write_back(self) -> None:
        """Write old unflushed changes back, unless the disk refuses writes."""
        can = not self._is_cut and (
            self._condition is None or self._condition.mode in (FULL, SLOW, LOST_FLUSH)
        )
        self._volume.write_back()
        self._volume.writeback_s = self._writes_back_s if can else None

    def _facts(self) -> dict[str, Any]:
        return {
            **self._files.counts,
            "lied": self._lied,
            "interrupted": self._interrupted,
            "waiting": len(self._held),
            "mode": self._condition and self._condition.mode,
            "is_cut": self._is_cut,
            "stopped": self._stopped and self._stopped[1],
            "used_bytes": self._volume.used_bytes,
        }

    def _lift(self) -> dict[str, Any]:
        condition, self._condition = self._condition, None
        self._let_write_back()
        self._volume.capacity_bytes = CAPACITY_BYTES
        waiting = len(self._held)
        if not self._is_cut:
            held = list(self._held.values())
            self._held.clear()
            self._due.clear()
            for request in held:
                self._answer(request)
        if condition is None:
            return {}
        return {
            "mode": condition.mode,
            "failed": condition.failed,
            "short": self._files.counts["short"] - condition.short_before,
            "held": condition.held,
            "waiting": waiting,
        }

    def _restore(self, unsynced: str, seed: str) -> dict[str, Any]:
        if not self._is_cut:
            return {}
        # Writes that waited when the power failed may survive, though the process got no answer. An
        # unanswered flush had no effect.
        for request in sorted([*self._in_flight, *self._held.values()], key=_by_age):
            if _kind(request) in (WRITE, NAME):
                with contextlib.suppress(OSError):
                    self._files.answer(request)
        for unique in self._held:
            self._reply_error(unique, errno.EIO)
        self._in_flight.clear()
        self._held.clear()
        self._due.clear()
        facts = self._volume.power_failure(unsynced, seed)
        self._files.begin_anew()
        self._written_back_at = time.monotonic()
        self._is_cut = False
        self._let_write_back()
        return facts


def _by_age(request: Request) -> int:
    return request.unique


def _is_killed(thread: int) -> bool:
    """Whether a fatal signal is pending, which Linux shows as SIGKILL; True if that is unknown."""
    try:
        with open(f"/proc/{thread}/status", "rb") as status:
            masks = [line.split()[1] for line in status if line.startswith((b"SigPnd", b"ShdPnd"))]
    except OSError:
        return True
    return any(int(mask, 16) >> (signal.SIGKILL - 1) & 1 for mask in masks)


def _is_read_of_logs(request: Request, pid: int) -> bool:
    """Whether labrys itself is reading the `log_files`, which no fault may prevent."""
    if _kind(request) == READ and request.number != CONTROL_NUMBER:
        with contextlib.suppress(OSError), open(f"/proc/{pid}/comm", "rb") as name:
            return name.read() == b"labrys-logs\n"
    return False


def _is_control_looked_up(request: Request) -> bool:
    is_in_root = request.opcode == Op.LOOKUP and request.number == 1
    return is_in_root and wire.name_in(request.body) == CONTROL


def _kind(request: Request) -> str | None:
    """Return the kind of a request; None for one that faults do not affect."""
    if request.opcode == Op.SETATTR:
        return WRITE if wire.U32.unpack_from(request.body)[0] & wire.SET_SIZE else NAME
    if request.opcode == Op.OPEN:
        # It fails only on a read-only disk.
        return _OPEN if wire.U32.unpack_from(request.body)[0] & os.O_ACCMODE else None
    return _KIND_OF.get(request.opcode)


def mount(directory: str) -> int:
    """Mount a file system on `directory` and return the device to serve it from."""
    device = os.open("/dev/fuse", os.O_RDWR | os.O_CLOEXEC)
    options = (
        f"fd={device},rootmode=40000,user_id={os.geteuid()},group_id={os.getegid()},"
        "allow_other,default_permissions"
    )
    libc = ctypes.CDLL(None, use_errno=True)
    source, kind = b"labrys-disk", b"fuse"
    flags = ctypes.c_ulong(_MS_NOSUID | _MS_NODEV)
    if libc.mount(source, os.fsencode(directory), kind, flags, options.encode()) != 0:
        number = ctypes.get_errno()
        raise OSError(number, f"mount: {os.strerror(number)}", directory)
    return device


def unmount(directory: str) -> None:
    """Unmount the file system from `directory`; processes that use it keep it until they end."""
    ctypes.CDLL(None).umount2(os.fsencode(directory), _MNT_DETACH)


def main(argv: list[str]) -> None:
    """Mount and serve."""
    directory, token = argv
    volume = copy_of(directory)
    device = mount(directory)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        server = Server(device, token, volume)
        syncs.watch(server.note_sync)
        server.serve()
    finally:
        unmount(directory)


if __name__ == "__main__":
    main(sys.argv[1:])
