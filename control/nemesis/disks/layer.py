"""Controls the faulty disk of each node: mounts it, sends it commands and removes it.

It works through shell scripts on the node, so it is the same in a namespace, in a container and on
a remote host. A process of the node serves the mount in the node's mount namespace, so both end
with the node.
"""

import json
import shlex
from pathlib import Path, PurePosixPath
from typing import Any, Final

from labrys.control.base.host.relaunched import is_in_control_container
from labrys.control.environments import process
from labrys.control.environments.backends import backend_of
from labrys.control.environments.base import Environment, check
from labrys.control.environments.process import State
from labrys.control.errors import ClusterError, MachineError, UsageError
from labrys.control.nemesis.disks import (
    filesystem,
    fuse,
    gate_link,
    installed,
    journal,
    losses,
    places,
    room,
    syncs,
    volume,
    wire,
)
from labrys.control.systems.base import DataSystem

DEVICE: Final = Path("/dev/fuse")
NEED: Final = "fuse"
"""What the nodes must support; see `Environment.require`."""
_NAME: Final = "labrys-disk"
_FOLDER: Final = "labrys/control/nemesis/disks"
_READY_WITHIN_S: Final = 60.0
"""It may have to copy a gigabyte first."""
_POLL_S: Final = 0.02
READ_ANSWER: Final = "dd bs=65536 <&3 2>/dev/null"
"""Reads the control file. Some versions of `cat` use splice(2), which gets nothing from it."""


class Layer:
    """The faulty disks under the data directories of all nodes. Methods raise ClusterError."""

    def __init__(self, env: Environment, system: DataSystem) -> None:
        self._env = env
        self._system = system
        # All faults of a run share its disks; the token tells them from those of an earlier run.
        self._token = f"{id(env):x}"

    def mount(self, node: str) -> None:
        """Mount a disk with a copy of the node's data, unless this run has.

        No database may run yet. A disk that an earlier run left is unmounted first. Raises
        MachineError if it cannot be mounted.
        """
        self._assert_own_folder(node)
        if self._is_ours(node):
            self.restore(node)
            self.lift(node)
            return
        self.unmount(node)
        env = self._env
        files = {f"{_FOLDER}/{Path(source).name}": Path(source).read_bytes() for source in _SOURCES}
        env.upload(node, files)
        data, home = self._data(node), env.home(node)
        log = self._log(node)
        check(
            node,
            "preparing its data directory",
            env.run(node, f"mkdir -p {shlex.quote(data)}; rm -f {shlex.quote(log)}"),
        )
        argv = [
            "env",
            f"PYTHONPATH={home}",
            env.python(node),
            "-m",
            "labrys.control.nemesis.disks.fuse",
        ]
        process.start(env, node, _NAME, [*argv, data, self._token], log)
        script = f"""\
polls={round(_READY_WITHIN_S / _POLL_S)}
until [ -e {shlex.quote(self._control(node))} ]; do
    polls=$((polls - 1))
    if [ $polls -le 0 ] || ! kill -0 "$(cut -d ' ' -f 1 {shlex.quote(f"{home}/{_NAME}.pid")})"; then
        tail -n 1 {shlex.quote(log)} >&2
        exit 1
    fi
    sleep {_POLL_S}
done
"""
        started = env.run(node, script, timeout_s=_READY_WITHIN_S + 10)
        if started.code != 0:
            self.unmount(node)
            said = "".join(started.err.strip().splitlines()[-1:])
            if said.startswith(installed.CANNOT_COPY):
                raise UsageError(f"{node}: data_dir: {said}")
            raise MachineError(
                f"{node}: cannot mount a faulty disk under {data}: {said}. The node needs "
                "/dev/fuse (modprobe fuse) and permission to mount file systems"
            )

    def command(self, node: str, do: str, **more: Any) -> dict[str, Any]:
        """Send the disk a command and return its answer; see `fuse`."""
        answer = self._ask(node, do, **more)
        if not answer:
            raise ClusterError(
                f"{node}: cannot send the command {do} to the faulty disk, because the disk is not "
                "mounted"
            )
        return answer

    def lift(self, node: str) -> dict[str, Any]:
        """Repair the disk and release waiting operations; return the counts of the fault."""
        return _without_token(self._ask(node, "lift"))

    def restore(self, node: str, unsynced: str = volume.LOSE, seed: str = "") -> dict[str, Any]:
        """Restore the power of the disk, if it has none; return what was lost."""
        return _without_token(self._ask(node, "restore", unsynced=unsynced, seed=seed))

    def leave(self, node: str) -> None:
        """Unmount the disk if no database runs on it; otherwise only repair it."""
        self.restore(node)
        self.lift(node)
        if self._system.state(node) is State.DEAD:
            self.unmount(node)

    def unmount(self, node: str) -> None:
        """Unmount the disk; its contents are lost. Idempotent."""
        data = shlex.quote(self._data(node))
        # If its process died, the disk is still mounted, and every access is an error.
        script = f"while grep -q ' '{data}' fuse ' /proc/mounts; do umount -l {data} || exit; done"
        check(node, "unmounting its disk", self._env.run(node, script))
        if process.signal(self._env, node, _NAME, "KILL"):
            process.wait_gone(self._env, node, _NAME)

    def root(self, node: str) -> str:
        """Return the folder at which the paths of lost files begin."""
        return self._data(node)

    def _data(self, node: str) -> str:
        """Return the folder as /proc/mounts has it."""
        return str(PurePosixPath(self._system.data_dir(node)))

    def _assert_own_folder(self, node: str) -> None:
        data = PurePosixPath(self._data(node))
        if not data.is_absolute() or PurePosixPath(self._env.home(node)).is_relative_to(data):
            raise UsageError(
                f"data_dir: {data}: a faulty disk needs an absolute path that does not contain the "
                'node\'s home folder; return f"{self.home(node)}/data", and make the program '
                "store its data there"
            )

    def _is_ours(self, node: str) -> bool:
        try:
            return bool(self._ask(node, "status").get("token") == self._token)
        except ClusterError:  # its process is dead
            return False

    def _ask(self, node: str, do: str, **more: Any) -> dict[str, Any]:
        """Return the answer to a command; empty if no disk is mounted."""
        request = shlex.quote(json.dumps({"do": do, **more}))
        # The control file answers on the same descriptor.
        script = f"""\
grep -q ' '{shlex.quote(self._data(node))}' fuse ' /proc/mounts || {{ echo {{}}; exit 0; }}
{{ printf %s {request} >&3 && {READ_ANSWER}; }} 3<>{shlex.quote(self._control(node))} && exit 0
tail -n 1 {shlex.quote(self._log(node))} >&2
exit 1
"""
        said = check(node, f"sending the disk the command {do}", self._env.run(node, script))
        try:
            answer: dict[str, Any] = json.loads(said)
        except ValueError as error:
            raise ClusterError(
                f"{node}: the faulty disk's response to the command {do} was lost"
            ) from error
        if "error" in answer:
            raise ClusterError(f"{node}: the disk refused the command {do}: {answer['error']}")
        return answer

    def _log(self, node: str) -> str:
        return f"{self._env.home(node)}/{_NAME}.log"

    def _control(self, node: str) -> str:
        return f"{self._data(node)}/{fuse.CONTROL.decode()}"


