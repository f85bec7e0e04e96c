"""The format of moves, and the lists that seeds draw."""

import random
from itertools import combinations, pairwise

import msgspec
import pytest
import yaml

from labrys.checkers.history import FOREVER, HEAL, PHASE
from labrys.control.errors import UsageError
from labrys.control.nemesis.timing.moves import checks, moves
from labrys.control.nemesis.timing.moves.drawn_moves import drawn_moves
from labrys.control.nemesis.timing.moves.marks import FAST_FILES, mark_of, number_of, slow_times
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.scenario.spec_file import read_spec
from labrys.control.spec.writing import to_yaml
from labrys.workloads.generator import mark

BASE = {"env": "sim", "nodes": 3, "seed": 1}


def under(kind, **options):
    return {"under": [{"kind": kind, "options": options}]}


@pytest.mark.parametrize("has_minority", [True, False])
@pytest.mark.parametrize(
    "kinds",
    [
        ["partition", "pause", "kill", "power"],
        ["partition", "power", "clock"],
        ["pause", "disk", "delay"],
        ["kill", "membership", "leadership", "corrupt"],
        ["partition", "kill", "restart", "age", "loss"],
        ["pause"],
        ["kill"],
        ["power"],
        [],
    ],
    ids="+".join,
)
def test_drawn_moves_are_valid_and_use_each_kind_that_they_can(kinds, has_minority):
    drawn = drawn_moves(200, kinds, random.Random(1), has_minority=has_minority, has_files=True)
    checks.check(drawn, kinds, has_minority=has_minority)
    usable = {kind for kind in kinds if has_minority or kind not in ("partition", "pause")}
    assert set().union(*(move.kinds for move in drawn)) == usable


@pytest.mark.parametrize(
    ("workload", "reads_back"), [("read-write", True), ("rw-register", True), ("append", False)]
)
def test_unanswered_writes_are_read_back_if_the_next_write_would_hide_them(workload, reads_back):
    fields = {"moves": 200, "workload": workload, "faults": ["partition", "kill"]}
    drawn = Scenario(resolve(BASE | fields)).timing.moves
    in_doubt = [
        move
        for before, move in pairwise(drawn)
        if move.burst or before.burst or before.until_sent or before.until_heard
        if not (move.until_sent or move.until_heard)
    ]
    assert len(in_doubt) > 20
    assert all(move.read_first for move in in_doubt) == reads_back


def drawn_for(faults, count=300):
    return drawn_moves(count, faults, random.Random(1), has_minority=True, has_files=True)


def test_each_pair_of_faults_is_held_across_moves_that_isolate_and_crash_nodes():
    others = ["disk", "delay", "clock", "loss"]
    drawn = drawn_for(["partition", "kill", "power", *others])
    held = [
        {each.kind for each in move.under if each in before.under}
        for before, move in pairwise(drawn)
        if move.away and move.swap
    ]
    assert all(any({*pair} <= kinds for kinds in held) for pair in combinations(others, 2))
    crashed = {each.kind for last, move in pairwise(drawn) if move.restart for each in last.under}
    assert crashed == {*others}


@pytest.mark.parametrize(
    ("options", "is_chosen"), [({}, True), ({"optional": True}, True), ({"modes": ["hang"]}, False)]
)
def test_drawn_conditions_keep_to_the_options_of_the_user(options, is_chosen):
    drawn = drawn_for({"partition": {}, "power": {}, "disk": options})
    assert any(each.options for move in drawn for each in move.under) == is_chosen


def test_hours_pass_once_and_near_the_end():
    drawn = drawn_for(["partition", "kill", "age"], 48)
    assert [place for place, move in enumerate(drawn) if move.under] == [46]


def test_the_seed_decides_which_moves_are_drawn():
    def of(seed):
        spec = resolve({**BASE, "moves": 9, "faults": ["partition", "kill"], "seed": seed})
        return Scenario(spec).timing.moves

    assert len(of(1)) == 9
    assert of(1) == of(1) != of(2)


def test_a_list_names_its_own_faults_and_survives_its_file():
    listed = [{"away": ["partition"], "until_heard": 1}, {}, {"restart": "lose", "pivot": "leader"}]
    listed += [{"under": [{"kind": "disk", "options": {"modes": ["slow"]}}]}]
    spec = resolve({**BASE, "moves": listed})
    assert spec.faults == ["disk", "partition", "power"]
    assert yaml.safe_load(to_yaml(spec))["moves"] == listed
    assert resolve(yaml.safe_load(to_yaml(spec))) == spec
    assert rerun_command(spec, "run/test.yaml") == "labrys test run/test.yaml"


def test_a_file_may_spell_the_booleans_of_a_move_as_words(tmp_path):
    (tmp_path / "spec.yaml").write_text("moves:\n- {read_last: yes, swap: off}\n")
    assert read_spec(tmp_path / "spec.yaml") == {"moves": [{"read_last": True, "swap": False}]}


