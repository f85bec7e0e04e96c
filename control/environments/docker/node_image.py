"""The image of the nodes: built once, even without access to a registry.

The recipe is in docker/. The base is pulled, or if that fails, made from Debian packages by
docker/make-base-image. The node's Python dependencies are added as wheels. pip fetches them on the
host, where proxies and certificates are set up, so the build itself needs no network. The node's
own code is not in the image, so it is rebuilt only when the Dockerfile or the dependencies change:
both are part of the tag. The base is kept; after a change of make-base-image remove it and the
image by hand (docker rmi).
"""

import fcntl
import hashlib
import json
import os
import platform
import shutil
import signal
import subprocess
import time
import warnings
from base64 import b64encode
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import docker
import requests
from docker.auth import load_config, resolve_authconfig
from docker.credentials import StoreError
from docker.errors import APIError, DockerException, ImageNotFound

from labrys.control.environments import wheels
from labrys.control.environments.docker.containers.log_options import READABLE
from labrys.control.environments.docker.engine import connect, labels
from labrys.control.errors import MachineError

_NEWEST = "trixie"


def _release() -> str:
    """Return the Debian release of the nodes: this machine's own, so that its packages run there.

    Other systems get the newest one, whose C library also runs their programs.
    """
    try:
        system = platform.freedesktop_os_release()
    except OSError:
        system = {}
    is_debian = system.get("ID") == "debian" and system.get("VERSION_ID") != "11"  # old Python
    return system.get("VERSION_CODENAME", _NEWEST) if is_debian else _NEWEST


RELEASE = _release()
PULLED_BASE = f"python:3.12-slim-{RELEASE}"
MADE_BASE = f"labrys-base:{RELEASE}"
_REPOSITORY = "labrys-node"
_PLACE = Path("/var/tmp")  # on a disk with space for a base system of 300 MB
_WORK_PREFIX = "labrys-image-"
_BASE_MADE_WITHIN_S = 1800
_SAID_EVERY_S = 15.0
_SAID_AT_MOST = 1500  # characters of a failed program's output in a message

Say = Callable[[str], None]


def ensure_image(say: Say) -> str:
    """Return the tag of the node image, and build it first if it is missing.

    The first build takes a few seconds with a pulled base. If the base has to be made, it takes a
    minute or, with a slow mirror of Debian, many; `say` gets a line at each step. Raises
    MachineError with the reason and the fix.
    """
    recipe, tag = image_recipe(), image_tag()
    with closing(connect()) as client:
        try:
            if not exists(client, tag):
                _make(client, recipe, tag, say)
        except (DockerException, OSError) as error:  # requests' errors are OSErrors
            raise MachineError(f"image: cannot build {tag}: {error}") from error
    return tag


