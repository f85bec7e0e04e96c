"""What the router does with lines, in virtual time and without processes."""

import json
from statistics import mean, pstdev

import pytest
from tests.control.nemesis.network.net_contract import CLAIMS

from labrys.checkers.checker import Evidence
from labrys.checkers.history import History
from labrys.checkers.run.messages import Messages
from labrys.control.errors import UsageError
from labrys.control.maelstrom import flood, journal
from labrys.control.maelstrom.router import Router
from labrys.control.nemesis.network.net import Delay, Double, Drop, Lose, Mute, Shuffle
from labrys.control.sim.simulator import MS_NS, World
from labrys.control.store.files.trace import Kind
from labrys.control.systems.builtin.maelstrom import Maelstrom, Settings
from labrys.workloads.client import UnavailableError

NODES = ("n1", "n2", "n3")


class Bench:
    """Three nodes that the test speaks for; also a bench of `net_contract`."""

    silence_s = 10

    def __init__(self, started=NODES, **settings):
        self.world, self.said, self.stops = World(1), [], 0
        self.got = {node: [] for node in NODES}
        self.logs = {node: [] for node in NODES}
        self.router = Router(
            self.world, NODES, Settings(**settings), self, self.said.append, is_real=True
        )
        self.net, self.sleep = self.router.network, self.world.sleep
        for node in started:
            self.start(node)
            self.got[node].clear()

    def write_input(self, node, data):
        self.got[node].append({**json.loads(data), "at_ms": self.world.now_ns / MS_NS})

    def write_log(self, node, line):
        self.logs[node].append(line)

    def break_off(self):
        self.stops += 1

    def start(self, node):
        self.router.begin_life(node)
        self.send(node, "c0", type="init_ok", in_reply_to=1)

    def send(self, node, dest, src=None, **body):
        line = json.dumps({"src": src or node, "dest": dest, "body": body})
        self.router.take_output(node, f"{line}\n".encode())

    def rest(self):
        self.sleep(10)

    def received(self, source, target):
        return sum(message["src"] == source for message in self.got[target])

    def numbers(self, count=200):
        """Send numbers from n2 to n1, one each millisecond, and return them as they arrive."""
        for number in range(count):
            self.send("n2", "n1", number=number)
            self.sleep(0.001)
        self.rest()
        return [message["body"]["number"] for message in self.got["n1"]]

    def ask(self, client, node, number=1):
        answers = []
        self.router.request(client, node, {"type": "read", "msg_id": number}, answers.append)
        self.rest()
        return answers

    def judged(self, history=(), per_op_max=None):
        logs = {n: [*self.logs[n], self.router.counts(n).line()] for n in NODES}
        return Messages(per_op_max).check(History([*history]), Evidence(logs=logs))


@pytest.mark.parametrize("claim", [each for each in CLAIMS if "reset" not in each.__name__])
def test_it_is_a_net(claim):
    claim(Bench())


def test_init_comes_first_and_what_was_sent_before_a_first_start_is_kept():
    bench = Bench(started=["n2"])
    bench.send("n2", "n1", type="hello")
    bench.rest()
    bench.start("n1")
    init, hello = bench.got["n1"]
    assert init["body"] == {"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": [*NODES]}
    assert (init["src"], hello["src"], hello["body"]) == ("c0", "n2", {"type": "hello"})
    assert init["id"] != hello["id"]


@pytest.mark.parametrize(
    "then",
    [
        lambda bench: bench.send("n1", "c0", type="init_ok", in_reply_to=1),
        lambda bench: bench.send("n1", "n3", type="who-leads"),
        lambda bench: bench.sleep(5),
    ],
)
def test_peers_wait_until_a_node_has_handled_init_or_may_be_waiting_for_them(then):
    bench = Bench(started=["n2"])
    bench.router.begin_life("n1")
    bench.send("n2", "n1")
    bench.sleep(1)
    assert bench.received("n2", "n1") == 0
    then(bench)
    assert bench.received("n2", "n1") == 1


