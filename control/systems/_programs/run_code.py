"""Announces the code that a stored run makes labrys execute, or refuses it.

The run may be somebody else's. Whoever reads its spec calls `note_files`, and `own_file` calls
`before_loading` just before it executes any file. So a file is named exactly if it is executed.
"""

import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Any, Final

from labrys.control.errors import UsageError

VARIABLE: Final = "LABRYS_NO_RUN_CODE"
_forbidden_by: ContextVar[str | None] = ContextVar("forbidden_by", default=None)
_runs_by_file: dict[Path, Path] = {}
stand_ins: dict[str, type[Any]] = {}
"""By name: system classes that replace those of stored runs, so that no file is executed."""


class ForbiddenError(UsageError):
    """A command needs the code of a stored run, and the user has forbidden to execute it."""


@contextmanager
def forbidden_by(flag: str | None) -> Iterator[None]:
    """Refuse the code of stored runs in this block, if there is a flag that says so."""
    token = _forbidden_by.set(flag)
    try:
        yield
    finally:
        _forbidden_by.reset(token)


def note_files(files: Iterable[Path], run: Path) -> None:
    """Remember that the spec of a stored run names these files."""
    _runs_by_file.update({file.absolute(): run for file in files})


def before_loading(file: Path) -> None:
    """Announce a Python file if a stored run has named it. Raises ForbiddenError."""
    if (run := _runs_by_file.pop(file, None)) is not None:
        announce(str(file), run)


def announce(code: str, run: Path) -> None:
    """Say on standard error that this code of a run is about to start. Raises ForbiddenError."""
    # The run chooses the name, which must not be able to erase the line on a terminal.
    shown = code if code.isprintable() else repr(code)
    is_set = os.environ.get(VARIABLE, "") not in ("", "0")
    if forbidder := _forbidden_by.get() or (VARIABLE if is_set else None):
        raise ForbiddenError(
            f"{run}: needs to execute {shown}, which {forbidder} forbids; read that code, and "
            f"repeat the command without {forbidder} if you trust it"
        )
    print(f"note: executing {shown}, as the run {run} requires", file=sys.stderr, flush=True)
