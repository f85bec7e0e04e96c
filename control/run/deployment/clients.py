"""Connects the clients of a test to its system, and creates the interpreter that drives them."""

from collections.abc import Callable
from functools import partial
from typing import Any, Protocol

from labrys.checkers.op import Op
from labrys.control.clients.guarded import GuardedClient
from labrys.control.clients.interpreter import Flag, Interpreter, Patient
from labrys.control.clients.worker import Crew
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.spec import stream
from labrys.control.systems.clients.marked import as_called
from labrys.control.systems.clients.operation import operation
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.user_code.file_names import is_file
from labrys.workloads import run_keys
from labrys.workloads.client import Client
from labrys.workloads.generator.context import mask_of
from labrys.workloads.registry import WORKLOADS


class Clockwork(Protocol):
    """The clock of a test, and workers that follow it."""

    def clock_ns(self) -> int: ...
    def sleep(self, seconds: float, /) -> None: ...
    def crew(self) -> Crew: ...


class Clients:
    """The clients of one test."""

    def __init__(
        self,
        scenario: Scenario,
        run: str,
        system: Callable[[], ProcessSystem],
        address: Callable[[str], str],
        report: Callable[[str], None] = lambda error: None,
    ) -> None:
        """`run` is the name of the run directory. `system` returns the system once it has been
        started. `report` gets the errors that a client should not have raised."""
        self._scenario = scenario
        self._run = run
        self._system = system
        self._address = address
        self._report = report

    def quiet(self) -> "Clients":
        """Return the same clients, but without reports of their errors."""
        return Clients(self._scenario, self._run, self._system, self._address)

    def of(self, scenario: Scenario) -> "Clients":
        """Return the clients of another workload on the same system."""
        return Clients(scenario, self._run, self._system, self._address, self._report)

    def at(
        self,
        node: str,
        margin_s: float | None = None,
        of: Callable[[Any], Client] | None = None,
        timeout_s: float | None = None,
    ) -> Client:
        """Return a new client of the workload, or one that `of` makes from the connection.

        Where earlier tests may have left data, its keys begin with the name of the run.
        """
        scenario = self._scenario
        access = scenario.access(margin_s, timeout_s)

        def make() -> Client:
            system = self._system()
            own = as_called(system.client(node, access), access)
            connection = run_keys.of_run(system, own, self._run)
            return (
                of(connection) if of else scenario.workload.client_of(scenario.options, connection)
            )

        return _CountingClient(
            make,
            self._report,
            lambda: self._address(node),
            access.begin,
            self._may_refuse,
            scenario.declared,
        )

    def interpreter(
        self, margin_s: float, clockwork: Clockwork, stop: Flag, record: Callable[[Op], Op]
    ) -> Interpreter:
        """Return an interpreter for these clients alone, without a nemesis."""
        return interpreter_for(
            self._scenario,
            partial(self.at, margin_s=margin_s),
            margin_s,
            clock_ns=clockwork.clock_ns,
            sleep=clockwork.sleep,
            crew=clockwork.crew,
            record=record,
            nemesis=lambda op: op,
            stop=stop,
        )

    def _may_refuse(self, op: Op) -> bool:
        """Whether a refusal of `op` with an unknown code can be an answer about the data.

        A correct store has no reason in its data to refuse a plain read or write.
        """
        workload = self._scenario.workload
        is_built_in = WORKLOADS.get(workload.name) is workload
        if is_built_in and not is_file(self._scenario.spec.system):
            return False  # the built-in clients use the codes of labrys for their answers
        return op.f == "cas" or not is_built_in


class _CountingClient(GuardedClient):
    """Lets a `JsonClient` know which requests belong to the same operation."""

    def invoke(self, op: Op) -> Op:
        with operation.running():
            return super().invoke(op)


def interpreter_for(
    scenario: Scenario,
    clients: Callable[..., Client],
    margin_s: float,
    *,
    clock_ns: Callable[[], int],
    sleep: Callable[[float], None],
    crew: Callable[[], Crew],
    record: Callable[[Op], Op],
    nemesis: Callable[[Op], Op],
    stop: Flag,
    nemesis_timeout_s: float = 60.0,
    is_held: Callable[[], bool] = bool,
    flush: Callable[[], None] | None = None,
) -> Interpreter:
    """Return an interpreter that gives up on an operation `margin_s` after its limit.

    `clients` takes a node, and for a patient client also the keyword `timeout_s`.
    """
    spec, patient = scenario.spec, None
    if (patient_s := spec.patient_timeout) is not None:
        workers = mask_of(scenario.patient_workers)
        patient = Patient(workers, partial(clients, timeout_s=patient_s), patient_s + margin_s)
    return Interpreter(
        clients=clients,
        nodes=scenario.client_nodes,
        concurrency=spec.concurrency,
        nemesis=nemesis,
        record=record,
        clock=clock_ns,
        rng=stream(spec.seed or 0, "interpreter"),
        op_timeout_s=spec.op_timeout + margin_s,
        is_read=scenario.workload.has_no_effect,
        stop=stop,
        nemesis_timeout_s=nemesis_timeout_s,
        crew=crew,
        sleep=sleep,
        is_held=is_held,
        flush=flush,
        patient=patient,
    )
