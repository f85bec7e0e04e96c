"""The kinds of engine, and from where their containers can be reached."""

import os
import re
import socket
import struct
import sys
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import docker

from labrys.control._host import relaunched

_PEER: Final = struct.Struct("3i")
"""The process, user and group at the other end of a Unix socket."""
_MOUNTED_HOSTNAME: Final = re.compile(
    r"containers/([0-9a-f]{64})(?:/userdata)?/hostname /etc/hostname "
)


def is_remote(url: str) -> bool:
    """Whether the engine at this address is on another machine."""
    parts = urlsplit(url)
    return parts.scheme != "unix" and parts.hostname not in ("localhost", "127.0.0.1", "::1")


def is_rootless(client: docker.DockerClient) -> bool:
    """Whether the engine runs as an ordinary user, in namespaces of its own."""
    return "name=rootless" in (client.info().get("SecurityOptions") or ())


def is_podman(client: docker.DockerClient) -> bool:
    """Whether the engine is Podman."""
    parts: list[dict[str, Any]] = client.version().get("Components") or []
    return any("podman" in part["Name"].lower() for part in parts)


def is_in_virtual_machine(client: docker.DockerClient) -> bool:
    """Whether the engine's machine is not this one, as with Docker Desktop and Colima."""
    info = client.info()
    has_other_kernel = sys.platform != "linux" or info["KernelVersion"] != os.uname().release
    return has_other_kernel or info.get("OperatingSystem") == "Docker Desktop"


def will_be_near(client: docker.DockerClient) -> bool:
    """Whether a network can be reached although it has no bridge yet.

    Podman creates the bridge only when the first container starts.
    """
    if not is_podman(client) or is_in_virtual_machine(client) or own_container() is not None:
        return False
    return not is_rootless(client) or relaunched.place() == relaunched.ENGINE


def own_container() -> str | None:
    """Return the name or id of the container that this process runs in, of whatever engine."""
    with suppress(OSError):
        found = _MOUNTED_HOSTNAME.search(Path("/proc/self/mountinfo").read_text())
        return os.environ.get(relaunched.NAME) or (found[1] if found else None)
    return None


def entering(client: docker.DockerClient, url: str) -> list[str] | None:
    """Return the command that runs another one in the namespaces of a rootless engine.

    That includes its mounts, because only its own /etc/resolv.conf works in its network. Returns
    None for any other engine.
    """
    if not url.startswith("unix://") or is_in_virtual_machine(client) or not is_rootless(client):
        return None
    if is_podman(client):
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


def refusals(client: docker.DockerClient) -> dict[str, str]:
    """Return the kinds of fault for which a rootless engine lacks control groups, with the fix."""
    if not is_rootless(client):
        return {}
    info = client.info()
    has_groups = info.get("CgroupDriver") != "none" and info.get("CgroupVersion") != "1"
    works = {
        "freeze": has_groups,
        "slow-cpu": has_groups and info.get("CpuCfsQuota", True),
        "oom": has_groups and info.get("MemoryLimit", True),
    }
    why = (
        "this rootless engine cannot inject it, because that needs cgroup v2 and systemd with "
        "`Delegate=cpu memory pids` for user@.service; leave this fault out"
    )
    return {kind: f"{kind}: {why}" for kind, does in works.items() if not does}
