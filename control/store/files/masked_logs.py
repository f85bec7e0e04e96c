"""Copies the logs of a run from its private folder to its directory, without their credentials."""

import shutil
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from labrys.checkers.logs.marks import LEFT_OUT
from labrys.control.base.secrets import compressed, masking
from labrys.control.base.secrets.files import has_secret_name
from labrys.control.base.secrets.found import Found
from labrys.control.store.files import originals
from labrys.control.store.files.masked import RECORDS, logs_in, pieces, rewrite

PACKETS: Final = "packets"
"""The folder of the packet captures in a run, and in a node's `log_dir`. They are not logs."""
_EVERY_S: Final = 0.25
_REST: Final = 10
"""The mirror rests at least this many times as long as it has worked, so clients hardly notice."""
_AT_ONCE_BYTES: Final = 2 << 20
_OPEN_KEY: Final = b"-----BEGIN "
_KEY_BYTES_MAX: Final = 16 << 10


def store_logs(run_dir: Path, source: Path | None = None, found: Found | None = None) -> bool:
    """Write the masked logs from `source`, by default the private folder. Raises OSError.

    Secret files among them are left out. Returns whether the checkers would read something else in
    the run directory.
    """
    source = source or originals.folder_of(run_dir)
    logs = [file for file in logs_in(source) if file.parent.name != PACKETS]
    has_changed = any(unpacked := [*map(_unpack, logs)])
    logs = [plain or file for plain, file in zip(unpacked, logs, strict=True)]
    files = [*logs, *(source / name for name in RECORDS if (source / name).is_file())]
    masker = masking.Masker(found=found or originals.found(run_dir))
    # A value may appear without its context before some line shows that it is a credential.
    changed = {file for file in files if _has_credential(file, masker)}
    for file in files:
        if _is_secret(file):
            has_changed = True
            _target(file, source, run_dir, masker).unlink(missing_ok=True)
        elif file in changed or (
            masker.found.labels and any(map(masker.found.is_in, pieces(file)))
        ):
            has_changed |= file in logs
            rewrite(file, masker.lines, _target(file, source, run_dir, masker))
        elif source != run_dir:
            shutil.copy(file, _target(file, source, run_dir, masker))
    if has_changed:
        originals.note_change(run_dir)
    return has_changed


class Mirror:
    """Copies the logs while they grow, so that a run that is killed keeps them.

    It stays one look behind the nodes: by then, a client has received a token that a node logs
    when it issues it. If a credential becomes known later, the files that have it are copied again.
    """

    def __init__(self, run_dir: Path) -> None:
        self._run_dir = run_dir
        self._source = originals.folder_of(run_dir)
        self._masker = masking.Masker(found=originals.found(run_dir))
        self._seen_bytes: dict[Path, int] = {}
        self._copied_bytes: dict[Path, int] = {}
        self._targets: dict[Path, Path] = {}
        self._masked_values: set[str] = set()
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, name="log-mirror", daemon=True)

    def begin(self) -> None:
        """Start copying in the background."""
        if self._source != self._run_dir:
            self._thread.start()

    def end(self) -> None:
        """Stop copying, and remove the copies of files that are gone. Raises OSError."""
        self._ended.set()
        if self._thread.is_alive():
            self._thread.join()
        for file, target in self._targets.items():
            if not file.exists():
                target.unlink(missing_ok=True)

    def look(self) -> None:
        """Copy the whole lines that the files had at the last look."""
        originals.found(self._run_dir)  # The clients of the pytest fixture are in another process.
        records = (self._source / name for name in RECORDS)
        texts = {}
        for file in (*logs_in(self._source), *filter(Path.is_file, records)):
            with suppress(OSError):  # The node has removed it.
                texts[file] = self._new_lines(file)
                self._masker.lines(texts[file])  # It may reveal a value that another file has.
        self._mask_again()
        for file, text in texts.items():
            if text:
                if file not in self._targets:
                    self._targets[file] = _target(file, self._source, self._run_dir, self._masker)
                with self._targets[file].open("ab") as copy:
                    copy.write(self._masker.lines(text).encode(errors="surrogateescape"))

    def _run(self) -> None:
        rest_s = _EVERY_S
        while not self._ended.wait(rest_s):
            began_s = time.thread_time()
            with suppress(OSError):  # The tear-down copies everything again, and reports errors.
                self.look()
            rest_s = max(_EVERY_S, _REST * (time.thread_time() - began_s))

    def _new_lines(self, file: Path) -> str:
        at, seen = self._copied_bytes.get(file, 0), self._seen_bytes.get(file, 0)
        self._seen_bytes[file] = size = file.stat().st_size
        if size < at:  # It was truncated, so the place is in the middle of some line.
            self._copied_bytes[file] = 0
        if size <= at or seen <= at or _is_secret(file) or file.parent.name == PACKETS:
            return ""
        with file.open("rb") as content:
            if compressed.format_of(file.name, content.read(compressed.HEAD_BYTES)):
                return ""
            content.seek(at)
            data = content.read(min(seen - at, _AT_ONCE_BYTES))
        if (key := data.rfind(_OPEN_KEY, -_KEY_BYTES_MAX)) >= 0 and b"-----END" not in data[key:]:
            data = data[:key]
        data = data[: data.rfind(b"\n") + 1]
        self._copied_bytes[file] = at + len(data)
        return data.decode(errors="surrogateescape")

    def _mask_again(self) -> None:
        """Mask the values that are new since the last look in the copies so far."""
        values = {*masking.known_values(), *self._masker.found.labels.copy()}
        new, self._masked_values = values - self._masked_values, values
        for target in self._targets.values() if new else ():
            if _has_credential(target, self._masker):
                rewrite(target, self._masker.lines)


def _target(file: Path, source: Path, run_dir: Path, masker: masking.Masker) -> Path:
    """Return the place of a file's copy, whose folder then exists. Its name may have a token."""
    target = file if source == run_dir else run_dir / masker.text(str(file.relative_to(source)))
    target.parent.mkdir(parents=True, exist_ok=True)
    return target


def _is_secret(file: Path) -> bool:
    return has_secret_name(file.name) and ".log" not in file.suffixes


def _has_credential(file: Path, masker: masking.Masker) -> bool:
    """Whether masking changes a file. The masker sees all of it, and learns its credentials."""
    return any([masker.lines(piece) != piece for piece in pieces(file)])


def _unpack(file: Path) -> Path | None:
    """Replace a compressed log by its text, or else by a note. Return the new file, if any."""
    with file.open("rb") as content:
        format_ = compressed.format_of(file.name, content.read(compressed.HEAD_BYTES))
        if format_ is None:
            return None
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
    return plain
