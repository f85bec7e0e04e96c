"""The choices of one seed, and the fields of the test that they give."""

import inspect
import math
import random
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, TypeVar

import msgspec

from labrys.control.experiments.regression.variations import RACING_THREADS
from labrys.control.hunt.search import stated_promises
from labrys.control.hunt.strategies.subject import Has, Subject
from labrys.control.nemesis.package import deal
from labrys.control.scenario.timing import patient_timeout_s
from labrys.control.spec.spec import stream
from labrys.control.systems.aim import Aim
from labrys.workloads.builtin.transactions import TransactionOptions
from labrys.workloads.promises.workload import PromiseWorkload

_T = TypeVar("_T")
Fields = dict[str, Any]
Choices = Mapping[str, tuple[Any, ...]]
"""The values that each option is drawn from. None stands for the option's default."""

LAP: Final = 100
"""After this many seeds, a hunt begins again with the top of its list."""
WORKLOAD_OPTIONS: Final[Choices] = {
    "ops_per_key": (None, 20, 400),
    "threads_per_key": (None, None, 1, 2, 10),
    "values": (None, None, None, "small"),
    "consistency": (None, None, "lease"),
    "sessions": (None, None, True),
    "keys": (None, None, 2),
    "micros": (None, None, 2, 8),
    "updates_per_key": (None, None, 10),
}
"""The options of workloads that are drawn, unless a strategy has values of its own."""
NOT_TO_CLIENTS: Final = {"to_clients": False}
"""The clients are part of the test, and need not cope with responses that arrive in pieces."""
_PRODUCTION_EVERY: Final = 5
"""The interval between the seeds that keep all default settings of the system."""
_OF_EXTRAS: Final[Mapping[str, Fields]] = {"age": {"steps_max": 100}, "fragment": NOT_TO_CLIENTS}
_ATTEMPTS_IN_TURN: Final = 20
"""After this many rejected draws, dealt values are drawn at random, since they may be the cause."""
_SCHEDULES: Final = (RACING_THREADS, {"stall_every": 300, "preempt_every": 3, "cores": 2})
"""Both delay threads where they synchronize. The second also stalls them for longer at times."""


