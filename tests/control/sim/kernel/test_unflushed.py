"""Which writes count as unflushed when a node sends."""

import pytest

from labrys.control.sim.kernel.programs.unflushed import Unflushed


@pytest.mark.parametrize("shared", ["raft.sqlite3-shm", "lock.mdb", "store.mdb-lock"])
def test_the_shared_memory_of_sqlite_and_lmdb_is_no_event_and_no_hint(shared: str) -> None:
    unflushed = Unflushed(lambda inode: True)
    for _ in range(20):
        unflushed.wrote(1, shared)
        unflushed.wrote(2, "block.mdb")
        assert unflushed.sent(to_client=True) == ["block.mdb"]
    (habit,) = unflushed.habits()
    assert habit == "answered clients while writes to block.mdb were unflushed"
