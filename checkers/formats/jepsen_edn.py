"""Writing a history as Jepsen does: EDN, one map a line, which Knossos and Elle read.

What Jepsen has keywords for is one: types, functions, the nemesis, codes of errors and the
functions of a transaction's operations. Keys and values stay what they are. An operation on one of
many keys carries `[key value]`, as Jepsen's independent histories do.

The first line of an exported run ends with a comment that says how the run was checked.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any, Final

import msgspec

from labrys.checkers.history import HistoryError
from labrys.checkers.op import Op, OpType

_SYMBOL: Final = re.compile(r"[A-Za-z*!_?<>=$%&+-][\w*!?<>=$%&+.'-]*", re.ASCII)
"""What can be a keyword."""
_WORDS_MAX: Final = 4_096
_COMMENT: Final = " ; a run of labrys, with --nil-read absent"
_COMMENT_AT_END: Final = re.compile(rf"}}{_COMMENT}(?: --level ([\w-]+))?\s*$".encode())


def run_comment(level: str | None) -> str:
    """Return the comment for a run that was checked at this level."""
    return f"{_COMMENT} --level {level}" if level else _COMMENT


def level_of_run(first_line: bytes) -> str | None:
    """Return the level in the comment of an exported run, which may be empty; None without one."""
    found = _COMMENT_AT_END.search(first_line)
    return None if found is None else (found[1] or b"").decode()


class Keyword(str):
    """A string that is to be written as a keyword."""


def jepsen_lines(ops: Iterable[Op], *, key: str | None = None) -> Iterator[str]:
    """Write ops as EDN, a line each.

    `key`: only the clients' ops on this key, as a history of one object: their values are bare.
    Raises `HistoryError` where some ops of clients name a key and others do not.
    """
    keys: dict[int | str, str | None] = {}
    """By process: what its latest invocation was about; completions need not repeat it."""
    first: tuple[int, bool] | None = None
    invoke = OpType.INVOKE
    for op in ops:
        if type(op.process) is not int:
            yield _line(op, op.value)
            continue
        if op.type is invoke:
            keys[op.process] = op.key
        about = keys.get(op.process) if op.key is None else op.key
        if first is None:
            first = op.index, about is not None
        elif key is None and first[1] != (about is not None):
            raise HistoryError(
                f"op {op.index}: some operations name a key and others do not (op {first[0]}): "
                "Jepsen's format cannot represent that"
            )
        if key is None:
            yield _line(op, op.value if about is None else [about, op.value])
        elif about == key:
            yield _line(op, op.value)


def edn_text(value: Any) -> str:
    """Return a JSON value, or one with `Keyword`s in it, as EDN on one line."""
    if type(value) is int:
        return str(value)
    if value is None:
        return "nil"
    if isinstance(value, str):
        return _word(value)
    if isinstance(value, (list, tuple)):
        return f"[{' '.join(map(edn_text, value))}]"
    if isinstance(value, Mapping):
        return f"{{{', '.join(f'{edn_text(k)} {edn_text(v)}' for k, v in value.items())}}}"
    return msgspec.json.encode(value).decode()


@lru_cache(maxsize=_WORDS_MAX, typed=True)
def _word(text: str) -> str:
    is_keyword = isinstance(text, Keyword) and _SYMBOL.fullmatch(text)
    return f":{text}" if is_keyword else msgspec.json.encode(str(text)).decode()


@lru_cache(maxsize=_WORDS_MAX)
def _beginning(kind: OpType, f: str) -> str:
    return f"{{:type :{kind}, :f {_word(Keyword(f))}, :value "


def _line(op: Op, value: Any) -> str:
    process = op.process if type(op.process) is int else _word(Keyword(op.process))
    value = edn_text(_transaction(value) if op.f == "txn" else value)
    line = f"{_beginning(op.type, op.f)}{value}, :process {process}"
    if op.time >= 0:
        line += f", :time {op.time}"
    if op.index >= 0:
        line += f", :index {op.index}"
    if op.error is not None:
        line += f", :error {edn_text(_with_code(op.error))}"
    if op.node is not None:
        line += f", :node {_word(op.node)}"
    return line + "}"


def _transaction(value: Any) -> Any:
    """Make keywords of the functions in `[["append", "x", 1], ["r", "x", null]]`."""
    return [_with_code(micro) for micro in value] if isinstance(value, list) else value


def _with_code(value: Any) -> Any:
    """Make a keyword of a string, and of the first of a list."""
    if isinstance(value, str):
        return Keyword(value)
    if isinstance(value, list) and value and isinstance(value[0], str):
        return [Keyword(value[0]), *value[1:]]
    return value
