"""Masks the credentials in the files of a run, and restores those in a history for its checkers."""

import json
import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.history import History
from labrys.checkers.op import Op
from labrys.control._secrets import masking
from labrys.control._secrets.files import has_secret_name, is_secret

_LOG_FOLDERS: Final = ("nodes", "services")
_RECORDS: Final = ("clients.log", "faults.jsonl", "losses.jsonl", "messages.jsonl")
_PIECE_BYTES: Final = 1 << 20


def masked_line(line: bytes, masker: masking.Masker) -> bytes:
    """Return a line of history.jsonl or calls.jsonl without credentials."""
    if not masking.may_have_credential(line.decode(errors="replace")):
        return line
    fields = msgspec.json.decode(line)
    changed = {
        name: masking.with_strings(value, masker.text if name == "error" else masker.value)
        for name, value in fields.items()
        if name in ("key", "value", "error", "calls")
    }
    return line if fields | changed == fields else msgspec.json.encode(fields | changed) + b"\n"


def restored(history: History, masker: masking.Masker) -> History:
    """Return a history with the credentials that are known, or else the very same one."""
    try:
        text = msgspec.json.encode(history.ops).decode()
    except (TypeError, ValueError):  # it was not read from a file, so nothing in it is masked
        return history
    again = masking.LABEL.sub(lambda label: json.dumps(masker.restored(label[0]))[1:-1], text)
    if again == text:
        return history
    return History(msgspec.json.decode(again, type=list[Op]), torn=history.torn)


def mask_logs(run_dir: Path) -> None:
    """Mask the logs and records of a run, and remove secret files among them. Raises OSError."""
    logs = [file for folder in _LOG_FOLDERS for file in _files_below(run_dir / folder)]
    for file in logs:
        if has_secret_name(file.name) and ".log" not in file.suffixes:
            file.unlink()
    for file in (*logs, *(run_dir / name for name in _RECORDS)):
        with suppress(FileNotFoundError):
            mask_file(file)


def mask_file(file: Path) -> None:
    """Mask a file in place, unless it has no credential. Raises OSError."""
    masker = masking.Masker()
    if all(masker.text(piece) == piece for piece in _pieces(file)):
        return
    fresh = file.with_name(f".{file.name}-{os.getpid()}")
    try:
        with fresh.open("w", encoding="utf-8", errors="surrogateescape", newline="") as copy:
            shutil.copymode(file, fresh)
            copy.writelines(map(masker.text, _pieces(file)))
        fresh.replace(file)
    finally:
        fresh.unlink(missing_ok=True)


def remove_secret_files(folder: Path) -> None:
    """Remove the files that are secret or contain a known credential. Raises OSError."""
    for file in _files_below(folder):
        if is_secret(file, folder) or any(map(masking.has_known, _pieces(file))):
            file.unlink()


def _files_below(folder: Path) -> list[Path]:
    return [file for file in folder.rglob("*") if file.is_file() and not file.is_symlink()]


def _pieces(file: Path) -> Iterator[str]:
    with file.open("rb") as content:
        while piece := content.read(_PIECE_BYTES) + content.readline(_PIECE_BYTES):
            yield piece.decode(errors="surrogateescape")
