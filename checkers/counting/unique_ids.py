"""The checker for generators of ids: none is given out twice."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Final

from labrys.checkers.by_key import ByKey, Tally
from labrys.checkers.history import Operation
from labrys.checkers.models.effect import assert_had_effect
from labrys.checkers.models.model import wanted
from labrys.checkers.proof import ended
from labrys.checkers.support.pace import paced
from labrys.checkers.text import as_key, json_text, told
from labrys.checkers.verdict import CheckResult
from labrys.checkers.wording import by, shortened

_LISTED_MAX: Final = 100
"""So many of the operations that were given one id are named."""


class UniqueIds(ByKey):
    """Checks that `generate` never returns an id twice. Only ids that a client received count."""

    name = "unique-ids"
    functions: ClassVar[Mapping[str, str]] = {"generate": "generate"}

    def assert_sound(self, operation: Operation) -> None:
        assert_had_effect(operation)
        if operation.is_ok and operation.value is None:
            raise wanted(operation, "an id as its result", None)

    def missing(self, operations: Sequence[Operation]) -> str | None:
        acknowledged = sum(operation.is_ok for operation in operations)
        return (
            None
            if acknowledged > 1
            else f"checking uniqueness takes at least 2 ids, but the history has {acknowledged}"
        )

    def _judge_key(self, operations: Sequence[Operation], tally: Tally) -> CheckResult:
        given: dict[Any, list[Operation]] = {}
        for operation in operations:
            if operation.is_ok:
                given.setdefault(as_key(operation.value), []).append(operation)
        for key, ops in paced(given.items(), tally.budget):
            if len(ops) > 1:
                given_out = ", ".join(map(by, ops[:4])) + (", ..." if len(ops) > 4 else "")
                message = f"Duplicate id: {shortened(told(key))} was given out {len(ops)} times: "
                message += f"{given_out}."
                facts = [ended(op, f"was given {told(key)}") for op in ops[:_LISTED_MAX]]
                calls = [op.call for op in ops[:_LISTED_MAX]]
                tally.tell("duplicated", message, calls, facts, moment=ops[1].ret)
        twice = tally.counts["duplicated"]
        return tally.result(
            f"{twice} of {len(given)} ids were given out more than once"
            if twice
            else f"{len(given)} ids, all different",
            data={
                "attempts": len(operations),
                "acknowledged": sum(map(len, given.values())),
                "ids": len(given),
                "duplicated": twice,
                "range": _range([key for key in given if type(key) is int]),
            },
        )


def _range(numbers: Sequence[int]) -> list[str]:
    return [json_text(min(numbers)), json_text(max(numbers))] if numbers else []
