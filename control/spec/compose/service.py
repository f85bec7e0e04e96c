"""One container, as its service and its image together describe it."""

import re
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from signal import SIGRTMAX
from typing import Any, Final

import msgspec

from labrys.checkers.logs.marks import GRACE_S
from labrys.control.environments.docker.containers.compose import Model
from labrys.control.environments.docker.containers.signals import signal_number
from labrys.control.errors import UsageError
from labrys.control.spec.compose import trees
from labrys.control.spec.compose.contents import Image
from labrys.control.spec.compose.mounts import Folders, Mount, mounts_of, unescaped
from labrys.control.spec.compose.supported import CAPABILITIES, capability

_USUAL_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_SECOND_NS: Final = 10**9
_UNITS_NS: Final = {
    **{"ns": 1, "us": 10**3, "µs": 10**3, "ms": 10**6},
    **{"s": _SECOND_NS, "m": 60 * _SECOND_NS, "h": 3600 * _SECOND_NS},
}
_DURATION: Final = re.compile(r"([\d.]+)(ns|us|µs|ms|s|m|h)")


class HealthCheck(msgspec.Struct, frozen=True):
    """A `healthcheck`, with Docker's defaults."""

    argv: tuple[str, ...]
    retries: int = 3
    interval_ns: int = 30 * _SECOND_NS
    timeout_ns: int = 30 * _SECOND_NS
    start_period_ns: int = 0
    start_interval_ns: int = 5 * _SECOND_NS


class Restart(msgspec.Struct, frozen=True):
    """A restart policy."""

    after_success: bool = False
    after_failure: bool = False
    attempts_max: int = 0
    """0: no limit."""


class Service(msgspec.Struct, frozen=True, kw_only=True):
    """All that the start of a container needs."""

    entry: str
    """How a spec names it: `db`, or `app:2` for a replica."""
    image: Image
    argv: tuple[str, ...]
    environ: Mapping[str, str]
    workdir: str
    ids: tuple[int, ...]
    """Its user, its group, and its other groups."""
    capabilities: int
    hostname: str
    mounts: tuple[Mount, ...]
    check: HealthCheck | None
    restart: Restart
    extra_hosts: tuple[tuple[str, str], ...]
    """Names with their addresses."""
    has_init: bool
    is_read_only: bool
    keeps_input_open: bool
    stop_signal: int
    grace_ns: int


def service_of(
    entry: str, machine: str, given: Model, image: Image, model: Model, folders: Folders
) -> Service:
    """Return the container of a service. Raises UsageError, with words that follow its name."""
    config = image.config
    ids, home = _identity(image, given)
    hostname = unescaped(given.get("hostname") or machine)
    environ = {"PATH": _USUAL_PATH, "HOSTNAME": hostname, "HOME": home}
    environ |= (each.split("=", 1) for each in config.get("Env") or () if "=" in each)
    for name, value in (given.get("environment") or {}).items():
        if value is None:
            environ.pop(name, None)
        else:
            environ[name] = unescaped(value)
    return Service(
        entry=entry,
        image=image,
        argv=_argv(given, config),
        environ=environ,
        workdir=unescaped(given.get("working_dir") or "") or config.get("WorkingDir") or "/",
        ids=ids,
        capabilities=_capabilities(given),
        hostname=hostname,
        mounts=mounts_of(entry, given, model, config.get("Volumes") or (), folders),
        check=_health_check(given.get("healthcheck") or {}, config),
        restart=_restart(given),
        extra_hosts=_extra_hosts(given.get("extra_hosts") or ()),
        has_init=bool(given.get("init")),
        is_read_only=bool(given.get("read_only")),
        keeps_input_open=bool(given.get("stdin_open") or given.get("tty")),
        stop_signal=_stop_signal(str(given.get("stop_signal") or config.get("StopSignal") or "")),
        grace_ns=_duration_ns(str(given.get("stop_grace_period", f"{GRACE_S}s"))),
    )


def _words(command: str | Sequence[str] | None) -> list[str]:
    return [*map(unescaped, shlex.split(command) if isinstance(command, str) else command or ())]


