"""What the files of a suite say before its end, and after an error that was retried."""

import json
import xml.etree.ElementTree as ET

import pytest
from tests.control.suite.junit_schema import SCHEMA
from tests.control.suite.night_rig import ERROR, VALID, Rig
from tests.control.suite.suite_files import read

from labrys.control.suite import record
from labrys.control.suite.night import Policy
from labrys.control.suite.plan import Run, Shard
from labrys.control.suite.writing import write_all


def recorded(folder, *ends):
    (cell,) = read(folder, "include: [{name: a, env: netns}]").cells
    rig = Rig(Policy(), [Run(cell, 1, 1)], a=ends)
    made = record.Record(
        rig.night, folder, suite="s", cells=[cell], seed=1, shard=Shard(1, 1), count=1, rerun=""
    )
    made.begin()
    for case in rig.run():
        made.add(case)
    return made


@pytest.mark.parametrize(
    ("end", "verdict"), [("killed", "unknown"), ("interrupted", "unknown"), ("whole", "valid")]
)
def test_only_a_suite_that_came_to_its_end_is_valid(tmp_path, monkeypatch, end, verdict):
    monkeypatch.setattr(record, "WRITE_EVERY_S", -1)
    made = recorded(tmp_path, VALID)
    if end != "killed":
        write_all(made.finish(was_interrupted=end == "interrupted"), tmp_path, pytest.fail)
    found = json.loads((tmp_path / "summary.json").read_text())
    assert (found["counts"]["valid"], found["verdict"]) == (1, verdict)
    assert (found["exit"] == 0) == (end == "whole")
    assert f"s: {verdict.upper()}" in (tmp_path / "summary.md").read_text()
    assert f"<title>{verdict}: s" in (tmp_path / "index.html").read_text()
    SCHEMA.validate(tmp_path / "junit.xml")
    assert ET.parse(tmp_path / "junit.xml").getroot().get("errors") == str(int(end != "whole"))


def test_a_failure_of_the_suite_itself_is_an_error_in_junit(tmp_path):
    made = recorded(tmp_path, VALID)
    made.fail("disk full")
    write_all(made.finish(was_interrupted=False), tmp_path, pytest.fail)
    assert ET.parse(tmp_path / "junit.xml").find("*/error").get("message") == "disk full"


@pytest.mark.parametrize(("then", "tag"), [(VALID, "flakyError"), (ERROR, "rerunError")])
def test_an_error_that_was_retried_is_in_every_file(tmp_path, then, tag):
    made = recorded(tmp_path, ERROR, then)
    write_all(made.finish(was_interrupted=False), tmp_path, pytest.fail)
    found = json.loads((tmp_path / "summary.json").read_text())
    assert (found["verdict"], found["retried"]) == (then.verdict, 1)
    for name in ("summary.md", "index.html"):
        text = (tmp_path / name).read_text()
        assert "1 error retried" in text
        assert ERROR.why in text
    assert ET.parse(tmp_path / "junit.xml").find(f"*/{tag}").get("message") == ERROR.why
