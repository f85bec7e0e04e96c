"""Messages, help texts and docs are in plain English and in the field's own words."""

import ast
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent
PACKAGES = ("checkers", "control", "node", "workloads")
PAGES = (
    ROOT / "README.md",
    ROOT / "CONTRIBUTING.md",
    *sorted(ROOT.glob("docs/**/*.md")),
    *sorted(ROOT.glob("benchmarks/**/README.md")),
)
UPGRADE_NOTES = ROOT / "docs/stability.md"

RETIRED = {
    r"bites?|bitten": "takes effect",
    r"mend(s|ed|ing)?": "fix, repair",
    r"hurts?": "inject a fault into",
    r"vouch(es|ed)?": "acknowledge",
    r"office": "leadership: becomes leader, steps down",
    r"hands? over|handed over|hand-over": "transfers the leadership",
    r"who leads|nobody leads": "the leader, there is no leader",
    r"(nobody|somebody) (knows|(ever )?(wrote|reads?|added|appended|put)|asks?|answers?|else)": (
        "the outcome is unknown, was never written, no client asks, another process"
    ),
    r"fits nowhere": "no order of the operations explains",
    r"(cannot|can) be had": "is not available, is available",
    r"(is|are) there (already|twice)": "already exists, is listed twice",
    r"stands? (there|still)": "is, hangs, is paused",
    r"go(es)? on": "continues, is in progress",
    r"(is|are) to be": "must be",
    r"(came|comes?|became|becomes?) of": "the result of, happens to",
    r"(broken? |a )promises?( of Raft)?": "a violated invariant",
    r"as fast as time": "x real time",
}
"""Patterns of words that readers had to guess, with what to write instead."""

DIARY = {
    r"\.\./shared|/work/|/tmp/w/": "a path that only its writer had",
    r"busy (cores?|machines?)": "name the hardware",
    r"\(one hunt\)": "state the method once, above its table",
    r"(this|an earlier|the last|the next) session\b": "say what is, not who did it when",
    r"\b[Gg]oals? (is|are|of)\b": "give the figure; thresholds belong in the benchmark's code",
    r"\b[Pp]revious release": "compare releases in a commit message or in the upgrade notes",
    r"\b[Tt]oday's": "say what is, without a date",
}
"""Patterns of notes on how a page came about, which do not belong in a manual."""


def diary(text):
    text = re.sub(r"\s+", " ", text)
    return [
        f"{found[0]!r}: {advice}"
        for words, advice in DIARY.items()
        for found in re.finditer(words, text)
    ]


COMMIT = r"`[0-9a-f]{8}`|(?<![\w-])(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{8}(?![\w-])|2209df6|ff7de3a"
"""A commit of labrys has eight digits, except for the first two releases."""


def stray_commits(text: str) -> list[str]:
    """Return the commits of labrys that appear outside the tables that have a column for them."""
    return re.findall(COMMIT, re.sub(r"(?m)^.*\| Commit\b.*\n(\|.*\n)+", "", text))


def retired(text):
    """What is retired in a text, each with its advice. Names in `code` are no words."""
    text = re.sub(r"`[^`\n]*`", "``", text)
    return [
        f"{found[0]!r}: write {advice}"
        for words, advice in RETIRED.items()
        for found in re.finditer(rf"(?<![\w-])({words})(?![\w-])", re.sub(r"\s+", " ", text), re.I)
    ]


def messages(source):
    """The strings in a module that can be read by users: all but docstrings, with their lines."""
    nodes = list(ast.walk(ast.parse(source)))
    inner = {id(part) for node in nodes if isinstance(node, ast.JoinedStr) for part in node.values}
    inner |= {id(node.value) for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.JoinedStr):
            parts = (getattr(part, "value", "") for part in node.values)
            yield node.lineno, "".join(part if isinstance(part, str) else "{}" for part in parts)
        elif (
            isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in inner
        ):
            yield node.lineno, node.value


@pytest.mark.parametrize("package", PACKAGES)
def test_messages_and_help_texts_have_no_retired_words(package):
    found = [
        f"{path.relative_to(ROOT)}:{line}: {wrong}"
        for path in sorted((ROOT / package).rglob("*.py"))
        for line, text in messages(path.read_text())
        if " " in text
        for wrong in retired(text)
    ]
    assert found == []


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_pages_have_no_retired_words(page):
    assert retired(page.read_text()) == []


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_pages_are_no_diary(page):
    assert diary(page.read_text()) == []


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_commits_appear_only_in_method_tables_and_upgrade_notes(page: Path) -> None:
    assert page == UPGRADE_NOTES or stray_commits(page.read_text()) == []


def test_a_commit_is_found_outside_its_table() -> None:
    table = "| What | Commit of labrys |\n| --- | --- |\n| Hunts | `fa279be6` |\n"
    assert stray_commits(table) == []
    assert stray_commits(table.replace("Commit of labrys", "Before")) == ["`fa279be6`"]
    assert stray_commits(f"{table}\n--before fd9ee7b2, 50000000 steps") == ["fd9ee7b2"]


def test_goals_and_comparisons_with_the_past_are_a_diary() -> None:
    assert len(diary("The goal is met. The previous\nrelease was slower on today's stores.")) == 3


def test_a_diary_is_found_also_across_lines():
    assert len(diary("In this\nsession, with ../shared/inputs: 3 (one hunt)")) == 3
    assert diary("A session expires; ../mydb") == []


@pytest.mark.parametrize(
    ("source", "lines"),
    [
        ('say("it was never seen to bite")', [1]),
        ('x = 1\nsay(f"{node}: nobody leads" f" in {term}")', [2]),
        (
            '"""Who leads."""\nsay("flipped bits of the boundary, `mend`, commit-beyond-vouched")',
            [],
        ),
        ('def told():\n    "Nobody leads."\n    return kind["goes on"]', [3]),
    ],
)
def test_retired_words_are_found_in_messages_and_nowhere_else(source, lines):
    assert [line for line, text in messages(source) if retired(text)] == lines
