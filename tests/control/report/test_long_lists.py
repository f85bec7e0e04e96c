"""The drawing of a finding has the operations of its proof, and the wrong part of a long list."""

import json

import pytest
from click.testing import CliRunner

from labrys.control.cli.main import cli
from labrys.control.report.data.long_lists import excerpt

WRITTEN = [*range(101, 181)]


def drawing(folder, model, write, read):
    events = []
    for process, f, asked, answer in [
        *((0, write, value, value) for value in WRITTEN),
        *((process, "read", None, read) for process in (1, 2)),
    ]:
        for kind, value in ("invoke", asked), ("ok", answer):
            time = 10**6 * len(events)
            events.append({"process": process, "type": kind, "f": f, "value": value, "time": time})
    (file := folder / "history.jsonl").write_text("".join(f"{json.dumps(e)}\n" for e in events))
    said = CliRunner().invoke(cli, ["show", str(file), "--model", model]).output
    return "\n".join(line for line in said.splitlines() if line.startswith("process "))


@pytest.mark.parametrize(("model", "write"), [("append", "append"), ("set-full", "add")])
@pytest.mark.parametrize("lost", [103, 140, 175])
def test_the_lost_write_and_its_gap_are_drawn(tmp_path, model, write, lost):
    lanes = drawing(tmp_path, model, write, [value for value in WRITTEN if value != lost])
    assert f"{write} {lost}" in lanes
    assert f"{lost - 1},{lost + 1}" in lanes


def test_swapped_elements_are_drawn(tmp_path):
    read = [*WRITTEN[:49], 151, 150, *WRITTEN[51:]]
    assert "149,151,150" in drawing(tmp_path, "append", "append", read)


@pytest.mark.parametrize(
    ("place", "text"),
    [(0, "[101,102,103,104,105,106…]"), (80, "[…175,176,177,178,179,180]")],
)
def test_an_excerpt_shows_where_elements_are_left_out(place, text):
    assert excerpt(WRITTEN, place) == text
