"""The cards of anomalies: stepping through a prefix, a drawn cycle, what proves a finding."""

import re
from collections.abc import Sequence
from pathlib import Path

import msgspec
import pytest
from playwright.sync_api import Page, expect
from tests.browser.reading import opened, picture
from tests.control.report.report_runs import HOSTILE, make_run

from labrys.checkers.catalogue import checker_for
from labrys.checkers.checker import Evidence
from labrys.checkers.history import History, encode_op
from labrys.checkers.op import Op, OpType
from labrys.control.report.page import write_report

MS = 1_000_000


def judged(folder: Path, ops: Sequence[Op], model: str) -> str:
    """Leave a run that `model` finds invalid, and return the address of its report."""
    checker = checker_for(model)
    check = checker.check(History(list(ops)), Evidence())
    (folder / "history.jsonl").write_bytes(b"".join(encode_op(op) + b"\n" for op in ops))
    results = {"verdict": check.verdict, "checkers": {checker.name: check}}
    (folder / "results.json").write_bytes(msgspec.json.encode(results))
    return write_report(folder).as_uri()


def skew(x: str = "x") -> list[Op]:
    """Each of two transactions misses what the other appends; a third one sees both."""
    txns: tuple[tuple[int, list[tuple[str, str, object]]], ...] = (
        (0, [("r", x, []), ("append", "y", 1)]),
        (1, [("r", "y", []), ("append", x, 1)]),
        (2, [("r", x, [1]), ("r", "y", [1])]),
    )
    events = [(OpType.INVOKE, 0), (OpType.INVOKE, 1), (OpType.OK, 0), (OpType.OK, 1),
              (OpType.INVOKE, 2), (OpType.OK, 2)]  # fmt: skip
    ops = []
    for place, (kind, number) in enumerate(events):
        process, micros = txns[number]
        value = [
            [f, key, None if f == "r" and kind is OpType.INVOKE else got] for f, key, got in micros
        ]
        ops.append(Op(kind, process, "txn", place, place * MS, None, value, node="n1"))
    return ops


def test_a_prefix_is_stepped_through(page: Page, tmp_path: Path) -> None:
    opened(page, write_report(make_run(tmp_path / "run")).as_uri())
    card = page.locator("#anomaly-0")
    expect(card).to_contain_text("after step 4 of 4")
    back = card.get_by_role("button", name="one step back")
    forth = card.get_by_role("button", name="one step forward")
    expect(forth).to_be_disabled()
    last = card.inner_text()
    back.click()
    expect(card).not_to_contain_text("after step 4 of 4")
    expect(card).to_contain_text("1201")
    back.press("Enter")
    back.press("Enter")
    back.press("Enter")
    expect(back).to_be_disabled()
    for _ in range(4):
        forth.click()
    expect(card).to_have_text(last, use_inner_text=True)


def test_a_cycle_is_drawn_with_a_reason_on_every_edge(page: Page, tmp_path: Path) -> None:
    opened(page, judged(tmp_path, skew(), "list-append"))
    card = page.locator("#finding")
    drawing = card.get_by_role("img", name=re.compile("^cycle: "))
    expect(drawing).to_be_visible()
    expect(drawing).to_contain_text("append")
    edges = card.locator("ol.edges li")
    expect(edges).to_have_count(2)
    for edge in edges.all():
        expect(edge).to_contain_text("rw")
    before = picture(page)
    drawing.get_by_role("button").first.press("Enter")
    expect(page.locator("#detail")).to_contain_text("selected")
    assert picture(page) != before


def test_a_hostile_key_in_a_cycle_stays_text(page: Page, tmp_path: Path) -> None:
    opened(page, judged(tmp_path, skew(HOSTILE), "list-append"))
    expect(page.locator("#finding")).to_contain_text(HOSTILE[:20])
    assert page.locator("img, svg[onload]").count() == 0


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_what_is_lost_is_told_with_the_operations_that_prove_it(
    page: Page, tmp_path: Path, theme: str
) -> None:
    events = [(OpType.INVOKE, "add", 1), (OpType.OK, "add", 1), (OpType.INVOKE, "add", 2),
              (OpType.OK, "add", 2), (OpType.INVOKE, "read", None), (OpType.OK, "read", [2]),
              (OpType.INVOKE, "read", None), (OpType.OK, "read", [2])]  # fmt: skip
    ops = [
        Op(kind, 0, f, place, place * MS, None, value, node="n1")
        for place, (kind, f, value) in enumerate(events)
    ]
    page.emulate_media(color_scheme=theme)  # type: ignore[arg-type]  # one of two words
    opened(page, judged(tmp_path, ops, "set-full"))
    facts = page.locator("#anomaly-0 tr[data-fact]")
    expect(facts.first).to_contain_text("add 1")
    facts.last.press("Enter")
    expect(page.locator("#detail")).to_contain_text("r→[2]")
