"""The link `latest`."""

import os

from labrys.control.store.run_directory import point


def test_two_runs_with_the_same_process_id_can_move_it_at_once(tmp_path, monkeypatch):
    link, symlink, other = tmp_path / "latest", os.symlink, [tmp_path / "other"]

    def interrupted(*arguments, **named):
        symlink(*arguments, **named)
        if other:
            point(link, other.pop())

    monkeypatch.setattr(os, "symlink", interrupted)
    point(link, tmp_path / "own")
    assert (os.readlink(link), os.listdir(tmp_path)) == ("own", ["latest"])
