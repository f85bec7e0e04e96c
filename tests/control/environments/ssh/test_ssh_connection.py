"""Connecting by ssh, to an sshd of our own on loopback: keys, ways, losses."""

import getpass
import io
import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import paramiko
import pytest
from tests import sshd_program
from tests.whole_runs import eventually

from labrys.control.environments.ssh import connection as ssh_connection
from labrys.control.environments.ssh import openssh
from labrys.control.environments.ssh.config import destination
from labrys.control.environments.ssh.connection import Connection, connect
from labrys.control.environments.ssh.paramiko_login import ParamikoLogin, _fingerprint
from labrys.control.errors import MachineError

pytestmark = pytest.mark.integration(needs="sshd")


class Sshd:
    """A server that lets one key in, and those that its authority has signed."""

    def __init__(self, folder: Path, settings: str = "") -> None:
        self.folder = folder
        self.greeting = folder / "greeting"
        """A script that runs before each command, like ~/.bashrc."""
        self.greeting.touch()
        keygen(folder / "authority")
        self.key = paramiko.ECDSAKey.generate()
        self.host_key = paramiko.ECDSAKey.generate()
        self.host_key.write_private_key_file(str(folder / "host"))
        (folder / "authorized_keys").write_text(public(self.key))
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.port = probe.getsockname()[1]
        (folder / "host.pub").write_text(public(self.host_key))
        self.sign(folder / "host.pub", "-h", "-n", "127.0.0.1")
        (folder / "config").write_text(
            f"ListenAddress 127.0.0.1\nPort {self.port}\nHostKey {folder}/host\nUsePAM no\n"
            f"AuthorizedKeysFile {folder}/authorized_keys\nStrictModes no\nPidFile none\n"
            "PasswordAuthentication no\nPermitRootLogin prohibit-password\n"
            f"TrustedUserCAKeys {folder}/authority.pub\nHostCertificate {folder}/host-cert.pub\n"
            f'ForceCommand . {self.greeting}; eval "$SSH_ORIGINAL_COMMAND"\n{settings}'
        )
        command = [*sshd_program.command(folder), "-f", str(folder / "config")]
        lenient = "-oPerSourcePenalties=no"  # New releases shut out a client after failed logins.
        if subprocess.run([*command, lenient, "-t"], capture_output=True).returncode == 0:
            command.append(lenient)
        with (folder / "log").open("w") as log:
            self.process = subprocess.Popen([*command, "-D", "-e"], stderr=log)
        eventually(self._listens, "sshd listens", timeout_s=20)

    def sign(self, key: Path, *words: str) -> None:
        """Write a certificate beside a public key."""
        authority = self.folder / "authority"
        subprocess.run(["ssh-keygen", "-qs", authority, "-I", "test", *words, key], check=True)

    def close(self) -> None:
        self.process.terminate()
        self.process.wait(10)

    def _listens(self) -> bool:
        assert self.process.poll() is None, "sshd ended"
        with socket.socket() as knock:
            return knock.connect_ex(("127.0.0.1", self.port)) == 0


def keygen(file: Path) -> None:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", file], check=True)


def public(key: paramiko.PKey) -> str:
    return f"{key.get_name()} {key.get_base64()}\n"


@pytest.fixture(scope="module")
def sshd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Sshd]:
    """A running server."""
    with closing(Sshd(tmp_path_factory.mktemp("sshd"))) as server:
        yield server


