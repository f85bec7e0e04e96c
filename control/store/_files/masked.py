"""Masks the credentials in the files of a run, and restores those in a history for its checkers."""

import hashlib
import json
import os
import re
import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers._responses.calls_file import CALLS
from labrys.checkers.formats._packed import open_lines, stored_path, tail_path
from labrys.checkers.history import History
from labrys.checkers.op import Op
from labrys.checkers.run._logs.marks import LEFT_OUT
from labrys.control._secrets import compressed, masking
from labrys.control._secrets.files import has_secret_name, is_secret
from labrys.control.store._files import originals
from labrys.control.store._files.packing_file import packed
from labrys.control.store.run_state import HISTORY

_LOG_FOLDERS: Final = ("nodes", "services")
_LEDGER: Final = "faults.jsonl"
_RECORDS: Final = ("clients.log", "losses.jsonl", "messages.jsonl", "roles.jsonl")
"""Files that no verdict rests on."""
_JSON_STRING: Final = re.compile(r'"(?:[^"\\\n]|\\.)*"(:)?')
_PIECE_BYTES: Final = 1 << 20


def masked_line(line: bytes, masker: masking.Masker, *, is_sent: bool = False) -> bytes:
    """Return a line of history.jsonl or calls.jsonl without credentials.

    `is_sent` says that the line has what the test sends, not what it has received.
    """
    if not masking.line_may_have_credential(line):
        return line
    fields = msgspec.json.decode(line)
    of_data = masker.sent if is_sent else masker.value
    changed = {
        name: masking.with_strings(value, masker.text if name == "error" else of_data)
        for name, value in fields.items()
        if name in ("key", "value", "error", "calls")
    }
    return line if fields | changed == fields else msgspec.json.encode(fields | changed) + b"\n"


def unmask_sent(history: Path, masker: masking.Masker) -> None:
    """Restore the values that were masked before the test sent them itself. Raises OSError.

    Otherwise one value, such as an id from the server, would have two forms in the history.
    """
    values = {label: json.dumps(value)[1:-1] for value, label in masker.sent_later().items()}
    for file in (history, history.with_name(CALLS)) if values else ():
        with suppress(FileNotFoundError):
            _rewrite(file, lambda text: masking.LABEL.sub(lambda m: values.get(m[0], m[0]), text))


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


def mask_logs(run_dir: Path) -> bool:
    """Mask the logs and records of a run, and remove secret files among them. Raises OSError.

    Returns whether that has changed a file that the checkers read.
    """
    has_changed = any([*map(_unpack, _logs(run_dir))])
    for file in (*_logs(run_dir), *filter(Path.exists, [run_dir / _LEDGER])):
        is_removed = has_secret_name(file.name) and ".log" not in file.suffixes
        if not is_removed and not _has_credential(file):
            continue
        has_changed = True
        try:
            if place := originals.new_place(run_dir, file):
                shutil.copyfile(file, place)
        finally:  # even if the disk has no room for the original
            labels = _masked_in_place(file)
            if is_removed:
                file.unlink()
        originals.note_labels(run_dir, labels)
    for name in _RECORDS:
        with suppress(FileNotFoundError):
            mask_file(run_dir / name)
    return has_changed


def mask_also(run_dir: Path, labels: Mapping[str, str]) -> bool:
    """Mask further values in a run that has been judged, and note their labels for its results.

    A value that the test itself has sent stays, because a replay must send it again. Returns
    whether any file had one of the others. Raises OSError.
    """
    history = run_dir / HISTORY
    labels = {**labels}
    for piece in _pieces(history) if labels else ():
        if any(value in piece for value in labels):
            sent = "".join(line for line in piece.split("\n") if '"type":"invoke"' in line)
            labels = {value: label for value, label in labels.items() if value not in sent}
    labels |= {json.dumps(value, ensure_ascii=False)[1:-1]: it for value, it in labels.items()}

    def hide(text: str) -> str:
        quoted = masking.quoted_in(text, labels)
        lines = (masking.without(line, quoted) for line in text.split("\n"))
        return "\n".join(lines) if quoted else text

    has_changed = False
    records = (run_dir / name for name in (CALLS, "run.log", *_RECORDS))
    for file in (history, *records, *_logs(run_dir)) if labels else ():
        if stored_path(file).is_file() and any(hide(piece) != piece for piece in _pieces(file)):
            _rewrite(file, partial(_in_strings, hide) if file.suffix == ".jsonl" else hide)
            has_changed = True
    originals.note_labels(run_dir, labels if has_changed else {})
    return has_changed


