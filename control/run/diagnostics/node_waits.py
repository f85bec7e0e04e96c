"""Prints what the threads of a process and of its descendants wait for, and their connections.

Its text is run on a node, so it uses only the standard library. It only reads /proc.

    python3 - PID NAME=ADDRESS...
    python3 - PID --blocked

PID 0 stands for all processes of a container. With `--blocked`, it prints only the id and the place
of each thread that waits on a futex without a time limit.
"""

import os
import platform
import re
import socket
import struct
import sys
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

BLOCKED = "--blocked"
NO_PORT = "it listens on no port"
LISTENS, OPEN, CONNECTS, PEER_CLOSED, CLOSES = (
    "listens",
    "",
    "connecting",
    "closed by the peer",
    "closing",
)
_STATES = {"0A": LISTENS, "01": OPEN, "02": CONNECTS, "03": CONNECTS, "08": PEER_CLOSED}
_OUR_MOUNT = " /var/lib/labrys "
_THREADS_MAX = 5000
_NAMED_MAX = 3
_POLLED_MAX = 256

_CALLS = {  # what a thread does: the numbers of the system calls on x86_64, and on aarch64
    "reads from {}": ((0, 17, 19, 45, 47), (63, 67, 65, 207, 212)),
    "writes to {}": ((1, 18, 20, 44, 46), (64, 68, 66, 206, 211)),
    "accepts on {}": ((43, 288), (202, 242)),
    "connects: {}": ((42,), (203,)),
    "flushes {}": ((74, 75), (82, 83)),
    "waits for the lock of {}": ((72, 73), (25, 32)),
    "waits for events on {epoll}": ((232, 281, 441), (22, 441)),
    "waits for events on {poll}": ((7, 271), (73,)),
    "waits for events (select), or sleeps": ((23, 270), (72,)),
    "waits for a lock or a condition{limit}": ((202,), (98,)),
    "sleeps": ((35, 230), (101, 115)),
    "waits for a child": ((61, 247), (260, 95)),
    "waits for a signal": ((34, 128, 130), (137, 133)),
}
_FUTEX = {"x86_64": 202, "aarch64": 98}
_PAGE_BYTES = 4096
_WAIT_CHANNELS = {  # the same by the function of the kernel, which needs fewer rights
    "futex": "waits for a lock or a condition",
    "nanosleep": "sleeps",
    "poll": "waits for events",
    "accept": "accepts",
    "do_wait": "waits for a child",
}


class Socket(NamedTuple):
    """A TCP socket."""

    state: str
    port: int
    peer: str = ""
    """The name of a node; empty for all others."""
    peer_port: int = 0
    is_incoming: bool = False
    unread: int = 0
    """Bytes; of one that listens, the connections that it has not accepted."""
    unsent: int = 0

    def in_words(self) -> str:
        """Return where it leads."""
        if self.state == LISTENS:
            return f"port {self.port}"
        if self.is_incoming:
            return f"from {self.peer or 'a client'} to port {self.port}"
        return f"to {self.peer}:{self.peer_port}"


def socket_lines(sockets: Iterable[Socket]) -> Iterator[str]:
    """Yield a line for each port, and for each kind of connection with their number."""
    groups: defaultdict[tuple[bool, str, str], list[Socket]] = defaultdict(list)
    for each in sockets:
        groups[each.state != LISTENS, each.in_words(), each.state].append(each)
    if not groups:
        yield f"no TCP socket: {NO_PORT}"
    for (_, where, state), group in sorted(groups.items()):
        unread, unsent = sum(each.unread for each in group), sum(each.unsent for each in group)
        if state == LISTENS:
            waiting = f"; {_counted(unread, 'connection')} not accepted" if unread else ""
            yield f"listens on {where}{waiting}"
            continue
        facts = [f"{_counted(len(group), 'connection')} {where}", state]
        facts += [f"{_counted(unread, 'byte')} unread"] if unread else []
        facts += [f"{_counted(unsent, 'byte')} not delivered"] if unsent else []
        yield ", ".join(filter(None, facts))


