"""Files that somebody names on the command line: a pipe is one too, and `-` is standard input."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


def given_file(name: str | Path) -> Path | None:
    """Return the file or pipe of this name, or None if there is none."""
    path = Path("/dev/stdin" if str(name) == "-" else name)
    return path if path.exists() and not path.is_dir() else None


@contextmanager
def rereadable(path: Path) -> Iterator[Path]:
    """Let a file be read more than once in this block: a pipe is copied."""
    if path.is_file():
        yield path
        return
    import shutil

    from labrys.control.base.temporary import temporary_folder

    with temporary_folder("input") as folder:
        copy = folder / "copy"
        with path.open("rb") as pipe, copy.open("wb") as file:
            shutil.copyfileobj(pipe, file)
        yield copy
