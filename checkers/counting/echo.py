"""The checker for echoes: what comes back is what was sent."""

from collections.abc import Mapping, Sequence
from typing import ClassVar

from labrys.checkers.by_key import ByKey, Tally
from labrys.checkers.history import Operation
from labrys.checkers.proof import began, ended
from labrys.checkers.text import as_key
from labrys.checkers.verdict import NOTHING_SUCCEEDED, CheckResult
from labrys.checkers.wording import answered, shown


class Echo(ByKey):
    """Checks that every successful `echo` returns the value that was sent."""

    name = "echo"
    functions: ClassVar[Mapping[str, str]] = {"echo": "echo"}

    def missing(self, operations: Sequence[Operation]) -> str | None:
        return None if any(operation.is_ok for operation in operations) else NOTHING_SUCCEEDED

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        echoes = [operation for operation in operations if operation.is_ok]
        for echo in echoes:
            if as_key(_payload(echo)) != as_key(echo.invoke.value):
                sent, got = shown(echo.invoke.value), shown(_payload(echo))
                message = f"Wrong echo: {answered(echo, got)}, but was sent {sent}."
                facts = [began(echo, f"sent {sent}"), ended(echo, f"got {got}")]
                tally.tell("wrong-echo", message, [echo.call], facts, moment=echo.ret)
        wrong = tally.counts["wrong-echo"]
        return tally.result(
            f"{wrong or 'none'} of {len(echoes)} echoes wrong",
            data={"echoes": len(echoes), "wrong": wrong},
        )


def _payload(echo: Operation) -> object:
    """Return what came back. Maelstrom's own histories have the whole body of the answer."""
    value = echo.value
    is_body = isinstance(value, dict) and value.get("type") == "echo_ok"
    return value.get("echo") if is_body else value
