"""Starts a project of compose for one run, beside any other that the user has."""

import re
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from secrets import token_hex
from typing import Any, Final

import msgspec

from labrys.control.base.temporary import temporary_folder
from labrys.control.errors import MachineError, UsageError

_COMMANDS: Final = (("docker", "compose"), ("docker-compose",))
_SAID_AT_MOST: Final = 1500  # characters of its output in a message
_PROGRESS: Final = re.compile(r"^ *(Container|Network|Volume) \S+ +\w+(ing|ed) *\n", re.MULTILINE)

Model = Mapping[str, Any]
"""A compose file as compose itself prints it: defaults, variables and paths are filled in."""


def command() -> Sequence[str] | None:
    """Return the words that call compose on this machine, or None."""
    for words in _COMMANDS:
        if _version(words) is not None:
            return words
    return None


def is_old(words: Sequence[str]) -> bool:
    """Whether this is Compose 1, which prints no JSON and the services of all profiles."""
    return " version 1." in (_version(words) or "").partition("\n")[0]


def _version(words: Sequence[str]) -> str | None:
    program = shutil.which(words[0])
    return program and _version_of(program, *words[1:])


@cache
def _version_of(*words: str) -> str | None:
    done = subprocess.run([*words, "version"], capture_output=True, text=True, errors="replace")
    return None if done.returncode else done.stdout


def entries_of(name: str, service: Model) -> list[str]:
    """Return how a spec names the containers of a service: `db`, or `app:1` and `app:2`."""
    count = str(service.get("scale", (service.get("deploy") or {}).get("replicas", 1)))
    if count == "1" or not count.isdecimal():
        return [name]
    return [f"{name}:{number}" for number in range(1, int(count) + 1)]


def service_of_entry(entry: str) -> str:
    """Return the service of `db` or `app:2`."""
    return entry.partition(":")[0]


def call(*more: str) -> str:
    """Call compose and return its output. Raises UsageError with what it says, or MachineError."""
    words = command()
    if words is None:
        raise MachineError(
            "docker compose is not installed; install it (apt-get install docker-compose), or "
            "start the cluster yourself and test it with --attach"
        )
    with subprocess.Popen(
        [*words, *more],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        errors="replace",
    ) as process:
        try:
            out, err = process.communicate()
        except BaseException:
            process.terminate()
            raise
    if process.returncode != 0:
        said = _PROGRESS.sub("", err).strip()[-_SAID_AT_MOST:]
        raise UsageError(f"{' '.join(words)} failed: {said}")
    return out


def start(model: Model, folder: Path, labels: Mapping[str, str]) -> None:
    """Create and start everything in the model, with these labels; `folder` is that of its file.

    Images of its own are built as usual, and stay.
    """
    with temporary_folder("compose") as place:
        file = place / "compose.json"
        own = labelled(model, folder, labels)
        file.write_bytes(msgspec.json.encode(own))
        project = ("--project-directory", str(folder), "-p", f"labrys-{token_hex(4)}")
        if _shares_a_built_image(own):  # Compose 1 might try to pull it before it is built
            call(*project, "-f", str(file), "build")
        call(*project, "-f", str(file), "up", "-d", "--build")


def _shares_a_built_image(model: Model) -> bool:
    """Whether a service, such as a second replica, uses an image that another service builds."""
    services = model["services"].values()
    built = {each["image"] for each in services if "build" in each}
    return any(each.get("image") in built for each in services if "build" not in each)


def labelled(model: Model, folder: Path, labels: Mapping[str, str]) -> dict[str, Any]:
    """Return the model of a project that belongs to labrys, with networks and volumes of its own.

    What the model still calls external is shared; a run decides about that first, in `isolation`.
    """
    own = {key: value for key, value in model.items() if key != "name"}
    labels = {name: value.replace("$", "$$") for name, value in labels.items()}
    for kind in ("networks", "volumes"):
        own[kind] = {name: _own(each, labels) for name, each in (model.get(kind) or {}).items()}
    own["networks"].setdefault("default", {"labels": dict(labels)})
    prefix = project_name(model, folder)
    own["services"] = {
        # An image without a name would get a new one in each run.
        name: {
            **({"image": f"{prefix}-{name}"} if "build" in service else {}),
            **service,
            "labels": {**(service.get("labels") or {}), **labels},
        }
        for name, service in model["services"].items()
    }
    return own


def project_name(model: Model, folder: Path) -> str:
    """Return the name that the project has when the user starts it."""
    return str(model.get("name") or re.sub("[^a-z0-9_-]", "", folder.name.lower()).lstrip("_-"))


def _own(part: Mapping[str, Any] | None, labels: Mapping[str, str]) -> dict[str, Any]:
    part = dict(part or {})
    if part.get("external"):
        return part
    part.pop("name", None)  # a volume of this name may have the user's data
    return {**part, "labels": {**(part.get("labels") or {}), **labels}}
