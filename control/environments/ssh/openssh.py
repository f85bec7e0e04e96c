"""OpenSSH's client, which logs in wherever `ssh HOST` does without asking a question.

One `ssh` process holds the connection, and the process of each command shares it (ControlMaster).
If the user already has such a connection to the host, labrys shares that one and leaves it open.
Every process ends when its input does, so none outlives labrys.
"""

import os
import pwd
import re
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from labrys.control.base.temporary import temporary_folder
from labrys.control.environments.ssh.channel import (
    CHUNK,
    KEEPALIVE_S,
    SILENCE_MAX_S,
    STARTER,
    RefusedError,
    await_mark,
)
from labrys.control.errors import UsageError

Settings = Mapping[str, Sequence[str]]
"""What `ssh -G` prints: the values of each keyword, which is in lower case."""

_OVERRIDES: Final = {
    "batchmode": "yes",
    "clearallforwardings": "yes",
    "controlpersist": "no",
    "forkafterauthentication": "no",
    "forwardagent": "no",
    "forwardx11": "no",
    "loglevel": "error",
    "permitlocalcommand": "no",
    "remotecommand": "none",
    "requesttty": "no",
    "serveralivecountmax": str(SILENCE_MAX_S // KEEPALIVE_S),
    "serveraliveinterval": str(KEEPALIVE_S),
    "sessiontype": "default",
    "stdinnull": "no",
    "updatehostkeys": "no",
}
"""These replace settings for interactive sessions. None of them says how to reach a host."""
_DEFAULT_KEYS: Final = ("id_rsa", "id_ecdsa", "id_ecdsa_sk", "id_ed25519", "id_ed25519_sk")
_REFUSAL: Final = re.compile(
    "Permission denied|authentication failures|Host key verification failed|Could not resolve"
)
_FAILED: Final = 255
"""The exit code of ssh itself."""
_LOGIN_TIMEOUT_S: Final = 30.0
_END_TIMEOUT_S: Final = 5.0
_CONTROL_PATH: Final = re.compile(r"[\w./+-]{1,90}", re.ASCII)
"""The path of a socket has at most 107 bytes, and ssh appends 17. It also expands % and $."""


def is_installed() -> bool:
    """Whether this machine has the client."""
    return shutil.which("ssh") is not None


def settings_of(host: str) -> Settings:
    """Return the settings that apply to a host, without connecting. Raises UsageError."""
    with _configured() as ssh:
        return _printed(ssh, host)


def default_settings_of(host: str) -> Settings:
    """Return the settings that a host would have without any configuration file."""
    return _printed(["ssh", "-F", os.devnull], host)


class OpenSshLogin:
    """Implements `Login`."""

    def __init__(self, host: str, settings: Settings, connect_timeout_s: float) -> None:
        """Log in. Raises RefusedError, or OSError or EOFError if another attempt may succeed."""
        # An old client lacks some of these keywords, and would reject them.
        options = [f"-o{key}={value}" for key, value in _OVERRIDES.items() if key in settings]
        options.append(f"-oConnectTimeout={connect_timeout_s:.0f}")
        with ExitStack() as stack:
            ssh = [*stack.enter_context(_configured()), *options]
            path = str(stack.enter_context(temporary_folder("ssh")) / "c")
            is_shared = "controlpath" in settings and _has_master(ssh, host)
            own = [] if is_shared or not _CONTROL_PATH.fullmatch(path) else ["-S", path]
            start = ["--", host, STARTER]
            self._argv = [*ssh, *own, "-oControlMaster=no", *start]
            # It never gets a command, and so lasts until it is closed.
            self._first = _Process([*ssh, *own, "-M", *start] if own else self._argv)
            stack.callback(self._first.close)
            try:
                await_mark(self._first, connect_timeout_s + _LOGIN_TIMEOUT_S)
            except EOFError as error:
                if _REFUSAL.search(self._first.errors()):
                    raise RefusedError(" ".join(self._first.errors().split())[-500:]) from error
                raise
            self._stack = stack.pop_all()

    def open(self) -> "_Process":
        return _Process(self._argv)

    def is_alive(self) -> bool:
        return self._first.is_open()

    def close(self) -> None:
        self._stack.close()


class _Process:
    """Implements `Channel` by an `ssh` process."""

    def __init__(self, argv: Sequence[str]) -> None:
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - until `close`
        self._input, stdin = socket.socketpair()
        self._output, stdout = socket.socketpair()
        with stdin, stdout:
            # In its own session, neither it nor the ssh of a jump host can ask on the terminal,
            # and Ctrl-C reaches only labrys, which still needs the connection.
            self._process = subprocess.Popen(
                argv,
                stdin=stdin.fileno(),
                stdout=stdout.fileno(),
                stderr=self._errors,
                env={**os.environ, "SSH_ASKPASS_REQUIRE": "never"},
                start_new_session=True,
            )

    def send(self, data: bytes, timeout_s: float) -> None:
        self._input.settimeout(timeout_s)
        self._input.sendall(data)

    def end_input(self) -> None:
        self._input.shutdown(socket.SHUT_WR)

    def receive(self, timeout_s: float) -> bytes:
        self._output.settimeout(timeout_s)
        return self._output.recv(CHUNK)

    def errors(self) -> str:
        if self._errors.closed:
            return ""
        file = self._errors.fileno()
        return os.pread(file, os.fstat(file).st_size, 0).decode(errors="replace")

    def exit_code(self, timeout_s: float) -> int | None:
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(timeout_s)
        code = self._process.returncode
        return None if code is None or code < 0 or code == _FAILED else code

    def is_open(self) -> bool:
        return self._process.poll() is None

    def close(self) -> None:
        self._process.terminate()  # It then ends its ProxyCommand.
        self.exit_code(_END_TIMEOUT_S)
        self._process.kill()
        self._process.wait()
        for file in (self._input, self._output, self._errors):
            file.close()


@contextmanager
def _configured() -> Iterator[list[str]]:
    """Yield the command `ssh`, which reads $HOME/.ssh if that folder exists.

    By itself, ssh ignores HOME. That differs from the user's home under sudo and in CI containers.
    """
    folder = Path("~/.ssh").expanduser()
    if not folder.is_dir() or folder.parent == _home_in_passwd():
        yield ["ssh"]
        return
    lines = [
        f'Include "{folder}/config"',
        f'UserKnownHostsFile "{folder}/known_hosts" "{folder}/known_hosts2"',
        *(f'IdentityFile "{folder}/{key}"' for key in _DEFAULT_KEYS),
        "Include /etc/ssh/ssh_config",
    ]
    with temporary_folder("ssh") as own:
        (own / "config").write_text("\n".join(lines) + "\n")
        yield ["ssh", "-F", str(own / "config")]


def _home_in_passwd() -> Path | None:
    with suppress(KeyError):
        return Path(pwd.getpwuid(os.getuid()).pw_dir)
    return None


def _has_master(ssh: Sequence[str], host: str) -> bool:
    return _run([*ssh, "-O", "check", "--", host]).returncode == 0


def _printed(ssh: Sequence[str], host: str) -> Settings:
    done = _run([*ssh, "-G", "--", host])
    if done.returncode != 0:
        said = " ".join(done.stderr.split())
        raise UsageError(f"{host}: cannot apply the ssh configuration: {said}")
    settings: dict[str, list[str]] = {}
    for line in done.stdout.splitlines():
        keyword, _, value = line.partition(" ")
        settings.setdefault(keyword.lower(), []).append(value)
    return settings


def _run(argv: Sequence[str]) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        argv, stdin=subprocess.DEVNULL, capture_output=True, errors="replace", check=False
    )