def remove_stale_work() -> list[str]:
    """Remove the work folders of killed builds; return their names.

    Raises OSError if one cannot be removed.
    """
    mine = [f for f in _PLACE.glob(f"{_WORK_PREFIX}*/") if f.stat().st_uid == os.getuid()]
    if not mine:
        return []
    with open(_lock_path(), "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return []
        for folder in mine:
            shutil.rmtree(folder)
    return [str(folder) for folder in mine]


def image_tag() -> str:
    return f"{_REPOSITORY}:{_fingerprint(image_recipe())}"


def image_recipe() -> Path:
    """Return the folder with Dockerfile and make-base-image, which a wheel also has there."""
    return Path(__file__).resolve().parents[3] / "docker"


def _fingerprint(recipe: Path) -> str:
    parts = [(recipe / "Dockerfile").read_text(), *wheels.requirements(), RELEASE]
    return hashlib.sha256("\0".join(parts).encode()).hexdigest()[:12]


def _make(client: docker.DockerClient, recipe: Path, tag: str, say: Say) -> None:
    with work_folder(say) as work:
        if not exists(client, tag):
            started = time.monotonic()
            base = _ensure_base(client, recipe, work, say)
            _build(client, recipe, base, tag, work, say)
            say(f"image: {tag} is ready after {time.monotonic() - started:.0f} s")


@contextmanager
def work_folder(say: Say) -> Iterator[Path]:
    """Take the build lock and create a folder that `remove_stale_work` finds after a kill."""
    with _one_at_a_time(say), TemporaryDirectory(prefix=_WORK_PREFIX, dir=_PLACE) as work:
        yield Path(work)


def exists(client: docker.DockerClient, tag: str) -> bool:
    try:
        client.images.get(tag)
    except ImageNotFound:
        return False
    return True


@contextmanager
def _one_at_a_time(say: Say) -> Iterator[None]:
    """Keep two runs from building at once; the second one then uses the image of the first."""
    with open(_lock_path(), "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say("image: waiting for another run to finish building the image")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _lock_path() -> Path:
    return _PLACE / f"labrys-image.{os.getuid()}.lock"


def _existing_base(client: docker.DockerClient) -> str | None:
    return next((base for base in (MADE_BASE, PULLED_BASE) if exists(client, base)), None)


def _ensure_base(client: docker.DockerClient, recipe: Path, work: Path, say: Say) -> str:
    if base := _existing_base(client):
        return base
    say(f"image: pulling {PULLED_BASE}")
    try:
        _pull(client)
        return PULLED_BASE
    except (DockerException, requests.RequestException) as error:
        say(f"image: cannot pull it ({_first_line(error)})")
    say(
        "image: building a base image from Debian packages instead; this is done only once and "
        "takes about a minute, or longer on a slow connection"
    )
    _make_base(client, recipe, work, say)
    return MADE_BASE


def _pull(client: docker.DockerClient) -> None:
    """Pull the base, which is public, also if the user's credential helper does not work."""
    try:
        with warnings.catch_warnings(action="ignore"):  # The SDK warns of a missing helper.
            login = resolve_authconfig(load_config(), None) or {}
    except (DockerException, StoreError):
        login = {}
    client.images.pull(PULLED_BASE, auth_config=login)


def _without_logins(client: docker.DockerClient, work: Path) -> None:
    """Keep a build from asking the credential helpers: its base is there already.

    The SDK would replace an empty configuration with the user's, so this one has a login for a
    registry that cannot exist.
    """
    login = {"auth": b64encode(b"none:none").decode()}
    (file := work / "config.json").write_text(json.dumps({"auths": {"labrys.invalid": login}}))
    client.api.reload_config(str(file))


def _make_base(client: docker.DockerClient, recipe: Path, work: Path, say: Say) -> None:
    """Build the base image from Debian packages, which needs root but no registry."""
    rootfs = work / "rootfs.tar"
    _make_rootfs(recipe / "make-base-image", rootfs, say)
    say("image: importing the base")
    repository, tag = MADE_BASE.split(":")
    client.api.import_image_from_file(str(rootfs), repository=repository, tag=tag)
    rootfs.unlink()
    if not exists(client, MADE_BASE):
        raise MachineError(
            f"Docker imported the base system, but the resulting image {MADE_BASE} is missing"
        )


def _make_rootfs(script: Path, rootfs: Path, say: Say) -> None:
    """Run make-base-image and report each stage of debootstrap, and its progress if that takes
    long."""
    stages = {"Installing", "Retrieving", "Extracting", "Unpacking", "Configuring", "Packing"}
    steps: Counter[str] = Counter()
    said_s = 0.0
    lines: list[str] = []
    with subprocess.Popen(
        ["timeout", str(_BASE_MADE_WITHIN_S), "/bin/sh", str(script), str(rootfs), RELEASE],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        env={**os.environ, "TMPDIR": str(rootfs.parent)},
    ) as process:
        assert process.stdout is not None
        try:
            for line in process.stdout:
                lines.append(line)
                words = line.split()
                if len(words) > 1 and words[0] == "I:" and words[1] in stages:
                    steps[words[1]] += 1
                    count = steps[words[1]]
                    if count == 1 or time.monotonic() - said_s >= _SAID_EVERY_S:
                        so_far = f", {count} packages so far" if count > 1 else ""
                        say(f"image: base system: {words[1].lower()}{so_far}")
                        said_s = time.monotonic()
        except BaseException:
            # To the group of `timeout`, which may not know its child yet.
            os.killpg(process.pid, signal.SIGTERM)
            raise
    if process.returncode != 0:
        raise MachineError(
            f"no base image: cannot pull {PULLED_BASE}, and {script} failed (exit "
            f"{process.returncode}): {_tail(''.join(lines))}"
        )


def _build(
    client: docker.DockerClient, recipe: Path, base: str, tag: str, work: Path, say: Say
) -> None:
    context = work / "context"
    context.mkdir()
    shutil.copy(recipe / "Dockerfile", context)
    shutil.copy(requests.utils.DEFAULT_CA_BUNDLE_PATH, context / "certificates.pem")
    say(f"image: fetching {' and '.join(wheels.NODE_NEEDS)} for {base}")
    wheels.fetch(python_of(client, base, work), context / "wheels", "image")
    say(f"image: building on {base}")
    build_folder(client, context, base, tag, work)


def build_folder(
    client: docker.DockerClient, context: Path, base: str, tag: str, work: Path
) -> None:
    told: list[str] = []
    _without_logins(client, work)
    try:
        for step in client.api.build(
            path=str(context),
            tag=tag,
            buildargs={"BASE_IMAGE": base},
            # The Debian base has all packages. Another one may need apt.
            network_mode="none" if base == MADE_BASE else None,
            rm=True,
            forcerm=True,
            decode=True,
        ):
            told.append(step.get("stream") or step.get("error") or "")
            if "error" in step:
                raise MachineError(f"image: the build failed: {_tail(''.join(told))}")
    except APIError as error:
        raise MachineError(f"image: the engine refused the build: {error}") from error


def python_of(client: docker.DockerClient, base: str, work: Path) -> wheels.Python:
    try:
        told = client.containers.run(
            base,
            ["python3", "-c", wheels.WHICH_PYTHON],
            network_mode="none",
            remove=True,
            log_config=READABLE,
            labels=labels(work),
        )
    except DockerException as error:
        raise MachineError(f"image: no Python in {base}: {error}") from error
    return wheels.parse_python(told.decode())


def _first_line(error: Exception) -> str:
    """Return the error text of an engine or a connection, without the SDK's wrapping."""
    if isinstance(error, APIError) and error.explanation:
        return str(error.explanation).splitlines()[0][:200]
    return (str(error).splitlines() or [repr(error)])[0][:200]


def _tail(text: str) -> str:
    return text.strip()[-_SAID_AT_MOST:] or "no output"
