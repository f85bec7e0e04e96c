"""Refuses writes outside some folders, where Linux does not allow the namespaces of a view."""

import ctypes
import os
import struct
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final, TypeVar

from labrys.control.environments.view.keeper import call_libc
from labrys.control.environments.view.view import ADVICE, in_new_thread

_T = TypeVar("_T")
_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
"""System calls with the same numbers on all processors."""
_ASK_VERSION = _PATH_BENEATH = 1
_NO_NEW_PRIVILEGES: Final = 38
_WRITE_FILE: Final = 1 << 1
_RIGHTS: Final = (0x1FF2, 0x3FF2, 0x7FF2)
"""For each version of Landlock: its rights to write, remove, create, move and truncate."""
_DEVICES: Final = ("/dev/null", "/dev/zero", "/dev/full")


class Landlock:
    """Lets programs change only the files below some folders."""

    def __init__(self, writable: Iterable[Path]) -> None:
        """Raises OSError if this Linux has no Landlock."""
        version = call_libc("syscall", _CREATE_RULESET, None, ctypes.c_size_t(0), _ASK_VERSION)
        self._rights = _RIGHTS[:version][-1]
        self._rules = dict.fromkeys(filter(os.path.exists, _DEVICES), _WRITE_FILE)
        self._rules |= dict.fromkeys(map(str, writable), self._rights)

    def call(self, function: Callable[[], _T]) -> _T:
        """Call a function in a restricted thread, whose programs inherit the restriction."""

        def restricted() -> _T:
            self._restrict_this_thread()
            return function()

        return in_new_thread(restricted)

    def remark_on(self, output: str) -> str:
        """Return an explanation to append if the output may show a refused write."""
        if "Permission denied" not in output:
            return ""
        return (
            " (without user namespaces, Linux offers no private view of this machine's files, so "
            f"nodes cannot change them; {ADVICE})"
        )

    def _restrict_this_thread(self) -> None:
        handled = struct.pack("Q", self._rights)
        ruleset = call_libc("syscall", _CREATE_RULESET, handled, ctypes.c_size_t(len(handled)), 0)
        try:
            for path, rights in self._rules.items():
                place = os.open(path, os.O_PATH)
                try:
                    rule = struct.pack("=Qi", rights, place)
                    call_libc("syscall", _ADD_RULE, ruleset, _PATH_BENEATH, rule, 0, path=path)
                finally:
                    os.close(place)
            call_libc("prctl", _NO_NEW_PRIVILEGES, ctypes.c_ulong(1), None, None, None)
            call_libc("syscall", _RESTRICT_SELF, ruleset, 0)
        finally:
            os.close(ruleset)
