"""Gives a node's container the shared libraries that a user's program has on this machine.

Nodes in namespaces and in the simulator use this machine's files, so their programs find every
library. A container has only the libraries in its image.
"""

import os
import re
import shlex
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

from labrys.control.environments._backends.table import backend_of
from labrys.control.environments.base import Environment, check
from labrys.control.temporary import temporary_folder

_ELF: Final = b"\x7fELF"
_OF_DISTRIBUTION: Final = ("/lib/", "/lib64/", "/usr/lib/", "/usr/lib64/", "/bin/", "/usr/bin/")
_OF_GLIBC: Final = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|util))\.so\b")
"""These work only together with the container's own loader."""
_FOUND: Final = re.compile(r"^\s*(?:(\S+) => )?(/.*) \(0x", re.MULTILINE)
_MISSING: Final = re.compile(r"^\s*(\S+) => not found", re.MULTILINE)
_TOO_OLD: Final = re.compile(r": (/\S+): version .* not found")
_SEARCHED: Final = "/usr/lib"
"""The loader looks here last, and needs no cache for it."""
_TIMEOUT_S: Final = 60.0


def provide_libraries(env: Environment, node: str, uploaded: Mapping[str, bytes]) -> None:
    """Copy the libraries that the programs among these files need. Raises ClusterError."""
    programs = {path: content for path, content in uploaded.items() if content[:4] == _ELF}
    if not (programs and _is_container(env)):
        return
    with temporary_folder("programs") as folder:
        for number, content in enumerate(programs.values()):
            (folder / str(number)).write_bytes(content)
        here = _libraries_of([*map(str, folder.iterdir())])
    own = {PurePosixPath(path).name for path in programs}
    if here := {name: path for name, path in here.items() if name not in own}:
        _complete(env, node, [str(PurePosixPath(env.home(node), path)) for path in programs], here)


def provide_program(env: Environment, node: str, argv: Sequence[str]) -> None:
    """Copy the user's program if a command names it by its path here. Raises ClusterError."""
    program = next((word for word in argv if word != "env" and "=" not in word), "")
    is_own = program.startswith("/") and not program.startswith(_OF_DISTRIBUTION)
    # An interpreter is of no use without its other files.
    if not is_own or Path(program).name.startswith("python") or not _is_elf(program):
        return
    if _is_container(env) and env.run(node, f"test -e {shlex.quote(program)}").code:
        _copy(env, node, {program: program})
        _complete(env, node, [program], _libraries_of([program]))


def _is_container(env: Environment) -> bool:
    backend = backend_of(env.name)
    return backend.uses_docker and backend.owns_processes


def _is_elf(path: str) -> bool:
    with suppress(OSError), open(path, "rb") as file:
        return file.read(4) == _ELF
    return False


def _libraries_of(programs: Sequence[str]) -> dict[str, str]:
    """Return the paths of all libraries that these programs load on this machine, by name."""
    try:
        listed = subprocess.run(
            ["ldd", *programs], capture_output=True, timeout=_TIMEOUT_S, check=False
        ).stdout
    except (OSError, subprocess.TimeoutExpired):  # The node's loader will name what is missing.
        return {}
    found = {name or Path(path).name: path for name, path in _FOUND.findall(os.fsdecode(listed))}
    return {name: path for name, path in found.items() if not _OF_GLIBC.match(name)}


def _complete(
    env: Environment, node: str, programs: Sequence[str], here: Mapping[str, str]
) -> None:
    """Copy libraries from `here` until the programs lack none of them on the node."""
    # The user's own builds keep their paths, so that the image's namesakes do not replace them.
    paths = (os.path.normpath(path) for path in here.values())
    _copy(env, node, {path: path for path in paths if not path.startswith(_OF_DISTRIBUTION)})
    left = dict(here)
    while left:
        listed = env.run(node, f"ldd {shlex.join(programs)} 2>&1", timeout_s=_TIMEOUT_S).out
        places = {name: f"{_SEARCHED}/{name}" for name in _MISSING.findall(listed)}
        places |= {PurePosixPath(path).name: path for path in _TOO_OLD.findall(listed)}
        wanted = {places[name]: left.pop(name) for name in places.keys() & left.keys()}
        if not wanted:
            return
        _copy(env, node, wanted)


def _copy(env: Environment, node: str, sources: Mapping[str, str]) -> None:
    """Copy files of this machine, which are given by their absolute paths on the node."""
    for target, source in sources.items():
        env.upload(node, {".copied": Path(source).read_bytes()})
        moved = shlex.join(["mv", "-f", f"{env.home(node)}/.copied", target])
        script = f"mkdir -p {shlex.quote(os.path.dirname(target))} && {moved}"
        check(node, f"copying {source}", env.run(node, script, timeout_s=_TIMEOUT_S))
