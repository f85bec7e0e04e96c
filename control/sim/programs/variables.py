"""Chooses the environment variables of labrys that simulated clients get; see `_from_host`."""

import os
import re
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from labrys.control.base.secrets import variables
from labrys.control.sim.programs.from_host import is_of_machine
from labrys.control.sim.programs.zygote import ONE_THREAD
from labrys.control.store.provenance.imports import is_installed, with_imported

_SIMULATED: Final = frozenset({"HOME", "PATH", "TMPDIR", "TZ", *ONE_THREAD})
_INTERPRETERS: Final = re.compile(r"(ba|da|z)?sh|env|node|java|perl|php|ruby|bun|deno|python[\d.]*")


def asked_for(name: str | None) -> dict[str, str]:
    """Return the variable that the clients' program reads, or those that it may look through."""
    if name is None:
        for each in _portable_names():
            variables.learn_read(each, is_listed=True)
        return {each: os.environ[each] for each in _portable_names()}
    return variables.given_to_client([name])


def named_by(command: Sequence[str], files: Sequence[Path]) -> dict[str, str]:
    """Return the variables whose names are in a `client_command`, or in the files that it runs."""
    own = [file for file in files if not _INTERPRETERS.fullmatch(file.name)]
    own += with_imported(file for file in own if file.suffix == ".py")
    names = variables.named_in(tuple(_portable_names()), " ".join(command), own)
    return variables.given_to_client(names)


def packages_that_read_variables(system_file: Path) -> set[str]:
    """Return the user's packages that a system imports, if any of them reads the environment.

    They must not be imported in advance, where there are no variables.
    """
    files = {file for file in with_imported([system_file])[1:] if not is_installed(file)}
    if not any(re.search(rb"environ|getenv|Settings", file.read_bytes()) for file in files):
        return set()
    paths = {str(file) for file in files}
    return {
        name.partition(".")[0]
        for name, module in [*sys.modules.items()]
        if getattr(module, "__dict__", {}).get("__file__") in paths
    }


def _portable_names() -> Iterator[str]:
    return (name for name in sorted(os.environ.keys() - _SIMULATED) if not is_of_machine(name))
