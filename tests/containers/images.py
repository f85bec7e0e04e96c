"""Images that stand in for published ones, made from this machine's packages.

Each function builds an image in an empty folder, yields its tag and then removes it.
"""

import shutil
import subprocess
from collections.abc import Iterator
from importlib.metadata import distribution
from pathlib import Path
from secrets import token_hex

from tests.containers.engine import node_image
from tests.containers.own_cluster import docker

from labrys.control.systems.builtin.redis import Redis
from labrys.system import debian


def postgres(folder: Path) -> Iterator[str]:
    packages = debian(["postgresql"], "the image needs them", with_dependencies=True)
    shutil.copytree(packages / "usr", folder / "usr", symlinks=True)
    (folder / "serve").write_text(
        "PATH=$(echo /usr/lib/postgresql/*/bin):$PATH\n"
        "[ -e /tmp/db ] || initdb -D /tmp/db -U postgres -A $POSTGRES_HOST_AUTH_METHOD\n"
        "echo host all all all $POSTGRES_HOST_AUTH_METHOD >/tmp/db/pg_hba.conf\n"
        "exec postgres -D /tmp/db -h '*' -k /tmp\n"
    )
    yield from image_of(folder, "COPY . /", "USER nobody", 'CMD ["sh", "/serve"]')


def redis(folder: Path) -> Iterator[str]:
    packages = debian(Redis.packages, "the image needs them")
    shutil.copytree(packages / "usr", folder / "usr", symlinks=True)
    start = 'CMD ["redis-server", "--protected-mode", "no"]'
    yield from image_of(folder, "COPY . /", "WORKDIR /tmp", start)


def python(folder: Path) -> Iterator[str]:
    """It has the driver for PostgreSQL, so that nothing needs to be downloaded."""
    for name in ("pg8000", "scramp", "asn1crypto", "python-dateutil"):
        for file in distribution(name).files:
            if file.locate().is_file() and ".." not in file.parts:
                (folder / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(file.locate(), folder / file)
    yield from image_of(folder, "COPY . /usr/lib/python3/dist-packages/")


def built_from(base: str) -> list[str]:
    """Return the images that the simulation has built on top of another."""
    layers = _layers(base)
    assert layers, f"there is no image {base}"
    names = docker("images", "--format", "{{.Repository}}:{{.Tag}}", "labrys-built").split()
    return [name for name in names if _layers(name) >= layers]


def remove_untagged_copies(name: str) -> None:
    """Remove the untagged copies of an image that Compose built in earlier runs."""
    layers = _layers(name)
    filters = ("--filter", "dangling=true", "--filter", "label=com.docker.compose.project")
    for untagged in docker("images", "-q", *filters).split():
        if _layers(untagged) == layers:
            # Another test may be using a copy. It then removes that copy itself.
            subprocess.run(["docker", "rmi", untagged], capture_output=True)


def _layers(name: str) -> set[str]:
    """Return the layers of an image. There are none if it does not exist."""
    words = ["docker", "inspect", "-f", '{{join .RootFS.Layers " "}}', name]
    return {*subprocess.run(words, capture_output=True, text=True).stdout.split()}


def image_of(folder: Path, *lines: str) -> Iterator[str]:
    """Add these lines of a Dockerfile to the node image."""
    tag = f"labrys-test-roles:{token_hex(4)}"
    (folder / "Dockerfile").write_text("\n".join([f"FROM {node_image()}", *lines]))
    docker("build", "-q", "-t", tag, str(folder))
    yield tag
    docker("rmi", "-f", tag)
