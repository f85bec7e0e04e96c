"""The messages workload: a message that comes out twice is allowed, and a lost one is not."""

from typing import Any

import msgspec
import pytest
from tests.workloads.stores import WatchedStore, whole_run

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict
from labrys.workloads.builtin.messages import MESSAGES, MessagesClient


class Broker(WatchedStore):
    """Every tenth message that it hands out is `taken` so many times."""

    def __init__(self, taken: int) -> None:
        super().__init__()
        self._taken = taken

    def dequeue(self, key: str) -> Any:
        value = super().dequeue(key)
        if value is not None and self.calls.count("dequeue") % 10 == 0:
            self.values[key][:0] = [value] * (self._taken - 1)
            return value if self._taken else super().dequeue(key)
        return value


@pytest.mark.parametrize(("taken", "verdict"), [(2, Verdict.VALID), (0, Verdict.INVALID)])
def test_only_a_lost_message_is_invalid(taken: int, verdict: Verdict) -> None:
    history = History(whole_run(MESSAGES, store=Broker(taken)))
    assert MESSAGES.checker(MESSAGES.options()).check(history, Evidence()).verdict is verdict


def test_other_ops_are_refused() -> None:
    op = Op(type=OpType.INVOKE, process=1, f="dequeue", key="k")
    client = MessagesClient(WatchedStore())
    assert client.invoke(op).value is None
    with pytest.raises(ValueError, match="unknown operation 'peek'"):
        client.invoke(msgspec.structs.replace(op, f="peek"))
