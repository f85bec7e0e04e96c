"""Which images and files the containers of a run have."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

import requests
from docker.errors import DockerException
from docker.models.containers import Container

from labrys.control.environments.docker import engine
from labrys.control.environments.docker.containers.compose import service_of_entry
from labrys.control.environments.docker.containers.copies import original_of
from labrys.control.environments.docker.containers.discovery import SERVICE, entry_of


def images_of(containers: Iterable[Container]) -> dict[str, str]:
    """Return the digests of their images: by service, or else by the name of the image.

    The image of labrys' own nodes counts only if no database has another.
    """
    every = list(containers)
    users = [each for each in every if SERVICE in each.labels or not _is_helper(each)]
    found = {_name(each): each for each in users or every}
    return {name: _digest(found[name]) for name in sorted(found)}


def mounted_in(containers: Iterable[Container]) -> list[Path]:
    """Return the files and folders of this machine that they have."""
    mounts = (mount for each in containers for mount in each.attrs.get("Mounts") or ())
    return sorted({original_of(mount["Source"]) for mount in mounts if mount["Type"] == "bind"})


def _is_helper(container: Container) -> bool:
    return engine.LABEL in container.labels and engine.DATABASE not in container.labels


def _name(container: Container) -> str:
    # The name of an image that compose builds has that of the project's folder.
    if SERVICE in container.labels:
        return service_of_entry(entry_of(container))
    return str(container.attrs["Config"]["Image"])


def _digest(container: Container) -> str:
    """Return what `docker pull` takes; of an image that is in no registry, its id."""
    with suppress(DockerException, requests.RequestException):  # it was removed meanwhile
        image: Any = container.image
        if digests := image.attrs.get("RepoDigests"):
            return str(min(digests)).partition("@")[2]
    return str(container.attrs["Image"])
