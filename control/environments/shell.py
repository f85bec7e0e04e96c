"""A long-lived process on a node that runs one script after the other.

Docker and ssh both reach a node through a stream that is slow to open and fast to use. At the
remote end `scripts.serve` reads a line for each script and answers with a line. Each environment
has its own `Link`, which opens the stream and reads lines.
"""

import json
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, Protocol, runtime_checkable

from labrys.control.environments import scripts
from labrys.control.errors import ClusterError

BOOT: Final = "import json, sys; exec(json.loads(sys.stdin.readline()))"
"""Reads its program from standard input, which keeps it out of every `ps` on the node."""
_GRACE_S: Final = 5.0
"""How much longer than its time limit a script may take until the process counts as dead."""


class Link(Protocol):
    """A stream to a process on a node. Errors are OSError, EOFError or ValueError."""

    def send(self, data: bytes) -> None:
        """Send all of `data`."""

    def line(self, deadline: float) -> bytes:
        """Return the next line, with its end; waits until `deadline` (monotonic)."""

    def is_alive(self) -> bool:
        """Whether the stream is open, as far as known."""

    def close(self) -> None:
        """Close it; the process at the remote end then ends by itself."""


@runtime_checkable
class Linking(Protocol):
    """An environment in which labrys can talk to a program on a node, without using a port."""

    def link_to(self, node: str, argv: Sequence[str]) -> Link:
        """Start a program, and return the link to its standard input and output.

        Its `line` may return several lines at once. Raises ClusterError.
        """


@runtime_checkable
class Remote(Protocol):
    """An environment whose logs are not on this machine."""

    def new_lines(self, node: str, path: str) -> list[tuple[float, int]]:
        """See `Shell`."""


def program() -> bytes:
    """Return the line that makes `python3 -c BOOT` serve scripts."""
    return json.dumps(Path(scripts.__file__).read_text()).encode() + b"\n"


class Shell:
    """A long-lived process on a node that runs one script after the other.

    If it died, or answers too late, the current script gets an error, because it is not known
    whether the script ran. The next script gets a new process.
    """

    def __init__(self, node: str, connect: Callable[[], Link]) -> None:
        """Nothing is started before the first script; `connect` returns the link."""
        self._node = node
        self._connect = connect
        self._lock = threading.Lock()
        self._link: Link | None = None

    def run(self, script: str, timeout_s: float) -> scripts.Ended:
        """Run `script` and return how it ended. Raises ClusterError if that is not known."""
        doing = f"running {script.strip()[:200]!r}"
        return scripts.Ended(*self._ask([script, timeout_s], timeout_s, doing))

    def new_lines(self, path: str) -> list[tuple[float, int]]:
        """Return the `LineWatch.news` of a file. Raises ClusterError."""
        return [(age_s, lines) for age_s, lines in self._ask(path, 0, f"watching {path}")]

    def _ask(self, request: Any, timeout_s: float, doing: str) -> Any:
        with self._lock:
            try:
                if self._link is not None and not self._link.is_alive():
                    self._drop()  # it died while idle, so no script was affected
                if self._link is None:
                    self._link = self._connect()
                deadline = time.monotonic() + timeout_s + _GRACE_S
                self._link.send(json.dumps(request).encode() + b"\n")
                return json.loads(self._link.line(deadline))
            except (OSError, EOFError, ValueError) as error:
                self._drop()
                raise ClusterError(
                    f"{self._node}: its shell failed while {doing}: "
                    f"{error or type(error).__name__}; labrys will open a new shell for the next "
                    "script"
                ) from error
            except BaseException:  # Ctrl-C: a late answer must not go to the next script
                self._drop()
                raise

    def close(self) -> None:
        """End the process."""
        with self._lock:
            self._drop()

    def _drop(self) -> None:
        if self._link is not None:
            with suppress(OSError):
                self._link.close()
        self._link = None
