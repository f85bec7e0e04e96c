"""The kinds of engine, and from where their containers can be reached."""

import functools
import os
import socket
import struct
import sys
from contextlib import closing
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from labrys.control.base.host import relaunched
from labrys.control.environments import ownership
from labrys.control.environments.docker import engine

_ABILITIES: Final = {"slow-cpu": "CpuCfsQuota", "oom": "MemoryLimit", "freeze": "CgroupDriver"}
"""The faults that need a control group, and where the engine says whether it has that."""
_PEER: Final = struct.Struct("3i")
"""The process, user and group at the other end of a Unix socket."""


def info() -> dict[str, Any]:
    """Return what the engine says about itself. Raises MachineError, and the errors of the SDK."""
    return _info_of(engine.endpoint()["base_url"])


@functools.cache
def _info_of(url: str) -> dict[str, Any]:
    """Podman asks the package manager for each answer, which takes long."""
    with closing(engine.connect()) as client:
        found: dict[str, Any] = client.info()
    return found


def is_remote(url: str) -> bool:
    """Whether the engine at this address is on another machine."""
    parts = urlsplit(url)
    return parts.scheme != "unix" and parts.hostname not in ("localhost", "127.0.0.1", "::1")


def is_rootless() -> bool:
    """Whether the engine runs as an ordinary user, in namespaces of its own."""
    return "name=rootless" in (info().get("SecurityOptions") or ())


def is_podman() -> bool:
    """Whether the engine is Podman, which builds its images with Buildah."""
    return "BuildahVersion" in info()


def is_in_virtual_machine() -> bool:
    """Whether the engine's machine is not this one, as with Docker Desktop and Colima."""
    has_other_kernel = sys.platform != "linux" or info()["KernelVersion"] != os.uname().release
    return has_other_kernel or info().get("OperatingSystem") == "Docker Desktop"


def will_be_near() -> bool:
    """Whether a network can be reached although it has no bridge yet.

    Podman creates the bridge only when the first container starts.
    """
    if not is_podman() or is_in_virtual_machine() or ownership.own_container() is not None:
        return False
    return not is_rootless() or relaunched.place() == relaunched.ENGINE


def entering(url: str) -> list[str] | None:
    """Return the command that runs another one in the namespaces of a rootless engine.

    That includes its mounts, because only its own /etc/resolv.conf works in its network. Returns
    None for any other engine.
    """
    if not url.startswith("unix://") or is_in_virtual_machine() or not is_rootless():
        return None
    if is_podman():
        return ["podman", "unshare", "--rootless-netns"]
    with closing(socket.socket(socket.AF_UNIX)) as link:
        link.connect(url.removeprefix("unix://"))
        pid, uid, _ = _PEER.unpack(
            link.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _PEER.size)
        )
    if not pid or uid != os.getuid():
        return None
    # With `--detach-netns`, the daemon itself stays in the network of the host.
    state = Path(url.removeprefix("unix://")).with_name("dockerd-rootless")
    detached = Path(f"/proc/{pid}/root{state}/netns")
    network = f"--net={detached}" if os.path.exists(detached) else "--net"
    user = ["--user", "--preserve-credentials"]
    return ["nsenter", f"--target={pid}", *user, network, "--mount", f"--wd={Path.cwd()}"]


def refusal(kind: str) -> str | None:
    """Return why a rootless engine lacks the control group for this kind of fault, or None.

    Docker would only ignore such a limit. Podman fails instead, and its own report is unreliable.
    """
    if kind not in _ABILITIES or not is_rootless():
        return None
    has_groups = info().get("CgroupDriver") != "none" and info().get("CgroupVersion") != "1"
    if has_groups and (is_podman() or info().get(_ABILITIES[kind], True)):
        return None
    return (
        "a rootless engine needs cgroup v2 for this fault, and systemd with `Delegate=cpu memory "
        "pids` for user@.service"
    )
