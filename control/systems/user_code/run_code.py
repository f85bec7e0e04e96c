"""The gate before a Python file that a stored run names, and the user's word on such code.

Whoever reads the spec of a run calls `note_file`, and `own_file` calls `cleared` just before it
executes any file. So a file is refused only if it is needed. `spec.project.trust` decides.
"""

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Any, Final

from labrys.control.errors import UsageError

TRUST_FLAG: Final = "--trust-run"
TRUST_VARIABLE: Final = "LABRYS_TRUST_RUN"
FORBID_VARIABLE: Final = "LABRYS_NO_RUN_CODE"
_forbidden_by: ContextVar[str | None] = ContextVar("forbidden_by", default=None)
_gates: dict[Path, Callable[[], Path]] = {}
stand_ins: dict[str, type[Any]] = {}
"""By name: system classes that replace those of stored runs, so that no file is executed."""


class ForbiddenError(UsageError):
    """A command needs the code of a stored run, and may not execute it."""


@contextmanager
def forbidden_by(flag: str | None) -> Iterator[None]:
    """Refuse the code of all stored runs in this block, if there is a flag that says so."""
    token = _forbidden_by.set(flag)
    try:
        yield
    finally:
        _forbidden_by.reset(token)


@contextmanager
def trusting() -> Iterator[None]:
    """Allow the code of all stored runs in this block, and in the processes that it starts."""
    before = os.environ.get(TRUST_VARIABLE)
    os.environ[TRUST_VARIABLE] = "1"
    try:
        yield
    finally:
        del os.environ[TRUST_VARIABLE]
        if before is not None:
            os.environ[TRUST_VARIABLE] = before


def forbidder() -> str | None:
    """Return the flag or variable by which the user has forbidden the code of all runs, if any."""
    return _forbidden_by.get() or (FORBID_VARIABLE if _is_set(FORBID_VARIABLE) else None)


def is_trusting() -> bool:
    """Whether the user has allowed the code of all runs."""
    return _is_set(TRUST_VARIABLE)


def note_file(file: Path, gate: Callable[[], Path]) -> None:
    """Have `gate` called before this file is executed; see `cleared`."""
    _gates[file.absolute()] = gate


def cleared(file: Path) -> Path:
    """Return the path from which to execute a Python file. Raises ForbiddenError."""
    return _gates[file]() if file in _gates else file


def _is_set(variable: str) -> bool:
    return os.environ.get(variable, "") not in ("", "0")
