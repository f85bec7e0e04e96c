"""Finds the secrets among what the workers of a cluster get for simulated containers."""

from collections.abc import Hashable, Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Final

from labrys.control.base.secrets import files
from labrys.control.base.secrets.credentials import credentials_in
from labrys.control.spec.compose import trees
from labrys.control.spec.compose.contents import File, Folder, Image
from labrys.control.spec.compose.mounts import OneFile
from labrys.control.spec.compose.service import Service
from labrys.control.systems.user_code.file_names import as_typed

_OF_DISTRIBUTION: Final = (
    *("bin", "etc/pam.d", "etc/pki", "etc/ssl/certs", "lib", "opt/java", "sbin", "var/cache"),
    *(f"usr/{name}" for name in ("bin", "include", "lib", "lib64", "libexec", "sbin", "share")),
    *(f"usr/local/{name}" for name in ("bin", "go", "include", "lib", "share")),
    *("var/lib/dpkg", "var/lib/pam"),
)
"""Folders of an image with public certificates and programs that are named like secrets."""
_EXAMPLE_KEY: Final = "ssl-cert-snakeoil.key"


def secrets_of_containers(contents: Mapping[Hashable, Any]) -> Iterator[str]:
    """Yield a name for each secret file and variable in a rehearsal's contents."""
    for key, found in contents.items():
        match key, found:
            case ("path", str(path), *_), Folder():  # the rest names the folders that volumes hide
                is_all = files.has_secret_name(Path(path).name)
                inside = [""] if is_all else files.secrets_below(trees.root_of(found.tree))
                yield from (as_typed(str(Path(path, name))) for name in inside)
            case ("path", str(path), *_), File() if files.is_secret(Path(path)):
                yield as_typed(path)
            case _, Image():
                yield from (f"/{name} in the image {found.name}" for name in _in_image(found.tree))
            case ("variable", name), str():
                yield f"${name}"
            case ("model", _), dict():
                for project in found.values():
                    for member in project.members.values():
                        yield from _of_service(member.service)


def public_images(contents: Mapping[Hashable, Any]) -> set[str]:
    """Return the trees that a worker may keep: the images without a secret file."""
    images = (each for each in contents.values() if isinstance(each, Image))
    return {image.tree for image in images if not _in_image(image.tree)}


def _of_service(service: Service) -> Iterator[str]:
    for name, value in service.environ.items():
        if any(credentials_in(name, value)):
            yield f"${name} of {service.entry}"
    if any(credentials_in("", " ".join(service.argv))):
        yield f"the command of {service.entry}"
    for mount in service.mounts:
        if isinstance(mount, OneFile) and files.has_secret_name(mount.target):
            yield f"{mount.target} of {service.entry}"


@cache
def _in_image(tree: str) -> list[Path]:
    found = files.secrets_below(trees.root_of(tree), _OF_DISTRIBUTION)
    return [file for file in found if file.name != _EXAMPLE_KEY]
