"""The places at which faults fall in a program that compacts after every hundredth write."""

from labrys.control.nemesis.timing.maintenance_places import MaintenancePlaces

ROUTINE = ["write wal-7", "flush wal-7"]
COMPACTION = ["write .tmpAbCxyZ", "write .tmpAbCxyZ", "rename .tmpAbCxyZ", "remove wal-6"]
IN_ORDER = [
    "before write .tmp#, after write .tmp#",
    "before rename .tmp#, after write .tmp#",
    "before remove wal-#, after rename .tmp#",
    "before write wal-#, after remove wal-#",
    "before write wal-#, after remove wal-# and flush wal-#",
]


def crashes(writes: int, matching: str | None = None, prefer: str | None = None):
    places, found = MaintenancePlaces(), []
    places.begin(matching, prefer)
    for number in range(1, writes + 1):
        for step in ROUTINE + COMPACTION * (number % 100 == 0):
            if place := places.chosen("n1", *step.split()):
                found.append(place)
                places.begin(matching, prefer)
                break
        places.writes += 1
    return found, places.facts()


def test_each_place_is_taken_twice_and_the_routine_never():
    found, facts = crashes(2000)
    assert list(dict.fromkeys(found)) == IN_ORDER
    assert sorted(found) == sorted(IN_ORDER * 2)
    assert facts == {
        "routine": ["write wal-#", "flush wal-#"],
        "maintenance": {"write .tmp#": 4, "rename .tmp#": 2, "remove wal-#": 4},
    }


def test_preferred_places_come_first_and_the_others_follow():
    found, _ = crashes(3000, prefer="after rename")
    assert found[0] == IN_ORDER[2]
    assert {*found} == {*IN_ORDER}


def test_only_matching_places_are_taken():
    assert {*crashes(1000, matching="^before rename", prefer="remove")[0]} == {IN_ORDER[1]}
