"""The events in what Jepsen and Maelstrom print, between all else that stands there.

    2026-11-11 15:14:20,037{GMT} INFO [jepsen worker 3] jepsen.util: 3 :fail :write [7 1] :refused
    INFO [2026-11-11 15:14:20,037] jepsen worker 3 - jepsen.util 3 :invoke :write [7 1]
    INFO  jepsen.util - 3 :invoke :write [7 1]
    3 :invoke :write [7 1]

The first is how `jepsen.log` has it, the second how a terminal shows it, the last is from a
`history.txt`. Columns are a tab or blanks apart. After the value there may be an error, which is
plain text and can go on for lines. Lines of other loggers, stack traces and whatever a database
said are no events.
"""

import re
from collections.abc import Iterable
from typing import Any, Final

from labrys.checkers.formats.edn import EdnError, read_first, read_forms
from labrys.checkers.formats.event import Events, op_of
from labrys.checkers.formats.text_file import LineError
from labrys.checkers.op import Op, OpType

_TIME: Final = r"(?:[\w.-]+\s*\|\s*)?(?:\d{4}-\d\d-\d\d[ T]\d\d:\d\d\S*\s+)?"
"""When a line was logged, behind the container that `docker compose` names."""
_EVENT: Final = re.compile(
    r":?(?P<process>[\w-]+)\s+:(?P<type>invoke|ok|fail|info)\s+:(?P<f>\S+)\s+(?P<value>\S.*)"
)
_LOGGED: Final = re.compile(
    _TIME
    + r"INFO\s(?:.*?\s)?jepsen\.[\w.-]+(?::|\s+-)?\s+(?=:?[\w-]+\s+:(?:invoke|ok|fail|info)\b)"
)
"""What stands before an event in a log. The logger has had several names."""
_BARE: Final = re.compile(r"(?:\d+|:nemesis)\s+:(?:invoke|ok|fail|info)(?:\s|$)")
_BEGINS: Final = re.compile(
    rf"^\s*(?:{_TIME}(?:TRACE|DEBUG|INFO|WARN|ERROR)\s|{_BARE.pattern})", re.MULTILINE
)
_COLOURS: Final = re.compile(r"\x1b\[[0-9;]*m")
_WORD: Final = re.compile(r"[^\s\[\](){},]+")
_TIMED_OUT: Final = "timed-out"


def is_log(head: str) -> bool:
    """Tell whether a text that begins so is a log of Jepsen's, or a `history.txt`."""
    return head[:1] not in "[({;#" and _BEGINS.search(_COLOURS.sub("", head)) is not None


def read_log(text: bytes) -> Events:
    """Read the events of a log. Raises `LineError`.

    A last line without its newline is torn if something is missing in it, or if its value can go
    on: `31` is the beginning of `318` where that is a value as well. An invocation changes no
    verdict there.
    """
    lines = _COLOURS.sub("", text.decode()).split("\n")
    ops: list[Op] = []
    numbers: list[int] = []
    values: list[str] = []
    for number, line in enumerate(lines, 1):
        line = line.strip()
        logged = _LOGGED.match(line)
        if logged is None and _BARE.match(line) is None:
            continue
        event = _EVENT.fullmatch(line, logged.end() if logged else 0)
        try:
            if event is None:
                raise LineError(f"not an event: {line[:80]!r}", number)
            op = _op(event, number)
        except LineError:
            if number == len(lines):
                return Events(ops, numbers, torn=True)
            raise
        if number == len(lines) and (
            op.type is OpType.INVOKE or (op.type is OpType.OK and _goes_on(event["value"], values))
        ):
            return Events(ops, numbers, torn=True)
        ops.append(op)
        numbers.append(number)
        values.append(event["value"])
    if not ops and text.strip():
        raise LineError("this log contains no Jepsen events", 1)
    return Events(ops, numbers)


def _goes_on(value: str, others: Iterable[str]) -> bool:
    """Whether the end of a value is the beginning of a longer word that stands somewhere else."""
    words = _WORD.findall(value)
    if not words or not value.endswith(words[-1]):
        return False
    known = {word for other in others for word in _WORD.findall(other)} | {"nil", "true", "false"}
    return any(word != words[-1] and word.startswith(words[-1]) for word in known)


def _op(event: re.Match[str], line: int) -> Op:
    try:
        return op_of(_fields(event, line))
    except LineError:
        raise
    except ValueError as error:
        raise LineError(str(error), line) from None


def _fields(event: re.Match[str], line: int) -> dict[str, Any]:
    is_client = event["process"].isdecimal()
    fields = {
        "process": int(event["process"]) if is_client else event["process"],
        "type": event["type"],
        "f": event["f"],
    }
    try:
        value, rest = read_first(event["value"])
    except EdnError as error:
        if not is_client:  # a remark, which may hold anything
            return fields | {"value": event["value"]}
        raise LineError(str(error), line) from None
    if value == _TIMED_OUT and event["type"] != OpType.INVOKE:
        return fields | {"error": value}
    rest = rest.strip()
    return fields | {"value": value} | ({"error": _error(rest)} if rest else {})


def _error(text: str) -> Any:
    """Return an error as the data that it is, or else as it was printed."""
    try:
        forms = read_forms(text)
    except EdnError:
        return text
    return forms[0][0] if len(forms) == 1 else text
