"""The reference is what the code says now."""

import runpy
from pathlib import Path

import pytest

SOURCE = Path(__file__).parent.parent / "docs" / "reference.py"


def test_page_is_what_the_code_says() -> None:
    made = runpy.run_path(str(SOURCE))["page"]()
    stands = SOURCE.with_suffix(".md").read_text()
    assert stands == made, "write it again: .venv/bin/python -m docs.reference"


@pytest.mark.parametrize(
    "line",
    [
        "### `labrys shrink RUN`",
        "| `--fault-interval S` | 5 | Mean duration of a fault, in seconds. |",
        "| `op_timeout` | `--op-timeout` | `float` | `2.0` | Time limit for one operation, in "
        "seconds. |",
        "### `restart-storm`",
        "| `jitter` | `float` | `0.3` | Random variation, as a fraction of the delay: 0.3 means "
        "up to 30 % longer or shorter. |",
        "| `coverage` | Checks that every requested kind of fault took effect. If not, the verdict "
        "is unknown. |",
    ],
)
def test_page_has_what_is_looked_for(line: str) -> None:
    assert line in SOURCE.with_suffix(".md").read_text().splitlines()


def test_a_shared_option_is_described_once_and_linked_from_other_sections() -> None:
    text = SOURCE.with_suffix(".md").read_text()
    assert text.count("| `--fault-interval S` | 5 |") == 1
    hunt = text.partition("### `labrys hunt ")[2].partition("\n### ")[0]
    assert "[`labrys test`](#labrys-test-specyaml): all except `" in hunt


def test_everything_is_explained() -> None:
    """The last column of a table is for words."""
    rows = SOURCE.with_suffix(".md").read_text().splitlines()
    assert [row for row in rows if row.startswith("| `") and row.endswith("|  |")] == []