def _argv(given: Model, config: Model) -> tuple[str, ...]:
    command = _words(given.get("command"))
    if given.get("entrypoint") is not None:  # it also replaces the command of the image
        argv = (*filter(None, _words(given["entrypoint"])), *command)
    else:
        argv = (*(config.get("Entrypoint") or ()), *(command or config.get("Cmd") or ()))
    if not argv:
        raise UsageError("has no command, and its image defines none; set `command`")
    return argv


def _identity(image: Image, given: Model) -> tuple[tuple[int, ...], str]:
    """Return the ids of a container, and the home of its user."""
    root = trees.root_of(image.tree)
    users, groups = _table(root, "/etc/passwd", 7), _table(root, "/etc/group", 4)
    user, _, group = str(given.get("user") or image.config.get("User") or "0").partition(":")
    unlisted = ["", "", user, "0", "", "/"]
    name, _, uid, gid, _, home, *_ = next((r for r in users if user in (r[0], r[2])), unlisted)
    others = [] if group else [row[2] for row in groups if name and name in row[3].split(",")]
    numbers = {row[0]: row[2] for row in reversed(groups)}
    named = [group or gid, *others, *map(str, given.get("group_add") or ())]
    ids = [uid, *(numbers.get(each, each) for each in named)]
    if unknown := [each for each in ids if not each.isdecimal()]:
        raise UsageError(f"names the user or group {unknown[0]}, which its image does not have")
    return (int(ids[0]), int(ids[1]), *sorted({*map(int, ids[1:])})), home


def _table(root: Path, path: str, width: int) -> list[list[str]]:
    file = Path(f"{root}{trees.within(root, path)}")
    lines = file.read_text(errors="replace").splitlines() if file.is_file() else ()
    return [row for line in lines if len(row := line.split(":")) >= width]


def _capabilities(given: Model) -> int:
    dropped, added = ({*map(capability, given.get(key) or ())} for key in ("cap_drop", "cap_add"))
    kept = set() if "ALL" in dropped else CAPABILITIES.keys() - dropped
    return sum(1 << number for name, number in CAPABILITIES.items() if name in kept | added)


def _health_check(given: Model, config: Model) -> HealthCheck | None:
    of_image = config.get("Healthcheck") or {}
    test = ["CMD-SHELL", given["test"]] if isinstance(given.get("test"), str) else given.get("test")
    kind, *words = [*map(unescaped, test or ())] or of_image.get("Test") or ["NONE"]
    if kind == "NONE" or given.get("disable"):
        return None
    shell = config.get("Shell") or ("/bin/sh", "-c")
    settings = {"retries": given.get("retries") or of_image.get("Retries")}
    for key in ("interval", "timeout", "start_period", "start_interval"):
        in_image = of_image.get(key.title().replace("_", ""))
        settings[f"{key}_ns"] = _duration_ns(given.get(key, "")) or in_image
    argv = (*shell, *words) if kind == "CMD-SHELL" else (*words,)
    return HealthCheck(argv, **{name: value for name, value in settings.items() if value})


def _duration_ns(text: str) -> int:
    return round(sum(float(number) * _UNITS_NS[unit] for number, unit in _DURATION.findall(text)))


def _stop_signal(name: str) -> int:
    number = signal_number(name or "TERM")
    if not 0 < number <= SIGRTMAX:
        raise UsageError(f"has the unknown stop signal {name}; use a name such as SIGTERM")
    return number


def _restart(given: Model) -> Restart:
    if policy := (given.get("deploy") or {}).get("restart_policy"):
        condition, attempts = policy.get("condition", "any"), policy.get("max_attempts")
    else:
        condition, _, attempts = str(given.get("restart") or "no").partition(":")
    is_always = condition in ("any", "always", "unless-stopped")
    is_on_failure = condition == "on-failure"
    return Restart(is_always, is_always or is_on_failure, int(attempts or 0) * is_on_failure)


def _extra_hosts(given: Any) -> tuple[tuple[str, str], ...]:
    lines = [f"{k}={v}" for k, v in given.items()] if isinstance(given, Mapping) else given
    pairs = (re.split("[=:]", line, maxsplit=1) for line in lines)
    return tuple(sorted((name, address) for name, address in pairs))
