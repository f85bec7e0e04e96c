"""`labrys history` explains a filter that matches nothing."""

import json

import pytest
from tests.whole_runs import labrys


@pytest.mark.integration
def test_a_named_process_is_selected_by_its_name_or_its_number(tmp_path):
    events = [
        {"process": "reader", "type": type_, "f": "read", "value": None}
        for type_ in ("invoke", "ok")
    ]
    path = tmp_path / "history.jsonl"
    path.write_text("".join(json.dumps(event) + "\n" for event in events))
    by_name = labrys("history", str(path), "--process", "reader")
    assert by_name.stdout.count("reader") == 1
    assert "read" in labrys("history", str(path), "--process", "0").stdout
    assert "nothing in" in labrys("history", str(path), "--process", "7").stderr
    as_json = labrys("history", str(path), "--process", "7", "--json")
    assert "none of the 2 events" in as_json.stderr
