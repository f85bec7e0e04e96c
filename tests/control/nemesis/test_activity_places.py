"""A fault finds each place of an activity that passes its places only once."""

from collections import Counter

from labrys.control.nemesis.timing.episodes.activity_places import PlacesOfActivity


def hit(places, steps, seed, gap_s=0.0):
    places.begin(1.0, None, str(seed))
    return next((step for n, step in enumerate(steps) if places.chooses(step, n * gap_s)), None)


def test_every_place_of_a_short_repair_is_hit_soon_and_few_waits_are_in_vain():
    hits = Counter()
    for run in range(50):
        places = PlacesOfActivity()
        found = [hit(places, "abcd", (run, turn)) for turn in range(12)]
        assert len({*found} - {None}) >= 3
        hits.update(found)
    assert hits[None] <= 50
    assert min(hits[step] for step in "abcd") > 100


def test_faults_reach_the_late_places_of_a_long_start():
    places, steps = PlacesOfActivity(), [str(number) for number in range(60)]
    assert max(int(hit(places, steps, turn) or 0) for turn in range(25)) > 30


def test_a_program_that_polls_is_hit_within_the_wait():
    assert all(hit(PlacesOfActivity(), ["poll"] * 10, seed, 0.1) for seed in range(20))


def test_the_second_fault_in_requests_is_as_likely_to_fall_late_as_early():
    request = "abcdefghij"
    late = 0
    for run in range(200):
        places = PlacesOfActivity(repeats=True)
        hit(places, request * 20, (run, 0), 0.005)
        late += request.index(hit(places, request * 20, (run, 1), 0.005)) >= 5
    assert 80 < late < 120


def test_a_fault_does_not_fall_before_the_activity_has_changed_anything():
    for seed in range(20):
        places = PlacesOfActivity()
        places.begin(1.0, None, str(seed))
        assert not places.chooses("before truncate", 0.0, is_poor=True)
