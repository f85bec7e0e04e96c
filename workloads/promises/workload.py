"""The workload of a client with marked methods; see docs/promise-reference.md."""

import itertools
import random
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Annotated, Any, Final

import msgspec

from labrys.checkers.checker import DataChecker
from labrys.checkers.history import RETURNED, Operation
from labrys.checkers.op import Op, OpType
from labrys.checkers.promises.kept import EVENTUALLY_WITHIN_S, Promises
from labrys.checkers.promises.model import PlainModel
from labrys.checkers.promises.promise import READS, WRITES, Kind, Promise, PromiseError
from labrys.workloads import option_error
from labrys.workloads.client import DefiniteError
from labrys.workloads.generator import Generator, template
from labrys.workloads.generator.operation_plan import play
from labrys.workloads.planned_operation import PlannedOperation
from labrys.workloads.promises.client import COUNTING, PromiseClient
from labrys.workloads.promises.final_phase import FinalPhase, OnlyReads
from labrys.workloads.promises.known import Known
from labrys.workloads.promises.listed import Listed, check_listed, without_ids
from labrys.workloads.promises.main_phase import MainPhase
from labrys.workloads.promises.marks import Mark, did_you_mean, marks_of, of_kind
from labrys.workloads.promises.mistakes import check_all_are_marked, check_client, check_model
from labrys.workloads.promises.planner import Planning
from labrys.workloads.promises.rehearsal import rehearsed
from labrys.workloads.registry import WORKLOADS
from labrys.workloads.workload import Workload

FINAL_NUMBERS: Final = 1_000_000_000
"""Added to the numbers for `unique` in the final phase, so that they are new."""
_COUNTED_NUMBERS: Final = 1_600_000_000
"""The same for the calls that follow it. They all fit into a 32-bit column."""
_COUNTED_CREATIONS: Final = 4


