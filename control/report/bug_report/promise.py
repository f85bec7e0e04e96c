"""States the promise that a finding breaks, and the result that was expected instead."""

import ast
import textwrap
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import PurePath
from typing import Final

from labrys.checkers import kinds
from labrys.checkers.run.errors import FAILED_ASSERT
from labrys.control.base.secrets.requests import Secrets
from labrys.control.report.bug_report.case import Case
from labrys.control.report.bug_report.markup import code, fenced, names
from labrys.control.store.run_files import RunFiles

_BY_CHECKER: Final = {
    "linearizable": "Operations are linearizable: each takes effect at one instant between its "
    "request and its response, and every later operation sees that effect.",
    "responses": "Each response agrees with some order of the operations before it.",
    "transactions": "Transactions are atomic, and isolated from each other.",
    "sql": "Transactions are atomic, and isolated from each other.",
    "long-fork": "All readers see concurrent writes in the same order.",
    "write-cycles": "Transactions overwrite each other in the same order on all keys.",
    "bank": "Transfers between accounts never change the total of the balances.",
    "transfers": "Each balance is the result of the transfers that took effect.",
    "bookings": "Concurrent transactions never book the same thing twice.",
    "set-full": "A read returns every element whose addition was acknowledged, and no element that "
    "was never added.",
    "preload": "A key keeps its acknowledged value until it is written again.",
    "counter-bounds": "A counter includes every acknowledged addition exactly once.",
    "total-queue": "A queue delivers every acknowledged message, and only messages that were sent.",
    "echo": "The response to an echo request has the same text as the request.",
    "unique-ids": "No two requests get the same id.",
    "log": "A log keeps every acknowledged record, at the same position for all readers.",
    "watch": "A watcher receives every change once, and in order.",
    "sessions": "A client never sees a state older than one that it has written or read.",
    "convergence": "In the end, all nodes have the same state, with every acknowledged write.",
    "agreement": "Nodes that have applied the same log have the same state.",
    "raft": "Raft is safe: a term has at most one leader, and a committed entry never changes.",
    "raft-status": "Raft is safe: a term has at most one leader, and all nodes apply the same.",
    "logs": "No process crashes or violates one of its own invariants.",
    "liveness": "The system serves requests again once the faults have ended.",
    "availability": "The system serves requests again once the faults have ended.",
    "properties": "The program's own assertions hold.",
    "assertions": "The client's assertions about the responses always hold.",
    "promises": "Acknowledged changes are kept, and the client's conditions hold in the end.",
}
_STORE_METHODS: Final = {"read": "get", "write": "put"}
_KEPT: Final = "Later reads see the acknowledged write, or a newer one."
_RUNS: Final = "The process keeps running."
_SAME: Final = "nodes have different states", "All nodes have the same state."
_SERVES: Final = "Requests succeed again."
_BY_KIND: Final = {
    kinds.LOST: ("an acknowledged write is lost", _KEPT),
    kinds.STALE: ("a read returns stale data", _KEPT),
    kinds.MISSING: ("a read misses an acknowledged write", _KEPT),
    kinds.DUPLICATED: ("an operation takes effect twice", "It takes effect at most once."),
    kinds.UNWRITTEN: (
        "a read returns a value that was never written",
        "Reads return written values.",
    ),
    kinds.FAILED_WRITE: ("a refused write takes effect", "No read sees the refused write."),
    kinds.NO_ORDER: (
        "responses contradict each other",
        "The responses are the same as if the operations had run one at a time in some order.",
    ),
    kinds.CRASH: ("a process crashes", _RUNS),
    kinds.ASSERTION: ("a process fails an assertion", _RUNS),
    kinds.DIVERGENCE: _SAME,
    kinds.STATES_DIFFER: _SAME,
    kinds.TWO_LEADERS: ("two nodes lead in one term", "At most one node leads in each term."),
    kinds.NOT_RECOVERED: ("the system does not recover", _SERVES),
    kinds.STUCK_FOLLOWER: ("a follower never catches up", "Every voter applies all entries."),
    kinds.MEMBERS_DIFFER: ("nodes disagree on the members", "All members list the same members."),
    kinds.STALL: ("a healthy majority makes no progress", _SERVES),
}
"""The symptom and the expected result."""


def symptom(case: Case) -> str:
    """Return what goes wrong, in a few words for the title."""
    finding = case.finding
    if finding.kind in _BY_KIND:
        return _BY_KIND[finding.kind][0]
    if finding.kind == FAILED_ASSERT and (name := _failing_method(case)):
        return f"the check {code(name)} fails"
    if finding.kind == kinds.VIOLATION:
        return f"the invariant {code(finding.data.get('promise'))} is violated"
    what = code(finding.kind) if finding.kind else "a violation"
    return f"the {names([case.checker])} check finds {what}"


def promise(
    run: RunFiles, case: Case, sources: Mapping[str, str], secrets: Secrets
) -> Iterator[str]:
    """Yield the promise in words, and in the test's own code if that states it."""
    yield _BY_CHECKER.get(case.checker, f"The system passes the check {code(case.checker)}.")
    check = run.results.checkers.get(case.checker)
    if name := case.finding.data.get("promise") or (check and check.data.get("level")):
        yield f"The test requires {code(name)}."
    wanted = {_failing_method(case)}
    wanted |= {each.f for each in case.operations if not case.transcript.requests.get(each.call)}
    wanted |= {_STORE_METHODS.get(name, name) for name in wanted}
    files = {
        PurePath(str(it)).name.partition(":")[0]
        for it in (run.results.system, run.results.workload)
    }
    files.add(str(case.finding.data.get("property")).partition(":")[0])
    own = (text for name, text in sources.items() if PurePath(name).name in files)
    if methods := [method for text in own for method in _methods(text, wanted)]:
        yield "This is the relevant code of the test:"
        yield fenced(secrets.source("\n\n".join(methods)), "python")


def expected(case: Case, step: int | None) -> str:
    """Return the expected result. `step` is the step that matters most to the finding."""
    finding, where = case.finding, f" in step {step}" if step else ""
    if finding.kind == FAILED_ASSERT and "text" in finding.data:
        return f"The response{where} passes this assertion: {code(finding.data['text'])}."
    if "mismatch" in finding.data:
        return f"The response{where} is the one that the model of the service returns (see below)."
    if finding.kind in _BY_KIND:
        return _BY_KIND[finding.kind][1]
    return _BY_CHECKER.get(case.checker, f"The check {code(case.checker)} finds no violation.")


def _failing_method(case: Case) -> str:
    ends = (each.completion for each in case.operations if each.completion)
    return next((end.f for end in ends if end.index == case.finding.moment), "")


def _methods(source: str, wanted: set[str]) -> Iterator[str]:
    """Yield each class that has some of these methods, with only those."""
    with suppress(SyntaxError, ValueError, RecursionError, MemoryError):
        for owner in (each for each in ast.parse(source).body if isinstance(each, ast.ClassDef)):
            methods = [
                textwrap.dedent(ast.get_source_segment(source, each, padded=True) or "")
                for each in owner.body
                if isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef) and each.name in wanted
            ]
            if methods:
                yield f"class {owner.name}:\n" + textwrap.indent("\n\n".join(methods), "    ")