@pytest.fixture(autouse=True)
def home(tmp_path: Path, sshd: Sshd, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A home whose ~/.ssh knows the server as n1 and may log in."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    ssh = tmp_path / ".ssh"
    ssh.mkdir()
    sshd.key.write_private_key_file(str(ssh / "id_ecdsa"))
    know(ssh, sshd, sshd.host_key)
    configure(tmp_path, sshd, "")
    sshd.greeting.write_text("")
    return tmp_path


def know(ssh: Path, sshd: Sshd, key: paramiko.PKey) -> None:
    line = f"[127.0.0.1]:{sshd.port} {key.get_name()} {key.get_base64()}\n"
    (ssh / "known_hosts").write_text(line)


def configure(home: Path, sshd: Sshd, more: str) -> None:
    text = f"Host n1 gate inner\n  HostName 127.0.0.1\n  Port {sshd.port}\n"
    (home / ".ssh" / "config").write_text(more + text + f"  User {getpass.getuser()}\n")


def connected(host: str = "n1") -> Connection:
    return connect(destination(host))


def assert_works() -> None:
    with closing(connected()) as connection:
        assert connection.execute("echo there").out == b"there\n"


@pytest.fixture
def without_client(monkeypatch: pytest.MonkeyPatch) -> None:
    """A machine that has only paramiko."""
    monkeypatch.setattr(openssh, "is_installed", lambda: False)


@pytest.fixture(params=["paramiko", "openssh"])
def by_each(request: pytest.FixtureRequest, home: Path, sshd: Sshd) -> None:
    """Each of the two ways to log in."""
    if request.param == "paramiko":
        request.getfixturevalue("without_client")
    else:
        configure(home, sshd, "IdentitiesOnly yes\n")


@pytest.mark.usefixtures("by_each")
def test_commands_have_input_output_and_a_code() -> None:
    connection = connected()
    try:
        big = os.urandom(3_000_000)
        done = connection.execute("cat; echo so >&2; exit 3", big)
        assert (done.code, done.out, done.err) == (3, big, "so\n")
        with pytest.raises(TimeoutError):
            connection.execute("sleep 1000", timeout_s=0.2)
        script = "cat <<'END'\n\\n $x %s \"!\nEND"
        assert connection.execute(script).out == b'\\n $x %s "!\n'
        assert connection.execute("echo on").out == b"on\n"
    finally:
        connection.close()
    assert not connection.is_alive()


@pytest.mark.usefixtures("by_each")
@pytest.mark.parametrize("greeting", ["echo Welcome", r"printf '{\377\033[0m'", "echo Hi >&2"])
def test_a_greeting_is_no_part_of_the_output(sshd: Sshd, greeting: str) -> None:
    sshd.greeting.write_text(greeting)
    with closing(connected()) as connection, closing(connection.start("echo one")) as link:
        assert link.line(time.monotonic() + 60) == b"one\n"
        connection.execute("cat", b"\0archive", into=(copy := io.BytesIO()))
        assert copy.getvalue() == b"\0archive"
        assert connection.ends[2:] == ["127.0.0.1", str(sshd.port)]


@pytest.mark.usefixtures("by_each")
def test_a_login_that_only_prints_is_quoted(sshd: Sshd, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ssh_connection, "_ATTEMPTS", 1)
    sshd.greeting.write_text("echo Please log in as ubuntu; exit 1")
    with pytest.raises((MachineError, EOFError), match="Please log in as ubuntu"):
        assert_works()


@pytest.mark.usefixtures("without_client")
def test_long_input_is_not_copied_whole_for_each_packet(monkeypatch: pytest.MonkeyPatch) -> None:
    handed: list[int] = []
    send_all = paramiko.Channel.sendall

    def recorded(channel: paramiko.Channel, data: bytes) -> None:
        handed.append(len(data))  # `sendall` copies what is left of it after each packet
        send_all(channel, data)

    monkeypatch.setattr(paramiko.Channel, "sendall", recorded)
    connection = connected()
    try:
        assert connection.execute("wc -c", b"x" * 1_000_001).out.strip() == b"1000001"
    finally:
        connection.close()
    assert max(handed) < 100_000


@pytest.mark.usefixtures("without_client")
def test_the_socket_does_not_wait_for_acknowledgements() -> None:
    connection = connected()
    assert isinstance(connection._login, ParamikoLogin)
    transport = connection._login._transport()
    assert isinstance(transport.sock, socket.socket)
    assert transport.sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY) == 1
    connection.close()


@pytest.mark.usefixtures("by_each")
def test_lines_come_one_by_one_and_the_end_with_what_was_said() -> None:
    connection = connected()
    link = connection.start("read a; echo $a; echo two; read b; echo bad >&2; exit 1")
    link.send(b"one\n")
    deadline = time.monotonic() + 30
    assert [link.line(deadline), link.line(deadline)] == [b"one\n", b"two\n"]
    assert link.is_alive()
    with pytest.raises(TimeoutError, match="no answer in time"):
        link.line(time.monotonic() + 0.05)
    link.send(b"\n")
    with pytest.raises(EOFError, match="the shell ended: bad"):
        link.line(deadline)
    assert not link.is_alive()
    link.close()
    connection.close()