class PromiseOptions(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The options of every such workload."""

    ops_per_key: Annotated[int, msgspec.Meta(ge=1, le=10**9)] = 20
    """After about this number of answered calls, an object is replaced by a new one."""
    eventually_within_s: Annotated[float, msgspec.Meta(ge=0, le=10**6)] = EVENTUALLY_WITHIN_S
    """How long after the recovery an `@eventually` may still fail."""
    unique_from: Annotated[int, msgspec.Meta(ge=0, le=10**9)] = 1
    """The first number for `unique`."""
    grow_to: Annotated[int, msgspec.Meta(ge=0, le=10**6)] = 0
    """One object gets this many successful calls of a single operation."""


class PromiseWorkload(Workload[Any], frozen=True, kw_only=True):
    """A workload that calls marked methods."""

    marked: type
    """The class of the client."""
    marks: Mapping[str, Mark]
    promise: Promise
    states_patience: bool = False
    """Whether the user has given `eventually_within_s` to `Workload.of`."""
    stated_options: frozenset[str] = frozenset()
    """The names of all options that the user has given to it."""

    @property
    def has_one_object(self) -> bool:
        """Whether its model describes the service as a whole."""
        is_keyed = any(method.has_key for method in self.promise.of_kind(*WRITES, Kind.QUERY))
        return self.promise.model is not None and not is_keyed

    def checker(self, options: PromiseOptions) -> DataChecker:
        if self.promise.model is None:
            return Promises(self.promise, options.eventually_within_s)
        return Workload.checker(self, options)

    def client_of(self, options: PromiseOptions, connection: Any) -> PromiseClient:
        return PromiseClient(self.promise, connection)

    def main_phase(self, options: PromiseOptions) -> MainPhase:
        """Return the planner behind `generator`."""
        return _main_phase(self.promise, self.marks, options)

    def as_list(
        self, planned: Sequence[PlannedOperation], operations: Iterable[Operation]
    ) -> list[PlannedOperation]:
        """Return the list that was taken from these operations, so that another run can play it."""
        return without_ids(planned, operations, self.marks)

    def playing(self, planned: Sequence[PlannedOperation], concurrency: int) -> Generator:
        """Return the generator of such a list."""
        return Planning(Listed(play(planned, concurrency), self.marks))

    def counted_creations(self, options: PromiseOptions, name: str) -> list[Op]:
        """Return calls of a `@creates` method whose results are their numbers of requests."""
        rng, numbers = random.Random(0), itertools.count(options.unique_from + _COUNTED_NUMBERS)
        return [
            template(
                name,
                {**Known(None).arguments(self.marks[name], rng, numbers), COUNTING: True},
                key=f"counted{number}-{name}",
            )
            for number in range(_COUNTED_CREATIONS)
        ]

    def reads_of(self, key: str) -> list[Op]:
        """Return the reads of an object that has no results yet; they are the same for all keys."""
        rng, numbers = random.Random(0), itertools.count(FINAL_NUMBERS)
        return [
            template(mark.method.name, arguments, key=key)
            for mark in of_kind(self.marks, *READS)
            if mark.method.has_key
            for arguments in Known(key).all_arguments(mark, rng, numbers)
        ]

    def checks_after(self, options: PromiseOptions, creations: Iterable[Operation]) -> FinalPhase:
        """Return the final reads of objects that exist although their creation was interrupted."""
        made = (
            msgspec.structs.replace(one.invoke, type=OpType.OK, value={RETURNED: None})
            for one in creations
        )
        within_s, first = options.eventually_within_s, options.unique_from + FINAL_NUMBERS
        return OnlyReads(self.promise, self.marks, within_s, made, first)


def workload_of(
    client: type,
    model: type | None = None,
    transient: Collection[str] = (),
    name: str | None = None,
    **defaults: Any,
) -> PromiseWorkload:
    """See `Workload.of`."""
    if not isinstance(client, type):
        raise PromiseError("Workload.of takes the class of the client, not an instance")
    is_list = isinstance(transient, Collection) and not isinstance(transient, str)
    if not is_list or not all(isinstance(code, str) for code in transient):
        raise PromiseError('transient: give a list of error codes, such as ["busy"]')
    marks = marks_of(client)
    check_client(client, marks, has_model=model is not None)
    methods = {each: mark.method for each, mark in marks.items()}
    promise = Promise(methods, model, DefiniteError, frozenset(transient))
    for method in (method for method in methods.values() if method.others):
        if model is not None:
            raise PromiseError(
                f"{method.name} takes other_key(), but a model describes only one object; check "
                "it with an @invariant instead, or let one key name a group of objects",
                method.where,
            )
        if not any(each.has_key or each.kind is Kind.CREATES for each in methods.values()):
            raise PromiseError(
                f"{method.name} takes other_key(), but no method takes `key`", method.where
            )
    if model is not None:
        check_model(model, marks)
        check_all_are_marked(client, model, marks)
        promise = rehearsed(promise, marks, client)

    def main_phase(options: PromiseOptions, concurrency: int) -> Generator:
        return Planning(_main_phase(promise, marks, options))

    def final_phase(options: PromiseOptions, concurrency: int, recorded: Iterable[Op]) -> Generator:
        within_s, first = options.eventually_within_s, options.unique_from + FINAL_NUMBERS
        return Planning(FinalPhase(promise, marks, within_s, recorded, first))

    def also_checked(options: PromiseOptions) -> list[Promises]:
        return [] if model is None else [Promises(promise, options.eventually_within_s)]

    return PromiseWorkload(
        name=_name_of(client) if name is None else name,
        description=(vars(client).get("__doc__") or ", ".join(marks)).strip().partition("\n")[0],
        model=type((model or client).__name__, (PlainModel,), {"promise": promise}),
        reads=frozenset(method.name for method in promise.of_kind(*READS)),
        writes=frozenset(method.name for method in promise.of_kind(*WRITES)),
        options=_options_with(defaults),
        validate=lambda options, concurrency: None,
        generator=main_phase,
        final_generator=final_phase,
        client=partial(PromiseClient, promise),
        also_checked=also_checked,
        check_operation=partial(check_listed, marks=marks),
        marked=client,
        marks=marks,
        promise=promise,
        states_patience="eventually_within_s" in defaults,
        stated_options=frozenset(defaults),
    )


def _main_phase(promise: Promise, marks: Mapping[str, Mark], options: PromiseOptions) -> MainPhase:
    return MainPhase(promise, marks, options.ops_per_key, options.unique_from, options.grow_to)


def _name_of(client: type) -> str:
    name = re.sub(r"(?<=[a-z0-9])(?=[A-Z])|_+", "-", client.__name__).strip("-").lower()
    return f"own-{name}" if name in WORKLOADS else name


def _options_with(defaults: Mapping[str, Any]) -> type[PromiseOptions]:
    types = PromiseOptions.__annotations__
    for name in defaults:
        if name not in types:
            meant = did_you_mean(name, [*types, "model", "transient", "name"])
            raise PromiseError(f"Workload.of has no option `{name}`{meant}")
    try:
        msgspec.convert(defaults, PromiseOptions)
    except msgspec.ValidationError as error:
        raise PromiseError(option_error.describe(error, PromiseOptions)) from None
    fields = [(name, types[name], default) for name, default in defaults.items()]
    made: Any = msgspec.defstruct("PromiseOptions", fields, bases=(PromiseOptions,))
    options: type[PromiseOptions] = made
    return options
