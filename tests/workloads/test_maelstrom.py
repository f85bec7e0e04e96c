"""Maelstrom's workloads against a node in memory: what they let pass, and what they convict."""

import itertools
from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace
from tests.workloads.memory_node import Body, MemoryNode

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.op import Op
from labrys.checkers.verdict import CheckResult, Verdict, combine
from labrys.control.errors import ClusterError, UsageError
from labrys.control.judging.live import Onlooker
from labrys.control.maelstrom.first_requests import send_first_requests
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import Spec
from labrys.workloads import generator as gen
from labrys.workloads.client import DefiniteError, IndefiniteError, completion_of_error
from labrys.workloads.generator.operation_plan import check_operations
from labrys.workloads.generator.simulate import simulate
from labrys.workloads.maelstrom.registry import MAELSTROM
from labrys.workloads.maelstrom.sets import Topology, neighbours
from labrys.workloads.planned_operation import PlannedOperation
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import parse_options

NAMES = [workload.name.removeprefix("maelstrom-") for workload in MAELSTROM]
CLIENTS = 3
Spoil = Callable[[Body, Body], Body]


def run(name: str, node: MemoryNode, **given: Any) -> tuple[History, dict[str, CheckResult]]:
    """Return the history of 150 operations and the final reads, and what the checkers say."""
    workload = WORKLOADS[f"maelstrom-{name}"]
    options = parse_options(workload, given, concurrency=CLIENTS)
    clients = [workload.client(node) for _ in range(CLIENTS)]

    def system(op: Op) -> tuple[Op, int]:
        try:
            return clients[op.process % CLIENTS].invoke(op), 10**6
        except (DefiniteError, IndefiniteError) as error:
            return completion_of_error(op, error, only_reads=workload.has_no_effect(op)), 10**6

    main = gen.limit(150, workload.generator(options, CLIENTS))
    ops = simulate(gen.clients(main), clients=CLIENTS, system=system)
    final = gen.time_limit(30, workload.final_generator(options, CLIENTS, ops))
    for op in simulate(gen.clients(final), clients=CLIENTS, system=system, ops_max=5000):
        ops.append(replace(op, process=999 + op.process, time=10**9 + op.time, index=len(ops)))
    history = History(ops)
    checkers = [workload.checker(options), *workload.also_checked(options)]
    return history, {each.name: each.check(history, Evidence()) for each in checkers}


def judged(name: str, spoil: Spoil) -> dict[str, CheckResult]:
    return run(name, MemoryNode(name, spoil))[1]


def verdict_of(results: dict[str, CheckResult]) -> Verdict:
    return combine(result.verdict for result in results.values())


def changed(field: str, change: Callable[[Any], Any]) -> Spoil:
    """Change a field in the answers that have it."""
    return lambda _, answer: {**answer, field: change(answer[field])} if field in answer else answer


def in_polls(change: Callable[[list[list[int]]], Any]) -> Spoil:
    return changed("msgs", lambda logs: {key: change(pairs) for key, pairs in logs.items()})


def in_micros(change: Callable[..., Any]) -> Spoil:
    return changed("txn", lambda micros: [change(*micro) for micro in micros])


def creates(request: Body, answer: Body) -> Body:
    is_new = request["type"] == "cas" and answer.get("code") == 20
    return {"type": "cas_ok"} if is_new else answer


def late_polls() -> Spoil:
    turns = itertools.count()
    return changed("msgs", lambda logs: logs if next(turns) % 4 == 3 else None)


@pytest.mark.parametrize(
    ("name", "spoil"),
    [
        *((name, lambda _, answer: {**answer, "msg_id": 7, "more": [1]}) for name in NAMES),
        ("unique-ids", changed("id", lambda number: {"n": [number / 2]})),
        ("broadcast", changed("messages", lambda messages: messages * 2 or None)),
        ("g-set", changed("value", lambda elements: elements[::-1] or None)),
        ("txn-list-append", in_micros(lambda f, key, value: [f, key, value or []])),
        ("kafka", in_polls(lambda pairs: pairs[:1] or None)),
        ("kafka", late_polls()),
        ("kafka", changed("offsets", lambda offsets: dict.fromkeys(offsets, -1) or None)),
    ],
)
def test_what_the_protocol_allows_is_valid(name: str, spoil: Spoil) -> None:
    results = judged(name, spoil)
    assert verdict_of(results) is Verdict.VALID, results


