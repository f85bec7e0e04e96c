"""The mode `cut` of the fault `answers`."""

import json
from pathlib import Path
from random import Random

import pytest
from tests.whole_runs import WholeRun

from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import assert_possible, parse_faults
from labrys.control.nemesis.timing.planned_fault import PlannedFault
from labrys.control.scenario.timing import fault_options
from labrys.control.sim.kernel.cut_response import CutResponse
from labrys.control.spec.spec import Spec

MIRROR = str(Path(__file__).with_name("mirror.py"))
OK = b"HTTP/1.1 200 OK\r\n"
PLAN = {"targets": "one", "nodes": ["app"], "mode": "cut", "seed": "1", "to_clients": True}


def cuts(*writes):
    """Yield how many bytes arrive, and whether a reset follows them, for many seeds."""
    for seed in range(200):
        response, sent = CutResponse(writes[0], Random(seed), 1448), 0
        for data in writes:
            if (size := response.cut_in(data)) is not None:
                break
            sent += len(data)
        assert 0 < sent + size < sum(map(len, writes))
        yield sent + size, response.is_reset


@pytest.mark.parametrize("is_one_write", [False, True])
@pytest.mark.parametrize(
    ("field", "body"),
    [
        (b"Content-Length: 60", [bytes(30), bytes(30)]),
        (b"transfer-encoding: chunked", [b"20\r\n%s\r\n" % bytes(32), b"0\r\n\r\n"]),
    ],
)
def test_most_cuts_are_in_the_body_and_only_those_close_normally(field, body, is_one_write):
    header = OK + field + b"\r\n\r\n"
    found = [*(cuts(header + b"".join(body)) if is_one_write else cuts(header, *body))]
    assert all(is_reset == (size < len(header)) for size, is_reset in found)
    assert 0 < sum(is_reset for _, is_reset in found) < 50
    assert len({*found}) > 30


def test_a_cut_that_a_correct_caller_need_not_detect_is_a_reset():
    for writes in ([OK + b"\r\n", bytes(5000)], [OK + b"Content-Length: 0\r\n\r\n"], [b":12\r\n"]):
        assert all(is_reset for _, is_reset in cuts(*writes))
    assert all(is_reset == (size < 1448) for size, is_reset in cuts(bytes(5000)))


def run(folder, *words):
    whole = WholeRun(folder, "--system", MIRROR, "--env", "sim", "--seed", "1", *words)
    whole.end()
    return whole


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize("guest", [(), pytest.param(("--native",), marks=pytest.mark.nightly)])
@pytest.mark.parametrize(("fixed", "verdict"), [("false", "invalid"), ("true", "valid")])
def test_a_mirror_must_not_keep_a_part_of_a_document(tmp_path, guest, fixed, verdict):
    faults = "{answers: {modes: [cut], targets: [origin], to_clients: false}}"
    timing = ("--fault-timing", "application", "--fault-rounds", "3", "--rate", "10")
    whole = run(tmp_path, "--faults", faults, *timing, "--system-option", f"fixed={fixed}", *guest)
    assert whole.results()["verdict"] == verdict


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize("to_clients", [False, True])
def test_the_responses_to_clients_can_be_spared(tmp_path, to_clients):
    fault = {"at_s": 0.1, "hold_s": 0.3, "kind": "answers"}
    plan = json.dumps([fault | {"plan": PLAN | {"to_clients": to_clients}}])
    whole = run(tmp_path, "--fault-plan", plan, "--time-limit", "1.5", "--rate", "20")
    ops = map(json.loads, (whole.directory / "history.jsonl").read_text().splitlines())
    assert any("error" in op for op in ops) == to_clients
    assert whole.results()["verdict"] == "valid"


@pytest.mark.parametrize(("env", "system"), [("netns", "raftkv"), ("sim", "maelstrom")])
@pytest.mark.parametrize("given", [{"plan": PLAN}, {"options": {"modes": ["drop", "cut"]}}])
def test_cuts_are_refused_without_simulated_tcp(env, system, given):
    spec = Spec(fault_plan=[PlannedFault(at_s=0, hold_s=1, kind="answers", **given)])
    with pytest.raises(UsageError, match="answers: modes: cut: not available"):
        assert_possible(fault_options(spec), env, system)


@pytest.mark.parametrize("options", [{"modes": ["half"]}, {"modes": []}, {"to_clients": False}])
def test_wrong_options_are_refused(options):
    with pytest.raises(UsageError, match="mode"):
        parse_faults({"answers": options}, ["n1"])
