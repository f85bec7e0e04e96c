"""Programs of packages that are not installed find their files in `/usr`."""

import gzip
import os
import subprocess
from pathlib import Path

import pytest
from tests.control.nemesis.nemesis_fakes import FakeEnvironment

from labrys.control.errors import MachineError
from labrys.control.systems.builtin.patroni import Patroni
from labrys.control.systems.builtin.rabbitmq import RabbitMq
from labrys.control.systems.install.as_installed import AsInstalled


@pytest.mark.integration(needs="netns")
def test_packages_are_there_for_their_process_only(tmp_path: Path) -> None:
    program = tmp_path / "usr/bin/labrys-test-program"
    program.parent.mkdir(parents=True)
    program.write_text(
        '#!/bin/sh\ncat /usr/share/labrys-test/data /etc/labrys-test; id -u; echo "$@"\n'
    )
    program.chmod(0o755)
    data = tmp_path / "usr/share/labrys-test/data"
    data.parent.mkdir(parents=True)
    data.write_text("found\n")

    settings = tmp_path / "etc/labrys-test"
    settings.parent.mkdir()
    settings.write_text("set\n")

    class Db(AsInstalled):
        runs_as_root = False

        @classmethod
        def fetched(cls) -> Path:
            return tmp_path

    command = Db(FakeEnvironment()).as_installed("n1", [program.name, "a b"])
    as_node = ["unshare", "--user", "--map-root-user"] if os.geteuid() else []
    done = subprocess.run([*as_node, *command], capture_output=True, text=True, check=True)
    assert done.stdout == "found\nset\n65534\na b\n"
    assert not Path("/usr/share/labrys-test").exists()


_AS_IN_WSL = """\
mount -t tmpfs none /usr/share && mkdir /usr/share/wsl /usr/share/both &&
mount -t tmpfs none /usr/share/wsl && echo mounted >/usr/share/wsl/file &&
echo machine | tee /usr/share/file /usr/share/both/file >/usr/share/both/kept &&
ln -s both/kept /usr/share/link && mount --bind /usr/share/wsl/file /etc/passwd &&
exec "$@"
"""


@pytest.mark.integration(needs="netns")
@pytest.mark.parametrize("is_rootless", [True, False])
def test_mounts_below_usr_and_etc_stay(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_rootless: bool
) -> None:
    folder = tmp_path / "odd, a: name"
    for name in ("usr/share/file", "usr/share/both/file", "etc/passwd", "etc/labrys-test/file"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("package\n")
    monkeypatch.setattr(AsInstalled, "fetched", lambda self: folder)
    script = "cd /usr/share; cat file both/file wsl/file link /etc/passwd /etc/labrys-test/file; "
    script += "for name in new file both/file; do touch $name 2>/dev/null && echo $name; done; :"
    command = AsInstalled(FakeEnvironment()).as_installed("n1", ["sh", "-c", script])
    as_root = ["unshare", "--user", "--map-root-user"]
    machine = [
        *(as_root if os.geteuid() else []),
        "unshare",
        "--mount",
        "sh",
        "-c",
        _AS_IN_WSL,
        "sh",
    ]
    said = subprocess.check_output(
        [*machine, *(as_root if is_rootless else []), *command], text=True
    )
    assert said.split() == ["package", "package", "mounted", "machine", "mounted", "package"]


def having(folder: Path, patch: pytest.MonkeyPatch, package: str, version: str) -> None:
    changes = folder / "usr/share/doc" / package / "changelog.Debian.gz"
    changes.parent.mkdir(parents=True, exist_ok=True)
    changes.write_bytes(gzip.compress(f"{package} ({version}) stable; urgency=low\n".encode()))
    patch.setattr(AsInstalled, "fetched", classmethod(lambda cls: folder))


def test_patroni_gets_no_ttl_that_it_would_ignore(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def ttl(**options: int) -> int:
        return Patroni(FakeEnvironment(), options=options)._settings("n1")["bootstrap"]["dcs"][
            "ttl"
        ]

    (tmp_path / "usr/lib/postgresql/17/bin").mkdir(parents=True)
    having(tmp_path, monkeypatch, "patroni", "3.0.2-1")
    assert (ttl(), ttl(ttl=12)) == (9, 12)
    having(tmp_path, monkeypatch, "patroni", "4.0.7-3~deb13u1")
    assert (ttl(), ttl(ttl=30)) == (20, 30)
    with pytest.raises(MachineError, match=r"ttl: Patroni 4\.0, .* at least 20 s, not 12"):
        Patroni.fetch("netns", Patroni.parse_options({"ttl": 12}))


def test_rabbitmq_4_has_no_mirrors_and_must_not_drop_messages(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    quorum, mirrored = (RabbitMq.parse_options({"queues": kind}) for kind in ("quorum", "mirrored"))
    having(tmp_path, monkeypatch, "rabbitmq-server", "3.10.8-1.1")
    assert RabbitMq._policies(quorum) == []
    assert [policy["name"] for policy in RabbitMq._policies(mirrored)] == ["mirrored"]
    having(tmp_path, monkeypatch, "rabbitmq-server", "1:4.0.5-6")
    assert [each["definition"] for each in RabbitMq._policies(quorum)] == [{"delivery-limit": -1}]
    with pytest.raises(MachineError, match="has no mirrored queues; use queues=quorum"):
        RabbitMq.fetch("netns", mirrored)