@pytest.mark.parametrize(
    ("name", "spoil", "problem"),
    [
        ("echo", changed("type", lambda _: "echo"), '"type" must be "echo_ok" or "error"'),
        ("echo", lambda _, answer: {"type": "echo_ok"}, '"echo" is missing'),
        ("echo", changed("echo", lambda text: text * 1000), '"echo" must be what was sent'),
        ("unique-ids", changed("id", lambda _: None), '"id" must be other than null'),
        ("lin-kv", changed("code", str), '"code" must be a whole number'),
        ("broadcast", changed("messages", dict.fromkeys), '"messages" must be a list'),
        ("pn-counter", changed("value", float), '"value" must be a whole number'),
        (
            "txn-list-append",
            changed("txn", lambda micros: micros[1:]),
            "micro-operations, as many as",
        ),
        (
            "txn-list-append",
            in_micros(lambda f, key, value: ["append", key, 1 if f == "r" else value]),
            "must come back as a read of the same key",
        ),
        (
            "txn-list-append",
            in_micros(lambda f, key, value: [f, key, value or 0]),
            "must come back with a list or null",
        ),
        (
            "txn-rw-register",
            in_micros(lambda f, key, value: [f, key, None if f == "w" else value]),
            "must come back unchanged",
        ),
        ("kafka", changed("offset", str), '"offset" must be a whole number, 0 or more'),
        ("kafka", in_polls(dict), '"msgs" must be a map from keys to lists of [offset, message]'),
        (
            "kafka",
            changed("msgs", lambda _: {"a": [[0, 1]]}),
            "only for the keys that were requested",
        ),
    ],
)
def test_an_answer_of_a_wrong_form_convicts(name: str, spoil: Spoil, problem: str) -> None:
    results = judged(name, spoil)
    assert results["answers"].verdict is Verdict.INVALID
    assert problem in results["answers"].reason
    assert 'n0 answered {"type":' in results["answers"].reason
    assert Verdict.ERROR not in [result.verdict for result in results.values()]


def test_a_run_ends_at_the_first_wrong_answer() -> None:
    history, _ = run("echo", MemoryNode("echo", lambda *_: {"type": "echo_ok"}))
    echo, found = WORKLOADS["maelstrom-echo"], []
    onlooker = Onlooker(echo, echo.options(), None, found.append, print)
    for op in history.ops:
        onlooker.see(op)
    assert found == [
        'Wrong answer: "echo" is missing: n0 answered {"type":"echo","echo":"Text number 1"} '
        'with {"type":"echo_ok"}'
    ]


def test_an_error_without_a_code_is_a_timeout_as_go_writes_it() -> None:
    history, results = run("echo", MemoryNode("echo", lambda *_: {"type": "error", "text": "late"}))
    assert history.operations[0].is_info
    assert results["answers"].verdict is Verdict.VALID


def forgets(request: Body, answer: Body) -> Body:
    return {"type": "error", "code": 20} if answer.get("value", 0) > 5 else answer


@pytest.mark.parametrize(
    ("name", "spoil", "kind"),
    [
        ("echo", changed("echo", str.upper), "wrong-echo"),
        ("unique-ids", changed("id", lambda number: number % 100), "duplicated"),
        ("broadcast", changed("messages", lambda messages: [*messages, "1"]), "unwritten"),
        ("g-set", changed("value", lambda elements: elements[1:]), "lost"),
        ("pn-counter", changed("value", lambda value: value - 1), "lost"),
        ("g-set", changed("value", lambda elements: [*filter(None, elements)]), "lost"),
        ("broadcast", changed("messages", lambda messages: [*filter(None, messages)]), "lost"),
        ("lin-kv", forgets, "stale"),
        ("lin-kv", changed("value", lambda value: value or -1), "unwritten"),
        ("lin-kv", creates, "too-early"),
        ("kafka", in_polls(lambda pairs: pairs[1:]), "lost"),
        ("kafka", in_polls(lambda pairs: pairs[:1] * 2), "not-ordered"),
        ("kafka", changed("offsets", lambda found: dict.fromkeys(found, 999)), "skipped"),
    ],
)
def test_wrong_data_convicts(name: str, spoil: Spoil, kind: str) -> None:
    main, *_ = judged(name, spoil).values()
    assert main.verdict is Verdict.INVALID
    assert kind in {finding.kind for finding in main.findings}


def test_messages_that_no_poll_ever_returns_are_lost() -> None:
    main, *_ = judged("kafka", in_polls(lambda pairs: [p for p in pairs if p[0] < 40])).values()
    assert main.verdict is Verdict.INVALID
    assert {finding.kind for finding in main.findings} == {"lost"}


@pytest.mark.parametrize(("polls", "verdict"), [(100, Verdict.VALID), (10**6, Verdict.INVALID)])
def test_the_last_message_of_a_log_may_be_late(polls: int, verdict: Verdict) -> None:
    """Message 1 and all that follow it in its log are hidden from so many polls."""
    hidden = itertools.count()

    def hide(pairs: list[list[int]]) -> list[list[int]]:
        return [] if pairs and pairs[0][1] == 1 and next(hidden) < polls else pairs

    history, results = run("kafka", MemoryNode("kafka", in_polls(hide)))
    assert verdict_of(results) is verdict, results
    assert any(one.f == "send" and one.invoke.time > 10**9 for one in history.operations)


