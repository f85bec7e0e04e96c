"""Logs in with paramiko, which needs no other program, and checks the host's key.

The socket is created here, with TCP_NODELAY: with Nagle's algorithm, which paramiko leaves on, a
command takes 48 ms instead of 4.
"""

import base64
import hashlib
import logging
import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec
import paramiko

from labrys.control.environments.ssh.channel import (
    CHUNK,
    KEEPALIVE_S,
    SILENCE_MAX_S,
    STARTER,
    RefusedError,
)
from labrys.control.environments.ssh.config import Destination, destination
from labrys.control.environments.ssh.known_hosts import known_keys

_BANNER_TIMEOUT_S: Final = 15.0
_OPEN_TIMEOUT_S: Final = 30.0
_JUMPS_MAX: Final = 8

# paramiko also prints the errors that it raises.
logging.getLogger("paramiko").addHandler(logging.NullHandler())
logging.getLogger("paramiko").propagate = False


def agent_keys() -> list[str]:
    """Return the fingerprints of the keys in the user's agent, if there is one."""
    try:
        agent = paramiko.Agent()
        try:
            return [_fingerprint(key) for key in agent.get_keys()]
        finally:
            agent.close()
    except (paramiko.SSHException, OSError):
        return []


class ParamikoLogin:
    """Implements `Login`."""

    def __init__(self, to: Destination, hops: int = 0) -> None:
        """Log in. Raises MachineError, or OSError or EOFError if another attempt may succeed.

        `hops` is the number of hosts that wait for this one as their jump host.
        """
        if hops > _JUMPS_MAX:
            raise RefusedError(f"{to.place}: more than {_JUMPS_MAX} jump hosts; check ProxyJump")
        self._to = to
        self._client = paramiko.SSHClient()
        self._gate: ParamikoLogin | None = None
        try:
            try:
                self._log_in(to, hops)
            except BaseException:
                self.close()
                raise
        except socket.gaierror as error:
            raise RefusedError(
                f"{to.place}: no such host: {error.strerror}. Set HostName in ~/.ssh/config, or "
                "list the hosts with --hosts"
            ) from error
        except paramiko.SSHException as error:
            # paramiko reports "No authentication methods available" as a plain SSHException.
            is_refusal = isinstance(error, paramiko.AuthenticationException)
            if is_refusal or "authentication" in str(error).lower():
                raise RefusedError(_refused(to, error)) from error
            raise OSError(str(error)) from error

    def open(self) -> "_Channel":
        """See `Login`. Like ssh, it logs in again if the host limits sessions (MaxSessions)."""
        try:
            return _Channel(self._session())
        except OSError:
            if not self.is_alive():
                raise
        another = ParamikoLogin(self._to)
        try:
            return _Channel(another._session(), another)
        except BaseException:
            another.close()
            raise

    def is_alive(self) -> bool:
        transport = self._client.get_transport()
        return transport is not None and transport.is_active()

    def close(self) -> None:
        """Close the connection, and those to its jump hosts."""
        self._client.close()
        if self._gate is not None:
            self._gate.close()

    def _session(self) -> paramiko.Channel:
        try:
            channel = self._transport().open_session(timeout=_OPEN_TIMEOUT_S)
            channel.exec_command(STARTER)
        except paramiko.SSHException as error:
            raise OSError(f"cannot start a command there: {error}") from error
        return channel

    def _log_in(self, to: Destination, hops: int) -> None:
        keys: Any = list(to.keys) or None  # the type stubs only know one
        known = known_keys(to)
        self._client.set_missing_host_key_policy(_KnownOnly(to, known))

        def prefer_known(stream: Any, **options: Any) -> paramiko.Transport:
            transport = paramiko.Transport(stream, **options)
            kinds = {key.get_name() for key in known}
            ours = transport.get_security_options()
            ours.key_types = sorted(ours.key_types, key=lambda kind: _name_of(kind) not in kinds)
            return transport

        self._client.connect(
            hostname=to.known_as,
            username=to.user,
            key_filename=keys,
            allow_agent=not to.is_only_keys,
            look_for_keys=not to.keys and not to.is_only_keys,
            sock=self._stream(to, hops),
            timeout=to.connect_timeout_s,
            banner_timeout=_BANNER_TIMEOUT_S,
            auth_timeout=_BANNER_TIMEOUT_S,
            transport_factory=prefer_known,
        )
        self._transport().set_keepalive(KEEPALIVE_S)

    def _stream(self, to: Destination, hops: int) -> Any:
        if not to.jumps:
            stream = socket.create_connection((to.hostname, to.port), to.connect_timeout_s)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, SILENCE_MAX_S * 1000)
            return stream
        last = destination(to.jumps[-1])
        if to.jumps[:-1]:
            last = msgspec.structs.replace(last, jumps=to.jumps[:-1])
        self._gate = ParamikoLogin(last, hops + 1)
        return self._gate._transport().open_channel(
            "direct-tcpip", (to.hostname, to.port), ("127.0.0.1", 0), timeout=to.connect_timeout_s
        )

    def _transport(self) -> paramiko.Transport:
        transport = self._client.get_transport()
        if transport is None:
            raise EOFError("the connection is closed")
        return transport


