"""Records what the nodes of a run have started: its files, programs and images."""

import os
import re
import shutil
import sys
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Final

from labrys.control.base.secrets.sources import learn_files, learn_settings
from labrys.control.base.secrets.variables import learn_named
from labrys.control.environments.backends import backend_of
from labrys.control.environments.scripts import search_path
from labrys.control.errors import LabrysError
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance.imports import is_installed, with_imported
from labrys.control.store.provenance.record import write_tested
from labrys.control.systems.install.checksums import DIGITS, file_hash
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.roles.stack import parts_of
from labrys.control.systems.user_code import own_file
from labrys.control.systems.user_code.start_command import python_call

_INTERPRETERS: Final = re.compile(r"(ba|da|z)?sh|env|node|java|perl|php|ruby|bun|deno|python[\d.]*")
_MODULE_ENDS: Final = (".py", "/__main__.py")
_PATH: Final = re.compile(r"""(?<=")/[^"\n]+|(?<=')/[^'\n]+|(?<![\w.])/[^\s"';:&|<>()]+""")

read_before: dict[str, set[str]] = {}
"""By system and options: what `install` has read once, it may not read again for the next seed."""


def record_tested(run_dir: Path, spec: Spec, system: ProcessSystem) -> None:
    """Complete the record of a run after its set-up. What cannot be found out is left out."""
    read = read_before.setdefault(f"{spec.system} {spec.system_options}", set())
    read |= system._labrys_files_read
    with suppress(Exception):  # like the report, this never changes a verdict
        images, mounted = getattr(system.env, "_contents", _no_containers)()
        parts = parts_of(system)
        in_place = [file for part in parts for file in _in_place(part)]
        used = [*in_place, *map(Path, sorted(read)), *mounted]
        used += _with_imports([file for part in parts for file in part._labrys_client_files()])
        learn_named(files=used)
        programs = {path: its for part in parts for path, its in _on_node(part, used).items()}
        write_tested(run_dir, spec, used, programs=programs, images=images)


def files_read_by(system: ProcessSystem) -> set[str]:
    """Return the files of this machine that a system's file or its `install` has read."""
    return system._labrys_files_read | files_read()


def files_read() -> set[str]:
    """Return the same for all systems whose set-up is complete."""
    return set[str]().union(*read_before.values(), *own_file.read.values())


def learn_secrets_of(system: ProcessSystem) -> None:
    """Learn the secret files that an installed system has read, and the variables that it names."""
    read = sorted(files_read_by(system))
    learn_files(read)
    learn_named(files=map(Path, read))


def learn_named_by_files(words: Sequence[str]) -> None:
    """Learn the variables and credentials in the local files that a command or a script names."""
    paths = [*words, *_PATH.findall("\n".join(words)), *filter(None, map(shutil.which, words[:1]))]
    for flag, module in pairwise(words):
        stem = module.replace(".", "/")
        paths += [f"{top}/{stem}{end}" for top in sys.path for end in _MODULE_ENDS if flag == "-m"]
    files = [Path(path) for path in paths if path[:1] == "/" and os.path.isfile(path)]
    for file in files:
        learn_settings(file)
    own = (file for file in files if not _INTERPRETERS.fullmatch(file.name))
    learn_named(files=_with_imports([file for file in own if not is_installed(file)]))


def _no_containers() -> tuple[dict[str, str], list[Path]]:
    return {}, []


def _in_place(system: ProcessSystem) -> list[Path]:
    """Return the files of this machine that the start command names, with what they import."""
    command = system._labrys_last_command
    if not backend_of(system.env.name).shares_files or not command:
        return []
    call = python_call(command)
    words = call.args if call else [shutil.which(command[0], path=search_path()) or "", *command]
    paths = (word.rpartition("=")[2] for each in words for word in each.split())
    homes = tuple(f"{system.home(node)}/" for node in system.nodes)
    outside = (path for path in (*words, *paths) if path[:1] == "/" and not path.startswith(homes))
    return _with_imports([Path(path) for path in outside if os.path.isfile(path)])


def _with_imports(files: list[Path]) -> list[Path]:
    return [*files, *with_imported(file for file in files if file.suffix == ".py")]


def _on_node(system: ProcessSystem, used: list[Path]) -> dict[str, str]:
    """Return the checksum of the program of a real node, unless it is one of the files `used`."""
    command, node = system._labrys_last_command, system.nodes[0]
    backend = backend_of(system.env.name)
    if backend.is_simulated or not command or not system._labrys_was_healthy:
        return {}
    if python_call(command) or command[0] == system.python(node):
        return {}
    with suppress(LabrysError, OSError, ValueError):  # it has ended, or the node lacks these tools
        program = f"/proc/{system.pid(node)}/exe"
        size, path = system.run(node, f"stat -L -c %s {program} && readlink {program}").splitlines()
        if int(size) in {os.path.getsize(file) for file in used if os.path.isfile(file)}:
            return {}
        if backend.shares_files:
            return {path: file_hash(Path(program))}
        return {path: system.run(node, f"sha256sum {program}")[:DIGITS]}
    return {}
