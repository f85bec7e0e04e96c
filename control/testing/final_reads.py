"""Adds the final reads and writes to the history of a test that chose its own operations."""

from functools import partial
from types import SimpleNamespace

from msgspec.structs import replace

from labrys.checkers.op import Op, OpType
from labrys.control.clients.router import Router
from labrys.control.nemesis.ledger import read_ledger
from labrys.control.run.deployment.clients import Clients, Clockwork
from labrys.control.run.final.final_phase import FinalClients
from labrys.control.run.final.recap import Recap
from labrys.control.run.steps.stop import Stop
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import stream
from labrys.control.store.leaders import recorded_roster
from labrys.control.store.run_directory import RunDirectory
from labrys.control.testing.nodes import Nodes
from labrys.control.testing.recorded import TestHistory


def clockwork_of(nodes: Nodes) -> Clockwork:
    """Return the clock of the nodes, and workers that follow it."""
    return SimpleNamespace(clock_ns=nodes.clock_ns, sleep=nodes.sleep, crew=nodes.crew)


def final_clients(
    scenario: Scenario,
    run: RunDirectory,
    nodes: Nodes,
    clients: Clients,
    history: TestHistory,
    margin_s: float,
    stop: Stop,
) -> FinalClients:
    """Return the workload's own clients, which follow the clients of the test in its history."""
    first_process, failed_count = history.new_process(), 0

    def record(op: Op) -> Op:
        """The interpreter counts its processes from 0, as the clients of the test did."""
        nonlocal failed_count
        failed_count += op.is_client and op.type in (OpType.FAIL, OpType.INFO)
        process = op.process + first_process if isinstance(op.process, int) else op.process
        return replace(history.record(replace(op, process=process)), process=op.process)

    def recap() -> Recap:
        """Begin anew each time, because an operation of the test may end at any time."""
        faults, roster = partial(read_ledger, run.ledger), partial(recorded_roster, run.path)
        whole = Recap(scenario, faults, is_scripted=True, roster=roster)
        whole.take(run.read_history().ops)
        return whole

    interpreter = partial(clients.interpreter, margin_s, clockwork_of(nodes), stop)
    # The test may never have asked a follower, so the reads move on from nodes that refuse them.
    rng = stream(scenario.spec.seed or 0, "router")
    return FinalClients(
        scenario,
        run,
        interpreter(record),
        interpreter,
        router=lambda without: Router(scenario.client_nodes, scenario.workload, rng),
        recorded=history.recorder.recorded,
        failed_count=lambda: failed_count,
        mark=lambda value, f: history.remark(f, value),
        clock_ns=nodes.clock_ns,
        sleep=nodes.sleep,
        recap=recap,
        is_scripted=True,
    )
