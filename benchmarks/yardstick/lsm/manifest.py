"""The manifest says which tables count, and from which log on the writes are in none of them.

It is a file of edits. Each start, and an edit that finds it too long, writes it anew.
"""

from pathlib import Path
from typing import Any

import records

EDITS_MAX = 16


class Manifest:
    def __init__(self, folder: Path, flaw: str | None) -> None:
        self._path = folder / "MANIFEST"
        self._flaw = flaw
        self._file: records.Writer | None = None
        self._edits = 0
        self.levels: dict[str, int] = {}
        """The level of each table, by its name."""
        self.first_log = 0
        if self._path.exists():
            edits = [edit for _, edit in records.scan(self._path, may_be_torn=True)]
            if not any("first_log" in edit for edit in edits):
                raise ValueError("MANIFEST is incomplete: it names no log")
            for edit in edits:
                self._apply(edit)

    def commit(self, **edit: Any) -> None:
        """Make an edit durable. It can `add` and `remove` tables, and set `first_log`."""
        self._apply(edit)
        if self._file is None or self._edits >= EDITS_MAX:
            self._rewrite()
        else:
            self._file.add(edit)
            self._file.sync()
        self._edits += 1

    def _rewrite(self) -> None:
        state = {"add": self.levels, "first_log": self.first_log}
        if self._file is not None:
            self._file.close()
            if self._flaw == "manifest-without-log":
                del state["first_log"]
        draft = self._path.with_suffix(".new")
        self._file, self._edits = records.Writer(draft), 0
        self._file.add(state)
        self._file.sync()
        draft.rename(self._path)
        records.sync_folder(self._path.parent)
        print("wrote a new manifest", flush=True)

    def _apply(self, edit: dict[str, Any]) -> None:
        self.levels.update(edit.get("add", {}))
        for name in edit.get("remove", []):
            del self.levels[name]
        self.first_log = edit.get("first_log", self.first_log)
