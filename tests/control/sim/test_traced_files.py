"""A diagram learns of renames and removals without reading every folder in every turn."""

import os
import time
from types import SimpleNamespace

from labrys.control.sim.kernel.programs.traced_files import TracedFiles


def test_changes_are_noted_and_an_unchanged_folder_is_not_read_again(tmp_path, monkeypatch):
    notes = []
    tracer = SimpleNamespace(is_recording=True, note=lambda kind, node, text: notes.append(text))
    traced = TracedFiles(tracer, "n1", tmp_path, None)
    (tmp_path / "base").mkdir()
    (tmp_path / "base/draft").touch()
    traced.end_turn()
    (tmp_path / "base/draft").rename(tmp_path / "table")
    later_ns = time.time_ns() + 10**10
    monkeypatch.setattr(time, "time_ns", lambda: later_ns)
    traced.end_turn()
    with monkeypatch.context() as patch:
        patch.delattr(os, "scandir")
        traced.wrote(0, "short-lived")
        traced.end_turn()
    assert notes == ["rename base/draft to table", "write short-lived", "remove short-lived"]
