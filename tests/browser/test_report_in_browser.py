"""`report.html` as somebody reads it: opened from a file, zoomed, filtered, linked to, printed."""

import re
from pathlib import Path

import msgspec
import pytest
from playwright.sync_api import Browser, BrowserContext, FloatRect, Page, expect
from tests.browser.reading import colours, opened, picture, place, settle, timeline
from tests.control.report.report_runs import HOSTILE, RECHECK, RERUN, make_run

import labrys
from labrys.control.report.page import write_report
from labrys.control.store.files.resources import RESOURCES, Usage
from labrys.control.store.files.samples import append_sample
from labrys.control.store.files.transcript import TRANSCRIPT, Request, Transcript

STALE_READ = 2409
"""Index of the read that fits nowhere, in the run of 1,200 operations and five more."""


@pytest.fixture(scope="module")
def report(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The address of the report of a run that is invalid."""
    return write_report(make_run(tmp_path_factory.mktemp("reports") / "run")).as_uri()


@pytest.fixture(scope="module")
def large(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The report of a run with 100,000 operations."""
    run = make_run(tmp_path_factory.mktemp("large") / "run", operation_count=99_995)
    return write_report(run)


def test_a_report_opens_from_a_file(page: Page, report: str) -> None:
    opened(page, report)
    expect(page).to_have_title(re.compile("^invalid: "))
    expect(page.locator("html")).to_have_attribute("data-ops", "1205")
    expect(page.locator("#top")).to_contain_text("INVALID")
    expect(page.locator("#top")).to_contain_text(RERUN)
    expect(page.locator("#fallback")).to_be_hidden()
    for strip in ("overview", "head", "lanes", "latency", "rate"):
        assert colours(page, strip) > 4, strip


def test_without_scripts_the_same_stands_there_in_words(browser: Browser, report: str) -> None:
    bare = browser.new_context(java_script_enabled=False)
    page = bare.new_page()
    page.goto(report)
    expect(page.locator("#fallback")).to_be_visible()
    expect(page.locator("#fallback pre")).to_contain_text("cannot be explained")
    bare.close()


def test_a_run_that_left_nothing_is_drawn(page: Page, tmp_path: Path) -> None:
    opened(page, write_report(tmp_path).as_uri())
    expect(page.locator("#notices")).to_contain_text("results.json is missing")


def test_the_commands_can_be_copied(page: Page, context: BrowserContext, report: str) -> None:
    context.grant_permissions(["clipboard-read", "clipboard-write"])
    opened(page, report)
    page.get_by_text("Commands and run details").click()
    line = page.locator("#top").get_by_text(RERUN, exact=True).locator("..")
    line.get_by_role("button").click()
    expect(line.get_by_role("button")).to_have_text("copied")
    assert page.evaluate("navigator.clipboard.readText()") == RERUN


def test_the_commands_of_a_moved_run_name_its_new_place(page: Page, tmp_path: Path) -> None:
    run = make_run(tmp_path / "my downloads" / Path(RECHECK).name, operation_count=50)
    opened(page, write_report(run).as_uri())
    expect(page.locator("#commands")).to_contain_text(f"labrys check '{run}'")


def test_the_wheel_zooms_where_it_points_and_back(page: Page, report: str) -> None:
    opened(page, report)
    timeline(page)
    page.keyboard.press("0")
    whole = {strip: picture(page, strip) for strip in ("head", "lanes", "latency", "rate")}
    page.locator("#lanes canvas").hover()
    page.mouse.wheel(0, -400)
    for strip, before in whole.items():  # one axis for all of them
        assert picture(page, strip) != before, strip
    for _ in range(6):
        page.mouse.wheel(0, 400)
        settle(page)
    page.mouse.move(0, 0)
    for strip, before in whole.items():
        assert picture(page, strip) == before, strip


def test_the_keyboard_zooms_and_pans_and_returns(page: Page, report: str) -> None:
    opened(page, report)
    timeline(page)
    page.keyboard.press("0")
    whole = picture(page)
    seen = {whole}
    for key in ("+", "+", "ArrowRight", "ArrowLeft", "ArrowLeft"):
        page.keyboard.press(key)
        seen.add(picture(page))
    assert len(seen) > 4
    for _ in range(4):
        page.keyboard.press("-")
    assert picture(page) == whole


def test_a_drag_pans(page: Page, report: str) -> None:
    opened(page, report)
    timeline(page)
    for key in ("0", "+", "+"):
        page.keyboard.press(key)
    before = picture(page)
    box = place(page, "lanes")
    x, y = box["x"] + box["width"] / 2, box["y"] + 60
    page.mouse.move(x, y)
    page.mouse.down()
    page.mouse.move(x - 150, y, steps=4)
    page.mouse.up()
    assert picture(page) != before


def test_the_overview_chooses_a_span(page: Page, report: str) -> None:
    opened(page, report)
    timeline(page)
    page.keyboard.press("0")
    whole = picture(page)
    strip = page.locator("#overview canvas")
    box = place(page, "overview")
    page.mouse.move(box["x"] + box["width"] * 0.5, box["y"] + 20)
    page.mouse.down()
    page.mouse.move(box["x"] + box["width"] * 0.6, box["y"] + 20, steps=4)
    page.mouse.up()
    assert picture(page) != whole
    strip.dblclick()
    page.mouse.move(0, 0)
    assert picture(page) == whole


def test_a_finding_leads_to_its_anomaly(page: Page, report: str) -> None:
    opened(page, report)
    timeline(page)
    page.keyboard.press("0")
    before = picture(page)
    page.locator("#verdicts").get_by_role("button", name="cannot be explained").click()
    assert picture(page) != before
    expect(page.get_by_label("filter operations")).to_have_value(re.compile(r"^key:k\d+$"))
    expect(page.locator("#lanes")).to_be_in_viewport()
    expect(page.locator("#anomaly-0")).to_contain_text("the state is 1202; the read needs 1201")


def test_the_cause_and_the_timeline_come_before_the_details(page: Page, report: str) -> None:
    opened(page, report)
    cards = page.locator("main > section").evaluate_all("(all) => all.map((one) => one.id)")
    assert cards[:5] == ["top", "timeline", "anomaly-0-card", "logs", "verdicts"]
    expect(page.locator("#detail")).to_contain_text("the state is 1202; the read needs 1201")
    expect(page.locator("#checker-linearizable")).to_have_attribute("open", "")
    expect(page.locator("#checker-coverage")).not_to_have_attribute(
        "open", ""
    )  # unknown, beside it
    fine = page.locator("#fine")
    expect(fine.locator("summary").first).to_contain_text("stats")
    expect(fine.locator("#checker-stats")).to_be_hidden()
    page.locator("#checker-links").get_by_role("button", name="passed").click()
    expect(fine.locator("#checker-stats")).to_be_visible()


def test_a_proved_failure_opens_with_its_fault_and_without_doubts(page: Page, report: str) -> None:
    opened(page, report)
    expect(page.locator("#checker-links .v-invalid")).to_have_count(1)
    expect(page.locator("#checker-links .v-unknown")).to_have_count(0)
    ledger = Path(report.removeprefix("file://")).with_name("faults.jsonl").read_bytes()
    events = msgspec.json.Decoder().decode_lines(ledger)
    kill_us = next(one["time"] for one in events if one["kind"] == "kill") / 1000
    view = page.evaluate("labrys.view")
    assert kill_us / 2 < view["from"] < kill_us < page.evaluate("labrys.cursor") < view["to"]


def test_a_step_back_leaves_what_comes_after_it_in_view(page: Page, report: str) -> None:
    opened(page, report)
    end_s = page.evaluate("labrys.view.to") / 1e6
    page.evaluate(f"location.hash = 't={end_s - 0.01}-{end_s}'")
    page.wait_for_function("labrys.view.to - labrys.view.from < 11000")
    page.locator("[data-action=first]").click()
    page.locator("[data-action=forward]").click()
    share = page.evaluate(
        "(labrys.cursor - labrys.view.from) / (labrys.view.to - labrys.view.from)"
    )
    assert 0 <= share < 0.2


def test_an_operation_of_the_anomaly_is_shown_and_linked_to(page: Page, report: str) -> None:
    opened(page, report)
    row = page.locator("#anomaly-0 tr", has_text=str(STALE_READ)).first
    row.focus()
    page.keyboard.press("Enter")
    detail = page.locator("#detail")
    expect(detail).to_contain_text("r→1201")
    expect(detail).to_contain_text(str(STALE_READ))
    expect(page).to_have_url(re.compile(rf"#.*op={STALE_READ}\b"))


def test_a_link_brings_the_view_back(page: Page, context: BrowserContext, report: str) -> None:
    opened(page, f"{report}#t=1.0-2.0&filter=type:info&op={STALE_READ}")
    expect(page.locator("#timeline")).to_contain_text("25 of 1205 operations match")
    expect(page.get_by_label("filter operations")).to_have_value("type:info")
    expect(page.locator("#detail")).to_contain_text("r→1201")
    elsewhere = opened(context.new_page(), f"{report}#t=1.0-2.0&filter=type:info&op={STALE_READ}")
    assert picture(elsewhere) == picture(page)
    page.evaluate(f"location.hash = 'op={STALE_READ - 100}'")
    expect(page.locator("#detail")).not_to_contain_text("r→1201")


def test_a_link_that_means_nothing_opens_the_page(page: Page, report: str) -> None:
    links = ("#op=x", "#op=99999999", "#t=9-1", "#t=-", "#filter=%00", "#=&&", "#%")
    for number, link in enumerate(links):
        opened(page, f"{report}?{number}{link}")  # with another query it is loaded anew
        assert colours(page, "overview") > 4, link


@pytest.mark.parametrize(
    ("words", "count"),
    [
        ("type:info", "25 of 1205 operations match"),
        ("f:read,cas type:ok nothing-like-that", "0 of 1205 operations match"),
        ("1201", "3 of 1205 operations match"),
    ],
)
def test_the_filter_counts_what_matches(page: Page, report: str, words: str, count: str) -> None:
    opened(page, report)
    timeline(page)
    page.keyboard.press("/")
    page.keyboard.press("Control+a")
    before = picture(page)
    page.keyboard.type(words[:3])
    page.keyboard.insert_text(words[3:])
    expect(page.locator("#timeline")).to_contain_text(count)
    assert picture(page) != before


def test_the_filter_is_the_same_as_in_the_terminal(page: Page, report: str) -> None:
    opened(page, report)
    run = Path(report.removeprefix("file://")).parent
    for terms in (
        *("duration:>20ms", "duration<=0.02 f:cas", "-duration:>=1s", "outcome:fail,open"),
        *("value:115", "value:null", "-node:n1 thread:2", "error:timeout", "op:2409", "WRITE"),
    ):
        page.get_by_label("filter operations").fill(terms)
        expected = len(labrys.table(run, f"kind:op {terms}"))
        assert page.evaluate("labrys.matching") == expected > 0, terms


def test_a_finding_has_the_requests_and_responses(page: Page, tmp_path: Path) -> None:
    run = make_run(tmp_path / "run")
    requests = {STALE_READ: [Request(0, "n1", 80, "", f"HTTP 200\n{HOSTILE}", "GET", "/k7")]}
    (run / TRANSCRIPT).write_bytes(msgspec.json.encode(Transcript(requests=requests)))
    opened(page, write_report(run).as_uri())
    expect(page.locator(".exchanges")).to_contain_text("GET /k7")
    assert page.locator(".exchanges pre").last.text_content() == f"HTTP 200\n{HOSTILE}"


def test_lanes_are_grouped_anew(page: Page, report: str) -> None:
    opened(page, report)
    page.get_by_label("filter operations").fill("")
    pictures = set()
    for name in ("by key", "by node", "by thread"):
        button = page.get_by_role("button", name=name)
        button.click()
        expect(button).to_have_attribute("aria-pressed", "true")
        pictures.add(picture(page))
    assert len(pictures) == 3


def test_operations_are_stepped_through_and_let_go(page: Page, report: str) -> None:
    opened(page, f"{report}#op={STALE_READ}")
    page.get_by_label("filter operations").fill("")
    timeline(page)
    detail = page.locator("#detail")
    last = detail.inner_text()
    page.keyboard.press("p")
    expect(detail).not_to_have_text(last, use_inner_text=True)
    page.keyboard.press("n")
    expect(detail).to_contain_text("r→1201")
    page.keyboard.press("Escape")
    expect(detail).not_to_contain_text("r→1201")


def test_a_pointer_over_an_operation_tells_of_it(page: Page, report: str) -> None:
    opened(page, report)
    page.get_by_label("filter operations").fill("")
    timeline(page)
    page.keyboard.press("0")
    box = place(page, "lanes")
    detail = page.locator("#detail")
    for step in range(20, 60):  # of the whole run, hardly a place is without an operation
        page.mouse.move(box["x"] + box["width"] * step / 60, box["y"] + 30)
        settle(page)
        if "process" in detail.inner_text():
            break
    expect(detail).to_contain_text("invoked")
    page.mouse.down()
    page.mouse.up()
    expect(page).to_have_url(re.compile(r"#.*op=\d+"))


def test_light_or_dark_as_the_system_has_it_or_as_one_likes(
    page: Page, context: BrowserContext, report: str
) -> None:
    page.emulate_media(color_scheme="dark")
    opened(page, report)
    root = page.locator("html")
    expect(root).to_have_attribute("data-theme", "dark")
    dark = (picture(page), page.evaluate("getComputedStyle(document.body).backgroundColor"))
    page.locator("#theme").click()
    expect(root).to_have_attribute("data-theme", "light")
    assert picture(page) != dark[0]
    assert page.evaluate("getComputedStyle(document.body).backgroundColor") != dark[1]


def test_logs_follow_the_cursor_and_are_filtered(page: Page, report: str) -> None:
    opened(page, report)
    logs = page.locator("#logs")
    count = page.locator("#log-count")
    current = logs.locator(".current")
    timeline(page)
    page.keyboard.press("0")
    page.keyboard.press("Escape")
    early = place(page, "overview")
    page.mouse.move(early["x"] + early["width"] * 0.3, early["y"] + 60)
    expect(current).to_be_visible()
    before = current.inner_text()
    page.mouse.move(early["x"] + early["width"] * 0.7, early["y"] + 60)
    expect(current).not_to_have_text(before, use_inner_text=True)
    everything = count.inner_text()
    logs.get_by_label("how loud").select_option("3")
    expect(count).to_contain_text(re.compile(r"\b1 of"))
    expect(logs.locator(".line")).to_have_count(1)
    expect(logs.locator(".line")).to_contain_text("no line of ours")
    logs.get_by_label("how loud").select_option("0")
    expect(count).to_have_text(everything)
    logs.get_by_label("search the logs").fill("saw term 3")
    expect(count).to_contain_text("14 of")
    logs.get_by_role("button", name="n1").click()
    expect(logs.locator(".line b", has_text="n1")).to_have_count(0)
    expect(logs.locator(".line b").first).to_be_visible()


def test_a_finding_about_a_log_line_leads_to_it_and_lets_go_again(
    page: Page, tmp_path: Path
) -> None:
    run = make_run(tmp_path / "run", operation_count=300)
    results = msgspec.json.decode((run / "results.json").read_bytes())
    finding = {"message": "n5 log line 21: Traceback", "data": {"node": "n5", "line": 21}}
    results["checkers"] = {"logs": {"verdict": "invalid", "summary": "1", "findings": [finding]}}
    (run / "results.json").write_bytes(msgspec.json.encode(results))
    opened(page, write_report(run).as_uri())
    page.locator("#verdicts").get_by_role("button", name="n5 log line 21").click()
    current = page.locator("#log .current")
    expect(current).to_contain_text("Traceback")
    expect(current).to_be_in_viewport()
    timeline(page)
    for _ in range(9):
        page.keyboard.press("Shift+ArrowLeft")
    expect(current).not_to_contain_text("Traceback")
    expect(page.locator("#log .named")).to_have_count(1)


def test_every_node_has_a_raft_track_that_says_the_same_in_words(page: Page, report: str) -> None:
    opened(page, report)
    timeline(page)
    page.keyboard.press("0")
    assert colours(page, "raft") > 4
    page.locator("#table-raft summary").click()
    table = page.locator("#table-raft")
    expect(table).to_contain_text("two leaders")
    expect(table.locator("tr", has_text="n3").filter(has_text="started")).to_have_count(2)
    page.mouse.move(*_middle(place(page, "raft")))
    expect(page.locator("#readout")).to_contain_text("n2 leader 2")


def _middle(box: FloatRect) -> tuple[float, float]:
    return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2


def test_the_link_follows_the_view_and_restores_all_of_it(
    page: Page, context: BrowserContext, report: str
) -> None:
    opened(page, report)
    page.get_by_label("filter operations").fill("outcome:fail key:k1,k2")
    page.get_by_role("button", name="by key").click()
    timeline(page)
    page.keyboard.press("0")
    for key in ("+", "+", "n"):
        page.keyboard.press(key)
    expect(page).to_have_url(re.compile(r"#op=\d+&t=[\d.]+-[\d.]+&filter=.*&group=key"))
    elsewhere = opened(context.new_page(), page.url)
    names = ("matching", "selected", "group", "filter", "lanes")
    for name in names:
        there, here = (p.evaluate(f"labrys.{name}") for p in (elsewhere, page))
        assert there == here, name
    assert elsewhere.evaluate("labrys.view") == pytest.approx(page.evaluate("labrys.view"), abs=1)
    assert page.evaluate("labrys.matching") < page.evaluate("labrys.operations")


def test_a_span_is_selected_on_the_ruler(page: Page, report: str) -> None:
    opened(page, report)
    timeline(page)
    page.keyboard.press("0")
    box = place(page, "head")
    whole = page.evaluate("labrys.view")
    page.mouse.move(box["x"] + box["width"] * 0.5, box["y"] + 8)
    page.mouse.down()
    page.mouse.move(box["x"] + box["width"] * 0.7, box["y"] + 8, steps=4)
    page.mouse.up()
    view = page.evaluate("labrys.view")
    assert whole["from"] < view["from"] < view["to"] < whole["to"]


def test_hostile_values_stay_text(page: Page, tmp_path: Path) -> None:
    opened(page, write_report(make_run(tmp_path / "run", hostile=True)).as_uri())
    for button in page.locator("#verdicts").get_by_role("button").all():
        button.click()
    page.get_by_label("filter operations").fill("")
    for name in ("by key", "by node", "by thread"):
        page.get_by_role("button", name=name).click()
        settle(page)
    timeline(page)
    for key in ("n", "n", "p", "a", "0", "n"):
        page.keyboard.press(key)
        settle(page)
    expect(page.locator("#detail")).to_contain_text(HOSTILE[:40])
    page.get_by_label("search the logs").fill("img src")
    expect(page.locator("#log")).to_contain_text(HOSTILE)
    assert page.locator("img, svg[onload]").count() == 0
    assert page.locator("html[data-pwned]").count() == 0


def test_it_prints(page: Page, report: str) -> None:
    opened(page, report)
    page.emulate_media(media="print")
    expect(page.get_by_label("filter operations")).to_be_hidden()
    expect(page.locator("#top")).to_be_visible()
    head = page.locator(".steps th").first  # one that sticks would hide a line below it
    expect(head).to_have_css("position", "static")
    paper = page.pdf()
    assert paper.startswith(b"%PDF")


def test_a_narrow_window_needs_no_sideways_scrolling(page: Page, report: str) -> None:
    page.set_viewport_size({"width": 420, "height": 800})
    opened(page, report)
    assert page.evaluate("document.documentElement.scrollWidth") <= 420
    steps = page.locator(".steps").bounding_box()
    assert steps is not None
    assert steps["x"] + steps["width"] <= 420


def apart_when_drawn_one_by_one(page: Page) -> float:
    """Return how far the colours of the lanes are (of 255) from those without any shortcut."""
    settle(page)
    found: float = page.evaluate(
        """async () => {
            const canvas = document.querySelector("#lanes canvas");
            const small = () => { // the mean colours of coarse blocks: a pixel may be a neighbour's
                const [width, height] = [canvas.width >> 4, canvas.height >> 3];
                const tile = new OffscreenCanvas(width, height).getContext("2d");
                tile.drawImage(canvas, 0, 0, width, height);
                return tile.getImageData(0, 0, width, height).data;
            };
            const afar = small();
            if (lanes.crowds.every((crowd) => crowd === null)) throw new Error("no crowd");
            lanes.crowds.fill(null);
            redraw();
            await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
            const near = small();
            return near.reduce((sum, value, i) => sum + Math.abs(value - afar[i]), 0) / near.length;
        }"""
    )
    return found


def test_a_hundred_thousand_operations_are_drawn(page: Page, large: Path) -> None:
    assert large.stat().st_size < 1_500_000
    opened(page, large.as_uri())
    expect(page.locator("html")).to_have_attribute("data-ops", "100000")
    page.get_by_label("filter operations").fill("type:fail")
    expect(page.locator("#timeline")).to_contain_text("of 100000 operations match")
    page.get_by_label("filter operations").fill("")
    timeline(page)
    page.keyboard.press("0")
    whole = picture(page)
    assert colours(page, "lanes") > 4
    page.locator("#lanes canvas").hover()
    page.mouse.wheel(0, -400)
    assert picture(page) != whole


def test_zoomed_out_totals_replace_the_bars(page: Page, large: Path) -> None:
    def rows() -> float:
        settle(page)
        return float(page.locator("#lanes").evaluate("box => box.clientHeight / LANE_HEIGHT"))

    opened(page, f"{large.as_uri()}#t=10-12")
    assert rows() >= 10
    timeline(page)
    page.keyboard.press("0")
    assert rows() == 1
    for strip in ("head", "raft", "latency", "rate"):
        assert colours(page, strip) > 4, strip
    page.keyboard.press("n")
    assert rows() >= 10


def test_resources_are_drawn_and_read_out(page: Page, tmp_path: Path) -> None:
    run = make_run(tmp_path / "run", invalid=False)
    for second in range(6):
        usage = Usage(1, second * 10**9, HOSTILE, 7, second << 20, cpu_ms=second * 250)
        append_sample(run / RESOURCES, usage)
    opened(page, f"{write_report(run).as_uri()}#at=3.5")
    assert colours(page, "memory_bytes") > 4
    expect(page.locator("#data_bytes")).to_have_count(0)
    for fact in (f"{HOSTILE} 3.0 MiB", f"{HOSTILE} 25 %"):
        expect(page.locator("#readout")).to_contain_text(fact)


def test_a_crowd_looks_from_afar_as_its_operations_do_one_by_one(page: Page, large: Path) -> None:
    opened(page, large.as_uri())
    page.get_by_label("filter operations").fill("-f:cas")
    timeline(page)
    page.keyboard.press("0")
    assert apart_when_drawn_one_by_one(page) < 8
