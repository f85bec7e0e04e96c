"""A system whose database runs in containers of its own, instead of as a process on each node."""

from typing import TYPE_CHECKING

from labrys.control.environments.process import State
from labrys.control.systems.base import KeepsData
from labrys.control.systems.process_system import ProcessSystem

if TYPE_CHECKING:
    from labrys.control.environments.docker.container import Programs
    from labrys.control.environments.docker.from_image import ImagesEnvironment


def in_containers(system: type[ProcessSystem], *, exist: bool) -> type[ProcessSystem]:
    """Return a system with the same clients and checks, but for containers.

    They `exist` if the user's cluster has them; otherwise they are made from the system's image.
    """
    more = {"__module__": system.__module__}
    if not exist:
        return type(system.__name__, (_FromImage, system), more)
    return type(system.__name__, (_InContainers, system), {**more, "data_outlives_runs": True})


class _InContainers(ProcessSystem):
    env: "Programs"  # type: ignore[assignment]  # it is an `Environment` as well

    def install(self, node: str) -> None:
        """Nothing: the image has everything."""

    def start(self, node: str) -> None:
        """Start the container, unless it is running."""
        self.env.start(node)

    def kill(self, node: str) -> None:
        """Kill the container."""
        self.env.kill(node)

    def pause(self, node: str) -> None:
        """Pause the container."""
        self.env.pause(node)

    def resume(self, node: str) -> None:
        """Continue a paused container."""
        self.env.resume(node)

    def state(self, node: str) -> State:
        """Return the state of the container."""
        return self.env.state(node)

    def stop_all(self) -> None:
        """Nothing: the environment leaves or removes the containers."""

    def log_tail(self, node: str, lines: int) -> tuple[str, ...]:
        """Return the last lines that the container printed."""
        return self.env.log_tail(node, lines)


class _FromImage(_InContainers):
    env: "ImagesEnvironment"

    def start(self, node: str) -> None:
        """Start the container, unless it is running; create it the first time."""
        from labrys.control.environments.docker.container import (
            variables,  # slow: the Docker client
        )

        assert self.image is not None, "otherwise the containers exist"
        environ = variables(self.environ.get(node, {})).items()
        settings = [word for name, value in environ for word in ("-e", f"{name}={value}")]
        options = [*settings, *map(str, self.docker_options(node))]
        command = [self.image, *map(str, self.command(node))]
        data = self.data_dir(node) if isinstance(self, KeepsData) else None
        self.env.start_first(node, options, command, data)
