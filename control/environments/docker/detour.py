"""Finds the way to a local engine whose containers this process cannot reach."""

import shlex
import sys
from typing import NamedTuple

from docker.errors import DockerException

from labrys.control.base.host import relaunched
from labrys.control.environments.docker import engine, engines
from labrys.control.environments.docker.environment import probe
from labrys.control.errors import MachineError


class Detour(NamedTuple):
    """Where a command has to start again."""

    entering: list[str] | None
    """The command that enters the namespaces of a rootless engine. None: the control container."""

    @property
    def advice(self) -> str:
        """What a program that cannot start itself again has to do."""
        if self.entering is not None:
            return (
                "the containers of a rootless engine can only be reached from its namespaces; put "
                f"this in front of your command: {relaunched.PLACE}={relaunched.ENGINE} "
                f"{shlex.join(self.entering)}"
            )
        return (
            "the engine runs in a virtual machine, so its containers cannot be reached from here; "
            "use the command `labrys`, or run your tests in a container with the engine's socket"
        )


def detour() -> Detour | None:
    """Return None if no detour is needed, or if none would help."""
    if relaunched.place() is not None:
        return None
    try:
        url = engine.endpoint()["base_url"]
        if engines.is_remote(url):
            return None
        entering = engines.entering(url)
        is_apart = entering is not None or engines.is_in_virtual_machine()
    except (MachineError, DockerException, OSError):  # The errors of requests are OSErrors.
        return None
    # The user may have entered the namespaces already, or have a route to the virtual machine.
    is_needed = is_apart and (sys.platform != "linux" or probe() is not None)
    return Detour(entering) if is_needed else None
