"""What the checkers know of a marked client, and how its calls appear in a history.

    invoke   value {"amount": 30}, with "key" if the service chose the id of the object
    ok       value {"returned": 70}
    fail     error ["no-funds", "refused by the service"], if the service answered with a refusal

A failed assertion ends an operation as it does in any client; see `run.assertions`. In an
`@eventually` it is the error NOT_YET instead.
"""

import os
import re
from collections.abc import Callable, Mapping
from enum import StrEnum
from typing import Any, Final

import msgspec

from labrys.checkers.history import RETURNED, HistoryError, Operation
from labrys.checkers.op import Op, OpType
from labrys.checkers.run.errors import FAILED_ASSERT, error_code, is_answer
from labrys.checkers.wording import key_name, place

KEY: Final = "key"
"""The parameter that names the object."""
NOT_YET: Final = "not-yet"
_CHARS_MAX: Final = 200
_ADDRESS: Final = re.compile(r" at 0x[0-9a-f]+(?=>)")
"""It would differ between two runs of one seed."""


class Kind(StrEnum):
    """The marks, by the names of their decorators."""

    CREATES = "creates"
    OPERATION = "operation"
    QUERY = "query"
    INVARIANT = "invariant"
    EVENTUALLY = "eventually"


WRITES: Final = (Kind.CREATES, Kind.OPERATION)
CHECKS: Final = (Kind.INVARIANT, Kind.EVENTUALLY)
READS: Final = (Kind.QUERY, *CHECKS)


class PromiseError(ValueError):
    """A mistake in a marked client or its model. It says nothing about the service."""

    def __init__(self, message: str, where: str | None = None) -> None:
        """`where` is the `FILE:LINE` of the mistake, unless the traceback leads there."""
        super().__init__(f"{where}: {message}" if where else message)
        self.where = where


class Method(msgspec.Struct, frozen=True):
    """A marked method."""

    name: str
    kind: Kind
    where: str
    """Its `FILE:LINE`."""
    has_key: bool
    parameters: tuple[str, ...]
    """The parameters for which labrys draws values."""
    sources: tuple[str, ...] = ()
    """The methods whose results it takes as arguments. Not every object has such results."""
    others: tuple[str, ...] = ()
    """The parameters that name other objects."""

    @property
    def returns_id(self) -> bool:
        """Whether it creates an object whose id the service chooses."""
        return self.kind is Kind.CREATES and not self.has_key


