"""Converts a report of etcd's robustness tests to a history, for listing and drawing only.

The verdict comes from `labrys.checkers.etcd`, which reads the report itself.
"""

from collections.abc import Iterable, Iterator, Mapping
from operator import attrgetter
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from labrys.checkers.etcd import report
from labrys.checkers.history import History
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult


def history_of(folder: Path) -> History:
    """Return the requests and watch events of a report. Raises HistoryError, Undecided, OSError."""
    clients = report.clients(folder)
    count = max(clients, default=0) + 1
    ops: list[Op] = []
    for number, client in clients.items():
        ops += _requests(report.read_operations(client), number, count)
        ops += _watch_events(client, number)
    return History(sorted(ops, key=attrgetter("time")), readings={"format": "etcd-report"})


def with_events(result: CheckResult, history: History, folder: Path) -> CheckResult:
    """Point the findings of a report at their events in its history, so that they can be drawn."""
    count = max(report.clients(folder), default=0) + 1
    findings = []
    for finding in result.findings:
        event = next((op for op in history.ops if _is_at(op, finding.data, count)), None)
        if event is None:
            findings.append(finding)
        elif isinstance(event.process, int):
            findings.append(replace(finding, ops=(event.index,), key=event.key))
        else:  # watch events have no bar on the timeline
            proof = [{"event": event.index, "says": f"{event.process} received this message"}]
            data = {**finding.data, "proof": proof}
            findings.append(replace(finding, ops=(event.index,), moment=event.index, data=data))
    return replace(result, findings=tuple(findings))


def _is_at(op: Op, position: Mapping[str, Any], count: int) -> bool:
    match position:
        case {"client": int(client), "called_ns": int(time)} if isinstance(op.process, int):
            return op.type is OpType.INVOKE and (op.process % count, op.time) == (client, time)
        case {"client": int(client), "received_ns": int(time)}:
            return (op.process, op.time) == (f"watch-{client}", time)
        case {"revision": int(revision)} if isinstance(op.value, dict):
            is_response = op.type is OpType.OK or isinstance(op.process, str)
            return is_response and op.value["Revision"] >= revision
    return False


def _requests(operations: Iterable[report.Operation], client: int, count: int) -> Iterator[Op]:
    """Yield the events of a client. It becomes a new process while a request is still open."""
    process, ended_ns, is_open = client, -1, False
    for operation in operations:
        if is_open or operation.call < ended_ns:
            process += count
        f, key, asked = _described(operation.input)
        yield Op(OpType.INVOKE, process, f, time=operation.call, key=key, value=asked)
        answer = operation.output
        error = answer.error or answer.client_error
        outcome = OpType.INFO if answer.error else OpType.FAIL if error else OpType.OK
        ended_ns, is_open = max(operation.call, operation.ret), bool(answer.error)
        value = asked if error else _result(asked, answer)
        yield Op(outcome, process, f, time=ended_ns, key=key, value=value, error=error or None)


def _described(request: report.Request) -> tuple[str, str | None, Any]:
    """Return the function, key and argument of a request. etcd records a put as a transaction."""
    if request.range is not None:
        return "range", request.range.start, _fields(replace(request.range, start=""))
    match request.txn:
        case report.Txn(conditions=None | (), on_success=(step,), on_failure=None | ()):
            if step.type == "put-operation":
                return "put", step.put.key, step.put.value.value or step.put.value.hash
            if step.type == "delete-operation":
                return "delete", step.delete.key, None
    return request.type, None, _fields(request.details)


def _result(asked: Any, answer: report.Answer) -> dict[str, Any]:
    """Return the revision of a response, followed by its content and the request's argument."""
    content = _fields(answer.range or answer.txn) or {}
    return {"Revision": answer.revision, **content, **({"Request": asked} if asked else {})}


def _watch_events(folder: Path, client: int) -> Iterator[Op]:
    for _, response in report.read_watches(folder):
        note = Op(OpType.INFO, f"watch-{client}", "progress", time=response.time)
        if response.is_progress_notify:
            yield replace(note, value={"Revision": response.revision})
        for event in response.events or ():
            f = event.type.removesuffix("-operation")
            value = {"Revision": event.revision, **(_fields(event.value) or {})}
            yield replace(note, f=f, key=event.key, value=value)


def _fields(part: msgspec.Struct | None) -> Any:
    """Return the fields that are set, under the names that the report uses, or None."""
    return _without_empty(msgspec.to_builtins(part))


def _without_empty(value: Any) -> Any:
    if isinstance(value, dict):
        kept = {name: each for name in value if (each := _without_empty(value[name]))}
        return kept or None
    if isinstance(value, list | tuple):
        members = [_without_empty(each) for each in value]
        return members if any(members) else None
    return value
