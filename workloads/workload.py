"""The definition of a workload: the operations of its clients, and how to check their results.

A workload is a record of plain functions and strings, so everything about it is known without
running it: the command line lists its options, `labrys check` uses its model. `registry` has all of
them by name.
"""

import difflib
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Generic, TypeVar

import msgspec

from labrys.checkers.catalogue import Kind, checker_for
from labrys.checkers.checker import Checker, DataChecker
from labrys.checkers.op import Op
from labrys.checkers.responses.checker import Responses
from labrys.checkers.responses.wrong_types import WrongTypes
from labrys.workloads import option_error
from labrys.workloads.booleans import with_booleans
from labrys.workloads.client import Client
from labrys.workloads.generator import Source
from labrys.workloads.responses.recording import RecordingClient
from labrys.workloads.store import Consistency, KeyValue

OptionsT = TypeVar("OptionsT", bound=msgspec.Struct)


class Workload(msgspec.Struct, Generic[OptionsT], frozen=True):
    """A set of operations, the client that performs them and the model that checks them.

    `OptionsT` is a frozen Struct with `forbid_unknown_fields`, whose fields define the workload's
    options. In the functions below, `concurrency` is the number of client threads.
    """

    name: str
    description: str
    """A description in one line."""
    model: Kind
    """The model that checks its histories: a name, as `labrys check --model`, or a class."""
    reads: frozenset[str]
    """The `f` values of read-only ops. A read without a response counts as failed."""
    writes: frozenset[str]
    """The `f` of ops that may change data."""
    options: type[OptionsT]
    validate: Callable[[OptionsT, int], None]
    """`(options, concurrency)`: raises ValueError, with advice, for options that cannot be
    combined."""
    generator: Callable[[OptionsT, int], Source]
    """`(options, concurrency)`: returns the client ops of the main phase.

    They should be endless and unthrottled, because labrys adds the rate and the time limit.
    """
    final_generator: Callable[[OptionsT, int, Iterable[Op]], Source]
    """`(options, concurrency, ops recorded so far)`: returns the reads to run after recovery.

    The generator includes its own pauses and ends when every thread has finished its reads. labrys
    adds a time limit. Do not keep the recorded ops, since a long run may have too many.
    """
    client: Callable[[KeyValue], Client]
    """Creates the client of one worker from its connection to the store."""
    consistency: Callable[[OptionsT], Consistency] = lambda options: Consistency.LINEARIZABLE
    """`(options)`: the consistency that reads ask for."""
    needs: frozenset[str] = frozenset()
    """The operations that a system's clients must offer."""
    sessions: Callable[[OptionsT], bool] = lambda options: False
    """`(options)`: whether writes belong to a session, and are repeated."""
    level: Callable[[OptionsT], str | None] = lambda options: None
    """`(options)`: the consistency level, as `labrys check --level`; None: the model's default."""
    initial: Callable[[OptionsT], Any] = lambda options: None
    """`(options)`: the initial value of an object, as `labrys check --initial`."""
    client_by_options: Callable[[OptionsT, KeyValue], Client] | None = None
    """`(options, connection)`: creates the client, if it depends on options; otherwise `client`
    does."""
    is_read_only: Callable[[Op], bool] = lambda op: False
    """Returns whether a particular op in `writes` only reads, such as a read-only transaction."""
    also_checked: Callable[[OptionsT], Sequence[Checker]] = lambda options: ()
    """`(options)`: the checkers to run in addition to the model's checker."""
    first_requests: Callable[[OptionsT, Sequence[str]], Sequence[Mapping[str, Any]]] = (
        lambda options, nodes: ()
    )
    """`(options, nodes)`: the bodies to send to every node with `request` before the first op."""
    check_operation: Callable[[Op], None] = lambda op: None
    """Raises ValueError, with advice, for a listed operation that its client cannot perform."""
    final_write: Callable[[str | None, int], Op | None] = lambda key, number: None
    """`(key, number)`: a write to this key that a correct store accepts, for the final phase. No
    earlier write has used `number`. If it returns None, the write is chosen by the model."""

    @staticmethod
    def of(
        client: type,
        *,
        model: type | None = None,
        transient: Collection[str] = (),
        name: str | None = None,
        **options: Any,
    ) -> "Workload[Any]":
        """Return a workload that calls the decorated methods of the class `client`.

        `model` is a plain class that describes how one object behaves. `transient` lists the error
        codes of refusals that say nothing about the object. `options` are defaults for `--option`.
        Raises ValueError if the client or the model has a mistake.
        """
        from labrys.workloads.promises.workload import workload_of

        return workload_of(client, model, transient, name, **options)

    def has_no_effect(self, op: Op) -> bool:
        """Whether `op` never changes the data."""
        return op.f in self.reads or self.is_read_only(op)

    def client_of(self, options: OptionsT, connection: KeyValue) -> Client:
        """Return the client of one worker."""
        by_options = self.client_by_options
        make = self.client if by_options is None else partial(by_options, options)
        for checker in self.also_checked(options):
            if isinstance(checker, Responses | WrongTypes):
                keeps_all = isinstance(checker, Responses) and not checker.of_registers
                return RecordingClient(make, connection, keeps_all=keeps_all)
        return make(connection)

    def checker(self, options: OptionsT) -> DataChecker:
        """Return the checker of the histories."""
        return checker_for(self.model, level=self.level(options), initial=self.initial(options))


def parse_options(
    workload: Workload[OptionsT], options: Mapping[str, Any], *, concurrency: int
) -> OptionsT:
    """Return the checked options. Raises ValueError with the invalid option and how to fix it."""
    known = workload.options.__struct_fields__
    for name in options:
        if name not in known:
            close = difflib.get_close_matches(name, known, n=1)
            meant = f" (did you mean {close[0]}?)" if close else ""
            raise ValueError(
                f"workload {workload.name} has no option {name!r}{meant}; its options are "
                f"{', '.join(known)}"
            )
    try:
        parsed = msgspec.convert(with_booleans(options, workload.options), workload.options)
    except msgspec.ValidationError as error:
        problem = option_error.describe(error, workload.options)
        raise ValueError(f"workload {workload.name}: {problem}") from error
    workload.validate(parsed, concurrency)
    return parsed
