"""Tar archives, to upload files to nodes and to fetch their logs."""

import base64
import gzip
import io
import shutil
import stat
import tarfile
import time
from collections.abc import Iterator, Mapping
from pathlib import Path, PurePosixPath
from secrets import token_hex
from typing import IO, Final

from labrys.control.errors import ClusterError

_PIECE_CHARS: Final = 100_000
"""A script is one argument of the shell, and Linux limits those to 128 KiB."""


def pack(files: Mapping[str, bytes]) -> bytes:
    """Return an archive of files by path."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for path, content in files.items():
            member = tarfile.TarInfo(path)
            member.size = len(content)
            member.mode = 0o755
            member.mtime = int(time.time())
            archive.addfile(member, io.BytesIO(content))
    return buffer.getvalue()


def unpacking_scripts(files: Mapping[str, bytes], folder: str) -> list[str]:
    """Return the shell scripts that write files below a folder, when they are run in order."""
    text = base64.b64encode(gzip.compress(pack(files), 1)).decode()
    staged = f"/run/upload-{token_hex(4)}"
    starts = range(0, len(text), _PIECE_CHARS)
    scripts = [f"printf %s {text[start : start + _PIECE_CHARS]} >>{staged}" for start in starts]
    scripts[-1] += f" && base64 -d {staged} | tar -xzmoC {folder} && rm {staged}"
    return scripts


def unpack_logs(source: str, content: bytes, into: Path) -> None:
    """Write the files below the single folder of an archive into the folder `into`, with
    their modes.

    Raises ClusterError, naming the `source`, for a damaged archive.
    """
    unpack_file(source, io.BytesIO(content), into)


def unpack_file(source: str, file: IO[bytes], into: Path) -> None:
    """Do `unpack_logs` for an archive that may be too large for the memory."""
    file.seek(0)
    try:
        with tarfile.open(fileobj=file) as archive:
            for path, data, mode in _files(archive):
                target = into.joinpath(*path.parts)
                target.parent.mkdir(parents=True, exist_ok=True)
                with target.open("wb") as copy:
                    shutil.copyfileobj(data, copy)
                target.chmod(mode & 0o777 | stat.S_IRUSR | stat.S_IWUSR)
    except tarfile.TarError as error:  # it is truncated
        raise ClusterError(f"{source}: the archive of its logs is damaged: {error}") from error


def _files(archive: tarfile.TarFile) -> Iterator[tuple[PurePosixPath, IO[bytes], int]]:
    """Yield the regular files below the archive's folder, with paths that stay inside `into`."""
    for member in archive:
        path = PurePosixPath(*PurePosixPath(member.name).parts[1:])
        if member.isfile() and path.parts and ".." not in path.parts:
            content = archive.extractfile(member)
            assert content is not None, f"{member.name} is a file"
            yield path, content, member.mode
