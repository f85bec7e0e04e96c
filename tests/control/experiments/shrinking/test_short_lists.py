"""The first guesses of the search for fewer moves."""

import json
from pathlib import Path

import pytest
from tests.control.sim.events.test_events import played
from tests.control.sim.moves.test_moves_runs import CUT, RAFT, spec_of
from tests.whole_runs import labrys

from labrys.control.experiments.short_lists import Lead
from labrys.control.experiments.sightings import failure_of, sighting_of
from labrys.control.nemesis.timing.moves.moves import Move, kinds_of
from labrys.control.scenario.spec_file import read_spec

SWAP = Move(away=("pause",), read_last=True)
ONE_KEY = {"threads_per_key": 9}
STALE = {"bug": "stale-read", "no_invariants": True, "workload_options": ONE_KEY}


def lists_of(lead):
    return [moves for moves, _ in (*lead.likeliest(), *lead.others())]


def lead_of(spec, folder):
    outcome = played(spec, folder)
    sighting = sighting_of(failure_of(outcome.results), outcome.run, outcome.results)
    return Lead.of(outcome.run, sighting.ended_s, sighting.ops)


def shrunk(spec, folder):
    run = played(spec, folder).run
    words = ("--runs-dir", str(folder), "--tries", "1", "--jobs", "1", "--time", "600", "--json")
    return json.loads(labrys("shrink", str(run.path), *words).stdout)


def test_no_guess_has_a_kind_of_fault_that_the_run_lacks():
    guesses = lists_of(Lead([SWAP] * 9, is_certain=True, compares_reads=True))
    assert {kind for moves in guesses for kind in kinds_of(moves)} == {"pause"}


def test_the_last_crash_at_a_file_is_tried_alone_and_at_other_places():
    crash = Move(away=("pause",), restart="kill", until_file="before flush log", crash="lose")
    lead = Lead([SWAP, crash, SWAP], is_certain=True, compares_reads=False, is_of_data=False)
    anywhere, alone, *_ = lists_of(lead)
    assert {(move.until_file, move.away) for move in anywhere} == {("any", ())}
    assert alone == [Move(until_file="before flush log", crash="lose", writes=4)]


def test_one_move_without_faults_can_stand_for_the_writes_of_the_earlier_ones():
    guesses = lists_of(Lead([Move(writes=10)] * 9, is_certain=True, compares_reads=True))
    assert [Move(writes=70), Move(writes=10), Move(writes=10)] in guesses


def test_early_reads_stay_only_if_the_failure_compares_two():
    def has_early_reads(lead):
        return any(move.read_last for moves in lists_of(lead) for move in moves[:-1])

    assert has_early_reads(Lead([SWAP] * 9, is_certain=True, compares_reads=True))
    assert not has_early_reads(Lead([SWAP] * 9, is_certain=True, compares_reads=False))


@pytest.mark.integration
def test_the_lead_ends_with_the_move_that_shows_the_failure_although_the_run_went_on(tmp_path):
    listed = [{}, {**CUT, "read_last": True}, {}, {}, {}, {}]
    options = {"system_options": {"flaw": "local-read"}, "workload_options": ONE_KEY}
    lead = lead_of(spec_of(listed, system=RAFT, **options), tmp_path)
    assert lead.is_certain
    assert len(lead.played) in (2, 3), "the stale answer may arrive just after its move"


@pytest.mark.integration
def test_a_failure_that_only_the_final_reads_show_may_lie_in_any_move(tmp_path):
    listed = [CUT, {**CUT, "restart": "lose"}, {}]
    options = {"flaw": "ack-before-flush"}
    lead = lead_of(spec_of(listed, system=RAFT, system_options=options), tmp_path)
    assert (len(lead.played), lead.is_certain, lead.compares_reads) == (3, False, False)


@pytest.mark.integration
def test_a_short_list_never_grows_by_a_guess(tmp_path):
    spec = spec_of([{**CUT, "read_last": True}], **STALE)
    told = shrunk(spec, tmp_path)
    assert len(read_spec(Path(told["spec"]))["moves"]) == 1
    assert told["after"]["faults"] <= told["before"]["faults"]
