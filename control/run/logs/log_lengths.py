"""Counts the lines in the logs of a real node, so that a fault cannot excuse earlier ones."""

import shlex
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

from labrys.checkers.logs.dating import OUTPUT
from labrys.control.environments.scripts import run_script
from labrys.control.environments.supervisor import Origin, supervisor_of
from labrys.control.store.files.log_files import FOLDER
from labrys.control.systems.process_system import ProcessSystem

if TYPE_CHECKING:
    from labrys.control.environments.docker.containers.supervisor import ContainerSupervisor

_WITHIN_S: Final = 10.0


def count_lines(part: ProcessSystem, node: str, copies: Path | None) -> dict[str, int]:
    """Return the number of complete lines in each log. Raises ClusterError.

    `copies` is the folder on this machine with the copies of its `log_files`, if there is one.
    """
    env, supervisor = part.env, supervisor_of(part.env, part.process_name)
    script = _script(env.log_dir(node), f"{OUTPUT} {FOLDER}/*")
    text = env.run(node, script, timeout_s=_WITHIN_S).out
    is_container = supervisor.origin is not Origin.INSTALLED
    if is_container and (folder := cast("ContainerSupervisor", supervisor).copy_of_output(node)):
        text += run_script(_script(folder, OUTPUT), _WITHIN_S).out
    if copies is not None:
        text += run_script(_script(copies, "*", f"{FOLDER}/"), _WITHIN_S).out
    rows = (line.strip().partition(" ") for line in text.splitlines())
    return {name: int(count) for count, _, name in rows if count.isdecimal()}


def _script(folder: str | Path, files: str, prefix: str = "") -> str:
    return f"""\
cd {shlex.quote(str(folder))} || exit 0
for file in {files}; do
    [ ! -f "$file" ] || echo "$(wc -l <"$file") {prefix}$file"
done
"""
