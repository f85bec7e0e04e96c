"""Names addresses of compiled code, with the `addr2line` that comes with a C compiler."""

import re
import subprocess
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace

from labrys.control.environments.scripts import search_path
from labrys.control.sim.native.stacks.memory import Memory, Module
from labrys.control.store.files.inspection import Frame

_TIMEOUT_S: Final = 30.0
_PLACE: Final = re.compile(r"(.+):([1-9]\d*)")
_RUST_HASH: Final = re.compile(r"::h[0-9a-f]{16}$")

_LIBRARIES: Final = ("libc.so", "libstdc++.so")
_LIBRARY_SOURCES: Final = ("/rustc/", "/usr/include/")


class Call(NamedTuple):
    """An address on a stack."""

    module: Module
    at: int
    function: int
    """Where its function begins; 0 if that is not known."""


def named(memory: Memory, calls: Collection[Call]) -> dict[Call, list[Frame]]:
    """Return the function of each call, after those that are inlined there."""
    found = {}
    for module in {call.module for call in calls}:
        own = [call for call in calls if call.module == module]
        asked = {max(at - module.bias, 0) for call in own for at in (call.at, call.function - 1)}
        told = _ask(memory.outside(module), asked)
        for call in own:
            at = call.at - module.bias
            frames, before = told.get(at, []), told.get(call.function - 1 - module.bias, [])
            if not frames or not frames[0].line:
                # Of a function without a symbol it gives the name of an earlier one.
                is_named = frames and before and before[-1].function != frames[-1].function
                name = frames[-1].function if is_named else "??"
                frames = [Frame(name, f"{Path(module.path).name}+{at:#x}")]
            is_library = Path(module.path).name.startswith(_LIBRARIES)
            found[call] = [
                replace(each, is_library=is_library or each.file.startswith(_LIBRARY_SOURCES))
                for each in frames
            ]
    return found


def _ask(path: str, addresses: Iterable[int]) -> dict[int, list[Frame]]:
    try:
        done = subprocess.run(
            ["addr2line", "--addresses", "--functions", "--inlines", "--demangle", "--exe", path],
            input="".join(f"{at:#x}\n" for at in addresses).encode(),
            env={"PATH": search_path()},
            capture_output=True,
            timeout=_TIMEOUT_S,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return {}  # addresses are better than nothing
    told: dict[int, list[Frame]] = {}
    lines = iter(done.stdout.decode(errors="replace").splitlines())
    frames: list[Frame] = []
    for line in lines:
        if line.startswith("0x"):
            frames = told[int(line, 16)] = []
        else:
            place = _PLACE.match(next(lines, ""))
            file, number = (place[1], int(place[2])) if place else ("", 0)
            frames.append(Frame(_RUST_HASH.sub("", line), file, number))
    return told
