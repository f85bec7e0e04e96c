"""The op: one event of a history."""

from enum import StrEnum
from typing import Any, Final

import msgspec
from msgspec.structs import force_setattr

from labrys.checkers.responses.calls import Call

NEMESIS: Final = "nemesis"
"""The process of every op that is not a client's: faults and phase marks."""
_SHARED_MAX: Final = 50_000
"""The number of texts that a decoder remembers: a long run has ever new keys."""


class OpType(StrEnum):
    """What an event says about an operation."""

    INVOKE = "invoke"
    OK = "ok"
    """The operation took effect."""
    FAIL = "fail"
    """The operation certainly had no effect."""
    INFO = "info"
    """The outcome is unknown."""


class Op(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True, gc=False):
    """One event in a history: an invocation, a completion, or a note from the nemesis.

    `time` is in nanoseconds since the run began, on a monotonic clock. `key` names the object if
    the workload has many independent objects, and is None otherwise.
    """

    type: OpType
    process: int | str
    f: str
    index: int = -1
    time: int = -1
    key: str | None = None
    value: Any = None
    error: Any = None
    """For a completion that is not `ok`, a short code or `[code, message]`."""
    node: str | None = None
    """The node that the client of this process talks to."""
    _calls: tuple[Call, ...] | None = None
    """On completions: the calls that the client made to the store, if they were recorded. They are
    stored beside the history, not in it."""

    @property
    def is_client(self) -> bool:
        """Whether the event comes from a client, rather than from the nemesis or labrys itself."""
        return isinstance(self.process, int)


class OpDecoder:
    """Reads ops from lines of JSON; those of the same function, key and node share these texts.

    They are the same in thousands of ops, and would take a third of the memory.
    """

    def __init__(self) -> None:
        self._decode = msgspec.json.Decoder(Op).decode_lines
        self._texts: dict[str, str] = {}

    def decode_lines(self, lines: bytes) -> list[Op]:
        """Raises `msgspec.DecodeError` if a line is no op."""
        ops = self._decode(lines)
        if len(self._texts) > _SHARED_MAX:
            self._texts.clear()
        share = self._texts.setdefault
        for op in ops:
            f, key, node = op.f, op.key, op.node
            force_setattr(op, "f", share(f, f))
            if key is not None:
                force_setattr(op, "key", share(key, key))
            if node is not None:
                force_setattr(op, "node", share(node, node))
        return ops
