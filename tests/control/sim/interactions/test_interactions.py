"""Faults that are aimed at the calls, replies and writes of nodes, in whole runs of `mail.py`."""

from collections import Counter
from pathlib import Path
from statistics import median

import msgspec
import pytest
from tests.control.sim.events.test_events import events_of, played

from labrys.checkers.fault import FaultStage
from labrys.control.base.node_names import role_of
from labrys.control.errors import UsageError
from labrys.control.experiments.shrinking.smaller import explicit, with_faults
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.nemesis.timing.fault_plan import at_their_places
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.sim.kernel.programs.exchanges import Exchange

MAIL = str(Path(__file__).with_name("mail.py"))
simulated = pytest.mark.integration(needs="simulator")
GUESTS = [False, pytest.param(True, marks=pytest.mark.integration(needs="native"))]


def spec_of(faults, bug="none", **more):
    options = {"store.bug" if bug == "ignores-errors" else "bug": bug}
    fields = {"env": "sim", "system": MAIL, "system_options": options, "faults": faults, "seed": 1}
    return resolve(fields | {"rate": 10, "concurrency": 4, "fault_rounds": 1} | more)


def aimed(kind, target, event, matching, **more):
    return {kind: {"targets": [target], "at": [event], "matching": matching, "hold_s": 0.7, **more}}


@pytest.mark.parametrize(
    ("request_start", "summary"),
    [
        (b"POST /orders/k17/pay?token=abc HTTP/1.1\r\nHost: app", "POST orders pay"),
        (b"GET /9f1c2ab0 HTTP/1.1\r\nHost: app", "GET"),
        (b"*3\r\n$3\r\nSET\r\n$2\r\nk1\r\n$1\r\n7\r\n", "SET"),
        (b"*2\r\n$4\r\nAUTH\r\n$7\r\nsesamee\r\n", "AUTH"),
        (b"Q\x00\x00\x00\x20UPDATE accounts SET n = 1", "UPDATE accounts SET"),
        (b'{"password": "sesame"}', "password"),
        (b"\x17\x03\x03\x00\x10 noise", "binary data"),
        (b"\x00\x01\x02", "binary data"),
    ],
)
def test_a_request_is_named_by_its_first_words_without_keys_or_secrets(request_start, summary):
    assert Exchange("app", "db", 1, request_start, is_reply=False).summary == summary


@pytest.mark.nightly_cases("takes-first-faults[01]")
@simulated
@pytest.mark.parametrize(
    ("bug", "faults", "place"),
    [
        (
            "takes-first",
            aimed("kill", "worker", "reply", "TAKE"),
            "reply from store to worker: TAKE",
        ),
        (
            "takes-first",
            aimed("kill", "worker", "call", "DELIVER"),
            "call from worker to store: DELIVER",
        ),
        (
            "takes-first",
            aimed("reset", "worker", "reply", "TAKE"),
            "reply from store to worker: TAKE",
        ),
        ("retries", aimed("answers", "store", "reply", "POST"), "reply from store to front: POST"),
        (
            "retries",
            aimed("pause", "store", "reply", "POST", thread=True),
            "reply from store to front: POST",
        ),
    ],
)
def test_a_fault_at_one_exchange_shows_a_bug_and_spares_the_correct_twin(
    bug, faults, place, tmp_path
):
    outcome = played(spec_of(faults, bug), tmp_path)
    assert outcome.results.verdict == "invalid"
    assert events_of(outcome)[0]["place"] == place
    assert played(spec_of(faults), tmp_path).results.verdict == "valid"


@simulated
@pytest.mark.parametrize("native", GUESTS)
def test_one_failed_write_is_followed_by_a_kill_that_shows_the_loss(native, tmp_path):
    faults = aimed("disk", "store", "file", "write log", modes=["error"], weight=9) | {"kill": {}}
    faults["disk"]["hold_s"] = 0.05
    sizes = {"fault_rounds": 4, "native": native}
    outcome = played(spec_of(faults, "ignores-errors", **sizes), tmp_path)
    assert outcome.results.verdict == "invalid"
    ledger = [*read_ledger(outcome.run.ledger)]
    repair = next(event for event in ledger if event.kind == "disk" and event.took_effect)
    assert repair.observed["store"]["failed"] == 1
    following = next(event for event in ledger if event.id == repair.id + 1)
    assert (following.kind, following.targets) == ("kill", ("store",))
    assert played(spec_of(faults, **sizes), tmp_path).results.verdict == "valid"


@simulated
@pytest.mark.parametrize("native", GUESTS)
def test_the_rest_of_a_node_runs_while_one_thread_is_stalled(native, tmp_path):
    def reads_during(**more):
        faults = aimed("pause", "store", "file", "write log", **more)
        outcome = played(spec_of(faults, rate=40, concurrency=40, native=native), tmp_path)
        assert outcome.results.verdict == "valid"
        at = {event.stage: event.time for event in read_ledger(outcome.run.ledger)}
        span = range(at[FaultStage.APPLIED] + 10**7, at[FaultStage.UNDONE])
        ended = [each for each in outcome.run.read_history().operations if each.is_ok]
        return Counter(each.f for each in ended if each.completion.time in span)

    assert reads_during(thread=True).keys() == {"is_posted_once"}
    assert not reads_during()


