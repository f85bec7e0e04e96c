"""`labrys serve` as somebody uses it: filter, sort, grid, compare, download, runs that go on."""

import shutil
import zipfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import pytest
from playwright.sync_api import Locator, Page, expect
from tests.browser.serving import served
from tests.control.report.report_runs import HOSTILE
from tests.control.viewer.viewer_runs import (
    BARE,
    DIED,
    FOREIGN,
    HURT,
    INVALID,
    NEW,
    RUNNING,
    TORN,
    VALID,
    Runs,
)

ALL = {INVALID, VALID, HURT, RUNNING, DIED, TORN, NEW, FOREIGN, BARE}


@pytest.fixture
def url(runs: Runs) -> Iterator[str]:
    with served(runs.root) as address:
        yield address


def row(page: Page, id_: str) -> Locator:
    return page.locator(f'#runs tr[id="{id_}"]')


def shown(page: Page) -> list[str]:
    """Ids of the rows that can be seen, from above."""
    rows = page.locator("#runs tbody tr:visible")
    found: list[str] = rows.evaluate_all("(rows) => rows.map((row) => row.id)")
    return found


def test_the_list_has_everything_the_newest_above(page: Page, url: str) -> None:
    page.goto(url)
    listed = shown(page)
    assert set(listed) == ALL
    assert listed[:4] == [NEW, TORN, DIED, RUNNING]
    expect(page.locator("#count")).to_have_text("9")


@pytest.mark.parametrize("width", [1280, 420])
def test_the_reason_is_seen_without_scrolling(page: Page, url: str, width: int) -> None:
    page.set_viewport_size({"width": width, "height": 800})
    page.goto(url)
    reason = row(page, INVALID).locator(".reason div")
    expect(reason).to_contain_text("cannot be explained")
    box = reason.bounding_box()
    assert box is not None
    assert box["x"] + box["width"] <= width


@pytest.mark.nightly_cases("expected[2-5]")
@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("invalid -seed:8818 faults:partition name:register-partition", {INVALID}),
        ('faults="kill,partition" workload="register stale-read" env:netns', {INVALID, VALID}),
        ("system=raftkv verdict:running", {RUNNING}),
        ("started:2026-03-06 verdict:running", {RUNNING}),
        ("no-such-run", set()),
        ('"', ALL),
    ],
)
def test_the_filter_box_leaves_what_has_its_words(
    page: Page, url: str, words: str, expected: set[str]
) -> None:
    page.goto(url)
    page.keyboard.press("/")
    page.keyboard.type(words[:3])
    page.keyboard.insert_text(words[3:])
    assert set(shown(page)) == expected
    count = f"{len(expected)} of 9" if expected != ALL else "9"
    expect(page.locator("#count")).to_have_text(count)
    page.goto(page.url)  # the address can be passed on
    expect(page.get_by_label("filter the runs")).to_have_value(words)
    assert set(shown(page)) == expected


def test_a_count_leaves_the_runs_of_its_verdict(page: Page, url: str) -> None:
    page.goto(url)
    count = page.get_by_role("button", name="invalid")
    expect(count).to_have_text("2 invalid")
    count.click()
    assert set(shown(page)) == {INVALID, HURT}
    expect(count).to_have_attribute("aria-pressed", "true")
    count.click()
    assert set(shown(page)) == ALL


def test_a_long_list_is_drawn_as_far_as_one_scrolls(page: Page, tmp_path: Path) -> None:
    for number in range(450):
        (tmp_path / "notes" / f"{number:03}").mkdir(parents=True)
    with served(tmp_path) as url:
        page.goto(url)
        expect(page.locator("#count")).to_have_text("450")
        assert len(shown(page)) == 200
        expect(page.locator("#more")).to_have_text("250 more")
        page.locator("#more").scroll_into_view_if_needed()
        expect(page.locator("#runs tbody tr:visible")).to_have_count(400)
        page.get_by_label("filter the runs").fill("notes/44")
        assert len(shown(page)) == 10


def test_a_head_sorts_up_and_down(page: Page, url: str) -> None:
    page.goto(f"{url}/?q={quote('name:register-partition')}")
    seed = page.get_by_role("button", name="seed")
    seed.click()
    assert shown(page) == [VALID, INVALID]
    expect(page.locator('th[aria-sort="descending"]')).to_have_text("seed")
    seed.click()
    assert shown(page) == [INVALID, VALID]
    page.get_by_role("button", name="verdict").press("Enter")
    assert shown(page) == [INVALID, VALID]
    expect(page.locator('th[aria-sort="ascending"]')).to_have_text("verdict")


def test_a_tile_of_the_grid_leads_to_its_runs(page: Page, url: str) -> None:
    page.goto(url)
    tile = page.locator('#grid a.tile[title^="2026-03-04: 1 invalid"]')
    expect(tile).to_have_text("✗")
    tile.click()
    assert shown(page) == [INVALID]


def test_two_runs_that_are_ticked_can_be_compared(page: Page, url: str) -> None:
    page.goto(url)
    compare = page.get_by_role("button", name="compare two")
    expect(compare).to_be_disabled()
    row(page, INVALID).get_by_role("checkbox").check()
    expect(compare).to_be_disabled()
    row(page, VALID).get_by_role("checkbox").check()
    expect(compare).to_be_enabled()
    row(page, HURT).get_by_role("checkbox").check()
    expect(compare).to_be_disabled()
    row(page, HURT).get_by_role("checkbox").uncheck()
    compare.click()
    expect(page.get_by_role("heading", name="Where they part")).to_be_visible()
    expect(page.get_by_text("The seeds differ")).to_be_visible()
    expect(page.get_by_role("link", name=INVALID)).to_be_visible()
    page.get_by_role("link", name=VALID).click()
    expect(page).to_have_url(f"{url}/run/{VALID}")


