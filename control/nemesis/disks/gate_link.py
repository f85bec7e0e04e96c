"""The connection from a faulty disk to the gate of its node; see `nemesis.network.gate`.

This file runs on the nodes, so it uses only the standard library. The disk asks before each
operation that changes or flushes a file, and the answer says how long that operation has to wait.
After the answer `inf` it asks no more, until one further message lets it continue.
"""

import json
import socket

ADDRESS = "\0labrys-gate"
"""An abstract Unix socket, which exists only within the network namespace of its node."""


class GateLink:
    """Without a gate, and after the gate has ended, no operation has to wait."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.is_open = self._socket.connect_ex(ADDRESS) == 0
        if not self.is_open:
            self._socket.close()

    def fileno(self) -> int:
        """Return the descriptor that is readable when a stopped disk may continue."""
        return self._socket.fileno()

    def ask(self, verb: str, name: str, *, can_tear: bool) -> float:
        """Report an operation, and return for how many seconds it has to wait."""
        try:
            self._socket.send(json.dumps([verb, name, can_tear]).encode())
        except OSError:
            self._close()
            return 0.0
        return self.answer()

    def answer(self) -> float:
        """Wait for the next message of the gate."""
        try:
            return float(self._socket.recv(64))
        except (OSError, ValueError):
            self._close()
            return 0.0

    def _close(self) -> None:
        self.is_open = False
        self._socket.close()
