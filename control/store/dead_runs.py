"""Lets `labrys heal` mask the logs that it saves from the containers and hosts of a killed run.

That process does not know the run's credentials. So a run whose nodes outlive it keeps them in a
private folder in memory, which goes when the run ends or has been healed.
"""

import json
import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from labrys.checkers.logs.marks import GAP
from labrys.control.base.secrets import masking
from labrys.control.base.secrets.found import Found
from labrys.control.base.stored_file import detach
from labrys.control.base.temporary import MEMORY, folders_for, on_disk, temporary_folder
from labrys.control.store.files import originals
from labrys.control.store.files.masked import logs_in
from labrys.control.store.files.masked_logs import store_logs
from labrys.control.store.run_state import made_by

PURPOSE: Final = "credentials"
_FILE: Final = "credentials.jsonl"


@contextmanager
def credentials_kept(run_dir: Path) -> Iterator[None]:
    """Write each credential to a file as soon as it is known. Raises OSError.

    The first line has the run's directory.
    """

    def note(value: str, label: str) -> None:
        with suppress(OSError), file.open("a") as lines:
            lines.write(json.dumps([value, label]) + "\n")

    with ExitStack() as cleanup:
        place = MEMORY if os.access(MEMORY, os.W_OK) else None
        file = cleanup.enter_context(temporary_folder(PURPOSE, place)) / _FILE
        file.write_text(json.dumps(str(run_dir.resolve())) + "\n")
        found = originals.found(run_dir)
        for listeners in (masking.listeners, found.listeners):
            listeners.append(note)
            cleanup.callback(listeners.remove, note)
        for value, label in (found.labels | masking.known_values()).items():
            note(value, label)
        yield


@contextmanager
def saved_logs(run_dir: Path) -> Iterator[Path]:
    """Yield a private folder for `nodes/`, and then store its files in a dead run, masked.

    If the credentials of the run are no longer known, a note replaces each log. Raises OSError.
    """
    with temporary_folder("unmasked", on_disk()) as folder:
        (folder / "nodes").mkdir()
        yield folder / "nodes"
        if (found := _credentials_of(run_dir)) is None and made_by(run_dir) is not None:
            for log in logs_in(folder):
                log.write_text(f"{GAP}labrys no longer knows which values to mask in this file\n")
        detach(run_dir / "nodes")
        store_logs(run_dir, folder, found)


def _credentials_of(run_dir: Path) -> Found | None:
    for folder in folders_for(PURPOSE):
        with suppress(OSError, ValueError):  # It is another user's, or was never completed.
            first, *lines, _ = (folder / _FILE).read_text().split("\n")
            if json.loads(first) == str(run_dir.resolve()):
                (found := Found()).update(dict(map(json.loads, lines)))
                return found
    return None
