"""The steps that write and read the keys of `--preload`, which are not in the history."""

import re
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from labrys.checkers.run.preload import KEYS_FROM, SAMPLE, Mismatch, key_of
from labrys.checkers.text import counted
from labrys.control.report.bug_report.case import Case
from labrys.control.report.bug_report.markup import code, fenced
from labrys.control.report.bug_report.shell import Shell

_KEY, _VALUE = "<key>", "<value>"
"""The shell quotes any word that contains one of these."""
_EXPANSIONS: Final = {_KEY: f"'k$(({KEYS_FROM} + n))'", _VALUE: "'$n'"}


def writing(case: Case, shell: Shell) -> Iterator[str]:
    """Yield the step that fills the store, with a loop if a recorded write shows how."""
    count = case.preloaded.written + len(case.preloaded.unacknowledged)
    last = f", and so on up to {code(key_of(count))}, which gets {count}" if count > 1 else ""
    yield f"write {counted(count, 'key')}: set {code(key_of(1))} to 1{last}."
    number, requests = min(SAMPLE, count), [*case.transcript.preload_write]
    value = re.compile(rf"(?<![\w.]){number}(?![\w.])")
    http = [each for each in requests if each.method]
    if len(http) == 1 and len(value.findall(f"{http[0].target} {http[0].body}")) == 1:
        texts = (http[0].target, http[0].body)
        target, body = (value.sub(_VALUE, it.replace(key_of(number), _KEY)) for it in texts)
        line = shell.curl(replace(http[0], target=target, body=body))
        for mark, expansion in _EXPANSIONS.items():
            line = line.replace(mark, expansion)
        line = line.replace("n))'' ", "n)) ")
        yield fenced(f"for n in $(seq {count}); do\n  {line}\ndone", "sh")
    elif requests:
        yield "This is one of those writes:"
        yield from shell.blocks(requests)


def reading(case: Case, wrong: Mismatch, node: str, shell: Shell) -> Iterator[str]:
    """Yield the step that reads a lost or changed key. `node` is in words."""
    found = code(wrong.found or "null")
    yield f"read {code(wrong.key)} on {node}. **It returns {found} instead of `{wrong.written}`.**"
    if request := case.transcript.preload_reads.get(wrong.key):
        yield from shell.blocks([request])