def thread_lines(threads: Iterable[tuple[str, str]]) -> Iterator[str]:
    """Yield a line for all threads that do the same, the rare first; each is a name and that."""
    groups: defaultdict[str, list[str]] = defaultdict(list)
    for name, doing in threads:
        groups[doing].append(name)
    for doing, names in sorted(groups.items(), key=lambda group: len(group[1])):
        yield f"{_counted(len(names), 'thread')} ({_some(dict.fromkeys(names))}): {doing}"


class _Process:
    def __init__(self, pid: int, sockets: Mapping[str, Socket]) -> None:
        self._folder = Path(f"/proc/{pid}")
        self._sockets = sockets
        self.files: dict[int, str] | None = None
        """By descriptor; None without the right to see them."""
        with suppress(OSError):
            links = (self._folder / "fd").iterdir()
            self.files = {int(link.name): _target(link) for link in links}
        if self.files and not any(self.files.values()):
            self.files = None

    def threads(self) -> Iterator[tuple[str, str]]:
        with suppress(OSError):  # it has ended meanwhile
            for task in sorted((self._folder / "task").iterdir())[:_THREADS_MAX]:
                yield _text(task / "comm"), self._doing(task)

    def _doing(self, task: Path) -> str:
        state = _text(task / "stat").rpartition(") ")[2][:1]
        if state in ("R", "T", "t", "Z", ""):
            return {"R": "runs", "Z": "has ended", "": "has ended"}.get(state, "is stopped")
        channel = _text(task / "wchan").strip("0")
        known = next((words for part, words in _WAIT_CHANNELS.items() if part in channel), None)
        otherwise = f"waits in the kernel ({channel or 'which does not say for what'})"
        doing = self._call(_text(task / "syscall").split()) or known or otherwise
        return f"{doing}, uninterruptibly" if state == "D" else doing

    def _call(self, words: list[str]) -> str | None:
        column = {"x86_64": 0, "aarch64": 1}.get(platform.machine())
        if len(words) < 5 or column is None:
            return None
        number, first, second, _, fourth = (int(word, 0) for word in words[:5])
        doing = next((doing for doing, calls in _CALLS.items() if number in calls[column]), None)
        if doing is None:
            return None
        waited: Iterable[int] = ()
        if "{epoll}" in doing:
            waited = map(int, re.findall(r"tfd: +(\d+)", _text(self._folder / f"fdinfo/{first}")))
        elif "{poll}" in doing:
            waited = self._polled(first, second)
        files = _some(Counter(map(self._file, waited))) or "its descriptors"
        limit = "" if fourth else ", without a time limit"
        return doing.format(self._file(first), epoll=files, poll=files, limit=limit)

    def _polled(self, address: int, count: int) -> list[int]:
        with suppress(OSError, OverflowError, struct.error):
            with (self._folder / "mem").open("rb", buffering=0) as memory:
                entries = os.pread(memory.fileno(), 8 * min(count, _POLLED_MAX), address)
            return [descriptor for descriptor, _ in struct.iter_unpack("ii", entries)]
        return []

    def _file(self, descriptor: int) -> str:
        file = (self.files or {}).get(descriptor) or f"descriptor {descriptor}"
        if (found := self._sockets.get(file)) is not None:
            return f"{'' if found.state == LISTENS else 'a connection '}{found.in_words()}"
        return re.sub(r"^(?:anon_inode:\[?)?(\w+):?(\[\d+)?\]?$", r"\1", file)


