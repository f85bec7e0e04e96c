"""Remembers which faults have worked here, since their trial takes as long as several seeds.

Only successes are remembered, so a fault is tried again after its obstacle has been removed. They
count until the machine restarts, or labrys, its tools, the engine or the node image change.
"""

import functools
import hashlib
import os
import shutil
from collections.abc import Collection, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.fault_kinds import OF_ENVIRONMENTS
from labrys.control.base.fingerprint import fingerprint
from labrys.control.environments.backends import backend_of
from labrys.control.environments.scripts import search_path
from labrys.control.errors import LabrysError
from labrys.control.nemesis.ledger import GATES
from labrys.control.nemesis.nemesis import possible
from labrys.control.run.fault_trial import try_faults
from labrys.control.store.run_directory import write_atomically
from labrys.control.systems.install import packages

_TOOLS: Final = ("cc", "iptables", "iptables-restore", "ip", "ss", "nsenter")
_RIGHTS: Final = ("CapEff", "CapBnd", "Seccomp:", "Groups")
"""The lines of a process's status that say what it may do."""


class _Known(msgspec.Struct):
    setting: str
    kinds: list[str]


@functools.cache
def obstacles_of_faults(env: str, hosts: Sequence[str]) -> Mapping[str, str | None]:
    """Return the same as `try_faults`. The same trial also tries the gates."""
    if backend_of(env).uses_hosts:  # labrys would not notice if they had changed.
        return try_faults(env, hosts)
    found = _obstacles(env, [*OF_ENVIRONMENTS, *[GATES] * backend_of(env).has_gates])
    return {kind: found[kind] for kind in OF_ENVIRONMENTS}


def obstacle_of_gates(env: str) -> str | None:
    """Return why the gates of an environment do not work on this machine, or None."""
    return _obstacles(env, [GATES])[GATES]


def _obstacles(env: str, kinds: Collection[str]) -> dict[str, str | None]:
    file, setting, worked = packages.cache() / f"faults-{env}.json", _setting(env), list[str]()
    with suppress(OSError, msgspec.DecodeError):
        known = msgspec.json.decode(file.read_bytes(), type=_Known)
        worked = known.kinds if known.setting == setting else []
    found = dict.fromkeys(kinds) | possible([kind for kind in kinds if kind != GATES], env)[1]
    if due := [kind for kind in kinds if kind not in worked and found[kind] is None]:
        found |= try_faults(env, kinds=due)
        worked += [kind for kind in due if found[kind] is None]
        if setting := setting or _setting(env):  # The trial may have built the image.
            with suppress(OSError, LabrysError):
                file.parent.mkdir(parents=True, exist_ok=True)
                write_atomically(file, msgspec.json.encode(_Known(setting, worked)))
    return found


def _setting(env: str) -> str | None:
    """Return a checksum of all that the trial depends on; None if some of that is unknown."""
    tools = [path for name in _TOOLS if (path := shutil.which(name, path=search_path()))]
    try:
        status = Path("/proc/self/status").read_text().splitlines()
        facts = [
            fingerprint(),
            Path("/proc/sys/kernel/random/boot_id").read_text(),
            [os.geteuid(), os.readlink("/proc/self/ns/user")],
            [line for line in status if line.startswith(_RIGHTS)],
            [(os.path.realpath(path), os.stat(path).st_mtime_ns) for path in tools],
            _of_engine() if backend_of(env).uses_docker else None,
        ]
    except (OSError, LabrysError):  # The errors of Docker's client are among them.
        return None
    return hashlib.sha256(repr(facts).encode()).hexdigest()


def _of_engine() -> list[object]:
    from labrys.control.environments.docker import engine, node_image

    with closing(engine.connect()) as client:
        info, image = client.info(), client.images.get(node_image.image_tag())
    return [image.id, *map(info.get, ("ID", "ServerVersion", "SecurityOptions", "DefaultRuntime"))]
