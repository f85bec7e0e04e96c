"""The program's own files, compiled once in the zygote: else that takes half of each start."""

import _imp
import marshal
import runpy
import sys
import warnings
from contextlib import suppress
from types import CodeType
from typing import Any, Final

_codes: Final[dict[bytes, CodeType]] = {}
"""By source."""


def install(file: str) -> None:
    """Compile the sources that a file lists, and let Python take these for files that it runs."""
    with open(file, "rb") as listed:
        sources = marshal.load(listed)
    with warnings.catch_warnings(action="error"):
        for source in sources:
            with suppress(SyntaxError, ValueError):  # the program itself will report it
                _codes[source] = compile(source, "", "exec", dont_inherit=True)
    for module in (runpy, sys.modules["_frozen_importlib_external"]):
        vars(module)["compile"] = _compile


def _compile(source: Any, path: str, *args: Any, **more: Any) -> Any:
    # It gets its path in place, so a second file with the same source needs code of its own.
    code = _codes.pop(source, None) if isinstance(source, bytes) else None
    if code is None:
        return compile(source, path, *args, **more)
    _imp._fix_co_filename(code, path)  # type: ignore[attr-defined]  # as importlib does
    return code