def test_a_run_comes_as_a_zip(page: Page, url: str, runs: Runs) -> None:
    page.goto(f"{url}/run/{VALID}")
    with page.expect_download() as download:
        page.get_by_role("link", name="zip").click()
    assert download.value.suggested_filename.endswith("-8818.zip")
    folder = runs.root / VALID
    with zipfile.ZipFile(download.value.path()) as archive:
        assert archive.testzip() is None
        assert len(archive.namelist()) == sum(path.is_file() for path in folder.rglob("*"))


def test_a_run_that_goes_on_is_followed_until_it_ends(page: Page, url: str, runs: Runs) -> None:
    page.goto(url)
    running = row(page, RUNNING)
    expect(page.get_by_role("status")).to_have_text("1 running")
    expect(running).to_contain_text("RUNNING")
    running.get_by_role("checkbox").check()
    ok = running.locator("td").nth(9)
    before = int(ok.inner_text())
    lines = (runs.root / INVALID / "history.jsonl").read_bytes().splitlines(keepends=True)
    runs.grow(lines[40:160])
    expect(ok).not_to_have_text(str(before))
    assert int(ok.inner_text()) > before
    expect(running.get_by_role("checkbox")).to_be_checked()
    runs.end()
    expect(running).to_contain_text("UNFINISHED")
    expect(page.get_by_role("status")).to_have_text("")


def test_new_runs_come_and_removed_ones_go(page: Page, url: str, runs: Runs) -> None:
    page.goto(f"{url}/?q=-verdict:foreign")
    assert set(shown(page)) == ALL - {FOREIGN}
    shutil.copytree(runs.root / VALID, runs.root / f"{VALID}-2")
    shutil.copytree(runs.root / FOREIGN, runs.root / f"{FOREIGN}-2")
    shutil.rmtree(runs.root / BARE)
    expect(row(page, BARE)).to_have_count(0)
    expect(row(page, f"{VALID}-2")).to_be_visible()
    expect(row(page, f"{FOREIGN}-2")).to_be_hidden()
    listed = shown(page)
    assert listed.index(RUNNING) < listed.index(f"{VALID}-2") < listed.index(INVALID)


def test_values_of_runs_stay_text_on_every_page(page: Page, url: str) -> None:
    for path in ("/", f"/files/{HURT}", f"/compare?run={HURT}&run={VALID}", f"/run/{HURT}",
                 f"/file/{HURT}/nodes/n1/log", f"/?q={quote(HOSTILE)}"):  # fmt: skip
        page.goto(url + path)
        assert page.locator("img, svg[onload]").count() == 0, path
        assert page.locator("html[data-pwned]").count() == 0, path
    expect(page.get_by_label("filter the runs")).to_have_value(HOSTILE)


def test_a_refused_address_that_is_markup_stays_text(
    page: Page, url: str, wrong: list[str]
) -> None:
    for path in (f"/run/{quote(HOSTILE)}", f"/compare?run={quote(HOSTILE)}&run=x"):
        page.goto(url + path)
        expect(page.get_by_text("There is no run")).to_contain_text("<img src=x")
        assert page.locator("img").count() == 0
        assert "404" in wrong.pop()


def test_a_report_is_drawn_in_its_sandbox(page: Page, url: str) -> None:
    page.goto(f"{url}/run/{HURT}")
    expect(page.locator("html")).to_have_attribute("data-state", "ready")
    expect(page.locator("#lanes canvas")).to_be_visible()
    reached = page.evaluate("""() => {
        try { return document.cookie + sessionStorage.length; } catch (error) { return error.name; }
    }""")
    assert reached == "SecurityError"


def test_the_theme_stays_from_page_to_page(page: Page, url: str) -> None:
    page.goto(url)
    root = page.locator("html")
    expect(root).to_have_attribute("data-theme", "light")
    page.locator("#theme").click()
    expect(root).to_have_attribute("data-theme", "dark")
    dark = page.evaluate("getComputedStyle(document.body).backgroundColor")
    page.goto(f"{url}/files/{VALID}")
    expect(root).to_have_attribute("data-theme", "dark")
    assert page.evaluate("getComputedStyle(document.body).backgroundColor") == dark


def test_a_viewer_that_is_gone_is_told(page: Page, runs: Runs, wrong: list[str]) -> None:
    with served(runs.root) as url:
        page.goto(url)
    expect(page.get_by_role("status")).to_have_text("labrys serve does not answer")
    assert "ERR_CONNECTION_REFUSED" in wrong.pop()
    wrong.clear()


@pytest.mark.parametrize("path", ["/", f"/compare?run={INVALID}&run={VALID}", f"/files/{VALID}"])
def test_a_narrow_window_needs_no_sideways_scrolling(page: Page, url: str, path: str) -> None:
    page.set_viewport_size({"width": 420, "height": 800})
    page.goto(url + path)
    assert page.evaluate("document.documentElement.scrollWidth") <= 420


def test_reports_and_their_logs_can_be_reached_by_links(page: Page, url: str, runs: Runs) -> None:
    page.goto(url)
    row(page, VALID).get_by_role("link").click()
    expect(page).to_have_url(f"{url}/run/{VALID}")
    page.get_by_role("link", name="files").click()
    page.get_by_role("link", name="nodes/n1/log").click()
    first_line = (runs.root / VALID / "nodes/n1/log").read_text().splitlines()[0]
    expect(page.locator("body")).to_contain_text(first_line)
    page.go_back()
    expect(page.get_by_role("link", name="history.jsonl")).to_be_visible()