class Draw:
    """One attempt to draw the test of a seed."""

    def __init__(self, subject: Subject, seed: int, lap: int, turn: int, attempt: int = 0) -> None:
        """`turn` counts the earlier seeds of the same strategy."""
        self.subject = subject
        self.spec = subject.spec
        self.lap = lap
        self.turn = turn
        self.is_first = seed % LAP == 1
        self._seed = seed
        self._attempt = attempt

    def rng(self, what: str) -> random.Random:
        """Return the random stream for one choice."""
        return stream(self._seed, f"swarm/{what}/{self._attempt}")

    def deal(self, what: str, values: Sequence[_T]) -> _T:
        """Return the value whose turn it is.

        The first seeds of a strategy get the values in their order. After that they are shuffled
        again and again, separately for each choice, so that all combinations come up.
        """
        if self._attempt >= _ATTEMPTS_IN_TURN:
            return self.rng(what).choice(values)
        if self.turn < len(values):
            return values[self.turn]
        return deal([(value,) for value in values], self.turn, f"{self.lap}/{what}")

    def clients(self, wanted: int) -> int:
        """Return a number of clients near `wanted` that the user's options allow."""
        if "concurrency" in self.subject.asked_for:
            return self.spec.concurrency
        scenario, name = self.subject.scenario, "threads_per_key"
        is_open = name in _open_options(scenario.workload.options) - {*self.spec.workload_options}
        per_key = None if is_open else getattr(scenario.options, name, None)
        return math.ceil(wanted / per_key) * per_key if isinstance(per_key, int) else wanted

    def racing_threads(self) -> Fields:
        """Return the fields that delay threads where they synchronize, if that is possible."""
        return {**self.deal("threads", _SCHEDULES)} if self.subject.has_threads else {}

    def patient_clients(self, fields: Fields) -> Fields:
        """Return the field that lets some clients outwait the faults, unless the user set a limit.

        A client that hangs up never sees what a server does with its request after the fault.
        """
        serving = len(self.subject.scenario.client_nodes) if self.spec.roles else fields["nodes"]
        is_free = self.subject.asked_for.isdisjoint(("op_timeout", "patient_timeout"))
        if not is_free or fields["concurrency"] <= serving:
            return {}
        return {"patient_timeout": patient_timeout_s(self.spec)}

    def fields(self, drawn: Mapping[str, Any]) -> Fields:
        """Return all fields of the test, with the drawn values for those that are not given."""
        asked_for = self.subject.asked_for
        drawn = {"fault_timing": None, **drawn}
        fields: Fields = msgspec.to_builtins(self.spec)
        return fields | {name: value for name, value in drawn.items() if name not in asked_for}

    def faults(self, drawn: Iterable[str] | Mapping[str, Mapping[str, Any]]) -> Fields:
        """Return the field `faults`. Options that the user has given replace the drawn options."""
        options, given = drawn if isinstance(drawn, Mapping) else {}, self.subject.fault_options
        return {"faults": {kind: {**(given.get(kind) or options.get(kind, {}))} for kind in drawn}}

    def extra(self, kind: str) -> Fields:
        """Return the options of a kind that only some moves or rounds have.

        Unless the user has chosen the faults, a seed does not depend on its effect.
        """
        is_chosen = "faults" in self.subject.asked_for
        return {} if is_chosen else {"optional": True, **_OF_EXTRAS.get(kind, {})}

    def options(
        self, of_workloads: Choices, aim: Aim | None = None, *, varies_system: bool = True
    ) -> Fields:
        """Return the options of workload and system: given ones, the aim's, then drawn ones."""
        spec, scenario = self.spec, self.subject.scenario
        system, accepted = scenario.system, scenario.workload.options
        # The defaults of a promise are the user's, or those that keep its check decidable.
        known = () if isinstance(scenario.workload, PromiseWorkload) else _open_options(accepted)
        options = {name: among for name, among in of_workloads.items() if name in known}
        aimed = (
            {name: n for name, n in aim.workload_options.items() if name in known} if aim else {}
        )
        settings = self._settings() if varies_system else {}
        of_system = {**settings, **(aim.options if aim else {}), **spec.system_options}
        options["level"] = stated_promises.levels(system, scenario.workload)
        if accepted is TransactionOptions:
            options["level"] = (system.transaction_level({**system.option_defaults, **of_system}),)
        return {
            "workload_options": self._chosen(options) | aimed | spec.workload_options,
            "system_options": of_system,
        }

    def _settings(self) -> Fields:
        """Return options of the system. The first seed lowers all limits, and some seeds none."""
        system, among = self.subject.scenario.system, self.subject.swarm_options
        if Has.SIMULATOR not in self.subject.has and Has.PEERS in self.subject.has:
            among = {name: _without_waiting(name, values) for name, values in among.items()}
        if system.aims() or system._speaks_lines:  # Aims lower the limits that they need.
            return self._chosen(among)
        if self.is_first:
            lowered = {name: [it for it in its if it is not None] for name, its in among.items()}
            return {name: its[0] for name, its in lowered.items() if its}
        return self._chosen(among) if self._seed % _PRODUCTION_EVERY else {}

    def _chosen(self, among: Choices) -> Fields:
        chosen = {name: self.rng(name).choice(values) for name, values in among.items()}
        return {name: value for name, value in chosen.items() if value is not None}


def _without_waiting(name: str, values: tuple[Any, ...]) -> tuple[Any, ...]:
    """Leave out the longest of several timeouts, since each election would take real time."""
    numbers = {value for value in values if isinstance(value, int | float)}
    if "timeout" not in name or len(numbers) < 2:
        return values
    return tuple(value for value in values if value != max(numbers))


def _open_options(options: type[msgspec.Struct]) -> set[str]:
    """Return the options of a workload that no class of the user has given a default."""
    own = (each for each in options.__mro__ if not each.__module__.startswith("labrys."))
    return {*options.__struct_fields__}.difference(*map(inspect.get_annotations, own))
