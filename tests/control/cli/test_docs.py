"""`labrys docs` prints every page, and pages that other texts name are among them."""

import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from labrys.control.cli.docs import all_pages
from labrys.control.cli.main import cli
from labrys.control.systems import example

ROOT = Path(__file__).parents[3]


def test_pages_are_listed_and_printed():
    listed = CliRunner().invoke(cli, ["docs"]).output
    assert re.search(r"(?m)^databases +Built-in databases$", listed)
    assert len(listed.splitlines()) == len(all_pages()) > 20
    printed = CliRunner().invoke(cli, ["docs", "faults"]).output
    assert printed == (ROOT / "docs" / "faults.md").read_text()


def test_the_source_names_only_present_pages() -> None:
    packages = ("api", "checkers", "control", "node", "workloads")
    source = "".join(path.read_text() for each in packages for path in (ROOT / each).rglob("*.py"))
    named = re.findall(r"(?<=`labrys docs )[a-z/-]+(?=`)|(?<= docs/)[a-z/-]+(?=\.md)", source)
    assert {*named} - {*all_pages()} == set()
    sections = re.findall(r'"([\w ]+)" in `labrys docs ([a-z-]+)`', source)
    assert sections
    for heading, page in sections:
        assert f"# {heading}\n" in all_pages()[page].read_text()


def test_the_examples_that_pages_link_to_are_printed():
    pages = "".join(path.read_text() for path in all_pages().values())
    linked = {*re.findall(r"\]\((examples/[\w/-]+\.\w+)\)", pages)}
    assert "examples/booking/app.py" in linked
    for name in linked:
        printed = CliRunner().invoke(cli, ["docs", name]).output
        assert printed == (ROOT / "docs" / name).read_text()


def texts():
    """The help of every command, and the files that `labrys new` writes."""
    for name in ("", *cli.commands):
        yield f"labrys {name}", CliRunner().invoke(cli, [*name.split(), "--help"]).output
    for path in Path(next(iter(example.__path__))).glob("*.py"):
        yield path.name, path.read_text()


@pytest.mark.parametrize(("name", "text"), [*texts()], ids=lambda text: text[:20])
def test_pages_named_to_users_can_be_printed(name, text):
    assert not re.search(r"docs/|\.md\b", text), "an installed labrys has no such file"
    named = re.findall(r"labrys docs ([a-z][\w/-]*)", text)
    assert {name for name in named if not name.startswith("examples")} <= set(all_pages())