def _without_token(answer: dict[str, Any]) -> dict[str, Any]:
    return {name: fact for name, fact in answer.items() if name != "token"}


_MODULES: Final = (
    *(gate_link, losses, places, room, journal, volume),
    *(wire, filesystem, fuse, syncs, installed),
)
_SOURCES: Final = (
    Path(volume.__file__).with_name("__init__.py"),
    *(Path(str(module.__file__)) for module in _MODULES),
)


def obstacle(environment: str) -> str | None:
    """Return why nodes of `environment` cannot have faulty disks here, and how to fix that."""
    backend = backend_of(environment)
    if (reason := backend.refused_faults.get("disk")) is not None:
        return reason
    if backend.uses_hosts:
        return None  # the hosts are checked before anything starts
    if backend.uses_docker and (is_in_control_container() or _is_engine_remote()):
        return None  # an engine on another machine reports a missing device itself
    if not DEVICE.exists():
        return f"there is no {DEVICE}; load it with: sudo modprobe fuse"
    if backend.uses_docker:
        return None  # the engine runs as root, so it can open the device
    try:
        DEVICE.open("rb+", buffering=0).close()
    except OSError as error:
        return (
            f"cannot open {DEVICE}: {error.strerror}. Allow it with: sudo chmod 666 {DEVICE} "
            "(most systems have a udev rule for that), or run labrys as root"
        )
    return None


def _is_engine_remote() -> bool:
    from labrys.control.environments.docker.engine import endpoint

    return not endpoint()["base_url"].startswith("unix:")
