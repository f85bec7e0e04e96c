"""Known hosts as OpenSSH writes and reads them."""

from pathlib import Path

import msgspec
import paramiko
import pytest

from labrys.control.environments.ssh import openssh
from labrys.control.environments.ssh.config import destination
from labrys.control.environments.ssh.known_hosts import known_keys

pytestmark = pytest.mark.integration

OLD, NEW = paramiko.ECDSAKey.generate(), paramiko.ECDSAKey.generate()


@pytest.fixture(autouse=True)
def without_configuration(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An empty home, on a machine without OpenSSH's client."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(openssh, "is_installed", lambda: False)


@pytest.mark.parametrize(
    ("lines", "known"),
    [
        ("db1 OLD\ndb1 NEW\n", [OLD, NEW]),
        ("*.lab,db? NEW comment\n# db1 OLD of 2020\n\n", [NEW]),
        ("db*,!db1 OLD\n", []),
        ("db2 OLD\ndb11 OLD\n", []),
        (f"{paramiko.HostKeys.hash_host('db1')} NEW\n", [NEW]),
        ("@cert-authority * OLD\ndb1 NEW\n", [NEW]),
        ("@revoked * OLD\ndb1 OLD\ndb1 NEW\n", [NEW]),
        ("db1 ssh-rsa nonsense\ndb1\ndb1 ssh-future AAAA\ndb1 NEW\n", [NEW]),
    ],
    ids=["several", "patterns", "not", "others", "hashed", "authority", "revoked", "damaged"],
)
def test_all_lines_about_a_host_count(
    tmp_path: Path, lines: str, known: list[paramiko.PKey]
) -> None:
    for word, key in (("OLD", OLD), ("NEW", NEW)):
        lines = lines.replace(word, f"{key.get_name()} {key.get_base64()}")
    file = tmp_path / "known_hosts"
    file.write_text(lines)
    to = destination("db1")
    to = msgspec.structs.replace(to, known_hosts=(str(file), "/missing"))
    assert known_keys(to) == known


def test_a_port_is_no_pattern(tmp_path: Path) -> None:
    file = tmp_path / "known_hosts"
    file.write_text(f"[db1]:2222 {NEW.get_name()} {NEW.get_base64()}\n")
    to = destination("db1:2222")
    assert known_keys(msgspec.structs.replace(to, known_hosts=(str(file),))) == [NEW]
