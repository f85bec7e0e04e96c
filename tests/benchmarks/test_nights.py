"""The edits of the nights benchmark still fit the programs that they change."""

import pytest
from benchmarks.nights._projects import catalogue

CATALOGUE = catalogue()


@pytest.mark.parametrize("bug", CATALOGUE.bugs, ids=lambda bug: bug.name)
def test_every_edit_applies_and_leaves_valid_python(bug, tmp_path):
    for edits in (bug.partial_fix, *CATALOGUE.harmless_edits(bug).values()):
        CATALOGUE.write(bug, bug.bug + edits, tmp_path)
        for name, _, _ in edits:
            compile((tmp_path / name).read_text(), name, "exec")
