"""A remembered listing of a folder always equals a fresh one."""

import os
import random
import time

from labrys.control.sim.kernel.programs.listings import Listings


def test_no_change_is_missed_however_soon_it_follows_a_listing(tmp_path):
    rng, listings = random.Random(1), Listings()
    for step in range(300):
        path, other = (tmp_path / rng.choice("abc") for _ in range(2))
        if not path.exists():
            path.touch()
        elif rng.random() < 0.5:
            path.rename(other)
        else:
            path.unlink()
        if step % 50 == 0:
            time.sleep(0.06)
        fresh = {entry.name: entry.inode() for entry in os.scandir(tmp_path)}
        assert listings.of(str(tmp_path)).inodes == fresh


def test_a_folder_that_has_long_been_unchanged_is_read_once(tmp_path, monkeypatch):
    later_ns, listings = time.time_ns() + 10**10, Listings()
    monkeypatch.setattr(time, "time_ns", lambda: later_ns)
    assert listings.of(str(tmp_path)) is listings.of(str(tmp_path))