def test_a_node_may_ask_a_service_before_it_answers_init():
    bench = Bench(started=[])
    bench.router.begin_life("n1")
    bench.send("n1", "lin-tso", type="ts", msg_id=7)
    bench.rest()
    assert bench.got["n1"][-1]["body"] == {"type": "ts_ok", "ts": 0, "in_reply_to": 7}
    assert bench.router.why_not_ready("n1") == "the node has sent messages, but no reply to c0"
    with pytest.raises(UnavailableError, match="starting"):
        bench.ask("c1", "n1")


def test_after_a_kill_a_node_gets_init_again_and_nothing_of_the_time_between():
    bench = Bench()
    bench.router.take_output("n1", b'{"src": "n1", "dest"')
    bench.router.end_life("n1")
    bench.send("n2", "n1")
    bench.rest()
    with pytest.raises(UnavailableError, match="down"):
        bench.ask("c1", "n1")
    assert bench.judged().data["lost"] == 0, "this may be the end of the run"
    bench.start("n1")
    assert [message["body"]["type"] for message in bench.got["n1"]] == ["init"]
    assert bench.router.why_not_ready("n1") is None
    assert (bench.judged().data["lost"], bench.judged().data["bad_lines"]) == (1, 0)


def test_any_node_may_answer_a_client_but_a_partition_goes_by_the_real_sender():
    bench = Bench()
    answers = bench.ask("c1", "n1")
    bench.net.impair("n2", Drop(frozenset({"n1"})))
    for peer in ("n2", "n3"):
        bench.send("n1", peer, src="c1", type="read", msg_id=1)
    bench.send("n3", "c1", type="read_ok", in_reply_to=1)
    bench.rest()
    assert (bench.received("c1", "n2"), bench.received("c1", "n3")) == (0, 1)
    assert answers == [{"type": "read_ok", "in_reply_to": 1}]


def test_a_client_ignores_late_answers_and_names_one_without_a_number():
    bench = Bench()
    first = bench.ask("c1", "n1")
    assert bench.router.give_up("c1").message == ""
    second = bench.ask("c1", "n1", number=2)
    bench.send("n1", "c1", type="read_ok", in_reply_to=1)
    bench.send("n1", "c1", type="read_ok")
    bench.rest()
    assert first == second == []
    assert bench.router.give_up("c1").message.startswith('n1 sent a reply without a numeric "in_re')


def test_lines_may_come_in_any_pieces_and_have_any_size():
    bench, text = Bench(), "ä" * 500_000
    data = (
        json.dumps({"src": "n2", "dest": "n1", "id": 5, "body": {"text": text}}).encode() + b"\r\n"
    )
    for at in range(0, 2 * len(data), 65_521):
        bench.router.take_output("n2", (data * 2)[at : at + 65_521])
    bench.rest()
    assert [message["body"] for message in bench.got["n1"]] == [{"text": text}] * 2


@pytest.mark.parametrize(
    ("line", "why"),
    [
        (b"hello \x1b", "it is not JSON: `hello \\x1b`"),
        (b"", "it is empty"),
        (b"[1]", "it is not a JSON object"),
        (b'{"src": "n1", "body": {}}', 'it has no "dest"'),
        (b'{"src": "n1", "dest": "n2", "body": {}, "type": 1}', '"type" belongs in its "body"'),
        (b'{"src": "n1", "dest": "n2", "body": 1}', 'its "body" is not an object'),
        (b'{"src": null, "dest": "n2", "body": {}}', 'its "src" and "dest" must be the names of'),
        (b'{"src": "n1", "dest": "n9", "body": {}}', 'its "dest" is not a node, client or service'),
        (b'{"src": "", "dest": "n2", "body": {}}', 'its "src" is not a node, client or service'),
        (b'{"src": "n1", "dest": "n2", "body": {"a": "\xff"}}', "it is not UTF-8"),
        (b'{"src": "n1", "dest": "c1", "body": {"a": 1e999}}', 'its "body" cannot be read'),
        pytest.param(b"[" * 100_000 + b"]" * 100_000, "it is nested too deeply", id="deep"),
    ],
)
def test_a_line_that_is_no_message_is_invalid_and_the_next_one_passes(line, why):
    bench = Bench()
    bench.router.take_output("n1", line + b"\n")
    bench.send("n1", "n2")
    bench.rest()
    result = bench.judged()
    assert result.verdict == "invalid"
    assert result.reason.startswith(
        f"Line 2 of the standard output of n1 is not a valid message, because {why}"
    )
    assert bench.received("n1", "n2") == 1


