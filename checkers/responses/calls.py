"""A call that a client made to the store during an operation, with the response that it got."""

from typing import Any, Final

import msgspec

OK: Final = "ok"
FAILED: Final = "failed"
"""The call had no effect, and its error says nothing about the data."""
UNKNOWN: Final = "unknown"
"""The call may take effect at any later time, or never."""

MISMATCH: Final = "mismatch"
NOT_FOUND: Final = "not-found"
WRONG_TYPE: Final = "wrong-type"
CLAIMS: Final = {
    "cas": (MISMATCH, NOT_FOUND),
    "delete": (NOT_FOUND,),
    "append": (WRONG_TYPE,),
    "add": (WRONG_TYPE,),
    "txn": (WRONG_TYPE,),
}
"""For each method, the error codes that are claims about the data."""
_ARGUMENTS: Final = {"get": 1, "put": 2, "delete": 1, "cas": 3, "append": 2, "add": 2, "txn": 1}


class Call(msgspec.Struct, frozen=True, array_like=True, omit_defaults=True, gc=False):
    """One call of a `KeyValue` method."""

    method: str
    arguments: list[Any]
    outcome: str
    """OK, FAILED, UNKNOWN, or one of the method's CLAIMS."""
    value: Any = None
    """The result, or the value that a refusal reported to have found."""

    def __post_init__(self) -> None:
        if len(self.arguments) != _ARGUMENTS.get(self.method):
            raise ValueError(f"{self.method} is not a method with {len(self.arguments)} arguments")