@pytest.mark.usefixtures("without_client")
def test_an_unknown_host_is_refused_and_not_made_known(home: Path, sshd: Sshd) -> None:
    (home / ".ssh" / "known_hosts").unlink()
    with pytest.raises(MachineError) as caught:
        connected()
    assert _fingerprint(sshd.host_key) in str(caught.value)
    assert f"no '[127.0.0.1]:{sshd.port}' in {home}/.ssh/known_hosts" in str(caught.value)
    assert not (home / ".ssh" / "known_hosts").exists()


@pytest.mark.parametrize("settings", ["", "IdentitiesOnly yes\n"])
@pytest.mark.parametrize("known", ["none", "another", "revoked"])
def test_openssh_trusts_no_host_that_it_would_ask_about(
    home: Path, sshd: Sshd, known: str, settings: str
) -> None:
    file = home / ".ssh" / "known_hosts"
    revoked = f"@revoked * {public(sshd.host_key)}{file.read_text()}"
    text = {"none": "", "another": f"* {public(sshd.key)}", "revoked": revoked}[known]
    file.write_text(text)
    configure(home, sshd, settings)
    with pytest.raises(MachineError, match=r"^n1 .*ssh says: .*Host key verification failed"):
        connected()
    assert file.read_text() == text


def test_a_configuration_that_accepts_unknown_hosts_holds(home: Path, sshd: Sshd) -> None:
    (home / ".ssh" / "known_hosts").unlink()
    configure(home, sshd, "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\n")
    assert_works()
    assert not (home / ".ssh" / "known_hosts").exists()


def test_a_host_may_have_a_certificate(home: Path, sshd: Sshd) -> None:
    authority = (sshd.folder / "authority.pub").read_text()
    (home / ".ssh" / "known_hosts").write_text(f"@cert-authority * {authority}")
    assert_works()


def test_a_user_may_have_a_certificate(home: Path, sshd: Sshd) -> None:
    (home / ".ssh" / "id_ecdsa").unlink()
    keygen(home / "signed")
    sshd.sign(home / "signed.pub", "-n", getpass.getuser())
    (home / "signed-cert.pub").rename(home / "certificate")
    configure(home, sshd, f"IdentityFile {home}/signed\nCertificateFile {home}/certificate\n")
    assert_works()


def test_settings_for_interactive_sessions_do_no_harm(home: Path, sshd: Sshd) -> None:
    settings = (
        "RequestTTY force\nRemoteCommand tmux\nPermitLocalCommand yes\n"
        f"LocalCommand touch {home}/ran\nExitOnForwardFailure yes\n"
        f"LocalForward 127.0.0.1:{sshd.port} 127.0.0.1:{sshd.port}\n"
    )
    configure(home, sshd, settings)
    assert_works()
    assert not (home / "ran").exists()


