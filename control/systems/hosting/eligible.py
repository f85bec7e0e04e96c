"""Decides whether the client of a system runs inside its nodes."""

import inspect
import re
from collections.abc import Callable

from labrys.control.systems.clients.promises import clients_of
from labrys.control.systems.process_system import ProcessSystem


def can_host(system: type[ProcessSystem]) -> bool:
    """Whether a class starts no program, and has a marked client that does not expect a server.

    A class without a command may also be meant for a compose file, which has the servers.
    """
    has_program = system.command is not ProcessSystem.command or system.image is not None
    if has_program or not inspect.isfunction(system.client):
        return False
    from labrys.control.systems.clients.json_client import (
        JsonClient,  # this imports `requests`, slowly
    )

    clients = clients_of(system)
    is_remote = any(issubclass(each, JsonClient) for each in clients)
    has_port = system.port != ProcessSystem.port or system.health_path is not None
    return bool(clients) and not (is_remote or has_port) and not _connects(system.client)


def _connects(client: Callable[..., object]) -> bool:
    """Whether the method `client` asks for the address of the node that it is given."""
    node = [*inspect.signature(client).parameters, "", ""][1]
    try:
        source = inspect.getsource(client)
    except OSError:
        return False
    return re.search(rf"\.(url|endpoint|address)\(\s*(node\s*=\s*)?{node}\s*\)", source) is not None
