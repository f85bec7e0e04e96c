"""A benchmark replaces its own table in the manual, and nothing else."""

import pytest
from benchmarks._measuring import page

BEFORE = """\
## Load

Some words.

| old |
| --- |
| 1 |

More words.

| second |
| --- |

## Without a table

## Method

| Measurement | Command | Commit of labrys |
| --- | --- | --- |
| Load | `python -m benchmarks.load` | `00000000` |
| Without a table | `python -m benchmarks.other` | `00000000` |
"""


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.setattr(page, "PAGE", tmp_path / "benchmarks.md")
    monkeypatch.setattr(page, "commit", lambda: "12345678")
    page.PAGE.write_text(BEFORE)
    return page.PAGE


def test_a_new_measurement_replaces_its_table_and_its_method(file):
    table = [page.heading("new", "er"), page.row(2, r"\1")]
    page.write("Load", table, "benchmarks.load", ["--write", "--rounds", "2"])
    expected = BEFORE.replace("| old |\n| --- |\n| 1 |", "| new | er |\n| --- | --- |\n| 2 | \\1 |")
    assert file.read_text() == expected.replace("load` | `00000000", "load --rounds 2` | `12345678")


@pytest.mark.parametrize("section", ["Without a table", "Missing", "Method"])
def test_a_section_without_a_table_or_a_method_changes_nothing(file, section):
    with pytest.raises(SystemExit, match=section):
        page.write(section, [page.heading("new")], "benchmarks.other", [])
    assert file.read_text() == BEFORE
