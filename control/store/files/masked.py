"""Masks the credentials in the files of a run, and restores those in a history for its checkers."""

import hashlib
import json
import os
import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, partial
from pathlib import Path
from typing import Final

import msgspec

from labrys.checkers.formats.packed import open_lines, stored_path, tail_path
from labrys.checkers.history import History
from labrys.checkers.op import Op
from labrys.checkers.responses.calls_file import CALLS
from labrys.control.base.secrets import masking, spellings
from labrys.control.base.secrets.files import is_secret
from labrys.control.base.secrets.found import Found
from labrys.control.base.temporary import temporary_folder
from labrys.control.store.files import originals
from labrys.control.store.files.packing_file import packed
from labrys.control.store.run_state import HISTORY

_LOG_FOLDERS: Final = ("nodes", "services")
RECORDS: Final = ("clients.log", "messages.jsonl")
"""Files that begin in the private folder like logs, but that no verdict rests on."""
_WRITTEN_MASKED: Final = ("run.log", "faults.jsonl", "losses.jsonl", "roles.jsonl")
_CUT_MAX: Final = 1_000
"""With more found values than this, the search for those that were cut short takes too long."""
_JSON_STRING: Final = re.compile(r'"(?:[^"\\\n]|\\.)*"(:)?')
_PIECE_BYTES: Final = 1 << 20


def masked_line(line: bytes, masker: masking.Masker, *, is_sent: bool = False) -> bytes:
    """Return a line of history.jsonl or calls.jsonl without credentials.

    `is_sent` says that the line has what the test sends, not what it has received.
    """
    if not masker.may_change_line(line):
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
    keep_sent_visible(history, masker.found)
    values = {label: json.dumps(value)[1:-1] for value, label in masker.sent_later().items()}
    for file in (history, history.with_name(CALLS)) if values else ():
        with suppress(FileNotFoundError):
            rewrite(file, lambda text: masking.LABEL.sub(lambda m: values.get(m[0], m[0]), text))


def restored(history: History, masker: masking.Masker) -> History:
    """Return a history with the credentials that are known, or else the very same one."""
    try:
        text = msgspec.json.encode(history.ops).decode()
    except (TypeError, ValueError):  # it was not read from a file, so nothing in it is masked
        return history
    again = _restored_json(masker, text)
    if again == text:
        return history
    return History(msgspec.json.decode(again, type=list[Op]), torn=history.torn)


@contextmanager
def restored_file(history: Path, masker: masking.Masker) -> Iterator[Path]:
    """Yield a private copy of a history file with those credentials, or else the very same file.

    Raises OSError.
    """
    restore = partial(_restored_json, masker)
    if all(restore(piece) == piece for piece in pieces(history)):
        yield history
        return
    with temporary_folder("restored") as folder:
        for file in (history, history.with_name(CALLS)):
            if stored_path(file).exists():
                name = HISTORY if file == history else CALLS
                with (folder / name).open("w", encoding="utf-8", errors="surrogateescape") as copy:
                    copy.writelines(map(restore, pieces(file)))
        yield folder / HISTORY


def _restored_json(masker: masking.Masker, text: str) -> str:
    value_of = cache(lambda label: json.dumps(masker.restored(label))[1:-1])
    return masking.LABEL.sub(lambda label: value_of(label[0]), text)


def mask_also(run_dir: Path) -> bool:
    """Mask the found values in the files that were written before they were found. Raises OSError.

    Call it when the run has been judged. Returns whether any file had such a value.
    """
    found = originals.found(run_dir)
    keep_sent_visible(run_dir / HISTORY, found)
    labels = {spellings.in_json(value): it for value, it in found.labels.items()} | found.labels

    def hide(text: str) -> str:
        text = found.hide(text)
        quoted = masking.quoted_in(text, labels) if len(found.labels) <= _CUT_MAX else {}
        lines = (masking.without(line, quoted) for line in text.split("\n"))
        return "\n".join(lines) if quoted else text

    has_changed = False
    records = (run_dir / name for name in (HISTORY, CALLS, *_WRITTEN_MASKED, *RECORDS))
    for file in (*records, *logs_in(run_dir)) if labels else ():
        if stored_path(file).is_file() and any(hide(piece) != piece for piece in pieces(file)):
            rewrite(file, partial(_in_strings, hide) if file.suffix == ".jsonl" else hide)
            has_changed = True
    if has_changed:
        originals.note_change(run_dir)
    return has_changed


