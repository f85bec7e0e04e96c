"""The properties checker: what programs assert about themselves with an SDK of Antithesis.

Outside of Antithesis these SDKs write each assertion to a file, one JSON object a line: those that
the program declares, with `hit` false, and those that it came by, once for each outcome. labrys
gives every process such a file beside its log.

Programs put any text into them, so the lines are read leniently. One that still cannot be read
makes the result `unknown`, unless what is left of it shows that nothing was broken.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

import msgspec

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.logs.skim import batches
from labrys.checkers.proof import logged
from labrys.checkers.support.reads import reads_run
from labrys.checkers.text import counted
from labrys.checkers.verdict import Cause, CheckResult, Finding, Verdict

VARIABLE: Final = "ANTITHESIS_SDK_LOCAL_OUTPUT"
"""The variable that names the file."""
_NAME: Final = "antithesis_assert"
_START: Final = re.compile(rf'(?<!\\)"{_NAME}"\s*(?::\s*|$)')
_OUTCOME: Final = re.compile(r'(?<!\\)"(hit|condition)"\s*:\s*(true|false)')
_LINES_MAX: Final = 200
"""Of one assertion that is spread over several."""
_TOLD_MAX: Final = 20
_decode: Final = json.JSONDecoder(strict=False).raw_decode
"""Unlike msgspec it takes NaN, half characters, and control characters within texts."""


class _Assertion(msgspec.Struct):
    hit: bool
    condition: bool
    assert_type: str
    """always, sometimes, or reachability."""
    must_hit: bool = True
    message: Any = None
    id: Any = None
    location: Any = None

    @property
    def name(self) -> str:
        """The name of the property, as one line that can be printed."""
        return _printable(self.id if self.message is None else self.message)


@reads_run
class Properties:
    """Whether the assertions in the programs held: `always` and `unreachable` must.

    What was to happen `sometimes`, or to be `reachable`, and did not is only listed: another run
    may reach it.
    """

    name = "properties"

    def check(self, history: History, evidence: Evidence) -> CheckResult:
        """Read the assertions in the logs of `evidence`."""
        is_reached: dict[str, bool] = {}
        broken: dict[str, Finding] = {}
        unreadable = 0
        doubtful: list[Finding] = []
        for node, lines in evidence.logs.items():
            for number, found in _assertions(lines):
                if isinstance(found, str):
                    unreadable += 1
                    if not _is_harmless(found):
                        doubtful.append(_unreadable(node, number, lines[number - 1]))
                    continue
                name, kind = found.name, found.assert_type.lower()
                reaches = found.hit and (found.condition or kind == "always")
                is_reached[name] = is_reached.get(name, not found.must_hit) or reaches
                if found.hit and not found.condition and kind != "sometimes":
                    fact = logged(node, number, lines[number - 1], "was false")
                    broken.setdefault(name, _broken(node, found, fact))
        missed = sorted({name for name, reached in is_reached.items() if not reached} - {*broken})
        held = len(is_reached) - len(broken) - len(missed)
        told = [f"{counted(held, 'assertion')} held"]
        if broken:
            told.insert(0, f"broken: {', '.join(broken)}")
        if unreadable:
            told.append(f"{unreadable} could not be read")
        if missed:
            told.append(f"not reached in this run: {', '.join(missed)}")
        verdict = Verdict.INVALID if broken else Verdict.UNKNOWN if doubtful else Verdict.VALID
        return CheckResult(
            verdict,
            "; ".join(told),
            hint="make the program write each assertion as one line of JSON, in a single write"
            if verdict is Verdict.UNKNOWN
            else None,
            findings=(*broken.values(), *doubtful)[:_TOLD_MAX],
            data={"held": held, "broken": [*broken], "missed": missed, "unreadable": unreadable},
            cause=Cause.INCOMPLETE,
        )


def has_properties(logs: Mapping[str, Sequence[str]]) -> bool:
    """Whether any program asserted anything."""
    return any(next(_assertions(lines), None) for lines in logs.values())


def _assertions(lines: Sequence[str]) -> Iterator[tuple[int, _Assertion | str]]:
    """Yield line number and assertion; of one that cannot be read, its text."""
    for number, line in _named(lines):
        starts = [found.end() for found in _START.finditer(line)]
        for start, stop in zip(starts, [*starts[1:], None], strict=False):
            found = _read(line[start:])
            if found is None and stop is None:
                rest = map(_plain, lines[number : number + _LINES_MAX])
                found = _read("\n".join([line[start:], *rest]))
            yield number, found or line[start:stop]


def _named(lines: Sequence[str]) -> Iterator[tuple[int, str]]:
    """Yield each line that may have an assertion, after its number."""
    first = 1
    for batch in batches(lines):
        if _NAME in _plain("\n".join(batch)):
            yield from (each for each in enumerate(map(_plain, batch), first) if _NAME in each[1])
        first += len(batch)


def _plain(line: str) -> str:
    """Return a line without the zeros that UTF-16, or a power failure, leaves in it."""
    return line.replace("\0", "")


def _read(text: str) -> _Assertion | None:
    """Return the assertion with which a text begins."""
    with suppress(ValueError, RecursionError, msgspec.ValidationError):
        return msgspec.convert(_decode(text.lstrip())[0], _Assertion)
    return None


def _is_harmless(torn: str) -> bool:
    """Whether the rest of an assertion shows that it was true, or only declared."""
    said = set(_OUTCOME.findall(torn.partition('"details"')[0]))
    return ("condition", "true") in said or ("hit", "false") in said


def _printable(value: Any) -> str:
    return "".join(each if each.isprintable() else ascii(each)[1:-1] for each in str(value))


def _broken(node: str, found: _Assertion, fact: dict[str, Any]) -> Finding:
    location = found.location if isinstance(found.location, dict) else {}
    place = _printable(f"{location.get('file', '?')}:{location.get('begin_line', '?')}")
    return Finding(
        f"Broken assertion: '{found.name}' did not hold on {node} ({place}).",
        data={"anomaly": "property", "node": node, "property": found.name, "proof": [fact]},
    )


def _unreadable(node: str, number: int, line: str) -> Finding:
    return Finding(
        f"Unreadable assertion: an assertion on {node} cannot be parsed and may have failed (log "
        f"line {number}).",
        data={
            "node": node,
            "line": number,
            "proof": [logged(node, number, line, "cannot be read")],
        },
        kind="unreadable-assertion",
    )
