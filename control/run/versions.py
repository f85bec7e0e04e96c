"""What a simulated run depends on beside its spec, so that `labrys replay` can say what changed."""

import functools
import platform
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from labrys.control.fingerprint import fingerprint
from labrys.node.storage.version import RELEASE

_NAMED_MAX: Final = 5
_FEATURES: Final = "CPU features"


@functools.cache
def versions() -> dict[str, str]:
    """Return the versions of labrys, the interpreter, the C library and all packages."""
    # By the names of folders: reading the descriptions of all packages takes half a second.
    folders = [folder for path in sys.path for folder in Path(path).glob("*.dist-info")]
    found = (folder.stem.partition("-") for folder in reversed(folders))
    packages = {name: version for name, _, version in found if name != "labrys"}
    return {
        "labrys": f"{RELEASE} ({fingerprint()})",
        "Python": f"{platform.python_version()} ({platform.machine()})",
        "C library": " ".join(platform.libc_ver()),
        **{name: packages[name] for name in sorted(packages, key=str.lower)},
    }


def changes(before: Mapping[str, Any], after: Mapping[str, Any]) -> str:
    """Say what differs between the `versions` in the results of two runs."""
    old, new = before.get("versions"), after.get("versions", {})
    if old is None:
        return "Was it made by another version of labrys?"
    found = list(_changes(old, new))
    if not found:
        if "native kernel" in old:
            return "labrys, Python, packages, programs, libraries and the CPU are the same"
        return "labrys, Python, all packages and the program are the same"
    more = len(found) - _NAMED_MAX
    return "Changed since then: " + ", ".join(
        [*found[:_NAMED_MAX], *([f"{more} more packages or files"] if more > 0 else [])]
    )


def _changes(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[str]:
    for name in {**old, **new}:
        before, after = old.get(name, "none"), new.get(name, "none")
        if before != after and name == _FEATURES and name in old and name in new:
            had, has = {*before.split()}, {*after.split()}
            words = (f"{'+' if one in has else '-'}{one}" for one in sorted(had ^ has))
            yield f"{name} ({' '.join(words)})"
        elif before != after:
            yield f"{name} ({before}, now {after})"
