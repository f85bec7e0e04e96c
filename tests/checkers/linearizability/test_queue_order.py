"""Orders of FIFO queues in which values repeat, beside all orders that there are."""

import random
from functools import cache

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Evidence, Limits
from labrys.checkers.history import FOREVER, History
from labrys.checkers.linearizability.checker import Linearizable
from labrys.checkers.linearizability.kernel import is_order_of
from labrys.checkers.linearizability.queue_order import QueueOrder
from labrys.checkers.linearizability.steps import Compiler, Steps
from labrys.checkers.models.model import Illegal
from labrys.checkers.models.queues import FifoQueue
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import Verdict

MODEL = FifoQueue()


def recorded(
    rng: random.Random, events: int, clients: int, values: int, crashed: float, wrong: float = 0.0
) -> History:
    """What clients saw of a queue; each operation takes effect somewhere in between."""
    queue: list[int] = []
    ops: list[Op] = []
    open_: dict[int, list[Op]] = {}
    process = list(range(clients))
    while len(ops) < events:
        client = rng.randrange(clients)
        begun = open_.get(client)
        if begun is None:
            f = rng.choice(["enqueue", "dequeue"])
            value = rng.randrange(values) if f == "enqueue" else None
            open_[client] = [Op(type=OpType.INVOKE, process=process[client], f=f, value=value)]
            ops += open_[client]
        elif len(begun) == 1:
            result = begun[0].value
            if begun[0].f == "enqueue":
                queue.append(result)
            elif queue:
                result = queue.pop(0)
            if begun[0].f == "dequeue" and rng.random() < wrong:
                result = rng.choice([None, *range(values)])
            begun.append(Op(type=OpType.OK, process=process[client], f=begun[0].f, value=result))
        else:
            if rng.random() >= crashed:
                ops.append(begun[1])
            else:
                process[client] = 1 + max(process)
            del open_[client]
    return History(ops)


def steps_of(history: History) -> Steps:
    return Compiler(MODEL).steps(history.operations)


def has_order(steps: Steps) -> bool:
    """Try all orders."""

    @cache
    def go_on(left: frozenset[int], state: tuple[str, ...]) -> bool:
        first = min((steps.ret[one] for one in left), default=FOREVER)
        if first == FOREVER:
            return True
        for one in left:
            if steps.call[one] < first:
                after = MODEL.step(state, steps.action(one))
                if not isinstance(after, Illegal) and go_on(left - {one}, after):
                    return True
        return False

    return go_on(frozenset(range(len(steps))), ())


def test_an_order_is_found_where_there_is_one() -> None:
    rng = random.Random(3)
    seen = set()
    for _ in range(1_000):
        steps = steps_of(recorded(rng, rng.randint(4, 22), rng.randint(2, 4), 3, 0.1, 0.1))
        queue = QueueOrder(steps)
        order = queue.find(Budget(Limits()))
        is_right = has_order(steps)
        assert (order is not None) is is_right, list(steps)
        assert queue.is_certain
        assert order is None or is_order_of(MODEL, order, steps)
        if not is_right:
            stuck = queue.stuck(Budget(Limits()))
            until = steps.chosen(n for n, call in enumerate(steps.call) if call < stuck.event)
            until.ret = [ret if ret < stuck.event else FOREVER for ret in until.ret]
            assert has_order(until)
            until.ret[stuck.step] = stuck.event
            assert not has_order(until)
        seen.add(is_right)
    assert seen == {True, False}


def test_many_concurrent_enqueues_of_few_values_are_judged() -> None:
    """All their orders would be too many: a search gives up at some of these."""
    rng = random.Random(11)
    verdicts = set()
    for wrong in (0.0, 0.05) * 20:
        history = recorded(rng, 120, 6, 5, 0.05, wrong)
        limits = Limits(moves=60_000)
        result = Linearizable("fifo-queue").check(history, Evidence(limits=limits))
        verdicts.add(result.verdict)
        assert wrong or result.verdict is Verdict.VALID
        for finding in result.findings:
            assert finding.data["prefix_length"] > 0
            assert "is a bug" not in finding.message
    assert verdicts == {Verdict.VALID, Verdict.INVALID}
