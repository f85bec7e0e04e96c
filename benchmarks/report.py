"""How large reports are, how soon they show something, and how smoothly they zoom.

`python -m benchmarks.report` makes runs of a register with so many operations, opens their reports
in Chromium and measures: from the start of the navigation to the first frame that shows the run,
and from frame to frame while the wheel zooms in and out; by the browser's clock, and what the
page's own thread computed for it, which is the figure to compare on a machine that is busy.

Beside each stands a page of the shape that Jepsen's timeline.html has, an absolutely positioned
div for each operation, of the same operations. It has no zoom, so it is scrolled.
"""

import argparse
import html
import re
import statistics
import tempfile
import time
from pathlib import Path
from typing import Final

import msgspec
from playwright.sync_api import Browser, CDPSession
from tests.browser.chromium import chromium
from tests.control.report.report_runs import make_run

from labrys.control.report.data.operations import OUTCOME_NAMES, Timeline
from labrys.control.report.page import write_report
from labrys.control.store.run_files import read_run

COUNTS: Final = (1_000, 10_000, 100_000, 1_000_000)
RIVAL_MAX: Final = 100_000
WAIT_MS: Final = 600_000
FRAMES: Final = 120

_FIRST_PICTURE: Final = """
window.firstPicture = new Promise((done, broken) => {
  const look = () => {
    const { state, error } = document.documentElement?.dataset ?? {};
    if (state === "failed") return broken(error);
    const isThere = state === "ready" || "rival" in window;
    // The frame in which this runs is painted after it; the next begins when that is done.
    requestAnimationFrame(isThere ? () => done(performance.now()) : look);
  };
  requestAnimationFrame(look);
});
"""
_ZOOM: Final = """(frames) => new Promise((done) => {
  const canvas = document.querySelector("#lanes canvas");
  const box = canvas.getBoundingClientRect();
  const took = [];
  let before = null;
  const step = (now) => {
    if (before !== null) took.push(now - before);
    before = now;
    if (took.length === frames) return done(took);
    const deltaY = took.length % 40 < 20 ? -60 : 60;
    const at = { clientX: box.left + box.width * 0.6, clientY: box.top + 40 };
    canvas.dispatchEvent(new WheelEvent("wheel", { deltaY, cancelable: true, ...at }));
    requestAnimationFrame(step);
  };
  requestAnimationFrame(step);
})"""
_SCROLL: Final = """(frames) => new Promise((done) => {
  const took = [];
  let before = null;
  const step = (now) => {
    if (before !== null) took.push(now - before);
    before = now;
    if (took.length === frames) return done(took);
    scrollBy(0, took.length % 40 < 20 ? 400 : -400);
    requestAnimationFrame(step);
  };
  requestAnimationFrame(step);
})"""


class Seen(msgspec.Struct, frozen=True):
    """What a page took."""

    size_bytes: int
    first_ms: float
    """To the first picture."""
    first_cpu_ms: float
    """Of it, what the page's thread computed."""
    frame_ms: float
    """From frame to frame, the median; a display of 60 Hz shows no more than one in 16.7."""
    slow_frame_ms: float
    """The 95th percentile."""
    frame_cpu_ms: float
    """What the page's thread computed for a frame, on average."""


