"""Gives a container or an SSH host a user's program, and the libraries that it has on this machine.

Nodes in namespaces and in the simulator use this machine's files, so their programs find every
library. A container gets what it lacks at the usual paths. A host belongs to the user, so there
everything goes into the node's home, and its C library and loader stay as they are.
"""

import os
import re
import shlex
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Final

from labrys.control.base.host.relaunched import is_in_control_container
from labrys.control.base.temporary import temporary_folder
from labrys.control.environments.backends import backend_of
from labrys.control.environments.base import Environment, check
from labrys.control.errors import ClusterError
from labrys.control.systems.install import loaders

_ELF: Final = b"\x7fELF"
_OF_DISTRIBUTION: Final = ("/lib/", "/lib64/", "/usr/lib/", "/usr/lib64/", "/bin/", "/usr/bin/")
_MACH_O: Final = (b"\xcf\xfa\xed\xfe", b"\xca\xfe\xba\xbe\0\0\0")
"""How programs for macOS begin, for one processor and for several. Java's classes differ."""
_USUAL_LOADERS: Final = ("/lib64/ld-linux-x86-64.so.2", "/lib/ld-linux-aarch64.so.1")
_FOUND: Final = re.compile(r"^\s*(?:(\S+) => )?(/.*) \(0x", re.MULTILINE)
_MISSING: Final = re.compile(r"^\s*(\S+) => not found", re.MULTILINE)
_TOO_OLD: Final = re.compile(r": (/\S+): version .* not found")
_SEARCHED: Final = "/usr/lib"
"""The loader looks here last, and needs no cache for it."""
_PATH_VARIABLE: Final = "LD_LIBRARY_PATH"
_TIMEOUT_S: Final = 60.0


def provide_libraries(env: Environment, node: str, uploaded: Mapping[str, bytes]) -> None:
    """Copy the libraries that the programs among these files need. Raises ClusterError."""
    programs = {path: content for path, content in uploaded.items() if content[:4] == _ELF}
    if not (programs and _has_own_files(env)):
        return
    with temporary_folder("programs") as folder:
        for number, content in enumerate(programs.values()):
            (folder / str(number)).write_bytes(content)
        here = _libraries_of([*map(str, folder.iterdir())])
        for file in folder.iterdir():
            _provide_loader(env, node, file)
    own = {PurePosixPath(path).name for path in programs}
    if here := {name: path for name, path in here.items() if name not in own}:
        _complete(env, node, [str(PurePosixPath(env.home(node), path)) for path in programs], here)


def provide_program(env: Environment, node: str, argv: Sequence[str]) -> list[str]:
    """Copy the user's program if a command names it by its path here, and return the command.

    Raises ClusterError, also for a program that was built for macOS.
    """
    words = list(argv)
    program = next((word for word in words if word != "env" and "=" not in word), "")
    if is_in_control_container():
        _refuse_mach_o(env, node, program)
    is_own = program.startswith("/") and not program.startswith(_OF_DISTRIBUTION)
    # An interpreter is of no use without its other files.
    if not is_own or Path(program).name.startswith("python") or _start_of(program)[:4] != _ELF:
        return words
    if _has_own_files(env) and _lacks(env, node, program):
        copy = (
            f"{env.home(node)}/.programs{os.path.normpath(program)}" if _is_host(env) else program
        )
        words[words.index(program)] = copy
        if _lacks(env, node, copy):
            _copy(env, node, {copy: program})
            _provide_loader(env, node, Path(program))
            _complete(env, node, [copy], _libraries_of([program]))
    return words


def with_libraries(env: Environment, node: str, environ: Mapping[str, str]) -> dict[str, str]:
    """Return these variables, and on a host the one by which a program finds its libraries."""
    if not _is_host(env):
        return dict(environ)
    folders = filter(None, (environ.get(_PATH_VARIABLE), _host_folder(env, node)))
    return {**environ, _PATH_VARIABLE: ":".join(folders)}


def script_with_libraries(env: Environment, node: str, script: str) -> str:
    """Return the same for a shell script."""
    variables = with_libraries(env, node, {}).items()
    return "".join(f"export {name}={shlex.quote(value)}; " for name, value in variables) + script


