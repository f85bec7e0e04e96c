"""Notices when the user's code reads `os.environ`, directly or through a library.

Python has no audit event for this, so two methods of the mapping are replaced.
"""

import os
import sys
from collections.abc import Callable, Iterator
from functools import cache
from traceback import walk_stack
from typing import Any, Final

_MAPPING_MODULES: Final = ("os", "collections.abc", "_collections_abc")

Listener = Callable[[str, bool], None]
"""Gets the name of a variable that is set, and whether the code only looked through all of them."""


@cache
def listeners() -> set[Listener]:
    """Return the functions that are told of each lookup. The first call begins the watch."""
    told: set[Listener] = set()
    listed: dict[str, str] = {}
    mapping: Any = type(os.environ)
    look_up, iterate = mapping.__getitem__, mapping.__iter__

    def noting_lookup(environ: Any, name: str) -> Any:
        value = look_up(environ, name)
        # Code that copies or lists the variables looks up the very strings that it was given.
        is_listed = listed.get(name) is name
        if _is_called_by_user(is_listed=is_listed):
            for listener in [*told]:
                listener(os.fsdecode(name), is_listed)
        return value

    def noting_iteration(environ: Any) -> Iterator[str]:
        return (listed.setdefault(name, name) for name in iterate(environ))

    mapping.__getitem__, mapping.__iter__ = noting_lookup, noting_iteration
    return told


def _is_called_by_user(*, is_listed: bool) -> bool:
    for frame, _ in walk_stack(sys._getframe(2)):
        module, file = str(frame.f_globals.get("__name__")), frame.f_code.co_filename
        package = module.partition(".")[0]
        if package == "labrys":
            return False
        if package in sys.stdlib_module_names:
            if is_listed and module not in _MAPPING_MODULES:
                return False  # The standard library looks through all variables for proxies.
            continue
        is_listed = False
        if not file.startswith("<") and "-packages/" not in file:
            return True
    return False