def main() -> None:
    """Measure and print a table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("counts", nargs="*", type=int, help=f"[default: {COUNTS}]")
    parser.add_argument("--times", type=int, default=3, help="Open each page so often.")
    parser.add_argument("--rival", type=int, default=RIVAL_MAX, help="Divs at most.")
    arguments = parser.parse_args()
    print(
        "operations | page | shell | written in, CPU | first picture, CPU | frame, 95 %, CPU "
        "(MB, KB, s, ms)"
    )
    with chromium() as browser:
        for count in arguments.counts or COUNTS:
            with tempfile.TemporaryDirectory() as folder:
                measure(browser, Path(folder), count, arguments.times, arguments.rival)


def measure(browser: Browser, folder: Path, count: int, times: int, rival_max: int) -> None:
    """Print the line of our page, and that of the other one below it."""
    run = make_run(folder / "run", operation_count=count - 5)
    began = time.process_time()
    path = write_report(run)
    made_s = time.process_time() - began
    page = path.read_text()
    data = re.search('id="data">[^<]*', page)
    assert data is not None
    ours = seen(browser, path, _ZOOM, times)
    shell = len(page) - len(data[0])
    print(line(f"{count}", ours, f"{shell / 1000:.0f}", f"{made_s:.1f}"))
    for notice in re.findall(r"notice: (.* operations are more .*)", page):
        print(f"  {html.unescape(notice)}")
    if count <= rival_max:
        theirs = seen(browser, write_rival(run, folder / "rival.html"), _SCROLL, times)
        print(line("divs", theirs, "", ""))
        print(
            f"  divs to ours: size {theirs.size_bytes / ours.size_bytes:.1f}, first picture "
            f"{theirs.first_ms / ours.first_ms:.1f}, of CPU "
            f"{theirs.first_cpu_ms / ours.first_cpu_ms:.1f}; a frame "
            f"{theirs.frame_ms / ours.frame_ms:.1f}, of CPU "
            f"{theirs.frame_cpu_ms / ours.frame_cpu_ms:.1f}"
        )


def line(name: str, page: Seen, shell: str, made: str) -> str:
    """Return a line of the table."""
    return (
        f"{name:>10} | {page.size_bytes / 1e6:.2f} | {shell} | {made} | "
        f"{page.first_ms:.0f}, {page.first_cpu_ms:.0f} | "
        f"{page.frame_ms:.1f}, {page.slow_frame_ms:.1f}, {page.frame_cpu_ms:.1f}"
    )


def seen(browser: Browser, path: Path, movement: str, times: int) -> Seen:
    """Return the medians of opening the page and of moving about in it, `times` times."""
    first, first_cpu, frames, frame_cpu = [], [], [], []
    for _ in range(times):
        context = browser.new_context(viewport={"width": 1400, "height": 1000})
        context.set_default_timeout(WAIT_MS)
        page = context.new_page()
        page.goto("file:///")  # a page of a file has a process of its own: now it is there
        clock = context.new_cdp_session(page)
        clock.send("Performance.enable", {"timeDomain": "threadTicks"})
        page.add_init_script(_FIRST_PICTURE)
        before = computed_ms(clock)
        page.goto(path.as_uri(), wait_until="commit")
        first.append(page.evaluate("window.firstPicture"))
        first_cpu.append(computed_ms(clock) - before)
        page.wait_for_load_state()
        if movement == _ZOOM:
            page.get_by_label("filter operations").fill("")
            page.locator("#strips").focus()
            page.keyboard.press("0")
        before = computed_ms(clock)
        frames += page.evaluate(movement, FRAMES)
        frame_cpu.append((computed_ms(clock) - before) / FRAMES)
        context.close()
    return Seen(
        size_bytes=path.stat().st_size,
        first_ms=statistics.median(first),
        first_cpu_ms=statistics.median(first_cpu),
        frame_ms=statistics.median(frames),
        slow_frame_ms=statistics.quantiles(frames, n=20)[-1],
        frame_cpu_ms=statistics.median(frame_cpu),
    )


def computed_ms(clock: CDPSession) -> float:
    """Return what the thread of a page has computed so far."""
    metrics = clock.send("Performance.getMetrics")["metrics"]
    taken: float = next(each["value"] for each in metrics if each["name"] == "TaskDuration")
    return taken * 1000


def write_rival(run: Path, path: Path) -> Path:
    """Write a page with a column for each process and a div for each operation, down in time."""
    timeline = Timeline(read_run(run, with_logs=False).ops)
    columns: dict[int | str, int] = {}
    divs = []
    for operation in timeline.operations:
        invoke, completion = operation.invoke, operation.completion
        left = 105 * columns.setdefault(invoke.process, len(columns))
        end = completion.time if completion is not None else invoke.time
        top, height = invoke.time / 1e6, max(16.0, (end - invoke.time) / 1e6)
        words = html.escape(f"{invoke.process} {invoke.f} {invoke.key} {invoke.value}")
        divs.append(
            f'<a href="#i{invoke.index}"><div class="op {OUTCOME_NAMES[operation.outcome]}" '
            f'id="i{invoke.index}" style="width:100px;left:{left}px;top:{top:.0f}px;'
            f'height:{height:.0f}px" title="{words}">{words}</div></a>'
        )
    path.write_text(
        "<!doctype html><html><head><style>.op{position:absolute;padding:2px;border-radius:2px;"
        "overflow:hidden}.ok{background:#6db6fe}.info{background:#ffaa26}.fail{background:#feb5da}"
        f"</style></head><body>{''.join(divs)}<script>window.rival=true</script></body></html>"
    )
    return path


if __name__ == "__main__":
    main()