class Promise(msgspec.Struct, frozen=True):
    """The marked methods of a client, with what their responses are checked against."""

    methods: Mapping[str, Method]
    model: type | None
    refusal: type[Exception]
    """The error, with a `code`, by which the model refuses a call."""
    transient: frozenset[str] = frozenset()
    """The codes of refusals that say nothing about the object."""
    model_codes: frozenset[str] = frozenset()
    """The codes with which the model refused calls when it was tried out."""
    model_fields: frozenset[str] = frozenset()
    """The names of the fields in the results that it returned then."""
    model_types: Mapping[str, frozenset[type]] = {}
    """By method: the types of these results."""

    def of_kind(self, *kinds: Kind) -> list[Method]:
        """Return the methods with these marks, in the order of their definition."""
        return [method for method in self.methods.values() if method.kind in kinds]

    def is_condition(self, f: str) -> bool:
        """Whether an operation with this function calls an `@eventually` method."""
        return f in self.methods and self.methods[f].kind is Kind.EVENTUALLY

    @property
    def has_jobs(self) -> bool:
        """Whether each object has an `@eventually` condition, which episodes check too."""
        return any(method.has_key for method in self.of_kind(Kind.EVENTUALLY))

    @property
    def has_server_ids(self) -> bool:
        """Whether the service chooses the ids of the objects."""
        return any(method.returns_id for method in self.methods.values())

    def method_of(self, operation: Operation) -> Method:
        """Return the method that was called. Raises HistoryError for any other operation."""
        method, arguments = self.methods.get(operation.f), operation.invoke.value
        if method is None:
            problem = f"{operation.f!r} is not one of {', '.join(self.methods)}"
        elif not isinstance(arguments, dict):
            problem = (
                f"the value of {method.name} must be an object that maps parameter names to "
                "arguments"
            )
        elif missing := [name for name in method.parameters if name not in arguments]:
            problem = f"{method.name} lacks the argument {missing[0]}"
        elif operation.is_ok and not is_result(operation.value):
            problem = f'the value of a successful {method.name} has to be {{"{RETURNED}": ...}}'
        else:
            return method
        known = self.methods if method is None else ()
        raise HistoryError(
            f"op {operation.call}: {problem}", op_index=operation.call, functions=known
        )

    def refusal_in(self, end: Op | None) -> str | None:
        """Return the code of a completion if it is a refusal that says something of the object."""
        if end is None or end.type is not OpType.FAIL:
            return None
        code = error_code(end)
        return code if is_answer(end) and code not in self.transient and code != NOT_YET else None

    def is_answer(self, end: Op | None) -> bool:
        """Whether the service has looked at the object, whatever it found."""
        if end is None:
            return False
        is_judged = end.type is OpType.OK or error_code(end) in (NOT_YET, FAILED_ASSERT)
        return is_judged or self.refusal_in(end) is not None

    def calls_for_check(self, write: Operation) -> bool:
        """Whether the object of a write that did not fail can be checked after the recovery."""
        method = self.methods.get(write.f)
        if method is not None and method.kind is Kind.CREATES and not write.is_ok:
            return False  # it may not exist, and is never used
        known = (write.f,) if write.is_ok and write.value != {RETURNED: None} else ()
        reads = (each for each in self.methods.values() if each.kind in READS)
        return any({*each.sources} <= {*known} for each in reads)

    def has_checked(self, operation: Operation) -> bool:
        """Whether an operation read its object, and a wrong response would have been noticed."""
        method = self.methods.get(operation.f)
        if method is None or method.kind in WRITES or not self.is_answer(operation.completion):
            return False
        is_refused = self.refusal_in(operation.completion) is not None
        return not is_refused or method.kind in CHECKS or self.model is not None


def is_result(value: Any) -> bool:
    """Whether it is the value of a successful call."""
    return isinstance(value, dict) and len(value) == 1 and RETURNED in value


def place_of(function: Callable[..., Any]) -> str:
    """Return the `FILE:LINE` of a function."""
    code = function.__code__
    return file_and_line(code.co_filename, code.co_firstlineno)


def file_and_line(file: str, line: int | None) -> str:
    """Return `FILE:LINE`, without the folder: a simulation sees the file in another one."""
    return f"{os.path.basename(file)}:{line}"


def shown(value: object) -> str:
    """Return a value as Python writes it, short enough for a sentence."""
    text = _ADDRESS.sub("", repr(value))
    return text if len(text) <= _CHARS_MAX else f"{text[: _CHARS_MAX - 1]}…"


def means_absent(code: str) -> bool:
    """Whether the code of a refusal seems to say that the object does not exist."""
    return re.search(r"found|no.such|missing|unknown|gone|absent|exist|404|410", code) is not None


def call_text(name: str, arguments: Mapping[str, Any]) -> str:
    """Return a call as the user would write it: `spend(amount=30)`."""
    given = (f"{each}={shown(value)}" for each, value in arguments.items() if each != KEY)
    return f"{name}({', '.join(given)})"


def with_object(operation: Operation) -> str:
    """Return a call after the name of its object: `k7 (id 'o3'): spend(amount=30)`."""
    arguments = operation.invoke.value
    call = call_text(operation.f, arguments)
    if operation.key is None:
        return call
    known_as = f" (id {shown(arguments[KEY])})" if KEY in arguments else ""
    return f"{key_name(operation.key)}{known_as}: {call}"


def outcome_text(operation: Operation) -> str:
    """Return how a call ended: `returned 70 on n1 at 1.703 s`."""
    end = operation.completion
    if end is None or operation.is_info:
        return f"got no response{place(operation)}, and may have taken effect"
    if operation.is_ok:
        return f"returned {shown(end.value[RETURNED])}{place(operation)}"
    return f"was refused with {error_code(end)}{place(operation)}"