def _sockets(pid: int, nodes: Mapping[str, str]) -> dict[str, Socket]:
    """Return those of the network of a process, by what a descriptor links to."""
    tables = (_text(Path(f"/proc/{pid}/net/{name}")).splitlines()[1:] for name in ("tcp", "tcp6"))
    rows = [line.split() for table in tables for line in table]
    ports = {_address(row[1])[1] for row in rows if _STATES.get(row[3]) == LISTENS}
    found = {}
    for place, (_, own, other, state, queues, *_, inode) in enumerate(row[:10] for row in rows):
        port, (host, peer_port) = _address(own)[1], _address(other)
        unsent, unread = (int(queue, 16) for queue in queues.split(":"))
        is_incoming = port in ports
        if inode != "0" or state in _STATES:  # the others are closed
            peer = "itself" if host.startswith(("127.", "::1")) else nodes.get(host)
            peer = peer or ("" if is_incoming else host)
            if state == "08":  # the end of the stream counts as a byte until it is read
                unread = max(0, unread - 1)
            unsent = 0 if _STATES.get(state) in (LISTENS, CONNECTS) else unsent
            name = f"socket:[{inode}]" if inode != "0" else f"not accepted {place}"
            found[name] = Socket(
                _STATES.get(state, CLOSES), port, peer, peer_port, is_incoming, unread, unsent
            )
    return found


def _address(text: str) -> tuple[str, int]:
    host, _, port = text.partition(":")
    words = [int(host[at : at + 8], 16) for at in range(0, len(host), 8)]
    family = socket.AF_INET if len(words) == 1 else socket.AF_INET6
    shown = socket.inet_ntop(family, struct.pack(f"{len(words)}I", *words))
    return shown.removeprefix("::ffff:"), int(port, 16)


def _pids(first: int) -> list[int]:
    """Return a process and its descendants."""
    every = sorted(int(name) for name in os.listdir("/proc") if name.isdigit())
    if not first:  # the containers of labrys may share these processes, but not their mounts
        others = [pid for pid in every if pid != os.getpid()]
        own = [pid for pid in others if _OUR_MOUNT not in _text(Path(f"/proc/{pid}/mounts"))]
        return own or others
    children = defaultdict(list)
    for pid in every:
        if fields := _text(Path(f"/proc/{pid}/stat")).rpartition(") ")[2].split():
            children[int(fields[1])].append(pid)
    found = [first]
    for pid in found:
        found += children[pid]
    return found


def _text(file: Path) -> str:
    try:
        return file.read_text(errors="replace").strip()
    except OSError:
        return ""


def _target(link: Path) -> str:
    try:
        return os.fsencode(link.readlink()).decode(errors="replace")
    except OSError:
        return ""


def _some(names: Iterable[str]) -> str:
    listed = [*names]
    return ", ".join(listed[:_NAMED_MAX] + ["..."] * (len(listed) > _NAMED_MAX))


def _counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"


def lines(first: int, nodes: Mapping[str, str]) -> Iterator[str]:
    """Yield all that there is to say; `nodes` has their names by address."""
    pids = _pids(first)
    sockets = _sockets(pids[0], nodes) if pids else {}
    processes = [_Process(pid, sockets) for pid in pids]
    yield from thread_lines(thread for process in processes for thread in process.threads())
    if any(process.files is None for process in processes):
        yield (
            "cannot read the process's file descriptors without CAP_SYS_PTRACE; listing all of "
            "the node's sockets instead"
        )
        yield from socket_lines(sockets.values())
        return
    files = {file for process in processes for file in (process.files or {}).values()}
    own = [each for name, each in sockets.items() if name in files]
    ports = {each.port for each in own if each.state == LISTENS}
    queued = (each for name, each in sockets.items() if name.startswith("not accepted"))
    yield from socket_lines([*own, *(each for each in queued if each.port in ports)])


def blocked(first: int) -> Iterator[str]:
    """Yield a line for each such thread. The depth of its stack stands for its callers."""
    for pid in _pids(first):
        for task in sorted(Path(f"/proc/{pid}").glob("task/*"))[:_THREADS_MAX]:
            words = _text(task / "syscall").split()
            if len(words) == 9 and int(words[0]) == _FUTEX.get(platform.machine()):
                limit, stack, code = (int(words[at], 0) for at in (4, 7, 8))
                if not limit:
                    yield f"{task.name} {code:#x} (stack offset {stack % _PAGE_BYTES:#x})"


if __name__ == "__main__":
    _nodes = {address: name for name, _, address in (word.partition("=") for word in sys.argv[2:])}
    for _line in (
        blocked(int(sys.argv[1])) if BLOCKED in sys.argv else lines(int(sys.argv[1]), _nodes)
    ):
        print(_line)
