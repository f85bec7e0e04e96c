"""Short transfers and large values."""

import json
from pathlib import Path

import pytest
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram
from tests.whole_runs import WholeRun

from labrys.checkers.fault_kinds import ALL
from labrys.control.errors import UsageError
from labrys.control.nemesis.nemesis import assert_possible, possible
from labrys.control.nemesis.network.net import Fragment
from labrys.control.scenario.resolve import resolve
from labrys.control.sim.native.guest import NativeGuest
from labrys.control.spec.spec import Spec

SIMULATED = pytest.mark.integration(needs="simulator")
VALUES = str(Path(__file__).with_name("values.py"))
FRAGMENT = ("--fault-plan", "[{at_s: 0.1, hold_s: 1, kind: fragment}]")
LARGE = ("--option", "values=large")
TRANSFERS = """
    import select, socket, sys, time

    DATA = bytes(range(250)) * 2400  # more than both buffers hold

    if sys.argv[1] == "n2":
        link, _ = socket.create_server(("", 8000)).accept()
        for _ in range(2):
            first = link.recv(100)
            rest = link.recv(100 - len(first) + 2 * len(DATA), socket.MSG_WAITALL)
            print(len(first) == 100, (first + rest)[100:] == 2 * DATA, flush=True)
    else:
        time.sleep(0.5)
        link = socket.create_connection(("10.0.0.2", 8000))
        for _ in range(2):
            link.send(bytes(100))
            time.sleep(0.1)
            sent = first = link.send(DATA[:10000], socket.MSG_DONTWAIT)
            while sent < len(DATA):
                select.select([], [link], [])
                sent += link.send(DATA[sent:], socket.MSG_DONTWAIT)
            print(first == 10000, link.send(DATA) == len(DATA), flush=True)
            time.sleep(3)
    time.sleep(100)
"""


def run(folder, habit, *words):
    given = ("--system", VALUES, "--env", "sim", "--system-option", f"habit={habit}", "--seed", "1")
    short = ("--workload", "read-write", "--rate", "100", "--time-limit", "1.5")
    whole = WholeRun(folder, *given, *short, *words)
    whole.end()
    return whole


def largest_value(results):
    return results["checkers"]["exercise"]["data"]["largest_value_bytes"]


@pytest.mark.integration(needs="native")
@pytest.mark.parametrize("is_native", [False, True])
@pytest.mark.parametrize("target", ["n1", "n2"])
def test_only_reads_and_non_blocking_sends_are_short_until_the_fault_ends(
    tmp_path, is_native, target
):
    with SimulatedProgram(tmp_path, TRANSFERS, nodes=2) as simulated:
        if is_native:
            guest = NativeGuest(Spec(seed=1, stall_every=0), tmp_path)
            for name, machine in simulated.env.machines.items():
                guest.start_python(machine, ["-S", PROGRAM, name], {})
        else:
            simulated.start()
        simulated.env.network.impair(target, Fragment())
        simulated.world.sleep(3)
        assert simulated.env.network.clear(target, "fragment")["packets"]
        simulated.world.sleep(3)
        assert simulated.output("n1") == simulated.output("n2") == ["False True", "True True"]


@SIMULATED
def test_a_server_that_takes_one_read_for_a_request_is_found_by_fragments(tmp_path):
    plain = ("--option", "texts=false")
    assert run(tmp_path / "a", "reads-once", *plain).results()["verdict"] == "valid"
    assert run(tmp_path / "b", "reads-once", *plain, *FRAGMENT).results()["verdict"] == "invalid"


@SIMULATED
def test_a_correct_server_passes_with_fragments_and_large_values(tmp_path):
    whole = run(tmp_path, "plain", *FRAGMENT, *LARGE)
    events = map(json.loads, (whole.directory / "faults.jsonl").read_text().splitlines())
    assert [event["bit"] for event in events if "bit" in event] == [True]
    assert (whole.results()["verdict"], largest_value(whole.results())) == ("valid", 70_000)


@SIMULATED
@pytest.mark.parametrize(
    ("habit", "words", "verdict", "largest"),
    [
        ("truncates", (), "valid", 5000),
        ("truncates", LARGE, "invalid", 70_000),
        ("refuses", LARGE, "valid", 9000),
        ("crashes", (), "valid", 5000),
    ],
)
def test_only_a_large_value_that_comes_back_wrong_is_a_bug(
    tmp_path, habit, words, verdict, largest
):
    results = run(tmp_path, habit, *words, "--to-the-end").results()
    assert (results["verdict"], largest_value(results)) == (verdict, largest)
    findings = results["checkers"]["linearizable"].get("findings", ())
    assert all(len(finding["message"]) < 5000 for finding in findings)


@SIMULATED
def test_a_crash_in_the_trial_of_strings_is_a_finding(tmp_path):
    logs = run(tmp_path, "crashes", *LARGE).results()["checkers"]["logs"]
    assert [finding["kind"] for finding in logs["findings"]] == ["crash"]
    assert "--option texts=false" in logs["hint"]


@pytest.mark.parametrize("other", [{"texts": False}, {"unusual": False}, {"level": "eventual"}])
def test_large_values_need_strings(other):
    with pytest.raises(UsageError, match="values=large"):
        resolve({"workload": "read-write", "workload_options": {"values": "large", **other}})


def test_every_system_must_survive_fragments_and_all_includes_them():
    assert possible(["fragment", "kill"], "sim", VALUES)[0] == ["fragment"]
    assert "fragment" in ALL


@pytest.mark.parametrize(("env", "system"), [("netns", VALUES), ("ssh", VALUES), ("sim", "raftkv")])
def test_fragments_are_refused_without_simulated_tcp(env, system):
    with pytest.raises(UsageError, match="--faults fragment: not available"):
        assert_possible(["fragment"], env, system)
