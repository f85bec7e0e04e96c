import pytest

from labrys.workloads.client import DefiniteError
from labrys.workloads.lines.envelope import error_of


@pytest.mark.parametrize("code", [1, 10, 11, 12, 14, 20, 21, 22, 30])
def test_listed_refusals_had_no_effect(code):
    assert isinstance(error_of({"type": "error", "code": code}), DefiniteError)


@pytest.mark.parametrize("code", [0, 13, 2, 1000, "11", 11.0, True, None])
def test_any_other_error_may_have_had_an_effect(code):
    assert not isinstance(error_of({"type": "error", "code": code}), DefiniteError)