@pytest.mark.parametrize(
    ("output", "why"),
    [
        (b"", "the node has written nothing to standard output"),
        (b'{"src"', "line 1 of its output does not end with a newline"),
        (
            b"ready\n",
            "line 1 of its output is not a valid message, because it is not JSON: `ready`",
        ),
        (b'{"src":"n1","dest":"c0","body":{"type":"init_ok"}}\n', 'line 1 of its output needs "t'),
    ],
)
def test_it_says_what_came_instead_of_init_ok(output, why):
    bench = Bench(started=[])
    bench.router.begin_life("n1")
    bench.router.take_output("n1", output)
    assert bench.router.why_not_ready("n1").startswith(why)


@pytest.mark.parametrize(
    ("dist", "spread_ms"), [("constant", 0), ("uniform", 57.7), ("exponential", 100)]
)
def test_standing_latency(dist, spread_ms):
    bench = Bench(latency=100.0, latency_dist=dist)
    numbers = bench.numbers(2000)
    taken_ms = [message["at_ms"] - message["body"]["number"] for message in bench.got["n1"]]
    assert (mean(taken_ms), pstdev(taken_ms)) == pytest.approx((100, spread_ms), rel=0.1)
    assert sorted(numbers) == [*range(2000)]
    assert (numbers == sorted(numbers)) is (dist == "constant")


def test_clients_have_no_latency_and_services_no_faults():
    bench = Bench(latency=100.0)
    for rule in (Lose(100), Delay(500), Double(100, 1)):
        bench.net.impair("n1", rule)
    bench.send("n1", "lin-tso", type="ts")
    bench.send("n1", "n1")
    bench.ask("c1", "n1")
    arrivals = [(message["src"], message["at_ms"]) for message in bench.got["n1"]]
    assert arrivals == [("c1", 0), ("n1", 100), ("lin-tso", 200)]


@pytest.mark.parametrize("may_reorder", [False, True])
def test_a_delay_keeps_the_order_unless_it_may_not(may_reorder):
    bench = Bench()
    bench.net.impair("n1", Delay(50, 40, may_reorder))
    assert (bench.numbers() != [*range(200)]) is may_reorder


def test_doubled_messages_are_counted():
    bench = Bench()
    bench.net.impair("n1", Double(30, 50))
    numbers = bench.numbers()
    assert [*dict.fromkeys(numbers)] == [*range(200)]
    copies = bench.net.clear("n1", "duplicate")["packets"]
    assert 40 < copies == len(numbers) - 200 == bench.judged().data["doubled"] < 80


def test_the_evidence_of_reordering_is_what_overtook():
    bench = Bench()
    bench.net.impair("n1", Shuffle(30, 50))
    numbers = bench.numbers()
    assert sorted(numbers) == [*range(200)]
    early = sum(number > min(numbers[at:]) for at, number in enumerate(numbers))
    assert bench.net.clear("n1", "reorder")["packets"] == early > 0


def test_lost_answers_spare_init_and_peers():
    bench = Bench()
    bench.net.impair("n1", Mute(0))
    bench.start("n1")
    answers = bench.ask("c1", "n1")
    for dest in ("c1", "n2"):
        bench.send("n1", dest, in_reply_to=1)
    bench.rest()
    assert (answers, bench.received("n1", "n2")) == ([], 1)
    assert bench.net.clear("n1", "answers")["packets"] == 1