def _refuse_mach_o(env: Environment, node: str, program: str) -> None:
    start = _start_of(os.path.join(env.home(node), program))
    if not start and _is_container(env):
        script = f"cd {env.home(node)} && od -An -tx1 -N8 {shlex.quote(program)} 2>/dev/null"
        start = bytes.fromhex(env.run(node, script).out)
    if start.startswith(_MACH_O):
        raise ClusterError(
            f"{node}: {program} was built for macOS, but the nodes run Linux; build it for Linux "
            f"on {os.uname().machine}, for example with GOOS=linux, or use an image"
        )


def _is_container(env: Environment) -> bool:
    backend = backend_of(env.name)
    return backend.uses_docker and backend.owns_processes


def _is_host(env: Environment) -> bool:
    return backend_of(env.name).uses_hosts


def _has_own_files(env: Environment) -> bool:
    return _is_container(env) or _is_host(env)


def _host_folder(env: Environment, node: str) -> str:
    return f"{env.home(node)}/.libraries"


def _lacks(env: Environment, node: str, path: str) -> bool:
    return env.run(node, f"test -e {shlex.quote(path)}").code != 0


def _start_of(path: str) -> bytes:
    with suppress(OSError), open(path, "rb") as file:
        return file.read(8)
    return b""


def _libraries_of(programs: Sequence[str], lister: Sequence[str] = ("ldd",)) -> dict[str, str]:
    """Return the paths of all libraries that these programs load on this machine, by name."""
    try:
        listed = subprocess.run(
            [*lister, *programs], capture_output=True, timeout=_TIMEOUT_S, check=False
        ).stdout
    except (OSError, subprocess.TimeoutExpired):  # The node's loader will name what is missing.
        return {}
    return {name or Path(path).name: path for name, path in _FOUND.findall(os.fsdecode(listed))}


def _provide_loader(env: Environment, node: str, program: Path) -> None:
    """Copy a dynamic loader that the node lacks, such as musl's or Nix's, and its libraries."""
    loader = None if _is_host(env) else loaders.loader_of(program.read_bytes())
    if loader is None or loader in _USUAL_LOADERS or not os.path.isfile(loader):
        return
    paths = {
        loader,
        *map(os.path.normpath, _libraries_of([str(program)], (loader, "--list")).values()),
    }
    _copy(env, node, {path: path for path in paths if _lacks(env, node, path)})


def _complete(
    env: Environment, node: str, programs: Sequence[str], here: Mapping[str, str]
) -> None:
    """Copy libraries from `here` until the programs lack none of them on the node."""
    left = {name: path for name, path in here.items() if not loaders.OF_GLIBC.match(name)}
    # The user's own builds come first, so that the node's namesakes do not replace them.
    paths = (os.path.normpath(path) for path in left.values())
    own = {path: path for path in paths if not path.startswith(_OF_DISTRIBUTION)}
    _copy_libraries(env, node, own)
    may_replace_glibc = "libc.so.6" in here and not _is_host(env)
    lister = script_with_libraries(env, node, f"ldd {shlex.join(programs)} 2>&1")
    while left or may_replace_glibc:
        listed = env.run(node, lister, timeout_s=_TIMEOUT_S).out
        places = {name: f"{_SEARCHED}/{name}" for name in _MISSING.findall(listed)}
        places |= {PurePosixPath(path).name: path for path in _TOO_OLD.findall(listed)}
        wanted = {places[name]: left.pop(name) for name in places.keys() & left.keys()}
        _copy_libraries(env, node, wanted)
        if may_replace_glibc and any(map(loaders.OF_GLIBC.match, places)):
            loaders.replace_glibc(env, node, here)
            may_replace_glibc = False
        elif not wanted:
            return
        # The loader of another distribution may search other folders, but it reads this cache.
        if not _is_host(env):
            env.run(node, "ldconfig", timeout_s=_TIMEOUT_S)


def _copy_libraries(env: Environment, node: str, sources: Mapping[str, str]) -> None:
    """Copy libraries, which are given by the paths that they would have in a container."""
    if _is_host(env):
        folder = _host_folder(env, node)
        sources = {f"{folder}/{os.path.basename(at)}": source for at, source in sources.items()}
    _copy(env, node, sources)


def _copy(env: Environment, node: str, sources: Mapping[str, str]) -> None:
    """Copy files of this machine, which are given by their absolute paths on the node."""
    for target, source in sources.items():
        env.upload(node, {".copied": Path(source).read_bytes()})
        moved = shlex.join(["mv", "-f", f"{env.home(node)}/.copied", target])
        script = f"mkdir -p {shlex.quote(os.path.dirname(target))} && {moved}"
        check(node, f"copying {source}", env.run(node, script, timeout_s=_TIMEOUT_S))
