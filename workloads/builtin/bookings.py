"""The bookings workload: a room is booked by one statement of SQL if nothing overlaps.

The condition is a predicate over rows that may not exist yet. Serializable transactions keep it;
under snapshot isolation two clients can each find the room free, and both book it.
"""

from typing import Any, Final, cast

from labrys.checkers.op import Op, OpType
from labrys.checkers.run.answers import Answers
from labrys.workloads.builtin.compare import SqlStore
from labrys.workloads.client import DefiniteError, IndefiniteError, RefusedError
from labrys.workloads.generator import PENDING, Generator, Source, Step
from labrys.workloads.generator.context import Context
from labrys.workloads.keyed_workload import KeyedOptions, final_reads, keyed_ops, validate
from labrys.workloads.rows import rows_of
from labrys.workloads.run_keys import prefix_of
from labrys.workloads.store import KeyValue, KeyValueClient
from labrys.workloads.workload import Workload

READ_SHARE: Final = 0.1
_STEP: Final = 10
"""Requests move on in time, so that those of the same moment are for about the same time."""
_LENGTH_MAX: Final = 30

_MAKE: Final = (
    "CREATE TABLE IF NOT EXISTS bookings"
    " (id VARCHAR(200) PRIMARY KEY, room VARCHAR(200),"
    " start INTEGER, stop INTEGER, number INTEGER)",
    "CREATE INDEX IF NOT EXISTS bookings_by_time ON bookings (room, start)",
)
_BOOK: Final = (
    "INSERT INTO bookings SELECT '{room}-{number}', '{room}', {start}, {stop}, {number}"
    " WHERE NOT EXISTS (SELECT 1 FROM bookings"
    " WHERE room = '{room}' AND start < {stop} AND stop > {start}) RETURNING id"
)
_READ: Final = "SELECT start, stop, number FROM bookings WHERE room = '{room}' ORDER BY start, stop"


class BookingsOptions(KeyedOptions, frozen=True, forbid_unknown_fields=True):
    """Options of the bookings workload."""

    ops_per_key: int = 50
    """The number of operations on a room before a new room replaces it. Each room gets 90 to 100 %
    of this number."""


class BookingOps(Generator, frozen=True):
    """Bookings of one room at random times, and reads. Endless."""

    fresh: int = 1

    def op(self, ctx: Context) -> Step | None:
        process = ctx.free_process()
        if not isinstance(process, int):
            return PENDING, self
        if ctx.rng.random() < READ_SHARE:
            return Op(type=OpType.INVOKE, process=process, f="read", time=ctx.time), self
        start = self.fresh * _STEP + ctx.rng.randrange(_LENGTH_MAX)
        value = [start, start + ctx.rng.randint(1, _LENGTH_MAX), self.fresh]
        op = Op(type=OpType.INVOKE, process=process, f="book", value=value, time=ctx.time)
        return op, BookingOps(self.fresh + 1)


class BookingsClient(KeyValueClient):
    """Books by a single statement."""

    def __init__(self, kv: KeyValue) -> None:
        """Perform ops on `kv`, which offers `sql`."""
        super().__init__(kv)
        self._sql = cast(SqlStore, kv).sql
        self._has_table = False

    def perform(self, op: Op) -> Any:
        """Book the room, or return its bookings. Raises RefusedError if it is not free."""
        self._make_table()
        room = f"{prefix_of(self.kv)}{'room' if op.key is None else op.key}".replace("'", "''")
        match op.f:
            case "read":
                rows = self._sql(_READ.format(room=room)) or []
                return rows_of(rows, _is_booking, "a booking must be [start, stop, number]")
            case "book":
                start, stop, number = op.value
                if not self._sql(_BOOK.format(room=room, start=start, stop=stop, number=number)):
                    raise RefusedError("mismatch", "the room is not free")
                return op.value
            case f:
                raise ValueError(f"bookings: unknown operation {f!r}")

    def _make_table(self) -> None:
        """Create the table unless it exists. Nothing was booked if that fails."""
        if self._has_table:
            return
        try:
            for statement in _MAKE:
                self._sql(statement)
        except IndefiniteError as error:
            raise DefiniteError(error.code, f"before the booking: {error.message}") from error
        self._has_table = True


def _is_booking(row: list[Any]) -> bool:
    return [type(cell) for cell in row] == [int, int, int] and row[0] < row[1]


def main_ops(options: BookingsOptions, concurrency: int) -> Source:
    """Return the ops of the main phase."""
    return keyed_ops(options, concurrency, lambda key: BookingOps())


BOOKINGS: Final = Workload(
    name="bookings",
    description=("clients book free rooms with SQL; the bookings of a room must never overlap"),
    model="bookings",
    reads=frozenset({"read"}),
    writes=frozenset({"book"}),
    options=BookingsOptions,
    validate=validate,
    generator=main_ops,
    final_generator=final_reads,
    client=BookingsClient,
    needs=frozenset({"sql"}),
    also_checked=lambda options: [Answers()],
)
