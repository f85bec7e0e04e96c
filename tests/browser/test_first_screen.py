"""The first screen of a report, measured: the cause once, its picture, and the timeline."""

from itertools import combinations
from pathlib import Path
from typing import Any

import msgspec
import pytest
from playwright.sync_api import Page, expect
from tests.browser.reading import opened, settle, timeline
from tests.control.report import anomaly_runs
from tests.control.report.anomaly_runs import MS, write_run
from tests.control.report.report_runs import make_run

from labrys.control.report.page import write_report
from labrys.control.store.files.roles import RoleChange, append_roles

WIDTH, HEIGHT = 1440, 900
DRAWN = """(strip) => {
    const ctx = document.querySelector(`#${strip} canvas`).getContext("2d");
    const drawn = { words: [], badges: [], red: theme.mark };
    ctx.fillText = (text, x, y) => {
        const width = ctx.measureText(text).width;
        const left = x - { center: width / 2, right: width }[ctx.textAlign] || x;
        if (text) drawn.words.push({ text, box: [left, y - 4, width, 8] });
    };
    ctx.roundRect = (...box) => drawn.badges.push({ colour: ctx.fillStyle, box: box.slice(0, 4) });
    redraw();
    draw(0);
    delete ctx.fillText;
    delete ctx.roundRect;
    return drawn;
}"""
"""Paints a strip anew, and returns where its words and badges went."""


@pytest.fixture
def screen(page: Page) -> Page:
    page.set_viewport_size({"width": WIDTH, "height": HEIGHT})
    return page


def bottom(page: Page, selector: str) -> float:
    box = page.locator(selector).bounding_box()
    assert box is not None, selector
    return box["y"] + box["height"]


def overlap(one: dict[str, Any], other: dict[str, Any]) -> bool:
    (x, y, width, height), (x2, y2, width2, height2) = one["box"], other["box"]
    return bool(x < x2 + width2 and x2 < x + width and y < y2 + height2 and y2 < y + height)


def test_the_cause_stands_once_above_its_picture_and_the_timeline(
    screen: Page, tmp_path: Path
) -> None:
    for history, model, wrong in (
        (anomaly_runs.stale(), "register", ["✗ r→1"]),
        (anomaly_runs.lost_from_a_set(), "set-full", ["✗ r→[2]"]),
        (anomaly_runs.skew(), "list-append", []),
    ):
        opened(screen, write_report(write_run(tmp_path / model, history.ops, model)).as_uri())
        cause = screen.locator(".cause").inner_text()
        places = screen.get_by_text(cause).evaluate_all(
            "(all) => all.filter((one) => one.checkVisibility())"
            ".map((one) => one.getBoundingClientRect().top)"
        )
        assert sum(top < HEIGHT for top in places) == 1, model
        assert bottom(screen, "#finding .picture") < bottom(screen, "#lanes") < HEIGHT, model
        expect(screen.locator("#finding .wrong .bar")).to_have_text(wrong)


def test_commands_and_hashes_are_folded_until_they_are_opened_or_printed(
    screen: Page, tmp_path: Path
) -> None:
    run = make_run(tmp_path / "run", operation_count=20)
    results = msgspec.json.decode((run / "results.json").read_bytes())
    (run / "results.json").write_bytes(msgspec.json.encode({**results, "revision": "56d10961b6ba"}))
    top = opened(screen, write_report(run).as_uri()).locator("#top")

    def visible() -> list[bool]:
        return [text in top.inner_text() for text in (" ok, ", "labrys check", "56d10961b6ba")]

    assert visible() == [True, False, False]
    screen.evaluate("dispatchEvent(new Event('beforeprint'))")
    assert all(visible())
    screen.evaluate("dispatchEvent(new Event('afterprint'))")
    assert visible() == [True, False, False]
    screen.get_by_text("Commands and run details").click()
    assert all(visible())


def test_no_badge_covers_a_label_and_only_what_is_wrong_is_red(
    screen: Page, tmp_path: Path
) -> None:
    history = anomaly_runs.Recorder("x")
    for value in range(1, 15):
        history.did(value % 2, "write", value)
    history.did(0, "read", None, 13)
    opened(screen, write_report(write_run(tmp_path / "run", history.ops, "register")).as_uri())
    timeline(screen)
    for width in (WIDTH, 700, 420):  # bars with room for both, for one, and for neither
        screen.set_viewport_size({"width": width, "height": HEIGHT})
        screen.keyboard.press("0")
        drawn = screen.evaluate(DRAWN, "lanes")
        labels = [word for word in drawn["words"] if word["text"][0] in "wr"]
        assert labels
        assert not [pair for pair in combinations([*labels, *drawn["badges"]], 2) if overlap(*pair)]
        reds = [badge["colour"] == drawn["red"] for badge in drawn["badges"]]
        assert sum(reds) == 1 < len(reds)
    step = screen.locator(".steps .num-dot").first
    expect(step).not_to_have_css("background-color", "rgb(215, 25, 28)")


def test_leaders_that_were_asked_for_have_lanes_and_the_set_up_is_off_the_axis(
    screen: Page, tmp_path: Path
) -> None:
    late = [msgspec.structs.replace(op, time=op.time + 100 * MS) for op in anomaly_runs.stale().ops]
    run = write_run(tmp_path / "run", late, "register")
    results = msgspec.json.decode((run / "results.json").read_bytes())
    (run / "results.json").write_bytes(msgspec.json.encode({**results, "nodes": ["n1", "n2"]}))
    asked = ((100, "n1"), (103, "n2"))
    append_roles(run, [RoleChange(at * MS, node, "leader", is_asked=True) for at, node in asked])
    opened(screen, write_report(run).as_uri())
    timeline(screen)
    screen.keyboard.press("0")
    assert 99_000 < screen.evaluate("labrys.view.from") < 100_000
    words = screen.evaluate(DRAWN, "raft")["words"]
    assert {"leader", "n1", "n2", "L", "two leaders"} <= {word["text"] for word in words}
    assert not [pair for pair in combinations(words, 2) if overlap(*pair)]
    screen.keyboard.press("ArrowLeft")
    settle(screen)
    assert screen.evaluate("labrys.view.from") < 99_000


def test_an_error_of_the_set_up_stands_once_and_without_hints(screen: Page, tmp_path: Path) -> None:
    run = make_run(tmp_path / "run", operation_count=20)
    for name in ("history.jsonl", "faults.jsonl"):
        (run / name).write_bytes(b"")
    vacuous = {"verdict": "unknown", "summary": "vacuous", "hint": "a longer time limit"}
    error = "set-up: n1 is dead\n  n1 logged\n    no such file"
    results = {"verdict": "error", "errors": [error], "checkers": {"coverage": vacuous}}
    (run / "results.json").write_bytes(msgspec.json.encode(results))
    text = opened(screen, write_report(run).as_uri()).locator("main").inner_text()
    assert (text.count("n1 is dead"), text.count("no such file")) == (1, 1)
    assert "longer" not in text
