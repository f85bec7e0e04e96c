"""How to reach a host, according to the user's ssh configuration.

OpenSSH's client says it best: `ssh -G HOST` prints what holds for a host, and connects to nothing.
Without that command paramiko reads ~/.ssh/config. It does not support `Include`, so included files
are inserted here. labrys never asks for a password, or whether to trust an unknown key.
"""

import getpass
import glob
import os
import pwd
import re
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Final

import msgspec
import paramiko

from labrys.control.errors import UsageError

_INCLUDES_MAX: Final = 16
"""The same limit as ssh has."""
_INCLUDE: Final = re.compile(r"\s*include(?:\s+|\s*=\s*)(.+)", re.IGNORECASE)
_SECTION: Final = re.compile(r"\s*(?:host|match)\b", re.IGNORECASE)
_PUBLIC: Final = ".pub"
_HOP: Final = re.compile(r"(?:ssh://)?(?:([^@/]+)@)?([^@:/\s]+)(?::(\d+))?/?")


class Destination(msgspec.Struct, frozen=True):
    """Everything that is needed to connect to a host."""

    host: str
    """The name that the user gave."""
    hostname: str
    port: int
    user: str
    keys: tuple[str, ...]
    """Existing files with private keys."""
    is_only_keys: bool
    """Whether to use only these keys, not others of the agent or the default files."""
    known_as: str
    """The host's name in the known_hosts files."""
    known_hosts: tuple[str, ...]
    connect_timeout_s: float
    jumps: tuple[str, ...] = ()
    """The hosts to connect through, from first to last."""
    command: str | None = None
    """The command to connect through (ProxyCommand)."""
    public_keys: tuple[str, ...] = ()
    """Existing files with the public parts of the keys; the agent may have the private ones."""

    @property
    def place(self) -> str:
        """Return host, user and address as text."""
        port = f" port {self.port}" if self.port != 22 else ""
        return f"{self.host} ({self.user}@{self.hostname}{port})"


def read_config(path: Path | None = None) -> paramiko.SSHConfig:
    """Return the user's configuration, which may be missing. Raises UsageError for a damaged
    one."""
    file = path or Path("~/.ssh/config").expanduser()
    try:
        return paramiko.SSHConfig.from_text(_text(file, 0))
    except paramiko.ConfigParseError as error:
        if path is None and _has_client():
            return paramiko.SSHConfig()  # `ssh -G` understands more
        raise UsageError(f"{file}: {error}") from error


def destination(host: str, config: paramiko.SSHConfig) -> Destination:
    """Return how to reach a host, which may be written as user@host:port. Raises UsageError."""
    user, name, port = _parse_hop(host)
    if _has_client():
        config = _effective(name)
    try:
        found = config.lookup(name)
    except (paramiko.SSHException, OSError) as error:
        raise UsageError(f"{host}: cannot apply ~/.ssh/config: {error}") from error
    hostname = found.get("hostname", name)
    port_word = str(port or found.get("port", "22"))
    if not port_word.isdecimal():
        raise UsageError(f"{host}: ~/.ssh/config: Port {port_word!r} is not a number")
    at = hostname if port_word == "22" else f"[{hostname}]:{port_word}"
    jumps = _unless_none(found.get("proxyjump"))
    command = _unless_none(found.get("proxycommand"))
    keys = [_expanded(key) for key in found.get("identityfile", ())]
    public = [key if key.endswith(_PUBLIC) else key + _PUBLIC for key in keys]
    return Destination(
        host=host,
        hostname=hostname,
        port=int(port_word),
        user=user or found.get("user") or getpass.getuser(),
        keys=tuple(key for key in keys if _is_file(key) and not key.endswith(_PUBLIC)),
        public_keys=tuple(filter(_is_file, public)),
        is_only_keys=found.get("identitiesonly", "no").lower() == "yes",
        known_as=found.get("hostkeyalias", at),
        known_hosts=tuple(
            _expanded(file)
            for file in shlex.split(
                found.get("userknownhostsfile", "~/.ssh/known_hosts ~/.ssh/known_hosts2")
                + " "
                + found.get("globalknownhostsfile", "/etc/ssh/ssh_known_hosts")
            )
            if file.lower() != "none"
        ),
        connect_timeout_s=_seconds(host, _unless_none(found.get("connecttimeout")) or "10"),
        jumps=tuple(jumps.split(",")) if jumps else (),
        command=None if jumps else command,
    )


def _has_client() -> bool:
    """Whether OpenSSH's client is here and reads the same files: it does not follow HOME."""
    home = pwd.getpwuid(os.getuid()).pw_dir
    return shutil.which("ssh") is not None and Path(home) == Path.home()


def _effective(name: str) -> paramiko.SSHConfig:
    """Return what `ssh -G` prints for a host; paramiko then replaces %h and the like."""
    done = subprocess.run(["ssh", "-G", "--", name], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise UsageError(f"{name}: cannot apply the ssh configuration: {done.stderr.strip()}")
    settings = [line for line in done.stdout.splitlines() if not _SECTION.match(line)]
    return paramiko.SSHConfig.from_text("\n".join(settings))


def _text(path: Path, depth: int) -> str:
    """Return a configuration file with its included files inserted."""
    if depth > _INCLUDES_MAX:
        raise UsageError(f"{path}: Include is nested more than {_INCLUDES_MAX} levels deep")
    try:
        lines = path.read_text().splitlines()
    except FileNotFoundError:
        return ""
    except (OSError, UnicodeDecodeError) as error:
        raise UsageError(f"{path}: cannot read the ssh configuration: {error}") from error
    section = "Host *"
    done = []
    for line in lines:
        if _SECTION.match(line):
            section = line
        include = _INCLUDE.fullmatch(line)
        if include is None:
            done.append(line)
            continue
        for pattern in shlex.split(include[1]):
            # Relative paths are relative to the configuration folder.
            where = str(Path("~/.ssh").expanduser() / Path(pattern).expanduser())
            done += [_text(Path(file), depth + 1) for file in sorted(glob.glob(where))]
        done.append(section)  # the included files may have ended in another section
    return "\n".join(done) + "\n"


def _parse_hop(host: str) -> tuple[str | None, str, int | None]:
    parts = _HOP.fullmatch(host)
    if parts is None:
        raise UsageError(f"{host!r} is not a host: write HOST, USER@HOST or USER@HOST:PORT")
    return parts[1], parts[2], int(parts[3]) if parts[3] else None


def _unless_none(value: str | None) -> str | None:
    return None if value is None or value.lower() == "none" else value


def _expanded(file: str) -> str:
    return str(Path(file).expanduser())


def _is_file(file: str) -> bool:
    return Path(file).is_file()


def _seconds(host: str, word: str) -> float:
    if not word.isdecimal() or word == "0":
        raise UsageError(f"{host}: ~/.ssh/config: ConnectTimeout {word!r}: write whole seconds")
    return float(word)
