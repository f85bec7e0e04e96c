"""Names that users type, and what they are told of a wrong one."""

import pytest

from labrys.control.base.choices import check_choice
from labrys.control.errors import UsageError


@pytest.mark.parametrize(
    ("names", "told"),
    [
        (["stale-read", "lose-tail"], "did you mean 'stale-read'?"),
        (["lose-tail", "early-ack"], "known: early-ack, lose-tail"),
        ([], "there is none"),
    ],
)
def test_a_wrong_name_is_told_with_what_there_is(names: list[str], told: str) -> None:
    with pytest.raises(UsageError) as raised:
        check_choice("bug", "stale-raed", names, where="--bug")
    assert str(raised.value) == f"--bug: unknown bug 'stale-raed'; {told}"
