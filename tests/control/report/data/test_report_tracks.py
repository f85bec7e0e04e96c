"""What the report tells of Raft: roles, terms, leaders, indexes and restarts, from the logs."""

from pathlib import Path

from tests.control.report.report_runs import MS, make_run

from labrys.control.report.data.build import report_data
from labrys.control.report.data.tracks import UNTOLD, clashes, reigns, tracks
from labrys.control.report.schema import Clash, Mark, Reign, RoleData
from labrys.control.store.run_files import read_run
from labrys.control.store.timed_logs import NodeLog


def log(node: str, *lines: tuple[int, str]) -> NodeLog:
    texts = [
        (at_ms * MS, f"2026-03-04T05:06:07.250Z mono_ms={at_ms} {node} {text}")
        for at_ms, text in lines
    ]
    return NodeLog(name=node, lines=tuple(texts))


def test_a_role_lasts_until_the_next_and_a_killed_node_has_none() -> None:
    told = log(
        "n1",
        (0, "event=boot term=0 commit=0"),
        (1, "role=follower term=0 leader=- last_index=0"),
        (5, "role=leader term=1 leader=n1 last_index=1"),
        (8, "event=commit commit=3 applied=2 term=1"),
        (20, "event=boot term=1 commit=0"),
        (21, "role=follower term=1 leader=- last_index=3"),
    )
    (track,) = tracks([told], 30_000)
    assert track.roles == [
        RoleData("follower", 0, 1_000, 5_000),
        RoleData("leader", 1, 5_000, 8_000),
        RoleData("follower", 1, 21_000, 30_000),
    ]
    assert [(mark.kind, mark.at) for mark in track.marks] == [("boot", 0), ("boot", 20_000)]


def test_a_start_is_marked_behind_the_time_of_the_simulation() -> None:
    told = log("db1", (1, "event=boot term=0 commit=0"), (2, "role=follower term=0 leader=-"))
    lines = tuple((at_ns, f"2026-01-01T00:00:00.000Z {text}") for at_ns, text in told.lines)
    (track,) = tracks([NodeLog(name="db1", lines=lines)], 9_000)
    assert [(mark.kind, mark.at) for mark in track.marks] == [("boot", 1_000)]


def test_a_follower_that_hears_of_a_leader_stays_in_its_role() -> None:
    told = log(
        "n1",
        (1, "role=follower term=1 leader=- last_index=0"),
        (2, "role=follower term=1 leader=n2 last_index=0"),
    )
    assert tracks([told], 9_000)[0].roles == [RoleData("follower", 1, 1_000, 9_000)]


def test_indexes_rise_in_steps_and_are_unknown_after_a_restart() -> None:
    told = log(
        "n1",
        (1, "role=follower term=1 leader=n2 last_index=0"),
        (2, "event=commit commit=7 applied=5 term=1"),
        (3, "event=state index=10 state_hash=00ff00ff00ff00ff"),
        (4, "event=stop code=0 term=1 commit=10"),
        (6, "event=boot term=1 commit=0"),
    )
    (track,) = tracks([told], 9_000)
    assert track.at == [2_000, 3_000, 4_000, 4_000]
    assert track.commit == [7, 10, UNTOLD, UNTOLD]
    assert track.applied == [5, 10, UNTOLD, UNTOLD]


def test_the_indexes_of_a_killed_node_end_with_its_last_line() -> None:
    told = log(
        "n1",
        (1, "role=follower term=1 leader=n2 last_index=0"),
        (2, "event=commit commit=7 applied=5 term=1"),
        (3, "link=n2 state=up"),
        (9, "event=boot term=1 commit=0"),
        (10, "event=commit commit=8 applied=8 term=1"),
    )
    (track,) = tracks([told], 12_000)
    assert list(zip(track.at, track.commit, strict=True)) == [
        *((2_000, 7), (3_000, UNTOLD), (10_000, 8))
    ]


def test_snapshots_are_marked_with_what_the_log_says() -> None:
    told = log(
        "n1",
        (1, "role=follower term=1 leader=n2 last_index=0"),
        (2, "event=snapshot index=100 term=1 bytes=4096"),
        (3, "event=installed index=200 term=2"),
    )
    assert tracks([told], 9_000)[0].marks == [
        Mark(2_000, "snapshot", "index=100 term=1 bytes=4096"),
        Mark(3_000, "installed", "index=200 term=2"),
    ]


def test_a_torn_line_tells_no_term() -> None:
    told = log("n1", (1, "role=follower term=1 leader=n2 last_index=0"), (2, "role=leader term=1"))
    assert tracks([told], 9_000)[0].roles == [RoleData("follower", 1, 1_000, 9_000)]


def test_logs_that_tell_of_no_roles_have_no_track() -> None:
    assert (
        tracks([log("n1", (1, "hello")), NodeLog("n2", ((None, " role=leader term=1 "),))], 9) == []
    )


def test_two_leaders_at_a_time_are_told_apart_by_their_terms() -> None:
    stale = [Reign("n1", 1, 0, 50), Reign("n2", 2, 40, 90)]
    assert clashes(stale) == [Clash(40, 50, ["n1", "n2"], [1, 2], is_one_term=False)]
    broken = [Reign("n1", 3, 0, 50), Reign("n2", 3, 60, 90)]
    assert clashes(broken) == [Clash(60, 60, ["n1", "n2"], [3, 3], is_one_term=True)]
    assert clashes([Reign("n1", 1, 0, 50), Reign("n2", 2, 50, 90)]) == []
    assert clashes([Reign("n1", 1, 0, 50), Reign("n1", 1, 40, 90)]) == []


def test_a_whole_run_has_a_track_for_every_node(tmp_path: Path) -> None:
    data = report_data(read_run(make_run(tmp_path / "run", operation_count=200)))
    assert [track.node for track in data.tracks] == ["n1", "n2", "n3", "n4", "n5"]
    assert [(reign.node, reign.term) for reign in data.reigns] == [("n1", 1), ("n2", 2)]
    (clash,) = data.clashes
    assert clash.nodes == ["n1", "n2"]
    assert clash.end - clash.start == 20_000
    assert reigns(data.tracks) == data.reigns
    killed = data.tracks[2]
    assert [mark.kind for mark in killed.marks] == ["boot", "snapshot", "boot"]