def test_messages_are_printed_if_asked_for():
    bench = Bench(log_net_send=True, log_net_recv=True)
    bench.said.clear()
    bench.net.impair("n1", Lose(100))
    bench.send("n2", "n1")
    bench.send("n2", "n3")
    bench.rest()
    assert [line.split()[0] for line in bench.said] == ["sent", "sent", "received"]


def recorded(folder):
    bench = Bench(latency=1.0)
    record = bench.router.listener = journal.Journal(folder, bench.world)
    bench.net.impair("n1", Drop(frozenset({"n2"})))
    bench.send("n2", "n1", type="cut")
    bench.send("n2", "n3", text="x" * 5000, type="long")
    bench.sleep(1)
    bench.send("n2", "lin-kv", type="late")
    record.close()
    return journal.read_trace(folder, 0, 10**10)


def test_the_journal_has_the_type_and_the_fate_of_each_message(tmp_path):
    trace, full_ns = recorded(tmp_path)
    sent = [event.message for event in trace.events if event.kind is Kind.SEND]
    assert [
        (Maelstrom.describe_message(each.data).split()[0], each.was_dropped, each.arrived_ns)
        for each in sent
    ] == [("cut", True, None), ("long", False, MS_NS), ("late", False, None)]
    assert full_ns is None


def test_a_journal_says_when_it_was_full(tmp_path, monkeypatch):
    monkeypatch.setattr(journal, "BYTES_MAX", 200)
    assert recorded(tmp_path)[1] == MS_NS


@pytest.mark.parametrize("line", ["{]", '{"message":' + "[" * 100_000], ids=["garbled", "nested"])
def test_a_damaged_journal_is_named(tmp_path, line):
    first = '{"at_ns": 1, "node": "n1", "event": "start"}'
    (tmp_path / journal.MESSAGES).write_text(f"{first}\n{line}\n")
    with pytest.raises(UsageError, match=r"messages\.jsonl:2: is damaged"):
        journal.read_trace(tmp_path, 0, 1)


LINE = b'{"src":"n1","dest":"n2","body":{}}\n'


@pytest.mark.parametrize(
    ("limit", "piece", "verdict", "why"),
    [
        ("LINES_PER_S_MAX", LINE * 50, "unknown", "more than 100 lines in one second, such as `{"),
        ("BYTES_PER_S_MAX", b"x" * 50, "unknown", "MiB in one second"),
        ("LINE_BYTES_MAX", b"x" * 50, "unknown", "line 2 of the output of n1 has no newline after"),
        (
            "BAD_LINES_MAX",
            b"y\n" * 50,
            "invalid",
            "n1 has written 150 lines that are not valid messages",
        ),
    ],
    ids=range(4),
)
def test_a_flood_ends_the_run_once(monkeypatch, limit, piece, verdict, why):
    monkeypatch.setattr(flood, limit, 100)
    bench = Bench(started=["n1"])
    bench.rest()
    bench.router.take_output("n1", piece * 2)
    assert not bench.stops
    for _ in range(2):
        bench.router.take_output("n1", piece)
    assert (bench.stops, bench.judged().verdict) == (1, verdict)
    assert why in bench.said[0]
    assert verdict == "invalid" or why in bench.judged().summary


def test_as_many_lines_in_more_time_are_no_flood(monkeypatch):
    monkeypatch.setattr(flood, "LINES_PER_S_MAX", 100)
    bench = Bench()
    for _ in range(3):
        bench.sleep(1)
        bench.router.take_output("n1", LINE * 100)
    assert bench.judged().verdict == "valid"


@pytest.mark.parametrize(("client", "is_told"), [("c0", True), ("c77", True), ("c1", False)])
def test_a_timeout_says_if_the_answer_went_to_a_client_that_has_never_asked(client, is_told):
    bench = Bench()
    bench.ask("c1", "n1", number=7)
    bench.router.give_up("c1")  # so an answer to this one is only late
    bench.ask("c2", "n1", number=7)
    bench.send("n1", client, type="read_ok", in_reply_to=7)
    bench.rest()
    assert (f"n1 sent its reply to {client}" in bench.router.give_up("c2").message) == is_told
