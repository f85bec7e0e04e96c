"""The keys that the user's known_hosts files have for a host; see sshd(8) for their format."""

import re
from collections.abc import Iterable
from pathlib import Path

import paramiko
from paramiko.hostkeys import HostKeyEntry, InvalidHostKey

from labrys.control.environments.ssh.config import Destination
from labrys.control.errors import MachineError

_REVOKED = "@revoked"
"""The other mark, @cert-authority, is for keys that sign those of hosts; paramiko cannot use it."""


def known_keys(to: Destination) -> list[paramiko.PKey]:
    """Return all known keys of a host but the revoked ones. Raises MachineError for a bad file."""
    known: list[paramiko.PKey] = []
    revoked: list[paramiko.PKey] = []
    for file in filter(Path.is_file, map(Path, to.known_hosts)):
        try:
            lines = file.read_text().splitlines()
        except (OSError, ValueError) as error:
            raise MachineError(f"{file}: cannot read the known hosts: {error}") from error
        for line in lines:
            marker = line.split()[0] if line.startswith("@") else ""
            if key := _key_for(to.known_as, line.removeprefix(marker).strip()):
                {"": known, _REVOKED: revoked}.get(marker, []).append(key)
    return [key for key in known if key not in revoked]


def _key_for(host: str, line: str) -> paramiko.PKey | None:
    """Return the key of a line if it is about a host; like ssh, skip lines that make no sense."""
    try:
        entry = None if line.startswith("#") else HostKeyEntry.from_line(line)
    except (InvalidHostKey, paramiko.SSHException):
        return None
    return entry.key if entry and _is_for(entry.hostnames or (), host) else None


def _is_for(names: Iterable[str], host: str) -> bool:
    """Whether a line with these names, patterns and hashes is about a host."""
    matching = [name for name in names if _matches(name.removeprefix("!"), host)]
    return bool(matching) and not any(name.startswith("!") for name in matching)


def _matches(name: str, host: str) -> bool:
    if name.startswith("|1|"):
        return paramiko.HostKeys.hash_host(host, name) == name
    pattern = re.escape(name).replace(r"\*", ".*").replace(r"\?", ".")
    return re.fullmatch(pattern, host, re.IGNORECASE) is not None