class _Channel:
    """Implements `Channel`."""

    def __init__(self, channel: paramiko.Channel, own_login: ParamikoLogin | None = None) -> None:
        self._channel = channel
        self._own_login = own_login
        self._errors = bytearray()

    def send(self, data: bytes, timeout_s: float) -> None:
        self._channel.settimeout(timeout_s)
        # In pieces: `sendall` copies the whole rest each time that a part was sent.
        for start in range(0, len(data), CHUNK):
            self._channel.sendall(data[start : start + CHUNK])

    def end_input(self) -> None:
        self._channel.shutdown_write()

    def receive(self, timeout_s: float) -> bytes:
        self._channel.settimeout(timeout_s)
        return self._channel.recv(CHUNK)

    def errors(self) -> str:
        with suppress(OSError):
            while self._channel.recv_stderr_ready():
                self._errors += self._channel.recv_stderr(CHUNK)
        return self._errors.decode(errors="replace")

    def exit_code(self, timeout_s: float) -> int | None:
        self._channel.status_event.wait(timeout_s)
        return None if self._channel.exit_status == -1 else self._channel.exit_status

    def is_open(self) -> bool:
        transport = self._channel.get_transport()
        ended = self._channel.closed or self._channel.eof_received
        return not ended and transport is not None and transport.is_active()

    def close(self) -> None:
        with suppress(EOFError):  # The connection is lost.
            self._channel.close()
        if self._own_login is not None:
            self._own_login.close()


def _name_of(kind: str) -> str:
    """Return the name of the keys for a kind of signature."""
    return "ssh-rsa" if kind.startswith("rsa-") else kind


class _KnownOnly(paramiko.MissingHostKeyPolicy):
    """Refuses a host without a known key, and says how to make it known.

    paramiko itself accepts only the first known key of a kind, and no patterns.
    """

    def __init__(self, to: Destination, known: Sequence[paramiko.PKey]) -> None:
        self._to = to
        self._known = known

    def missing_host_key(
        self, client: paramiko.SSHClient, hostname: str, key: paramiko.PKey
    ) -> None:
        if key in self._known:
            return
        to = self._to
        if self._known:
            raise RefusedError(
                f"{to.place}: its host key has changed: got {_fingerprint(key)}, expected "
                f"{' or '.join(map(_fingerprint, self._known))}. If the host was reinstalled, run "
                f"ssh-keygen -R '{to.known_as}', then ssh {to.host} true. Otherwise another "
                "machine may be impersonating this host"
            )
        file = to.known_hosts[0] if to.known_hosts else "~/.ssh/known_hosts"
        raise RefusedError(
            f"{to.place}: its host key is not known: no {to.known_as!r} in {file}. Its fingerprint "
            f"is {_fingerprint(key)}. Check that `ssh-keygen -lf /etc/ssh/ssh_host_*_key.pub` on "
            f"the host prints the same, then run `ssh {to.host} true` and accept the key"
        )


def _fingerprint(key: paramiko.PKey) -> str:
    digest = base64.b64encode(hashlib.sha256(key.asbytes()).digest()).decode().rstrip("=")
    return f"{key.get_name()} SHA256:{digest}"


def _refused(to: Destination, error: Exception) -> str:
    tried = ", ".join(to.keys) or "the default files in ~/.ssh"
    agent = "" if to.is_only_keys else " and the agent's keys"
    return (
        f"{to.place}: the login was refused: {error}; tried {tried}{agent}. labrys never asks "
        f"for a password: run ssh-copy-id {to.host}, or load the key with ssh-add, or set User "
        "and IdentityFile in ~/.ssh/config"
    )
