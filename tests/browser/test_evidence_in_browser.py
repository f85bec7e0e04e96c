"""The evidence of the cause is on the first screen, as text."""

import json
from pathlib import Path

from playwright.sync_api import Page, expect
from tests.browser.reading import opened
from tests.control.report import anomaly_runs

from labrys.control.report.page import write_report


def test_evidence_and_kept_data_stand_beside_the_cause(page: Page, tmp_path: Path) -> None:
    run = anomaly_runs.write_run(tmp_path / "run", anomaly_runs.stale().ops, "register")
    results = json.loads((run / "results.json").read_text())
    finding = next(iter(results["checkers"].values()))["findings"][0]
    finding["data"]["evidence"] = [{"title": "Power failure", "lines": ["<i>wal</i> is gone"]}]
    (run / "results.json").write_text(json.dumps(results))
    (run / "data").mkdir()
    (run / "data/kept.json").write_text('{"limit_mib": 1, "nodes": {"n1": {"files": 2}}}')
    opened(page, write_report(run).as_uri())
    expect(page.locator("#evidence")).to_be_in_viewport(ratio=1)
    expect(page.locator("#evidence .mono")).to_have_text("<i>wal</i> is gone")
    expect(page.locator("#verdicts .evidence")).to_contain_text("Power failure")
    expect(page.locator("#kept-data")).to_contain_text("2 files from n1")
