"""How the containers of labrys log, whatever the defaults of the engine are."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:  # Simulated tests import this module too, and the SDK takes long to load.
    import docker
    from docker.models.containers import Container

READABLE: Final[Any] = {"type": "json-file", "config": {}}
"""For labrys's own containers. Other drivers may be unreadable, or need a server."""
KEEPS_ALL: Final = {"max-size": "1000g", "mode": "blocking"}
"""The options of the logging driver json-file with which it drops no line."""
_BUFFER: Final = "max-buffer-size"


def keeping_all(own: "Container") -> dict[str, str]:
    """Return `KEEPS_ALL` for the engine that has created a container with `READABLE`.

    The engine adds its defaults to the options. If they have a buffer, it refuses the blocking
    mode, so the buffer is made too large to fill.
    """
    if _BUFFER in (own.attrs["HostConfig"]["LogConfig"]["Config"] or {}):
        return {**KEEPS_ALL, "mode": "non-blocking", _BUFFER: KEEPS_ALL["max-size"]}
    return {**KEEPS_ALL}


def keeping_all_on(
    client: "docker.DockerClient", image: str, labels: Mapping[str, str]
) -> dict[str, str]:
    """Return the same, from a container of `image` that is never started."""
    probe = client.containers.create(
        image, ["true"], network_mode="none", labels={**labels}, log_config=READABLE
    )
    try:
        return keeping_all(probe)
    finally:
        probe.remove(v=True)