def test_the_users_own_connection_is_shared_and_stays(
    home: Path, sshd: Sshd, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(home)  # The whole path may be too long for a socket.
    known = home / ".ssh" / "known_hosts"
    configure(home, sshd, "ControlMaster auto\nControlPath ./master\n")
    assert_works()
    assert not (home / "master").exists()
    ssh = ["ssh", "-F", ".ssh/config", "-i", ".ssh/id_ecdsa", f"-oUserKnownHostsFile={known}"]
    with subprocess.Popen([*ssh, "-N", "n1"], stdin=subprocess.DEVNULL) as master:
        try:
            eventually((home / "master").exists, "the user has logged in")
            (home / ".ssh" / "id_ecdsa").unlink()  # as if the login took a second factor
            assert_works()
            assert master.poll() is None
        finally:
            master.terminate()


def test_openssh_logs_in_once_for_all_commands(home: Path, sshd: Sshd) -> None:
    configure(home, sshd, "IdentitiesOnly yes\n")
    with closing(connected()) as connection:
        (home / ".ssh" / "id_ecdsa").unlink()
        assert connection.execute("echo there").out == b"there\n"


@pytest.mark.parametrize("settings", ["", "IdentitiesOnly yes\n"], ids=["paramiko", "openssh"])
def test_a_host_may_allow_one_session_per_connection(home: Path, settings: str) -> None:
    (folder := home / "server").mkdir()
    with closing(Sshd(folder, "MaxSessions 1\n")) as strict:
        strict.key.write_private_key_file(str(home / ".ssh" / "id_ecdsa"))
        know(home / ".ssh", strict, strict.host_key)
        configure(home, strict, settings)
        with closing(connected()) as connection, closing(connection.start("cat")) as link:
            assert connection.execute("cat", b"beside").out == b"beside"
            link.send(b"first\n")
            assert link.line(time.monotonic() + 60) == b"first\n"


@pytest.mark.usefixtures("by_each")
def test_a_lost_connection_is_no_exit_code(sshd: Sshd) -> None:
    sshd.greeting.write_text("export SESSION=$PPID")  # the sshd process of this connection
    with closing(connected()) as connection:
        with pytest.raises(EOFError, match="the connection was lost"):
            connection.execute("kill -9 $SESSION")
        eventually(lambda: not connection.is_alive(), "the loss is noticed")


@pytest.mark.usefixtures("sshd", "without_client")
def test_a_connection_that_is_lost_during_the_input_kills_no_thread(monkeypatch) -> None:
    """pytest fails a test in which a thread ends with an exception."""

    def lost(*_):
        raise EOFError

    with closing(connected()) as connection:
        monkeypatch.setattr("paramiko.Channel.shutdown_write", lost)
        assert connection.execute("true").code == 0


@pytest.mark.usefixtures("without_client")
def test_another_key_than_the_known_one_is_refused(home: Path, sshd: Sshd) -> None:
    know(home / ".ssh", sshd, sshd.key)
    with pytest.raises(MachineError) as caught:
        connected()
    said = str(caught.value)
    assert "its host key has changed" in said
    assert _fingerprint(sshd.key) in said
    assert _fingerprint(sshd.host_key) in said
    assert f"ssh-keygen -R '[127.0.0.1]:{sshd.port}'" in said


@pytest.mark.usefixtures("without_client")
def test_damaged_known_hosts_are_told(home: Path) -> None:
    (home / ".ssh" / "known_hosts").write_bytes(b"\xff\xfe")
    with pytest.raises(MachineError, match="known_hosts: cannot read the known hosts"):
        connected()


@pytest.mark.usefixtures("without_client")
@pytest.mark.parametrize("kind", ["another", "locked", "none"])
def test_a_refused_login_is_told_with_what_was_tried(home: Path, sshd: Sshd, kind: str) -> None:
    file = home / ".ssh" / "id_ecdsa"
    file.unlink()
    if kind == "another":
        paramiko.ECDSAKey.generate().write_private_key_file(str(file))
    elif kind == "locked":
        sshd.key.write_private_key_file(str(file), password="secret")
    with pytest.raises(MachineError) as caught:
        connected()
    said = str(caught.value)
    assert said.startswith(f"n1 ({getpass.getuser()}@127.0.0.1 port {sshd.port}): the login was re")
    assert "ssh-copy-id n1" in said


@pytest.fixture
def agent(home: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """An agent with six other keys and then the one that may log in, which is in no file."""
    monkeypatch.setenv("SSH_AUTH_SOCK", str(home / "agent"))
    others = [home / f"other{number}" for number in range(6)]
    for file in others:
        paramiko.ECDSAKey.generate().write_private_key_file(str(file))
    with subprocess.Popen(
        ["ssh-agent", "-D", "-a", str(home / "agent")], stdout=subprocess.DEVNULL
    ) as process:
        eventually((home / "agent").exists, "the agent listens")
        for file in (*others, home / ".ssh" / "id_ecdsa"):
            subprocess.run(["ssh-add", "-q", str(file)], check=True)
            file.unlink()
        yield
        process.terminate()


def test_only_the_agents_key_of_the_configuration_is_used(
    home: Path, sshd: Sshd, agent: None
) -> None:
    configure(home, sshd, f"IdentitiesOnly yes\nIdentityFile {home}/mine\n")
    with pytest.raises(MachineError, match=r"ssh cannot log in.*Permission denied"):
        connected()
    (home / "mine.pub").write_text(f"{sshd.key.get_name()} {sshd.key.get_base64()} me\n")
    assert_works()


def test_the_configured_key_comes_before_the_other_keys_of_the_agent(
    home: Path, sshd: Sshd, agent: None
) -> None:
    sshd.key.write_private_key_file(str(home / "mine"), password="made-up")
    (home / "mine.pub").write_text(public(sshd.key))
    configure(home, sshd, f"IdentityFile {home}/mine\n")
    assert_works()


def test_the_configuration_may_name_the_agent(
    home: Path, sshd: Sshd, agent: None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("SSH_AUTH_SOCK")
    (home / "mine.pub").write_text(public(sshd.key))
    settings = f"IdentityAgent {home}/agent\nIdentityFile {home}/mine.pub\n"
    configure(home, sshd, f"Match originalhost n1 exec true\n{settings}")
    assert_works()


@pytest.mark.usefixtures("without_client")
def test_a_server_that_comes_late_is_waited_for(
    sshd: Sshd, monkeypatch: pytest.MonkeyPatch
) -> None:
    really = socket.create_connection
    refusals = [ConnectionRefusedError(111, "Connection refused"), ConnectionResetError()]

    def late(address: tuple[str, int], timeout: float) -> socket.socket:
        if refusals:
            raise refusals.pop()
        return really(address, timeout)

    monkeypatch.setattr(ssh_connection, "_PAUSE_S", 0.01)
    monkeypatch.setattr(socket, "create_connection", late)
    connected().close()
    assert refusals == []


@pytest.mark.usefixtures("without_client")
def test_a_server_that_never_comes_is_told(
    home: Path, sshd: Sshd, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ssh_connection, "_PAUSE_S", 0.01)
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    configure(home, sshd, f"Host n1\n  Port {port}\n")
    with pytest.raises(MachineError, match=r"cannot connect by ssh \(4 attempts in \d+ s\): .*111"):
        connected()
    configure(home, sshd, "Host n1\n  HostName no-such-host.invalid\n")
    with pytest.raises(MachineError, match="no such host"):
        connected()


def test_a_jump_host_may_be_an_address(home: Path, sshd: Sshd) -> None:
    named = f"HostName localhost\n  HostKeyAlias [127.0.0.1]:{sshd.port}"  # or ssh sees a loop
    configure(home, sshd, f"Host n1\n  {named}\n  ProxyJump gate,127.0.0.1:{sshd.port}\n")
    assert_works()


@pytest.mark.usefixtures("without_client")
def test_hosts_on_the_way_are_gone_through_and_checked(home: Path, sshd: Sshd) -> None:
    configure(home, sshd, "Host n1\n  ProxyJump gate,inner\n")
    connection = connected()
    assert connection.execute("echo there").out == b"there\n"
    assert isinstance(connection._login, ParamikoLogin)
    assert (inner := connection._login._gate) is not None
    assert (gate := inner._gate) is not None
    connection.close()
    assert not any(hop.is_alive() for hop in (connection, inner, gate))
    configure(home, sshd, "Host n1\n  ProxyJump gate\nHost gate\n  HostKeyAlias stranger\n")
    with pytest.raises(MachineError, match=r"^gate .*its host key is not known"):
        connected()
    configure(home, sshd, "Host n1 gate\n  ProxyJump gate\n")
    with pytest.raises(MachineError, match="more than 8 jump hosts"):
        connected()


def test_a_command_can_be_the_way(home: Path, sshd: Sshd) -> None:
    relay = home / "relay.py"
    relay.write_text(
        "import os, socket, sys, threading\n"
        "s = socket.create_connection((sys.argv[1], int(sys.argv[2])))\n"
        "def up():\n"
        "    while data := os.read(0, 65536): s.sendall(data)\n"
        "    s.shutdown(socket.SHUT_WR)\n"
        "threading.Thread(target=up, daemon=True).start()\n"
        "while data := s.recv(65536): os.write(1, data)\n"
    )
    configure(home, sshd, f"Host n1\n  ProxyCommand {sys.executable} {relay} %h %p\n")
    assert_works()
