"""What paramiko and OpenSSH's client both offer: a login, and channels to commands on the host.

A login shell may print a greeting, and may be csh or fish. So it always gets the same short line,
`STARTER`, which prints a mark and then reads the real command from its input.
"""

import time
from typing import Final, Protocol

from labrys.control.errors import MachineError

CHUNK: Final = 1 << 16
SILENCE_MAX_S: Final = 20
"""How long a host may not answer until its connection counts as lost."""
KEEPALIVE_S: Final = 5
_MARK: Final = "labrys-is-ready"
STARTER: Final = (
    f"exec /bin/sh -c 'echo {_MARK} $SSH_CONNECTION; "
    """IFS= read -r line && eval "$(printf %b "$line")"'"""
)


class RefusedError(MachineError):
    """A login has failed, and another attempt would fail too."""


class Channel(Protocol):
    """A running `STARTER`. Errors are OSError."""

    def send(self, data: bytes, timeout_s: float) -> None:
        """Write all of `data` to its input."""

    def end_input(self) -> None:
        """Close its input."""

    def receive(self, timeout_s: float) -> bytes:
        """Return the next part of its output, which is empty at the end."""

    def errors(self) -> str:
        """Return its standard error so far."""

    def exit_code(self, timeout_s: float) -> int | None:
        """Wait for its end. Returns None if it still runs, or if the connection was lost."""

    def is_open(self) -> bool:
        """Whether it runs, as far as known."""

    def close(self) -> None:
        """Close the channel; the command reads the end of its input."""


class Login(Protocol):
    """An authenticated connection to a host."""

    def open(self) -> Channel:
        """Start `STARTER`. Raises OSError or EOFError when the connection is lost."""

    def is_alive(self) -> bool:
        """Whether it is open, as far as known."""

    def close(self) -> None:
        """Close the connection."""


def await_mark(channel: Channel, timeout_s: float) -> list[str]:
    """Skip what the login shell prints, and return the words of SSH_CONNECTION.

    Raises TimeoutError or EOFError, which quote what the host printed instead.
    """
    deadline = time.monotonic() + timeout_s
    printed = ""
    while not (rest := printed.partition(_MARK)[2]).count("\n"):
        try:
            chunk = channel.receive(max(0.001, deadline - time.monotonic()))
        except TimeoutError as error:
            raise TimeoutError(f"no answer in time{complaint(channel, printed)}") from error
        except ConnectionError:
            chunk = b""
        if not chunk:
            channel.exit_code(1.0)
            raise EOFError(f"the session ended at once{complaint(channel, printed)}")
        printed += chunk.decode(errors="replace")
    return rest.partition("\n")[0].split()


def command_line(command: str) -> bytes:
    """Return the line that makes `STARTER` run a command with /bin/sh."""
    return command.replace("\\", "\\\\").replace("\n", "\\n").encode() + b"\n"


def complaint(channel: Channel, printed: str = "") -> str:
    """Return the end of a message that quotes a channel's standard error, if there is any."""
    text = " ".join(f"{printed} {channel.errors()}".split())[-500:]
    return f": {text}" if text else ""
