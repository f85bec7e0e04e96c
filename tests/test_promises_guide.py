"""The commands of docs/promises.md print what the page shows.

`python -m docs.excerpts` updates that output.
"""

import re
from pathlib import Path

import pytest
from docs.excerpts import edit
from docs.tutorial import _output

from labrys.control.cli.new.command import write

ROOT = Path(__file__).parent.parent
GUIDE = (ROOT / "docs/promises.md").read_text()
BLOCK = r"(?ms)^```(\w+)\n(.*?)^```"


def test_the_guide_shows_the_client_that_is_written(tmp_path: Path) -> None:
    source = write("shop", tmp_path, is_app=True)[0].read_text()
    client = source[source.index("class ShopClient") :]
    for page in (GUIDE, (ROOT / "README.md").read_text()):
        assert f"```python\n{client}```" in page


def pattern_of(shown: str) -> str:
    """Return a pattern in which `...` is any text, and numbers and lists of them may differ."""
    parts = (re.escape(part.strip()) for part in without_numbers(shown).split("..."))
    return ".*".join(parts)


def without_numbers(text: str) -> str:
    return re.sub(r"\[[\d, ]*\]|\d[\d.]*\d|\d", "#", re.sub(r"\s+", " ", text).strip())


@pytest.mark.integration(needs="simulator")
@pytest.mark.parametrize(
    "is_whole", [pytest.param(False, id="quick"), pytest.param(True, marks=pytest.mark.nightly)]
)
def test_the_commands_print_what_the_guide_shows(tmp_path: Path, is_whole: bool) -> None:
    for language, block in re.findall(BLOCK, GUIDE):
        edit(tmp_path, language, block)
        for command, shown in re.findall(r"(?m)^\$ (.*)\n((?:[^$].*\n)*)", block):
            if not is_whole and "shrink" in command:
                continue
            typed = command if is_whole else re.sub(r"--seeds \d+", "--seeds 1", command)
            printed = "\n".join(_output(typed.replace(" hunt", " hunt --jobs 1"), tmp_path))
            printed = printed if typed == command else printed.partition("  (never ran")[0]
            assert re.fullmatch(pattern_of(shown), without_numbers(printed), re.DOTALL), printed
