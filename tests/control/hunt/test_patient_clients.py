"""Some clients outwait a fault, while the others give up and keep up the load."""

from pathlib import Path

import pytest
import yaml
from tests.whole_runs import labrys

from labrys.control.cli.new.ci import suite as _nightly_suite
from labrys.control.errors import UsageError
from labrys.control.hunt.swarm import vary
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario

JOURNAL = Path(__file__).parent / "operated" / "journal.py"
TEST = {"system": str(JOURNAL), "env": "sim", "nodes": 3, "seed": 1}
PAUSE = "[{at_s: 1, hold_s: 4, kind: pause, options: {targets: [[n1]]}}]"


def test_every_node_keeps_impatient_clients():
    spec = resolve({**TEST, "concurrency": 15, "patient_timeout": 10})
    assert Scenario(spec).patient_workers == {3, 4, 5, 12, 13, 14}


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"patient_timeout": 2}, "must be longer than --op-timeout"),
        ({"patient_timeout": 10, "concurrency": 3}, "raise --concurrency"),
        ({"patient_timeout": float("nan")}, "--patient-timeout nan"),
    ],
)
def test_patience_without_an_effect_is_refused(given, message):
    with pytest.raises(UsageError, match=message):
        resolve({**TEST, **given})


@pytest.mark.usefixtures("assumed_kernel")
@pytest.mark.parametrize("env", ["sim", "netns"])
@pytest.mark.parametrize(
    ("given", "timeouts"),
    [({}, {None, 15}), ({"op_timeout": 1}, {None}), ({"patient_timeout": 7}, {7})],
)
def test_hunt_adds_patient_clients_unless_the_user_has_set_a_timeout(env, given, timeouts):
    spec = resolve({**TEST, "env": env, **given})
    drawn = {vary(spec, seed, given).patient_timeout for seed in range(1, 16)}
    assert timeouts - {None} <= drawn <= timeouts


@pytest.mark.integration
@pytest.mark.parametrize(
    ("defaults", "timeout"),
    [({}, 15), ({"fault_interval": 20}, 30), ({"op_timeout": 1}, None), ({"concurrency": 1}, None)],
)
def test_generated_suite_has_patient_clients(defaults, timeout):
    text = _nightly_suite.text({"system": str(JOURNAL), "workload": "append"}, defaults)
    assert yaml.safe_load(text)["test"].get("patient_timeout") == timeout


@pytest.mark.parametrize(
    "env",
    [
        pytest.param("sim", marks=pytest.mark.integration(needs="simulator")),
        pytest.param("netns", marks=pytest.mark.integration(needs="netns")),
    ],
)
@pytest.mark.parametrize(
    ("flaw", "words", "code"),
    [
        ("retries", ("--patient-timeout", "10"), 1),
        ("retries", (), 0),
        ("none", ("--patient-timeout", "10"), 0),
    ],
    ids=["found", "missed without patience", "correct"],
)
def test_only_a_patient_client_sees_a_late_retry(tmp_path, env, flaw, words, code):
    done = labrys(
        *("test", "--system", str(JOURNAL), "--system-option", f"flaw={flaw}", "--env", env),
        *("--nodes", "3", "--concurrency", "15", "--workload", "append", "--rate", "50"),
        *("--fault-plan", PAUSE, "--time-limit", "7", "--seed", "1", *words),
        *("--runs-dir", str(tmp_path)),
    )
    assert done.returncode == code, done.stdout + done.stderr
    assert ("Duplicate" in done.stdout) == bool(code)
