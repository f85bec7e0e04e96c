"""Starts a program with or without an empty `data_dir`, whichever it needs.

Some programs expect the directory to exist, so labrys creates it. Others recognize their first
start by its absence, and fail without writing anything if it exists. labrys then removes it again.
"""

import shlex
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from labrys.control.environments.base import check, on_nodes
from labrys.control.errors import NotHealthyError

if TYPE_CHECKING:
    from labrys.control.systems.process_system import ProcessSystem


def create_data_dir(system: "ProcessSystem", node: str, data_dir: str) -> str:
    """Create a `data_dir` below the home, for the owner of its parent.

    Return the outermost directory that was created, or an empty string. A directory outside the
    home is never created, because other nodes may have the same one.
    """
    data = PurePosixPath(system.home(node), data_dir)
    if not data.is_relative_to(system.home(node)) or ".." in data.parts:
        return ""
    script = (
        f'data={shlex.quote(str(data))}; [ -e "$data" ] && exit; top=$data; '
        'until [ -e "${top%/*}/" ]; do top=${top%/*}; done; mkdir -p "$data" || exit; '
        '[ -O "$data/.." ] || chown --reference="$data/.." "$data"; printf %s "$top"'
    )
    done = system.env.run(node, script)
    check(node, "creating its data_dir", done)
    return done.out


def await_first_health(
    system: "ProcessSystem", created: Mapping[str, str], wait: Callable[[], bool]
) -> bool:
    """Return `wait()`. If that raises, retry the nodes whose `created` directory is still empty.

    The first error is raised unless the directory proves to be its cause: the nodes have to fail
    again with the directory, and then become healthy without it.
    """

    def run(node: str, script: str) -> bool:
        return system.env.run(node, f"top={shlex.quote(created[node])}; {script}").code == 0

    try:
        return wait()
    except NotHealthyError as error:
        is_empty = '[ -d "$top" ] && [ -z "$(find "$top" ! -type d)" ]'
        nodes = [node for node in error.nodes if node in created and run(node, is_empty)]
        if not nodes:
            raise
        on_nodes(nodes, system.kill)
        on_nodes(nodes, system.start)
        try:
            if not wait():
                return False
        except NotHealthyError:
            on_nodes(nodes, system.kill)
            # rmdir cannot remove data, or a faulty disk that is mounted there.
            if all(run(node, 'find "$top" -depth -exec rmdir {} +') for node in nodes):
                on_nodes(nodes, system.start)
                with suppress(NotHealthyError):
                    return wait()
        raise error from None
