"""The router in real time: a thread that reads the nodes' output and feeds their input."""

import os
import select
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Final

from labrys.control.errors import InternalError
from labrys.control.sim.simulator import SECOND_NS, World

_READ_BYTES: Final = 1 << 16
_IDLE_S: Final = 0.1


@dataclass(slots=True)
class _Streams:
    """Our ends of the standard input and output of one process."""

    input: int
    output: int
    unread: bytearray = field(default_factory=bytearray)
    """What does not fit into its input yet."""
    is_full: bool = False


class Pipes:
    """Runs the events of a world by a real clock. Nothing here ever waits for a node."""

    def __init__(
        self,
        world: World,
        clock_ns: Callable[[], int],
        on_output: Callable[[str, bytes], object],
        on_end: Callable[[str], None],
    ) -> None:
        """`on_end` is told of a node that has no output any more. Both are called in a turn."""
        self._world = world
        self._clock_ns = clock_ns
        self._on_output = on_output
        self._on_end = on_end
        self._lock = threading.Lock()
        self._streams: dict[str, _Streams] = {}
        self._nodes: dict[int, str] = {}
        """By file."""
        self._to_flush: set[str] = set()
        self._poll = select.epoll()
        self._bell, self._rope = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._poll.register(self._bell, select.EPOLLIN)
        self._wakes_ns = 0
        self._is_closed = False
        self._failure: Exception | None = None
        self._thread = threading.Thread(target=self._serve, name="router", daemon=True)
        self._thread.start()

    @contextmanager
    def turn(self) -> Iterator[None]:
        """Let the caller alone use the world, at the present time; then do what is due."""
        with self._lock:
            self._world.run_until(self._clock_ns())
            yield
            self._catch_up()
            if self._world.next_ns() < self._wakes_ns and not self._is_closed:
                self._wakes_ns = 0
                with suppress(BlockingIOError):
                    os.write(self._rope, b"\0")

    def connect(self, node: str, input_path: str, output_path: str) -> None:
        """In a turn: make new named pipes for the next process of a node."""
        self.disconnect(node)
        for path in (input_path, output_path):
            with suppress(FileNotFoundError):
                os.unlink(path)
            os.mkfifo(path, 0o600)
        # Opened for reading too, the input can be written before the process is there.
        streams = self._streams[node] = _Streams(
            os.open(input_path, os.O_RDWR | os.O_NONBLOCK),
            os.open(output_path, os.O_RDONLY | os.O_NONBLOCK),
        )
        self._nodes |= {streams.input: node, streams.output: node}
        self._poll.register(streams.input, 0)
        self._poll.register(streams.output, select.EPOLLIN)

    def disconnect(self, node: str) -> None:
        """In a turn: take what a process has written before its end, and close its pipes."""
        if (streams := self._streams.get(node)) is None:
            return
        with suppress(BlockingIOError):
            self._on_output(node, os.read(streams.output, 16 * _READ_BYTES))
        del self._streams[node]
        for file in (streams.input, streams.output):
            self._poll.unregister(file)
            del self._nodes[file]
            os.close(file)
        self._on_end(node)

    def write(self, node: str, data: bytes) -> None:
        """In a turn: add to the input of a connected node."""
        self._streams[node].unread += data
        self._to_flush.add(node)

    def unread(self) -> dict[str, int]:
        """In a turn: return how many bytes wait for each node, beyond those in its pipe."""
        return {node: len(streams.unread) for node, streams in self._streams.items()}

    def close(self) -> None:
        """End the thread. Raises InternalError if it had failed."""
        with self._lock:
            self._is_closed = True
            os.close(self._rope)
        self._thread.join()
        with self._lock:
            for node in [*self._streams]:
                self.disconnect(node)
            self._poll.close()
            os.close(self._bell)
        if self._failure is not None:
            raise InternalError(f"the router has failed: {self._failure!r}") from self._failure

    def _serve(self) -> None:
        ready: list[tuple[int, int]] = []
        try:
            while not self._is_closed:
                with self._lock:
                    self._world.run_until(self._clock_ns())
                    for file, _ in ready:
                        self._handle(file)
                    self._catch_up()
                    now_ns = self._clock_ns()
                    wait_s = min(max(self._world.next_ns() - now_ns, 0) / SECOND_NS, _IDLE_S)
                    self._wakes_ns = now_ns + round(wait_s * SECOND_NS)
                ready = self._poll.poll(wait_s)
        except Exception as error:
            self._failure = error

    def _handle(self, file: int) -> None:
        """Go on with a file that was ready. It may have been closed since, or be another."""
        node = self._nodes.get(file)
        if node is not None and file == self._streams[node].input:
            self._flush(node)
            return
        if node is None and file != self._bell:
            return
        with suppress(BlockingIOError):
            data = os.read(file, _READ_BYTES)
            if node is not None and data:
                self._on_output(node, data)
            elif node is not None and _has_hung_up(file):
                self.disconnect(node)

    def _catch_up(self) -> None:
        self._world.run_until(self._world.now_ns)
        while self._to_flush:
            node = self._to_flush.pop()
            if node in self._streams and not self._streams[node].is_full:
                self._flush(node)

    def _flush(self, node: str) -> None:
        streams = self._streams[node]
        with suppress(BlockingIOError):
            del streams.unread[: os.write(streams.input, streams.unread)]
        if streams.is_full != bool(streams.unread):
            streams.is_full = bool(streams.unread)
            self._poll.modify(streams.input, select.EPOLLOUT * streams.is_full)


def _has_hung_up(file: int) -> bool:
    """Whether a pipe without a writer has had one: a new one is at its end, too."""
    poll = select.poll()
    poll.register(file, 0)
    return bool(poll.poll(0))
