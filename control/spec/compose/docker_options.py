"""The container of a system with an `image`, from the words that `docker run` would get."""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from labrys.control.errors import UsageError
from labrys.control.spec.compose import contents
from labrys.control.spec.compose.mounts import Folders, bound_paths, hidden_folders
from labrys.control.spec.compose.project import INSTEAD
from labrys.control.spec.compose.service import Service, service_of
from labrys.control.spec.compose.supported import unsupported

_SHORT: Final = {
    "-e": "--env",
    "-u": "--user",
    "-w": "--workdir",
    "-v": "--volume",
    "-l": "--label",
}
_SWITCHES: Final = {"--init": "init", "--read-only": "read_only"}
_SINGLE: Final = {
    **{"--user": "user", "--workdir": "working_dir", "--restart": "restart"},
    **{"--shm-size": "shm_size", "--stop-signal": "stop_signal", "--platform": "platform"},
    "--stop-timeout": "stop_grace_period",
}
_REPEATED: Final = {
    **{"--env": "environment", "--volume": "volumes", "--tmpfs": "tmpfs", "--label": "labels"},
    **{"--group-add": "group_add", "--cap-add": "cap_add", "--cap-drop": "cap_drop"},
    **{"--security-opt": "security_opt", "--entrypoint": "entrypoint"},
}
"""Each with the key that a service of a compose file has for it."""


def service_for(
    node: str, options: Sequence[str], argv: Sequence[str], volumes: Sequence[str]
) -> Service:
    """Return the container of a node; `argv` begins with the image. Raises UsageError.

    It gets new `volumes` at these paths, unless its options mount something else there.
    """
    given: dict[str, Any] = {"volumes": [*map(_escaped, volumes)]}
    for flag, value in _flags(node, options):
        if flag in _REPEATED:
            given.setdefault(_REPEATED[flag], []).append(value)
        elif flag == "--stop-timeout":
            given[_SINGLE[flag]] = f"{value}s"
        else:
            given[{**_SINGLE, **_SWITCHES}[flag]] = value
    given["command"] = [*map(_escaped, argv[1:])]
    given["environment"] = dict(map(_variable, given.get("environment", ())))
    if lacking := ", ".join(unsupported(given, {})):
        raise _refusal(node, lacking)
    folders = Folders({*bound_paths(given, only_writable=True)}, hidden_folders([given]))
    try:
        return service_of(node, node, given, contents.image(argv[0]), {}, folders)
    except UsageError as error:
        raise UsageError(f"{node}: its container {error}") from error


def _flags(node: str, options: Sequence[str]) -> Iterator[tuple[str, str]]:
    words = iter(options)
    for word in words:
        if word[:2] in _SHORT:
            flag, value = _SHORT[word[:2]], word[2:].removeprefix("=") or None
        else:
            flag, equals, rest = word.partition("=")
            value = rest if equals else None
        if flag in _SWITCHES:
            yield flag, "" if value == "false" else "true"
        elif flag not in _SINGLE and flag not in _REPEATED:
            raise _refusal(node, flag)
        elif value is None and (value := next(words, None)) is None:
            raise UsageError(f"{node}: docker_options: {word} needs a value")
        else:
            yield flag, _escaped(value)


def _variable(word: str) -> tuple[str, str | None]:
    name, equals, value = word.partition("=")
    if equals:
        return name, value
    inherited = contents.variable(name)
    return name, None if inherited is None else _escaped(inherited)


def _escaped(text: str) -> str:
    return text.replace("$", "$$")


def _refusal(node: str, what: str) -> UsageError:
    return UsageError(
        f"{node}: docker_options: the simulation does not support {what}; remove that, or {INSTEAD}"
    )
