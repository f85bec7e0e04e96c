"""Nothing becomes public by accident: every addition has to appear in public.txt."""

import pytest
from tests.released import public


@pytest.mark.smoke
def test_the_list_has_exactly_what_is_public():
    listed, found = set(public.LIST.read_text().splitlines()), set(public.lines())
    changes = [f"+ {line}" for line in sorted(found - listed)]
    changes += [f"- {line}" for line in sorted(listed - found)]
    advice = (
        "The public interface has changed. Make a new name private, unless it is meant for users "
        "and docs/api.md lists it. Then run: python -m tests.released.public"
    )
    assert not changes, "\n".join([advice, *changes])


def test_definitions_and_exports_are_names_but_imports_are_not():
    source = """
from a import imported, exported as exported
__all__ = ["listed"]
FIRST, SECOND = 1, 2
TYPED: int = 3
imported.attribute = 4
class Class:
    member = 5
def function():
    local = 6
"""
    expected = ["exported", "listed", "FIRST", "SECOND", "TYPED", "Class", "function"]
    assert [*public.defined_in(source)] == expected
