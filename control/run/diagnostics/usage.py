"""Measures what a program and its descendants use, with a shell script that reads /proc.

The script runs on the node. A user's container may have no shell, so there it runs on this machine
instead, and nothing enters the container.
"""

import re
import shlex
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any, Final, cast

from labrys.control.environments import process
from labrys.control.environments.scripts import run_script
from labrys.control.environments.supervisor import Origin, supervisor_of
from labrys.control.nemesis.disks.fuse import CONTROL
from labrys.control.nemesis.disks.layer import READ_ANSWER
from labrys.control.systems.base import KeepsData
from labrys.control.systems.process_system import ProcessSystem

if TYPE_CHECKING:
    from labrys.control.environments.docker.containers.container import Programs

_WITHIN_S: Final = 10.0
_SIZE_WITHIN_S: Final = 0.5
"""A node runs one script at a time, so a slow folder can delay a fault by this long."""
_TICK_MS: Final = 10
"""The unit of times in /proc."""

# proc(5): fields 14 to 17 are the CPU times of a process and of the children that it has reaped.
# Only its owner can list its descriptors, but since Linux 6.2 the folder's size is their number.
_PROCESSES: Final = """\
echo "pid $pid"
list_kin
statuses=
for one in $pid $kin; do
    { IFS= read -r stat; } 2>/dev/null <"/proc/$one/stat" || continue
    set -- ${stat##*) }
    echo "ticks $((${12} + ${13} + ${14} + ${15}))"
    set -- "/proc/$one/fd/"*
    case $1 in *'*') stat -c 'files %s' "/proc/$one/fd" ;; *) echo "files $#" ;; esac
    statuses="$statuses /proc/$one/status"
done
grep -hs -e ^Rss -e ^VmHWM $statuses
"""
# Listing a faulty disk could hang, and would count as evidence that the fault hit the program.
# Its control file is exempt from faults.
_SIZE: Final = f"""\
control=$1/{CONTROL.decode()}
[ -e "$control" ] || exec du -skx "$@"
{{ printf '{{"do": "status"}}' >&3 && exec {READ_ANSWER}; }} 3<>"$control"
"""


def measure(part: ProcessSystem, node: str) -> dict[str, int]:
    """Return the known fields of `Usage`. Raises ClusterError if the node cannot be asked."""
    env = part.env
    folders = []
    if isinstance(part, KeepsData):
        folders = [str(PurePosixPath(env.home(node), part.data_dir(node)))]
    if supervisor_of(env, part.process_name).origin is not Origin.INSTALLED:
        container = cast("Programs", env).programs[node].container
        return _of_container(container, folders or _volumes(container, env.log_dir(node)))
    find = f'{process.probe(env, node, part.process_name)}\nprobe\n[ "$state" != dead ] || exit'
    return _parsed(env.run(node, _script(find, folders), timeout_s=_WITHIN_S).out)


def _of_container(container: Any, folders: Sequence[str]) -> dict[str, int]:
    api = container.client.api
    if not (pid := api.inspect_container(container.id)["State"]["Pid"]):
        return {}
    if _is_visible(pid, container.id):
        inside = [f"/proc/{pid}/root{folder}" for folder in folders]
        return _parsed(run_script(_script(f"{process.PROBE}\npid={pid}", inside), _WITHIN_S).out)
    stats = api.stats(container.id, stream=False, one_shot=True)
    memory = stats["memory_stats"]["stats"]
    names = ("anon", "file_mapped", "total_rss", "total_mapped_file")  # cgroup v2 and v1
    return {
        "pid": pid,
        "memory_bytes": sum(memory.get(name, 0) for name in names),
        "cpu_ms": stats["cpu_stats"]["cpu_usage"]["total_usage"] // 10**6,
    }


def _is_visible(pid: int, container_id: str) -> bool:
    """Whether labrys sees the engine's processes, which it does not from inside a container."""
    with suppress(OSError):
        return container_id in Path(f"/proc/{pid}/cgroup").read_text()
    return False


def _volumes(container: Any, log_dir: str) -> list[str]:
    mounts = (each for each in container.attrs["Mounts"] if each["Type"] == "volume" and each["RW"])
    return [each["Destination"] for each in mounts if each["Destination"] != log_dir]


def _script(find_pid: str, folders: Sequence[str]) -> str:
    # With KILL, `timeout` also ends itself, so it does not wait for a child that is stuck in I/O.
    limit = ["timeout", "-s", "KILL", str(_SIZE_WITHIN_S)]
    size = shlex.join([*limit, "/bin/sh", "-c", _SIZE, "-", *(f"{each}/" for each in folders)])
    return f"{find_pid}\n{_PROCESSES}{size if folders else ''}\n"


def _parsed(output: str) -> dict[str, int]:
    def numbers(pattern: str) -> list[int]:
        return [*map(int, re.findall(pattern, output, re.MULTILINE))]

    def named(name: str) -> list[int]:
        return numbers(rf"^{name}:?\s+(\d+)")

    if not (private_kib := named("RssAnon")):
        return {}
    # Worker processes map the same files and shared memory, so those count only once.
    shared_kib = max(named("RssFile")) + max(named("RssShmem"))
    figures = {
        "pid": named("pid")[0],
        "memory_bytes": (sum(private_kib) + shared_kib) << 10,
        "peak_memory_bytes": max(named("VmHWM")) << 10,
        "cpu_ms": sum(named("ticks")) * _TICK_MS,
    }
    if open_files := sum(named("files")):
        figures["open_files"] = open_files
    if sizes := numbers(r'"used_bytes": (\d+)') or [kib << 10 for kib in numbers(r"^(\d+)\t")]:
        figures["data_bytes"] = sum(sizes)
    return figures
