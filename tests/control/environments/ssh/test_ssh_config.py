"""What the user's ssh configuration and the spec say of hosts."""

import getpass
from pathlib import Path
from typing import Any

import pytest

from labrys.control.environments.ssh import environment as ssh
from labrys.control.environments.ssh import openssh
from labrys.control.environments.ssh.config import Destination, destination
from labrys.control.environments.ssh.environment import SshEnvironment
from labrys.control.errors import MachineError, UsageError
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.spec_file import read_spec
from labrys.control.spec.writing import to_yaml


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A home of our own, with an empty ~/.ssh, on a machine without OpenSSH's client."""
    monkeypatch.setattr(openssh, "is_installed", lambda: False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    (tmp_path / ".ssh").mkdir()
    return tmp_path


def written(home: Path, text: str, host: str = "n1") -> Destination:
    (home / ".ssh" / "config").write_text(text)
    return destination(host)


class TestDestination:
    def test_without_a_configuration_a_host_is_what_it_is_called(self, home: Path) -> None:
        found = destination("n1")
        assert (found.hostname, found.port, found.user) == ("n1", 22, getpass.getuser())
        assert (found.keys, found.is_only_keys, found.jumps) == ((), False, ())
        assert found.known_as == "n1"
        assert found.known_hosts[0] == str(home / ".ssh" / "known_hosts")

    def test_the_configuration_says_where_and_as_whom(self, home: Path) -> None:
        (home / "key").touch()
        found = written(
            home,
            "Host n*\n  HostName %h.lab\n  User admin\n  Port 2222\n  IdentityFile ~/key\n"
            "  IdentityFile ~/gone\n  IdentitiesOnly yes\n  ConnectTimeout 3\n",
        )
        assert found.place == "n1 (admin@n1.lab port 2222)"
        assert found.keys == (str(home / "key"),)
        assert found.is_only_keys
        assert found.known_as == "[n1.lab]:2222"
        assert found.connect_timeout_s == 3

    def test_files_of_known_hosts_and_another_name_in_them(self, home: Path) -> None:
        found = written(
            home, "Host n1\n  HostKeyAlias db\n  UserKnownHostsFile ~/one /two\n  Port 9\n"
        )
        assert found.known_as == "db"
        assert found.known_hosts[:2] == (str(home / "one"), "/two")

    def test_hosts_on_the_way(self, home: Path) -> None:
        text = "Host n1\n  ProxyJump gate,me@inner:99\n"
        assert written(home, text).jumps == ("gate", "me@inner:99")
        assert written(home, "Host n1\n  ProxyJump none\n  ProxyCommand none\n").jumps == ()
        hop = destination("me@inner:99")
        assert (hop.user, hop.hostname, hop.port) == ("me", "inner", 99)

    @pytest.mark.parametrize(
        ("text", "said"),
        [
            ("this is no setting\nx", "config"),
            ("Host n1\n  Port many\n", "Port 'many' is not a number"),
            ("Host n1\n  ConnectTimeout soon\n", "ConnectTimeout 'soon': write whole seconds"),
            ("Include more\n", "Include and ProxyCommand need OpenSSH's client"),
            ("ProxyCommand nc %h %p\n", "Include and ProxyCommand need OpenSSH's client"),
        ],
    )
    def test_what_is_wrong_with_it_is_told(self, home: Path, text: str, said: str) -> None:
        with pytest.raises(UsageError, match=said):
            written(home, text)


@pytest.mark.integration(needs="sshd")
class TestClient:
    @pytest.fixture(autouse=True)
    def client(self, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(openssh, "is_installed", lambda: True)

    def test_what_openssh_says_holds_and_not_the_file(self, home: Path) -> None:
        (home / "db1.lab.key").touch()
        (home / "more").write_text("Host db1\n  User admin\n  HostName %h.lab\n  Port 2222\n")
        text = f"Include {home}/more\nMatch user admin\n  IdentityFile ~/%h.key\n"
        found = written(home, text, "db1")
        assert found.place == "db1 (admin@db1.lab port 2222)"
        assert found.keys == (str(home / "db1.lab.key"),)
        assert found.known_hosts[0] == str(home / ".ssh" / "known_hosts")
        assert ssh.describe()[0]

    @pytest.mark.parametrize(
        "line", ["ProxyJump 10.0.0.1", "IdentityAgent none", "Compression yes"]
    )
    def test_settings_that_paramiko_would_ignore_need_openssh(self, home: Path, line: str) -> None:
        assert written(home, f"Host n1\n  {line}\n").needs_openssh

    def test_its_complaint_is_told(self, home: Path) -> None:
        with pytest.raises(UsageError, match=r"n1: cannot apply the ssh configuration: .*nonsense"):
            written(home, "nonsense yes\n")


class TestHosts:
    def test_as_many_nodes_as_hosts_and_the_same_again(self, tmp_path: Path) -> None:
        spec = resolve({"env": "ssh", "hosts": ["db1", "db2", "db3"], "seed": 1})
        assert spec.nodes == 3
        assert rerun_command(spec) == (
            "labrys test --env ssh --nodes 3 --hosts db1,db2,db3 --seed 1"
        )
        (tmp_path / "test.yaml").write_text(to_yaml(spec))
        assert resolve(read_spec(tmp_path / "test.yaml")) == spec

    @pytest.mark.parametrize(
        ("fields", "said"),
        [
            (
                {"env": "netns", "hosts": ["a"]},
                "--hosts: only works with --env ssh; --env netns does not use hosts",
            ),
            (
                {"env": "ssh", "hosts": ["a", "b", "c"], "nodes": 5},
                "--hosts: 3 hosts for 5 nodes; name one host per node, or use --nodes 3",
            ),
            (
                {"env": "ssh", "hosts": ["a", "b", "a"]},
                "--hosts: 'a' is listed twice; each node needs its own host",
            ),
            (
                {"env": "ssh", "hosts": ["me@a", "b", "c"]},
                "--hosts: 'me@a' is not a host name; write NAME,NAME,... (set user, port and keys "
                "in ~/.ssh/config)",
            ),
            ({"env": "ssh", "hosts": ["a", "b"]}, "--nodes 2: a raftkv cluster needs an odd"),
        ],
    )
    def test_wrong_hosts_are_refused(self, fields: dict[str, Any], said: str) -> None:
        with pytest.raises(UsageError) as caught:
            resolve(fields)
        assert str(caught.value).startswith(said)

    def test_a_host_that_does_not_exist_is_refused(self, home: Path) -> None:
        (home / ".ssh" / "config").write_text("Host n1\n  HostName no-such-host.invalid\n")
        env = SshEnvironment(("n1",), home, print)
        with pytest.raises(MachineError, match=r"n1 .*no-such-host.*: no such host.*--hosts"):
            env.provision()
        env.destroy()
        assert sorted(path.name for path in home.iterdir()) == [".ssh"]


class TestDoctor:
    def test_no_key_is_told_with_the_mend(self) -> None:
        ok, found = ssh.describe()
        assert not ok
        assert "ssh-keygen" in found

    def test_keys_and_hosts_are_counted(self, home: Path) -> None:
        for name in ("id_ed25519", "id_ed25519.pub"):
            (home / ".ssh" / name).touch()
        (home / ".ssh" / "config").write_text("Host *.lab\n  Port 1\nHost a b\n  Port 2\n")
        assert ssh.describe() == (
            True,
            "0 keys in the agent, 1 key files, 2 hosts in ~/.ssh/config; "
            "labrys test --env ssh --hosts A,B,C",
        )

    def test_a_damaged_configuration_is_told(self, home: Path) -> None:
        (home / ".ssh" / "config").write_text("nonsense\n")
        assert ssh.probe() is not None
        assert ssh.describe() == (False, ssh.probe())