def test_a_number_of_moves_fits_into_a_command_and_other_specs_do_not_mention_them():
    assert "--moves 7" in rerun_command(resolve({**BASE, "moves": 7}))
    assert "moves" not in to_yaml(resolve(BASE))


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"moves": 5, "env": "ssh", "hosts": ["a", "b", "c"]}, "not available on other hosts"),
        ({"moves": 0}, "must be from 1 to"),
        ({"moves": []}, "must be from 1 to"),
        ({"moves": 10**9}, "must be from 1 to"),
        ({"moves": 5, "rate": 10}, "--moves, --rate: use only one"),
        ({"moves": 5, "fault_rounds": 3}, "--moves, --fault-rounds: use only one"),
        ({"moves": 5, "faults": {"kill": {"targets": ["all"]}}}, "--moves sets this option"),
        ({"moves": 5, "faults": {"kill": {}, "reset": {"at": ["ack"]}}}, "reset: at: --moves"),
        ({"moves": 5, "nodes": 1, "faults": ["pause"]}, "needs 3 nodes or more"),
        ({"moves": 5, "regression": True}, "a list with --moves"),
        ({"moves": [{}, {"pivot": "boss"}]}, "move 2: .*pivot 'boss'"),
        ({"moves": [{"restart": "crash"}]}, "move 1: .*crash 'crash'"),
        ({"moves": [{"away": ["power"]}]}, "move 1: away: .*fault 'power'"),
        ({"moves": [{"writes": 0}]}, "move 1: writes: must be from 1"),
        ({"moves": [{"wait_s": -1}]}, "move 1: wait_s: must be from 0"),
        ({"moves": [{"wait_s": float("nan")}]}, "move 1: wait_s: must be from 0"),
        ({"moves": [{"also": "kill"}]}, "use the move's `away`, `restart` or `crash`"),
        ({"moves": [{"under": [{"kind": "kill"}]}]}, "under: kill is not allowed"),
        ({"moves": [{"under": [{"kind": "dsk"}]}]}, "fault 'dsk'"),
        ({"moves": [{"under": [{"kind": "disk", "target": "n1"}]}]}, "under: .*target 'n1'"),
        ({"moves": [{"under": [{"kind": "disk"}], "also": "disk"}]}, "only one disk fault"),
        ({"moves": [{}, under("disk", modes=["slo"])]}, "move 2: under: disk: .*'slo'"),
        ({"moves": [under("delay", at=["ack"])]}, "under: delay: at: a condition begins"),
        ({"moves": [under("delay")], "faults": ["kill"]}, "move 1: needs the fault delay"),
        ({"moves": [{"cut": "bridge"}]}, "cut: has no effect without a partition"),
        ({"moves": [{"away": ["partition"], "cut": "ring"}]}, "cut: .*shape 'ring'"),
        ({"moves": [{"write_away": True}]}, "write_away: has no effect"),
        ({"moves": [{"linger": 2}]}, "linger: has no effect"),
        ({"moves": [{"during": "recovery"}]}, "no effect without `until_file`"),
        ({"moves": [{"during": "lunch", "until_file": "any"}]}, "during: .*activity 'lunch'"),
        ({"moves": [{"crash": "kill"}]}, "no effect without `until_file`"),
        ({"moves": [{"away": ["pause"]}], "faults": ["kill"]}, "move 1: needs the fault pause"),
        ({"moves": [{"until_file": "any"}]}, "`slow_files` are not available for raftkv"),
        ({"moves": [{"untill_sent": 1}]}, "untill_sent"),
    ],
)
def test_mistakes_are_refused(fields, words):
    with pytest.raises(UsageError, match=words):
        resolve(BASE | fields)


def test_slow_files_last_until_they_are_given_up_or_the_move_ends():
    slow, fast = mark_of(1, moves.Move(slow_files=True)), mark_of(2, moves.Move())
    marks = [fast, slow, mark("log", "text"), fast, slow, FAST_FILES, slow, mark(PHASE, HEAL), slow]
    ops = [msgspec.structs.replace(op, time=time) for time, op in enumerate(marks)]
    assert slow_times(ops) == [(1, 3), (4, 5), (6, 7), (8, FOREVER)]


def test_the_history_marks_each_move_with_its_fields():
    move = moves.Move(away=("kill",), writes=3)
    mark = msgspec.json.decode(msgspec.json.encode(mark_of(4, move).value))
    assert mark == {"move": 4, "away": ["kill"], "writes": 3}
    assert number_of(mark_of(4, move)) == 4


@pytest.mark.parametrize("options", [{"at": ["time"]}, {"at": ["ack"], "optional": True}])
def test_moves_accept_a_fault_that_need_not_wait_for_an_event(options):
    faults = {"kill": {}, "reset": options}
    assert resolve({"env": "sim", "nodes": 3, "moves": 5, "faults": faults}).faults == faults
