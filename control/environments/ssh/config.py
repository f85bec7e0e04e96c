"""How to reach a host, according to the user's ssh configuration.

OpenSSH's client reads the configuration: `ssh -G HOST` prints what applies to a host. If that
differs from the defaults in more than paramiko understands, only OpenSSH may log in. On a machine
without the client, paramiko reads the common settings of ~/.ssh/config.
"""

import getpass
import os
import re
import shlex
from pathlib import Path
from typing import Final

import msgspec
import paramiko

from labrys.control.environments.ssh import openssh
from labrys.control.errors import UsageError

_UNDERSTOOD: Final = frozenset(
    {"hostname", "port", "user", "identityfile", "connecttimeout"}
    | {"userknownhostsfile", "globalknownhostsfile"}
)
_HARMLESS: Final = frozenset(
    {"gssapiauthentication", "hashknownhosts", "sendenv", "updatehostkeys"}
)
"""Distributions change these for every host, and a login by key does not depend on them."""
_CONNECT_TIMEOUT_S: Final = 10.0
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
    jumps: tuple[str, ...]
    """The hosts that paramiko has to connect through, from first to last."""
    settings: openssh.Settings | None
    """None if OpenSSH's client is not installed."""
    needs_openssh: bool

    @property
    def place(self) -> str:
        """Return host, user and address as text."""
        port = f" port {self.port}" if self.port != 22 else ""
        return f"{self.host} ({self.user}@{self.hostname}{port})"

    @property
    def is_indirect(self) -> bool:
        """Whether the connection runs through a jump host or a ProxyCommand."""
        return bool(self.jumps or {"proxyjump", "proxycommand"} & {*(self.settings or ())})


def read_config() -> paramiko.SSHConfig:
    """Return ~/.ssh/config as paramiko reads it, if it exists. Raises UsageError."""
    file = Path("~/.ssh/config").expanduser()
    try:
        return paramiko.SSHConfig.from_path(file)
    except FileNotFoundError:
        return paramiko.SSHConfig()
    except (OSError, ValueError, paramiko.ConfigParseError) as error:
        raise UsageError(f"{file}: cannot read the ssh configuration: {error}") from error


def destination(host: str) -> Destination:
    """Return how to reach a host; a jump host may be user@host:port. Raises UsageError."""
    user, name, port = _parse_hop(host)
    settings, needs_openssh = None, False
    if openssh.is_installed():
        settings, defaults = openssh.settings_of(name), openssh.default_settings_of(name)
        changed = {key for key in {*settings, *defaults} if settings.get(key) != defaults.get(key)}
        needs_openssh = bool(changed - _UNDERSTOOD - _HARMLESS)
        lines = [f"{key} {value}" for key in _UNDERSTOOD for value in settings.get(key, ())]
        config = paramiko.SSHConfig.from_text("\n".join(lines))  # It replaces %h and the like.
    else:
        config = read_config()
    try:
        found = config.lookup(name)
    except (paramiko.SSHException, OSError) as error:
        raise UsageError(f"{host}: cannot apply ~/.ssh/config: {error}") from error
    if "include" in found or _unless_none(found.get("proxycommand")):
        raise UsageError(
            f"{host}: ~/.ssh/config: Include and ProxyCommand need OpenSSH's client; install it "
            "(apt-get install openssh-client)"
        )
    hostname = found.get("hostname", name)
    port_word = str(port or found.get("port", "22"))
    if not port_word.isdecimal():
        raise UsageError(f"{host}: ~/.ssh/config: Port {port_word!r} is not a number")
    at = hostname if port_word == "22" else f"[{hostname}]:{port_word}"
    jumps = _unless_none(found.get("proxyjump"))
    keys = [os.path.expanduser(key) for key in found.get("identityfile", ())]
    split = shlex.split if settings is None else str.split  # `ssh -G` quotes nothing
    known_hosts = (
        found.get("userknownhostsfile", "~/.ssh/known_hosts ~/.ssh/known_hosts2"),
        found.get("globalknownhostsfile", "/etc/ssh/ssh_known_hosts"),
    )
    return Destination(
        host=host,
        hostname=hostname,
        port=int(port_word),
        user=user or found.get("user") or getpass.getuser(),
        keys=tuple(key for key in keys if os.path.isfile(key) and not key.endswith(".pub")),
        is_only_keys=found.get("identitiesonly", "no").lower() == "yes",
        known_as=found.get("hostkeyalias", at),
        known_hosts=tuple(
            os.path.expanduser(file)
            for file in split(" ".join(known_hosts))
            if file.lower() != "none"
        ),
        connect_timeout_s=_seconds(host, _unless_none(found.get("connecttimeout")) or "0"),
        jumps=tuple(jumps.split(",")) if jumps else (),
        settings=settings,
        needs_openssh=needs_openssh,
    )


def _parse_hop(host: str) -> tuple[str | None, str, int | None]:
    parts = _HOP.fullmatch(host)
    if parts is None:
        raise UsageError(f"{host!r} is not a host: write HOST, USER@HOST or USER@HOST:PORT")
    return parts[1], parts[2], int(parts[3]) if parts[3] else None


def _unless_none(value: str | None) -> str | None:
    return None if value is None or value.lower() == "none" else value


def _seconds(host: str, word: str) -> float:
    if not word.isdecimal():
        raise UsageError(f"{host}: ~/.ssh/config: ConnectTimeout {word!r}: write whole seconds")
    return float(word) or _CONNECT_TIMEOUT_S
