"""Anomalies in a real browser: steps, prefixes, cycles, facts, and what is copied."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec
import pytest
from playwright.sync_api import BrowserContext, Locator, Page, expect
from tests.control.report.anomaly_runs import (
    Recorder,
    lost_from_a_set,
    skew,
    stale,
    two_ways,
    write_run,
)
from tests.control.report.report_runs import HOSTILE

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History, decode_op
from labrys.checkers.op import Op
from labrys.checkers.run.raft_log import RaftLog
from labrys.checkers.verdict import Verdict
from labrys.control.report.page import write_report

Show = Callable[[Recorder, str], Page]


@pytest.fixture
def show(page: Page, tmp_path: Path) -> Show:
    """Return how to open the report of a history as a model judges it."""

    def opened(recorder: Recorder, model: str) -> Page:
        address = write_report(write_run(tmp_path / "run", recorder.ops, model)).as_uri()
        page.goto(address)
        expect(page.locator("html")).to_have_attribute("data-state", "ready")
        return page

    return opened


def state(way: Locator) -> Locator:
    return way.locator("[data-state]")


def test_buttons_and_keys_step_through_the_prefix(show: Show) -> None:
    way = show(stale(), "register").locator("#way-0")
    expect(state(way)).to_have_text("2")
    expect(way.locator("[data-rejected]")).to_contain_text("1 was written by op 0 and replaced by")
    way.locator("[data-action=back]").click()
    way.locator("[data-action=back]").click()
    expect(state(way)).to_have_text("1")
    expect(way).to_contain_text("after step 1 of 3")
    expect(way.locator("[data-possible='3']")).to_contain_text("w 2 op 3 would make the state 2")
    expect(way.locator("[data-possible='2']")).to_contain_text(
        "outcome unknown would make the state 7"
    )
    expect(way.locator("[data-refused]")).to_contain_text("the register holds 1")
    way.focus()
    way.page.keyboard.press("ArrowLeft")
    expect(state(way)).to_have_text("null")
    way.page.keyboard.press("End")
    expect(state(way)).to_have_text("2")
    expect(way.locator("[data-action=forward]")).to_be_disabled()


def test_the_stepper_keeps_the_focus(show: Show) -> None:
    way = show(stale(), "register").locator("#way-0")
    way.locator("[data-action=back]").focus()
    for _ in range(3):
        way.page.keyboard.press("Enter")
    expect(state(way)).to_have_text("null")
    way.page.keyboard.press("End")  # the button is disabled now, the stepper itself has the keys
    expect(state(way)).to_have_text("2")


def test_a_row_of_the_prefix_is_a_place_to_step_to(show: Show) -> None:
    way = show(stale(), "register").locator("#way-0")
    way.locator("[data-step='1']").click()
    expect(way.locator("[data-step='1']")).to_have_attribute("aria-current", "step")
    expect(state(way)).to_have_text("1")


def test_another_prefix_of_the_same_length_can_be_looked_at(show: Show) -> None:
    way = show(two_ways(), "cas-register").locator("#way-0")
    before = state(way).text_content()
    way.locator("[data-action=way][data-number='1']").click()
    expect(way.locator("[data-action=way][data-number='1']")).to_have_attribute(
        "aria-pressed", "true"
    )
    assert {before, state(way).text_content()} == {"1", "2"}


def test_what_is_copied_is_a_history_that_is_invalid(show: Show, context: BrowserContext) -> None:
    context.grant_permissions(["clipboard-read", "clipboard-write"])
    page = show(stale(), "register")
    page.locator("[data-action=copy-history]").click()
    expect(page.locator("[data-action=copy-history]")).to_have_text("copied")
    pasted: str = page.evaluate("navigator.clipboard.readText()")
    history = History(map(decode_op, pasted.splitlines()))
    assert checker_for("register").check(history, Evidence()).verdict is Verdict.INVALID


def test_a_cycle_is_drawn_with_a_reason_on_every_edge(show: Show) -> None:
    page = show(skew(), "list-append")
    drawing = page.locator("#finding svg")
    expect(drawing).to_have_attribute("aria-label", "cycle: T1 rw T2, T2 rw T1")
    expect(drawing.locator(".txn")).to_have_count(2)
    expect(drawing.locator(".micro.hot")).to_have_count(4)
    reasons = page.locator("#finding .edges li")
    expect(reasons).to_have_count(2)
    expect(reasons.first).to_contain_text("without 1, which T2 appended")
    expect(drawing.locator(".edge-label title").first).to_have_text(
        str(reasons.first.locator("div").text_content())
    )
    expect(page.locator("#anomaly-0")).to_contain_text(
        "The strongest levels that allow it: strong-snapshot-isolation"
    )


def test_a_transaction_of_a_cycle_leads_to_the_timeline(show: Show) -> None:
    page = show(skew(), "list-append")
    page.locator("#finding [data-txn=T1]").focus()
    page.keyboard.press("Enter")
    expect(page.locator("#detail")).to_contain_text("append")
    expect(page.locator("#lanes")).to_be_in_viewport()


def test_a_fact_leads_to_its_operation(show: Show) -> None:
    page = show(lost_from_a_set(), "set-full")
    rows = page.locator("#anomaly-0 [data-fact]")
    expect(rows).to_have_count(5)
    expect(rows.last).to_contain_text("read 1 elements, and 1 was not among them")
    rows.last.click()
    expect(page.locator("#detail")).to_contain_text("r→[2]")


def test_a_moment_that_logs_tell_of_is_shown_with_its_surroundings(
    page: Page, tmp_path: Path
) -> None:
    *ops, last = stale().ops
    ops.append(msgspec.structs.replace(last, time=4_000_000_000))
    run = write_run(tmp_path / "run", ops, "register")
    stamp = "2026-03-04T05:06:0{}.000Z mono_ms=1 n1"
    lines = [f"{stamp.format(second)} role=leader term={5 - second}" for second in (1, 2, 3)]
    (run / "nodes" / "n1").mkdir(parents=True)
    (run / "nodes" / "n1" / "log").write_text("".join(f"{line}\n" for line in [*lines, "end"]))
    check = RaftLog().check(History([]), Evidence(logs={"n1": [*lines, "end"]}))
    results = {
        "verdict": "invalid", "started_at": "2026-03-04T05:06:00Z", "checkers": {"raft": check},
    }  # fmt: skip
    (run / "results.json").write_bytes(msgspec.json.encode(results))
    page.goto(write_report(run).as_uri())
    expect(page.locator("html")).to_have_attribute("data-state", "ready")
    expect(page.locator("#anomaly-0 summary").first).to_contain_text("raft: term-fell")
    view = page.evaluate("labrys.view")
    assert view["from"] <= 0.81e6 < 2.19e6 <= view["to"]
    page.locator("#anomaly-0 [data-fact='1']").click()
    assert page.evaluate("labrys.cursor") == 2_000_000
    expect(page.locator("#logs")).to_contain_text("role=leader term=3")


def test_the_clearest_is_open_and_a_finding_unfolds_another(page: Page, tmp_path: Path) -> None:
    ops: list[Op] = []
    for place, key in enumerate(("a", "b", "c")):
        for op in stale().ops:
            process = int(op.process) + 10 * place
            ops.append(
                msgspec.structs.replace(op, index=len(ops), time=-1, key=key, process=process)
            )
    ops = [msgspec.structs.replace(op, time=place * 1_000_000) for place, op in enumerate(ops)]
    page.goto(write_report(write_run(tmp_path / "run", ops, "register")).as_uri())
    expect(page.locator("html")).to_have_attribute("data-state", "ready")
    expect(page.locator("details.anomaly-fold[open]")).to_have_count(1)
    assert page.locator("#way-1").count() == 0  # what is folded is not even made
    page.locator("#verdicts [data-finding='1']").click()
    expect(page.locator("#anomaly-1")).to_have_attribute("open", "")
    expect(state(page.locator("#way-1"))).to_have_text("2")
    heading = page.locator("#anomaly-2 h3").first
    heading.click()
    expect(page.locator("#anomaly-2")).to_have_attribute("open", "")
    expect(page.get_by_label("filter operations")).to_have_value("key:c")  # the timeline follows
    heading.click()
    expect(page.locator("#anomaly-2")).not_to_have_attribute("open", "")


def test_hostile_values_are_text_in_drawings_too(show: Show) -> None:
    recorder = skew()

    def hostile(value: Any) -> Any:
        return [[f, HOSTILE if key == "x" else key, what] for f, key, what in value]

    recorder.ops = [
        msgspec.structs.replace(op, value=hostile(op.value), node=HOSTILE) for op in recorder.ops
    ]
    page = show(recorder, "list-append")
    assert page.locator("html").get_attribute("data-pwned") is None
    assert page.locator("img").count() == 0
    expect(page.locator("#finding .micro title", has_text="<img").first).to_be_attached()
    expect(page.locator("#finding .edges")).to_contain_text("<img src=x")
