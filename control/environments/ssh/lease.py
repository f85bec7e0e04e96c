"""Keeps the `guard` of a host from removing the rules, for as long as this process works."""

import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from labrys.control.environments.shell import Link
from labrys.control.environments.ssh import footprint
from labrys.control.environments.ssh.channel import SILENCE_MAX_S
from labrys.control.errors import LabrysError

KEPT: Final = f"{footprint.FOLDER}/rules-kept"
"""This file exists unless the guard has ended a fault."""
WISH: Final = {
    "silence_s": SILENCE_MAX_S,
    "grace_s": 4,
    "on_duty": f"{footprint.FOLDER}/guard",
    "kept": KEPT,
    "flapper": f"{footprint.HOME}/flapper.pid",
    "script": footprint.REMOVE_CHAINS,
}
"""The request for `guard`."""
_HEARTBEAT_S: Final = 0.5


class Lease:
    """The heartbeats for one host."""

    def __init__(self, start_guard: Callable[[], Link]) -> None:
        """Start the guard. `start_guard` raises MachineError, and so does this."""
        self._start_guard = start_guard
        self._link = start_guard()
        self._lock = threading.Lock()
        self._ended = threading.Event()
        threading.Thread(target=self._beat, name="lease", daemon=True).start()

    def restore(self) -> None:
        """Start another guard if the connection to this one was lost. Raises MachineError."""
        with self._lock:
            if not self._ended.is_set() and not self._link.is_alive():
                self._link.close()
                self._link = self._start_guard()

    def end(self) -> None:
        """Stop the heartbeats. The guard then removes any rules that are left."""
        self._ended.set()
        with self._lock:
            self._link.close()

    def _beat(self) -> None:
        while not self._ended.wait(_HEARTBEAT_S):
            # The next script reports a lost host, and the next undo a lost fault.
            with suppress(LabrysError, OSError, EOFError):
                self.restore()
                with self._lock:
                    self._link.send(b"\n")
