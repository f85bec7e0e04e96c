"""`sources.zip`: the Python files of a run's test, for where its project is not.

It is an archive so that pytest, linters and searches in the project do not find a copy of each file
in each run.
"""

import io
import os
import zipfile
import zlib
from collections.abc import Callable, Sequence
from hashlib import sha256
from pathlib import Path
from secrets import token_hex
from typing import Final

from labrys.control.base.secrets.sources import stored_form
from labrys.control.base.stored_file import read_stored
from labrys.control.errors import MachineError
from labrys.control.systems.install.packages import cache

SOURCES: Final = "sources.zip"
_BYTES_MAX: Final = 4 << 20
"""Of all files together, unpacked."""
_DAMAGED: Final = (OSError, EOFError, ValueError, RuntimeError, zipfile.BadZipFile, zlib.error)


def packed(files: Sequence[Path], project: Path) -> bytes:
    """Return the archive of those files that fit, the first ones first. Raises OSError."""
    top = os.path.commonpath([project, *(file.parent for file in files)])
    left, content = _BYTES_MAX, io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for file in files:
            if (stat := file.stat()).st_size <= left:
                left -= stat.st_size
                member = zipfile.ZipInfo(os.path.relpath(file, top))
                member.external_attr = stat.st_mode << 16
                archive.writestr(member, stored_form(file.read_bytes()), zipfile.ZIP_DEFLATED)
    return content.getvalue()


def names_in(run_dir: Path) -> list[str]:
    """Return the paths in the archive of a run; none if it has none, or a damaged one."""
    return [name for name, _, _ in members(run_dir)]


def name_of(file: Path, names: Sequence[str]) -> str | None:
    """Return which of the paths in an archive is that of a file, as the run knew it."""
    fitting = (name for name in names if os.path.normpath(file).endswith(f"/{name}"))
    return max(fitting, key=len, default=None)


def contents_of(run_dir: Path) -> dict[str, bytes]:
    """Return the files in the archive of a run, by their paths."""
    return {name: content for name, content, _ in members(run_dir)}


def unpacked(run_dir: Path) -> Path:
    """Return a folder in the cache with the files of a run's archive. Raises MachineError."""
    return _in_cache(run_dir / SOURCES, lambda: members(run_dir))


def alone(file: Path) -> Path:
    """Return a copy of a file in the cache, in a folder of its own. Raises MachineError."""
    return _in_cache(file, lambda: [(file.name, read_stored(file), False)]) / file.name


def _in_cache(source: Path, members: Callable[[], list[tuple[str, bytes, bool]]]) -> Path:
    try:
        folder = (
            _unpacked_in() / sha256(source.name.encode() + read_stored(source)).hexdigest()[:32]
        )
        for name, content, is_executable in members():
            file = folder / name
            if not file.is_file() or file.read_bytes() != content:
                file.parent.mkdir(parents=True, exist_ok=True)
                fresh = file.with_name(f".{file.name}-{token_hex(4)}")
                fresh.write_bytes(content)
                fresh.chmod(0o555 if is_executable else 0o444)
                fresh.replace(file)
    except OSError as error:
        raise MachineError(
            f"{source}: cannot be unpacked into {_unpacked_in()}: {error.strerror}; "
            "set XDG_CACHE_HOME to a folder that you can write to"
        ) from error
    return folder


def unpacked_around(file: Path) -> Path | None:
    """Return the folder of `unpacked` that has this file, or None."""
    return next((folder for folder in file.parents if folder.parent == _unpacked_in()), None)


def _unpacked_in() -> Path:
    return cache().with_name("sources")


def members(run_dir: Path) -> list[tuple[str, bytes, bool]]:
    """Return path and content of each file, and whether it is executable."""
    try:
        with zipfile.ZipFile(io.BytesIO(read_stored(run_dir / SOURCES))) as archive:
            members = archive.infolist()
            if sum(member.file_size for member in members) > _BYTES_MAX:
                return []
            return [
                (member.filename, _read(archive, member), bool(member.external_attr >> 16 & 0o100))
                for member in members
                if _stays_inside(member.filename)
            ]
    except _DAMAGED:
        return []


def _read(archive: zipfile.ZipFile, member: zipfile.ZipInfo) -> bytes:
    """Unpack no more than a member claims to have. Raises BadZipFile if it has something else."""
    if member.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
        raise zipfile.BadZipFile(
            "unsupported compression method; only stored and deflated files can be unpacked safely"
        )
    with archive.open(member) as file:
        return file.read(member.file_size + 1)


def _stays_inside(name: str) -> bool:
    """Whether this is the path of a file below the folder of an archive."""
    return {"", ".."}.isdisjoint(name.split("/"))
