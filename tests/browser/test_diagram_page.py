"""The diagram in a browser."""

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect
from tests.browser.reading import opened
from tests.control.report import anomaly_runs

from labrys.control.report.diagram.page import diagram_page
from labrys.control.report.diagram.rows import Diagram, Row, Span
from labrys.control.report.page import write_report

MARKUP = "</script><img src=x onerror=alert(1)>"


def test_rows_fold_filter_and_name_the_command_that_stops_there(page, wrong, tmp_path):
    rows = [
        *(Row(at, "send", "beat", "n1", "n2", arrived_ns=at + 1, is_idle=True) for at in (1, 2, 3)),
        Row(1_500_000, "send", MARKUP, "n1", "n2", arrived_ns=2_000_999, whole=MARKUP),
        Row(3_000_000, "send", "vote", "n2", "n1", fate="lost", why="lost"),
        Row(4_000_000, "op", "read -> 3", "clients", "n1", is_evidence=True),
    ]
    spans = [Span("down", "n2", 3_500_000, None), Span("fault", "kill", 3_500_000, None)]
    diagram = Diagram(
        ["clients", "n1", "n2"], rows, spans, "Stale read", 4_000_001, [], ["n1", "n2"]
    )
    (file := tmp_path / "diagram.html").write_text(
        diagram_page(diagram, title="a test", command="labrys replay RUN")
    )
    page.goto(file.as_uri())
    expect(page.locator(".event")).to_have_count(4)
    expect(page.locator("path.lost")).to_have_count(2)
    page.get_by_text("3 repeated messages").click()
    expect(page.locator(".event")).to_have_count(6)
    page.get_by_text(MARKUP).click()
    expect(page.locator("#detail")).to_contain_text("RUN --until 0.002000 --debug n2")
    page.fill("#search", "VOTE")
    expect(page.locator(".event")).to_have_count(2)
    assert wrong == []


def show(page: Page, folder: Path, rows: list[Row], focus_ns: int | None) -> None:
    sentence = "" if focus_ns is None else "Stale read"
    diagram = Diagram(["clients", "n1"], rows, [], sentence, focus_ns, [], ["n1"])
    (file := folder / "diagram.html").write_text(diagram_page(diagram, title="test", command=""))
    page.goto(file.as_uri())


def log_lines(first_ns: int) -> list[Row]:
    return [Row(first_ns + number, "log", "busy", "n1") for number in range(100)]


def test_the_page_opens_on_the_failing_request_and_hides_other_keys(
    page: Page, wrong: list[str], tmp_path: Path
) -> None:
    rows = [
        *log_lines(0),
        Row(200, "invoke", "read a", "clients", "n1", op=0, is_evidence=True),
        Row(201, "send", "GET /a", "clients", "n1", op=0, is_evidence=True, arrived_ns=202),
        Row(203, "send", "GET /b", "clients", "n1", op=1, has_other_key=True, arrived_ns=204),
        *log_lines(300),
        Row(500, "op", "read a -> 3", "clients", "n1", op=0, is_evidence=True),
    ]
    show(page, tmp_path, rows, 501)
    expect(page.locator(".chosen")).to_contain_text("GET /a")
    expect(page.locator(".chosen")).to_be_in_viewport(ratio=1)
    expect(page.get_by_text("GET /b")).to_have_count(0)
    page.get_by_label("operations on other keys").check()
    expect(page.get_by_text("GET /b")).to_be_in_viewport()
    page.click("#later")
    expect(page.locator(".chosen")).to_contain_text("read a -> 3")
    expect(page.locator(".chosen")).to_be_in_viewport(ratio=1)
    assert wrong == []


def test_without_a_finding_the_page_opens_after_the_set_up_with_handshakes_folded(
    page: Page, tmp_path: Path
) -> None:
    handshake = [
        Row(at, "send", "SSLRequest", "clients", "n1", is_idle=True, is_handshake=True)
        for at in (201, 202)
    ]
    invoke = Row(200, "invoke", "read a", "clients", "n1", op=0)
    show(page, tmp_path, [*log_lines(0), invoke, *handshake, *log_lines(300)], None)
    expect(page.get_by_text("read a")).to_be_in_viewport(ratio=1)
    expect(page.get_by_text("2 handshake messages")).to_be_in_viewport()
    expect(page.locator("#verdict")).to_be_hidden()


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_the_page_is_styled_like_the_report(page: Page, tmp_path: Path, scheme) -> None:
    styles = """() => ["body", "#top", ".cause", ".chip.big"].map((selector) => {
        const style = getComputedStyle(document.querySelector(selector));
        return [style.color, style.backgroundColor, style.font];
    })"""
    page.emulate_media(color_scheme=scheme)
    run = anomaly_runs.write_run(tmp_path / "run", anomaly_runs.stale().ops, "register")
    in_report = opened(page, write_report(run).as_uri()).evaluate(styles)
    show(page, tmp_path, log_lines(0), 5)
    assert page.evaluate(styles) == in_report
    page.click("#theme")
    assert page.evaluate(styles) != in_report
