"""Real nodes get minutes before a conviction, unless a limit is stated."""

import json

import pytest
from tests.control.run.final.ticket_runs import tickets_with

import labrys
from labrys.control.judging.rules.remarks import Awaited, EndOfWait
from labrys.control.run.final.patience import Waiting
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario


def waited(folder, awaited, takes_s, members="pass", **fields):
    """Wait by a fake clock; return whether it was enough, the endings, and what was said."""
    options = {"settings": "{}", "client": "Mails"}
    given = {"system": str(tickets_with(folder, members)), "system_options": options}
    spec = resolve({"env": "netns", "workload": "mails"} | given | fields)
    slept_s, remarks, said = [], [], []
    waiting = Waiting(
        Scenario(spec),
        lambda: sum(slept_s) * 1e9,
        slept_s.append,
        remarks.append,
        bool,
        said.append,
    )
    is_over = waiting.outlast(awaited, lambda is_last: sum(slept_s) >= takes_s)
    return is_over, [remark.wait.ending for remark in remarks], " ".join(said)


@pytest.mark.parametrize(
    ("awaited", "setting"),
    [(Awaited.RECOVERY, "healthy_within_s"), (Awaited.WORK, "eventually_within_s")],
)
@pytest.mark.parametrize(("takes_s", "ending"), [(310, EndOfWait.IN_TIME), (900, EndOfWait.NEVER)])
def test_labrys_waits_for_minutes_and_says_so(tmp_path, awaited, setting, takes_s, ending):
    is_over, endings, said = waited(tmp_path, awaited, takes_s)
    assert (is_over, endings) == (ending is EndOfWait.IN_TIME, [ending])
    assert "waiting up to 6 minutes" in said
    assert setting in said


@pytest.mark.parametrize(
    ("awaited", "stated"),
    [
        (Awaited.RECOVERY, {"members": "healthy_within_s = 40"}),
        (Awaited.RECOVERY, {"progress_within": 40}),
        (Awaited.WORK, {"workload_options": {"eventually_within_s": 10}}),
    ],
)
def test_a_stated_limit_gets_no_second_chance(tmp_path, awaited, stated):
    assert waited(tmp_path, awaited, 60, **stated) == (False, [], "")


@pytest.mark.integration(needs="netns")
def test_the_fixture_waits_for_a_slow_job(tmp_path):
    options = {"settings": json.dumps({"mails_after": 13}), "client": "Mails"}
    fields = {"system": str(tickets_with(tmp_path)), "system_options": options}
    with labrys.cluster(env="netns", workload="mails", runs_dir=tmp_path, **fields) as cluster:
        cluster.client().open_ticket("k")
    assert cluster.run.results_json()["verdict"] == "valid"