def keep_sent_visible(history: Path, found: Found) -> None:
    """Stop masking the found values that the test itself has sent. Raises OSError."""
    for piece in pieces(history) if found.labels and stored_path(history).is_file() else ():
        if found.candidates(piece):
            sent = "".join(line for line in piece.split("\n") if '"type":"invoke"' in line)
            for value in found.candidates(sent):
                if spellings.in_json(value) in sent:
                    found.keep_visible(value)


def evidence_checksum(run_dir: Path) -> str:
    """Return a checksum of the history and the logs as they are stored. Raises OSError."""
    checksum = hashlib.sha256()
    for file in (run_dir / HISTORY, run_dir / CALLS, *logs_in(run_dir)):
        for piece in pieces(file) if stored_path(file).is_file() else ():
            checksum.update(piece.encode(errors="surrogateescape"))
    return checksum.hexdigest()[:16]


def checksum_if_masked(run_dir: Path, end_states: object) -> str | msgspec.UnsetType:
    """Return the field `masked` for the results of a run that has just been judged."""
    with suppress(OSError):  # the verdict stands without it
        if originals.has_any(run_dir) or masking.masked(text := repr(end_states)) != text:
            return evidence_checksum(run_dir)
    return msgspec.UNSET


def remove_secret_files(folder: Path, found: Found | None = None) -> None:
    """Remove the files that are secret or have a credential. Raises OSError."""
    for file in _files_below(folder):
        with file.open("rb") as content:
            is_revealing = masking.is_revealing(file.name, content, found)
        if is_revealing or is_secret(file, folder):
            file.unlink()


def _in_strings(change: Callable[[str], str], lines: str) -> str:
    """Change the strings in JSON lines, but neither numbers nor the names of fields."""
    return _JSON_STRING.sub(lambda found: found[0] if found[1] else change(found[0]), lines)


def rewrite(file: Path, change: Callable[[str], str], target: Path | None = None) -> None:
    """Replace a file, or else `target`, by its changed text. Raises OSError."""
    stored = stored_path(file)
    fresh = (target or file).with_name(f".{file.name}-{os.getpid()}")
    try:
        changed = (change(piece).encode(errors="surrogateescape") for piece in pieces(file))
        with fresh.open("wb") as copy:
            shutil.copymode(stored, fresh)
            copy.writelines(changed if stored == file else packed(changed))
        fresh.replace(target or stored)
        if stored != file:
            tail_path(stored).unlink(missing_ok=True)
    finally:
        fresh.unlink(missing_ok=True)


def logs_in(run_dir: Path) -> list[Path]:
    """Return the logs of the nodes and services below a folder."""
    return sorted(file for folder in _LOG_FOLDERS for file in _files_below(run_dir / folder))


def _files_below(folder: Path) -> list[Path]:
    return [file for file in folder.rglob("*") if file.is_file() and not file.is_symlink()]


def pieces(file: Path) -> Iterator[str]:
    """Yield the text of a file in pieces. They end between lines or, in a long line, words."""
    with open_lines(file) as content:
        rest = b""
        while piece := rest + content.read(_PIECE_BYTES) + content.readline(_PIECE_BYTES):
            is_cut = len(piece) >= 2 * _PIECE_BYTES and not piece.endswith(b"\n")
            end = len(piece)
            if is_cut:
                end = max(piece.rfind(sign, _PIECE_BYTES) for sign in b" ,\0") + 1 or end
            rest = piece[end:]
            yield piece[:end].decode(errors="surrogateescape")
