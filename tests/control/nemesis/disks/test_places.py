"""The choice of the place at which a fault falls."""

import re
from collections import Counter
from random import Random

from labrys.control.migrations.specs import migrated_pattern
from labrys.control.nemesis.disks import layer
from labrys.control.nemesis.disks.places import _NUMBER, Places, Steps, without_numbers


def test_a_rare_place_is_chosen_about_as_often_as_one_that_is_passed_a_hundred_times_more() -> None:
    chosen: Counter[str] = Counter()
    for seed in range(200):
        places = Places()  # of a new run, which has not been at either
        places.begin(2, None, str(seed))
        passes = ((["append"] + ["rename"] * (ms % 100 == 50), ms / 1e3) for ms in range(2000))
        chosen[next(p for some, at_s in passes for p in some if places.chooses(p, at_s))] += 1
    assert 70 < chosen["rename"] < 130


def test_the_faults_of_a_run_come_to_each_of_some_operations_in_a_row() -> None:
    places, chosen = Places(), set()
    for turn in range(10):
        places.begin(1, None, str(turn))
        passes = ((place, tenth / 10) for tenth in range(1, 11) for place in "abcde")
        chosen.add(next(place for place, at_s in passes if places.chooses(place, at_s)))
    assert chosen == {*"abcde"}


def test_temporary_files_are_one_place_that_the_patterns_of_earlier_releases_match() -> None:
    rng, places = Random(1), Places()
    for _ in range(500):
        name = f"tmp{''.join(rng.choices('abcdefghijklmnopqrstuvwxyz0123456789_', k=8))}.json"
        assert without_numbers(name) == "tmp#.json"
        places.begin(1, migrated_pattern(re.escape(f"write {_NUMBER.sub('#', name)}")), "")
        assert places.chooses("write tmp#.json", 0)
        assert not places.chooses("write tmp.json", 0)
    for name in ("tmp_state", "tmp_snapshot", "snapshot.tmp"):
        assert without_numbers(name) == name


def test_files_that_differ_in_numbers_are_one_place() -> None:
    assert without_numbers("000000000000001a-00000000000000ff.wal") == "#-#.wal"
    assert without_numbers("seg12.data") == "seg#.data"
    steps = Steps()
    for verb in ("create", "write", "flush"):
        steps.before(verb, "log-7")
    assert (
        steps.before("remove", "log-6") == "before remove log-#, after write log-# and flush log-#"
    )


def test_what_runs_on_the_nodes_imports_nothing_else_of_labrys() -> None:
    imported = {
        module
        for source in layer._SOURCES
        for module in re.findall(r"^\s*(?:from|import) (labrys\S*)", source.read_text(), re.M)
    }
    package = "labrys.control.nemesis.disks"
    assert imported <= {package, *(f"{package}.{source.stem}" for source in layer._SOURCES)}