@pytest.mark.parametrize("name", ["broadcast", "g-set", "g-counter", "pn-counter"])
def test_one_final_read_after_a_quiet_time_decides(name: str) -> None:
    history, _ = run(name, MemoryNode(name), converge_s=7)
    final = [one.invoke for one in history.operations if one.invoke.time >= 10**9]
    assert [(op.time, op.value["last"]) for op in final] == [(8 * 10**9, True)] * CLIENTS


@pytest.mark.parametrize("name", NAMES)
def test_requests_have_the_types_that_programs_rely_on_and_can_be_listed(name: str) -> None:
    node = MemoryNode(name)
    history, _ = run(name, node)
    for request in node.requests:
        numbers = [
            request[f] for f in ("value", "from", "to", "message", "element") if f in request
        ]
        numbers += [request[f] for f in ("delta", "msg") if f in request]
        numbers += [key for _, key, _ in request.get("txn", ())]
        numbers += request.get("offsets", {}).values()
        assert {*map(type, numbers)} <= {int}
        assert "key" not in request or type(request["key"]) is (str if name == "kafka" else int)
    listed = [
        PlannedOperation(at_s=0, worker=0, f=one.f, key=one.key, value=one.invoke.value)
        for one in history.operations
    ]
    check_operations(listed, WORKLOADS[f"maelstrom-{name}"], concurrency=1, time_limit_s=1)


def resolved(name: str, **fields: Any) -> Spec:
    system = {"system": "maelstrom", "system_options": {"bin": "true"}, "env": "local"}
    return resolve({**system, "workload": f"maelstrom-{name}", **fields})


@pytest.mark.parametrize(
    ("name", "operation", "said"),
    [
        ("broadcast", {"f": "read", "key": "k1"}, "has no keys"),
        ("g-counter", {"f": "add", "value": -1}, "a whole number, 0 or more"),
        ("lin-kv", {"f": "read", "key": "a"}, "must be k0, k1"),
        ("lin-kv", {"f": "cas", "key": "k1", "value": 1}, "expected, new"),
        ("txn-rw-register", {"f": "txn", "value": [["append", "x1", 1]]}, '"w", key, number'),
        ("txn-list-append", {"f": "txn", "value": [["r", 1, None]]}, "must be x0, x1"),
        ("kafka", {"f": "poll", "value": [["poll"]]}, "offset or null"),
    ],
)
def test_a_listed_operation_of_another_form_is_refused(name: str, operation: Body, said: str):
    with pytest.raises(UsageError, match=f"operation 1 .*{said}"):
        resolved(name, operations=[{"at_s": 0, "worker": 0, **operation}])


@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("broadcast", {"topology": "ring"}),
        ("broadcast", {"stable_max_ms": -1}),
        ("g-counter", {"converge_s": float("inf")}),
        ("txn-rw-register", {"level": "good"}),
        ("txn-list-append", {"micros": 0}),
        ("kafka", {"keys": 0}),
    ],
)
def test_an_option_out_of_range_is_refused(name: str, options: Body) -> None:
    with pytest.raises(UsageError, match=next(iter(options))):
        resolved(name, workload_options=options)


@pytest.mark.parametrize(
    ("topology", "links"),
    [
        ("grid", "ab ad bc be cf de dg ef"),
        ("line", "ab bc cd de ef fg"),
        ("tree", "ab ac bd be cf cg"),
        ("tree2", "ab ac bd be cf cg"),
        ("tree3", "ab ac ad be bf bg"),
        ("tree4", "ab ac ad ae bf bg"),
        ("total", " ".join(map("".join, itertools.combinations("abcdefg", 2)))),
    ],
)
def test_a_topology_links_both_ways(topology: str, links: str) -> None:
    found = neighbours(Topology(topology), "abcdefg")
    pairs = {node + other for node, others in found.items() for other in others}
    assert pairs == {way for link in links.split() for way in (link, link[::-1])}
    assert neighbours(Topology(topology), ["n0"]) == {"n0": []}


def test_the_nodes_of_another_system_get_the_topology_from_a_client() -> None:
    spec = Spec(workload="maelstrom-broadcast", workload_options={"topology": "line"}, nodes=2)
    nodes = {name: MemoryNode("broadcast") for name in spec.node_names}
    send_first_requests(Scenario(spec), nodes.__getitem__)
    told = {"type": "topology", "topology": {"n1": ["n2"], "n2": ["n1"]}}
    assert [node.requests for node in nodes.values()] == [[told], [told]]
    refusing = MemoryNode("broadcast", lambda *_: {"type": "error", "code": 10})
    with pytest.raises(ClusterError, match="n1 did not accept topology: not-supported"):
        send_first_requests(Scenario(spec), lambda node: refusing)