@simulated
def test_a_list_of_faults_meets_the_same_exchanges(tmp_path):
    outcome = played(spec_of({"kill": {"at": ["call", "reply"]}}, fault_rounds=3), tmp_path)
    spec = explicit(outcome.run)
    pinned = at_their_places(spec.fault_plan, read_ledger(outcome.run.ledger))
    again = played(resolve(msgspec.to_builtins(with_faults(spec, pinned))), tmp_path)
    met, met_again = (
        [at["place"] for at in events_of(each) if "place" in at] for each in (outcome, again)
    )
    assert met
    assert met == met_again


@simulated
def test_kills_go_to_every_role_and_wait_until_the_worker_works(tmp_path):
    outcome = played(spec_of(["kill"], fault_rounds=9), tmp_path)
    assert outcome.results.verdict == "valid"
    ledger = [*read_ledger(outcome.run.ledger)]
    planned = [event for event in ledger if event.stage is FaultStage.PLANNED]
    roles = Counter(role for event in planned for role in {*map(role_of, event.targets)})
    assert min(roles[role] for role in ("store", "worker", "front")) >= 2
    undone_ns = {event.id: event.time for event in ledger if event.stage is FaultStage.UNDONE}
    started_ns = 0
    for event in planned:
        assert event.time - started_ns > 3 * 10**9 or event.plan.get("during") == "recovery"
        started_ns = undone_ns[event.id] if "worker" in event.targets else started_ns


@simulated
@pytest.mark.parametrize(
    ("role", "own", "foreign"), [("store", "file", "call"), ("front", "call", "file")]
)
def test_a_fault_waits_only_for_the_events_that_its_role_has(role, own, foreign, tmp_path):
    faults = {"pause": {"targets": [role], "hold_s": 0.1}}
    awaited = {at["event"] for at in events_of(played(spec_of(faults, fault_rounds=8), tmp_path))}
    assert {own, "reply"} <= awaited
    assert foreign not in awaited


@simulated
def test_many_clients_keep_asking_during_a_stall_and_a_dead_service_is_given_up_soon(tmp_path):
    faults = {"pause": {"targets": ["store"], "hold_s": 8, "at": ["time"]}}
    outcome = played(spec_of(faults, "leaks-slots", concurrency=40, time_limit=300), tmp_path)
    assert outcome.results.checkers["liveness"].verdict == "invalid"
    at = {event.stage: event.time for event in read_ledger(outcome.run.ledger)}
    began = [each.invoke.time for each in outcome.run.read_history().operations]
    assert sum(at[FaultStage.APPLIED] < time < at[FaultStage.UNDONE] for time in began) > 50
    healed_ns = outcome.run.read_history().phases.began_ns["heal"]
    assert healed_ns < 200 * 10**9  # in simulated time; a backlog would get another 300 s
    assert sum(time > healed_ns for time in began) < 400, "the long wait asks only a few times"


@simulated
@pytest.mark.parametrize(("bug", "verdict"), [("none", "valid"), ("gives-up", "invalid")])
def test_after_a_long_outage_a_worker_may_back_off_but_not_give_up(bug, verdict, tmp_path):
    faults = {"kill": {"targets": ["store"], "hold_s": 210}}
    assert played(spec_of(faults, bug, time_limit=630), tmp_path).results.verdict == verdict


@pytest.mark.integration(needs="native")
def test_threads_are_no_longer_delayed_after_the_main_phase(tmp_path):
    spec = spec_of([], fault_rounds=None, time_limit=1.5, rate=40, stall_every=100_000)
    history = played(spec, tmp_path).run.read_history()
    final_ns, latencies = history.phases.began_ns["final"], {True: [], False: []}
    for each in history.operations:
        latencies[each.invoke.time >= final_ns].append(each.completion.time - each.invoke.time)
    assert 3 * median(latencies[True]) < median(latencies[False])  # in simulated time


@simulated
def test_moves_crash_the_role_with_data_although_another_is_larger(tmp_path):
    spec = spec_of(["kill"], fault_rounds=None, rate=200, moves=3)
    assert {move.role for move in Scenario(spec).timing.moves} == {"store"}
    outcome = played(spec, tmp_path)
    assert {node for event in read_ledger(outcome.run.ledger) for node in event.targets} == {
        "store"
    }


@pytest.mark.parametrize(
    ("roles", "message"), [(["stor"], "unknown role 'stor'"), (["store", "front"], "on one role")]
)
def test_a_list_of_moves_names_one_known_role(roles, message):
    moves = [{"restart": "kill", "role": role} for role in roles]
    with pytest.raises(UsageError, match=message):
        resolve({"env": "sim", "system": MAIL, "moves": moves})
