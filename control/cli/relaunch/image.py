"""The image of the control container: the node image with a compiler, Compose and this labrys."""

import hashlib
import shutil
from collections.abc import Callable, Sequence
from contextlib import closing
from importlib import metadata
from typing import Final

from docker.errors import DockerException

from labrys.control.cli.relaunch import packages
from labrys.control.environments.docker import engine, node_image
from labrys.control.errors import MachineError

REPOSITORY: Final = "labrys-control"


def ensure(needed: Sequence[metadata.Distribution], say: Callable[[str], None]) -> str:
    """Return the tag of an image with these packages, and build it first if it is missing.

    Raises MachineError.
    """
    base = node_image.ensure_image(say)
    digest = hashlib.sha256(repr([base, *((each.name, each.version) for each in needed)]).encode())
    for file in packages.contents().values():
        digest.update(file.read_bytes())
    tag = f"{REPOSITORY}:{digest.hexdigest()[:12]}"
    try:
        with closing(engine.connect()) as client:
            if node_image.exists(client, tag):
                return tag
            with node_image.work_folder(say) as work:
                if node_image.exists(client, tag):
                    return tag
                say(f"image: building {tag}, because labrys or the packages of the test are new")
                (context := work / "context").mkdir()
                shutil.copy(
                    node_image.image_recipe() / "Dockerfile.desktop", context / "Dockerfile"
                )
                python = node_image.python_of(client, base, work)
                packages.make_wheels(needed, python, context / "wheels", say)
                node_image.build_folder(client, context, base, tag, work)
    except (DockerException, OSError) as error:  # The errors of requests are OSErrors.
        raise MachineError(f"image: cannot build {tag}: {error}") from error
    return tag
