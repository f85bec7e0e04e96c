"""What a script of episodes can ask of the workload."""

from enum import Enum, auto


class Focus(Enum):
    """What the next calls are for."""

    WRITES = auto()
    """A fault is to interrupt them, so most of them write to one object."""
    READS = auto()
    """Only their number matters, so most of them read, which leaves nothing more to check."""
    RACES = auto()
    """They are the usual mix of reads and writes."""
    GROWTH = auto()
    """They let the large object grow."""


class Steering:
    """The base class suits workloads that choose their keys and their reads by themselves."""

    focus: Focus | None = None
    """Without one, the usual mix and the growth share the workers."""
    workers: int | None = None
    """How many workers are in use, if some are kept in reserve."""
    is_extreme = False
    """Whether the next writes have large values, or arguments from the ends of their ranges."""
    writers = 0
    """The mask of the workers whose next operation writes a register that nothing overwrites."""

    @property
    def has_unanswered(self) -> bool:
        """Whether `retry` has calls to repeat."""
        return False

    @property
    def is_checking(self) -> bool:
        """Whether some reads of the last `check` have no answer yet."""
        return False

    @property
    def can_grow(self) -> bool:
        """Whether an object still has to grow."""
        return False

    @property
    def lacks_objects(self) -> bool:
        """Whether the next calls can only create objects, although there are other writes."""
        return False

    @property
    def conditions(self) -> int:
        """The number of calls that show whether the background job of an object is done."""
        return 0

    @property
    def is_job_done(self) -> bool:
        """Whether all conditions of the last `check_job` have held."""
        return True

    @property
    def has_reads(self) -> bool:
        """Whether the workload reads at all before its final phase."""
        return True

    def begin_episode(self, *, is_extreme: bool) -> None:
        """Learn that a fault is about to interrupt the next calls."""
        self.is_extreme = is_extreme

    def retry(self) -> None:
        """Let the next calls repeat those that a fault has left without an answer."""

    def renew(self) -> None:
        """Let the next calls go to new objects."""

    def check(self) -> None:
        """Let the next calls read the objects that were written since the last check."""

    def check_job(self) -> None:
        """Let the next calls try the conditions of the object that was written last."""
