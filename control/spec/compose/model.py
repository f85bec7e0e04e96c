"""What the compose files of a test say, as compose itself merges them.

An entry of `Spec.services` is one container: `db`, or `app:2` for a replica of the service `app`.
"""

import os
from collections.abc import Collection, Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

from labrys.control.base.secrets import env_file
from labrys.control.environments.docker.containers import compose
from labrys.control.environments.docker.containers.compose import Model
from labrys.control.environments.docker.containers.isolation import SETTING
from labrys.control.errors import UsageError
from labrys.control.spec.yaml_file import YamlFile, yaml_value

Named = str | Sequence[str] | None
"""The field `compose` of a spec."""

_USUAL: Final = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
_OVERRIDES: Final = tuple(
    f"{stem}.override.{ending}"
    for stem in ("compose", "docker-compose")
    for ending in ("yml", "yaml")
)
"""The files that compose takes from its folder by itself: the first of each that is there."""


def each_of(named: Named) -> list[str]:
    """Return the files as they are named."""
    return [named] if isinstance(named, str) else [*(named or ())]


def as_named(files: Sequence[str]) -> str | list[str] | None:
    """Return the field for these files: a list only for several."""
    return [*files] if len(files) > 1 else next(iter(files), None)


def files_of(named: Named) -> list[Path]:
    """Return the files, absolute. Alone, the usual file of a folder brings its override."""
    files = [Path(os.path.expanduser(each)).absolute() for each in each_of(named)]
    if len(files) == 1 and files == _first_in(files[0].parent, _USUAL):
        return files + _first_in(files[0].parent, _OVERRIDES)
    return files


def exactly(named: str | list[str] | None) -> str | list[str] | None:
    """Return the field for these files alone: naming a file twice keeps its override out."""
    files = each_of(named)
    return files * 2 if len(files_of(named)) > len(files) else named


def _first_in(folder: Path, names: Sequence[str]) -> list[Path]:
    return [folder / name for name in names if os.path.lexists(folder / name)][:1]


def left_out(files: Sequence[Path]) -> list[Path]:
    """Return the files that `docker compose up` would apply on top of the only file of a test.

    These are the later files of `COMPOSE_FILE`, or else the override file. A test that names
    several files has chosen its own overrides.
    """
    first, folder = files[0], files[0].parent
    brought = files_of(str(first))
    if not {*files} <= {*brought}:
        return []
    settings = env_file.read(folder / ".env") | dict(os.environ)
    names = settings.get("COMPOSE_FILE", "").split(settings.get("COMPOSE_PATH_SEPARATOR") or ":")
    listed = [Path(os.path.normpath(folder / name)) for name in names if name]
    usual = listed[1:] if listed[:1] == [Path(os.path.normpath(first))] else brought
    return [file for file in usual if file not in files]


def containers_by_service(named: Named) -> dict[str, list[str]]:
    """Return the entries of each service, of any profile. Raises UsageError."""
    files = tuple(files_of(named))
    contents = tuple(map(_content, (*files, files[0].with_name(".env"))))
    return {name: [*its] for name, its in _containers(files, contents, *os.environ.items()).items()}


@lru_cache(maxsize=16)
def _containers(files: Sequence[Path], *_what_they_depend_on: object) -> dict[str, list[str]]:
    """A suite asks this for each of its tests."""
    return {name: compose.entries_of(name, its) for name, its in read(files)["services"].items()}


def _content(file: Path) -> bytes | None:
    try:
        return file.read_bytes() if file.is_file() else None
    except OSError:
        return None


def read(files: Sequence[Path], needed: Collection[str] = ()) -> Model:
    """Return the model with the services of all profiles. Raises UsageError.

    A profile that is off may lack a file. Then those are left out, unless a service is `needed`.
    """
    words = compose.command()
    missing = [file for file in files if not os.path.isfile(file)]
    if missing or words is None:  # a missing one gets the error of every other YAML file
        return _checked(YamlFile((missing or files)[0], "compose file").content, files)
    if compose.is_old(words):
        model = _checked(yaml_value(_config(files), str(files[0])), files)
        return {**model, SETTING: setting} if (setting := _setting_in(files)) else model
    try:
        said = _config(files, "--format", "json", profile="*")
    except UsageError:
        said = _config(files, "--format", "json")
        if not yaml_value(said, str(files[0]))["services"].keys() >= {*needed}:
            raise
    return _checked(yaml_value(said, str(files[0])), files)


def switched_on(files: Sequence[Path], model: Model) -> set[str]:
    """Return the services that compose starts if none is named. Raises UsageError."""
    plain = {name for name, service in model["services"].items() if not service.get("profiles")}
    words = compose.command()
    if len(plain) == len(model["services"]) or words is None or compose.is_old(words):
        return plain
    return {*_config(files, "--services").split()}  # COMPOSE_PROFILES may be in `.env`


def _setting_in(files: Sequence[Path]) -> object:
    """Return labrys' extension field from the last file that has it, since Compose 1 omits it."""
    for file in reversed(files):
        if SETTING.encode() in (_content(file) or b""):
            content = YamlFile(file, "compose file").content
            if isinstance(content, Mapping) and SETTING in content:
                return content[SETTING]
    return None


def _config(files: Sequence[Path], *more: str, profile: str | None = None) -> str:
    named = (word for file in dict.fromkeys(files) for word in ("-f", str(file)))
    return compose.call(*named, *(("--profile", profile) if profile else ()), "config", *more)


def _checked(model: Any, files: Sequence[Path]) -> Model:
    services = model.get("services") if isinstance(model, Mapping) else None
    if not services or not isinstance(services, Mapping):
        raise UsageError(f"{files[0]}: has no services, so it is not a compose file")
    return dict(model)
