"""`labrys history` explains a filter that matches nothing."""

import json

import pytest
from tests.whole_runs import labrys


@pytest.mark.integration
def test_a_process_name_from_the_file_leads_to_its_number(tmp_path):
    events = [
        {"process": "reader", "type": type_, "f": "read", "value": None}
        for type_ in ("invoke", "ok")
    ]
    path = tmp_path / "history.jsonl"
    path.write_text("".join(json.dumps(event) + "\n" for event in events))
    by_name = labrys("history", str(path), "--process", "reader")
    assert "none of the 2 events" in by_name.stderr
    assert "use --process with a number" in by_name.stderr
    assert "read" in labrys("history", str(path), "--process", "0").stdout
    assert "hint" not in labrys("history", str(path), "--process", "7").stderr
