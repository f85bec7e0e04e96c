"""The program's own files, compiled once in the zygote: else that takes half of each start."""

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
    code = _codes.get(source) if isinstance(source, bytes) else None
    return compile(source, path, *args, **more) if code is None else _of_file(code, path)


def _of_file(code: CodeType, path: str) -> CodeType:
    inner = (_of_file(c, path) if isinstance(c, CodeType) else c for c in code.co_consts)
    return code.replace(co_filename=path, co_consts=tuple(inner))
