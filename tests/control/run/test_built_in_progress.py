"""A built-in majority store has a limit on stalls, which gives way to the user's settings."""

import json

import pytest
from tests.whole_runs import labrys

from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario

pytestmark = pytest.mark.usefixtures("assumed_kernel")


def scenario(**fields):
    return Scenario(resolve({"env": "sim", "nodes": 3, "seed": 1, **fields}))


@pytest.mark.parametrize(
    ("fields", "limit_s"),
    [
        ({}, 20),
        ({"progress_within": 100}, 100),
        ({"system_options": {"election-timeout-ms": 1000}}, 20),
        ({"system_options": {"election-timeout-ms": 9000}}, None),
        ({"rate": 1}, None),
        ({"op_timeout": 10}, None),
        ({"preload": 1000}, None),
        ({"system": "nats", "nodes": 5}, 60),
        ({"system": "nats", "nodes": 7}, None),
        ({"system": "consul"}, None),  # It removes failed servers by itself.
    ],
    ids=str,
)
def test_the_limit_applies_only_with_the_usual_settings(fields, limit_s):
    assert scenario(**fields).progress_within_s == limit_s


def test_only_a_stated_limit_raises_the_rate():
    assert (scenario(rate=1).ops_per_s, scenario(rate=1, progress_within=20).ops_per_s) == (1, 6)


@pytest.mark.integration
def test_a_run_is_checked_against_it(tmp_path):
    words = ("--env", "sim", "--faults", "kill", "--time-limit", "3", "--rate", "20", "--seed", "1")
    assert labrys("test", *words, "--runs-dir", str(tmp_path)).returncode == 0
    liveness = json.loads((tmp_path / "latest/results.json").read_text())["checkers"]["liveness"]
    assert liveness["data"]["promised_s"] == 20
