"""References to a system or workload in a user's file: `mydb.py`, `mydb.py:MyDb`.

Separate from `own_file`, which runs such files, so that parsing a name is cheap.
"""

from pathlib import Path
from typing import Final

_SUFFIX: Final = ".py"


def is_file(name: str) -> bool:
    """Whether a name refers to a file."""
    return split(name)[0].endswith(_SUFFIX)


def split(name: str) -> tuple[str, str]:
    """Return the path and the name within the file, which may be empty."""
    path, colon, inside = name.rpartition(":")
    return (path, inside) if colon and path.endswith(_SUFFIX) else (name, "")


def joined(path: Path, inside: str) -> str:
    """Return the reference to a name within a file, or to the file if the name is empty."""
    return f"{path}:{inside}" if inside else str(path)


def absolute(name: str) -> str:
    """Return the reference with an absolute path."""
    path, inside = split(name)
    return joined(Path(path).expanduser().absolute(), inside)


def as_typed(name: str) -> str:
    """Return a path or reference as one would type it: `./mydb.py` for a file below this folder."""
    path = Path(name)
    return f"./{path.relative_to(Path.cwd())}" if path.is_relative_to(Path.cwd()) else name


def short_name(name: str) -> str:
    """Return the name of a system or workload, without the path of its file."""
    path, inside = split(name)
    if not is_file(name):
        return name
    return inside or Path(path).stem