def mask_file(file: Path) -> None:
    """Mask a file in place, unless it has no credential. Raises OSError."""
    if _has_credential(file):
        _masked_in_place(file)


def evidence_checksum(run_dir: Path) -> str:
    """Return a checksum of the history and the logs as they are stored. Raises OSError."""
    checksum = hashlib.sha256()
    for file in (run_dir / HISTORY, run_dir / CALLS, *_logs(run_dir)):
        for piece in _pieces(file) if stored_path(file).is_file() else ():
            checksum.update(piece.encode(errors="surrogateescape"))
    return checksum.hexdigest()[:16]


def checksum_if_masked(run_dir: Path, end_states: object) -> str | msgspec.UnsetType:
    """Return the field `masked` for the results of a run that has just been judged."""
    with suppress(OSError):  # the verdict stands without it
        if originals.has_any(run_dir) or masking.masked(text := repr(end_states)) != text:
            return evidence_checksum(run_dir)
    return msgspec.UNSET


def remove_secret_files(folder: Path) -> None:
    """Remove the files that are secret or contain a known credential. Raises OSError."""
    for file in _files_below(folder):
        with file.open("rb") as content:
            is_hidden = masking.hides_known(file.name, content)
        if is_hidden or is_secret(file, folder) or any(map(masking.has_known, _pieces(file))):
            file.unlink()


def _in_strings(change: Callable[[str], str], lines: str) -> str:
    """Change the strings in JSON lines, but neither numbers nor the names of fields."""
    return _JSON_STRING.sub(lambda found: found[0] if found[1] else change(found[0]), lines)


def _unpack(file: Path) -> bool:
    """Replace a compressed log by its text, or else by a note. Return whether it was one."""
    with file.open("rb") as content:
        format_ = compressed.format_of(file.name, content.read(compressed.HEAD_BYTES))
        if format_ is None:
            return False
        content.seek(0)
        file.unlink()
        plain = file.with_name(compressed.plain_name(file.name))
        while plain.exists():
            plain = plain.with_name(f"{plain.name}.unpacked")
        with plain.open("wb") as text:
            try:
                text.writelines(compressed.unpacked(content, format_))
            except EOFError:
                pass  # The program was killed while it compressed the file.
            except compressed.UnreadableError as error:
                text.write(f"\n{LEFT_OUT}{file.name} {error}\n".encode())
    return True


def _has_credential(file: Path) -> bool:
    return any(masking.may_change(one) and masking.masked(one) != one for one in _pieces(file))


def _masked_in_place(file: Path) -> dict[str, str]:
    """Mask a file, and return the labels of the values that were in it."""
    masker = masking.Masker()
    known: dict[str, str] = {}

    def masked(piece: str) -> str:
        if not masking.may_change(piece):
            return piece
        known.update(masking.labels_in(piece))
        return masker.lines(piece)

    _rewrite(file, masked)
    return masker.guessed() | known


def _rewrite(file: Path, change: Callable[[str], str]) -> None:
    fresh = file.with_name(f".{file.name}-{os.getpid()}")
    try:
        stored = stored_path(file)
        pieces = (change(piece).encode(errors="surrogateescape") for piece in _pieces(file))
        with fresh.open("wb") as copy:
            shutil.copymode(stored, fresh)
            copy.writelines(pieces if stored == file else packed(pieces))
        fresh.replace(stored)
        if stored != file:
            tail_path(stored).unlink(missing_ok=True)
    finally:
        fresh.unlink(missing_ok=True)


def _logs(run_dir: Path) -> list[Path]:
    return sorted(file for folder in _LOG_FOLDERS for file in _files_below(run_dir / folder))


def _files_below(folder: Path) -> list[Path]:
    return [file for file in folder.rglob("*") if file.is_file() and not file.is_symlink()]


def _pieces(file: Path) -> Iterator[str]:
    with open_lines(file) as content:
        while piece := content.read(_PIECE_BYTES) + content.readline(_PIECE_BYTES):
            yield piece.decode(errors="surrogateescape")
