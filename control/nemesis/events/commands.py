"""Commands: a user's faults that go out among the writes, such as a compaction.

An operator's cron job does not wait for a calm cluster. So a fault with the option `every_writes`
takes no turn in a schedule. It follows the acknowledged writes, whichever other faults are active.

Each target gets a fault of its own, in the background and in the lane of its node. A node that is
cut off therefore holds up neither the other nodes nor the nemesis. The history and the ledger have
these faults like any others, so a shrunk test lists the ones that matter.
"""

from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any, Final

from msgspec.structs import replace

from labrys.checkers.op import NEMESIS, Op, OpType
from labrys.checkers.support.fault_effects import COMMAND
from labrys.control.nemesis.events import events
from labrys.control.nemesis.events.background import BACKGROUND
from labrys.control.nemesis.faults.own import OwnFault
from labrys.control.nemesis.timing.fault_plan import LANE
from labrys.control.nemesis.timing.moves import conditions
from labrys.workloads.generator import NEVER, Generator, Pending, Step, assign, template
from labrys.workloads.generator.context import NEMESIS_MASK, Context

EVERY_WRITES: Final = "every_writes"
USUAL_EVERY: Final = 10
"""The `every_writes` of a hunt, and of a move whose test does not set it."""
POLL_NS: Final = 20_000_000
_LINGER_NS: Final = 100_000_000
"""A command stays active for this long after its response, since it may ask a node to exit."""
_AFTER_WRITE_NS: Final = 250
"""A list keeps the order of its steps only by their times, so a command must not tie with one."""


def kinds_in(faults: Iterable[str]) -> list[str]:
    """Return the kinds in the `faults` of a spec that are sent as commands."""
    options: Mapping[str, Any] = faults if isinstance(faults, Mapping) else {}
    return [kind for kind, its in options.items() if (its or {}).get(EVERY_WRITES)]


class Commands:
    """Decides which commands begin and end. Its caller lets the nemesis carry out the ops."""

    def __init__(
        self,
        packages: Iterable[OwnFault],
        seed: str,
        *,
        can_reach: Callable[[str], bool],
        is_running: Callable[[str, int], bool],
    ) -> None:
        """`is_running` says whether the command of a kind and lane is still being applied."""
        self._packages = {package.kind: package for package in packages}
        self._seed = seed
        self._can_reach, self._is_running = can_reach, is_running
        self._writes: Counter[str] = Counter()
        """By kind: the writes since it was last due."""
        self._turns: Counter[str] = Counter()
        self._due: dict[str, Mapping[str, Any]] = {}
        """By kind: the plan that waits for the nemesis."""
        self._starts: deque[Op] = deque()
        self._active: dict[tuple[str, int], int] = {}
        """By kind and lane: when the command is to be undone; NEVER while it runs."""

    @property
    def is_active(self) -> bool:
        """Whether any command has not been undone yet."""
        return bool(self._active)

    def is_running_on(self, nodes: Collection[str]) -> bool:
        """Whether a command on any of these nodes, or on the leader, has not returned yet."""
        return any(
            self._is_running(kind, lane)
            for kind, lane in self._active
            if not lane or self._packages[kind].env.nodes[lane - 1] in nodes
        )

    def see_write(self, kinds: Iterable[str] | None = None) -> None:
        """Count an acknowledged write for these kinds, or else for all."""
        for kind in self._packages if kinds is None else kinds:
            self._writes[kind] += 1
            if self._writes[kind] >= (self._packages[kind].every_writes or USUAL_EVERY):
                self.send(kind)

    def send(self, kind: str, turn: int | None = None) -> None:
        """Make a command due. A `turn` fixes its targets, whatever was sent before."""
        package = self._packages[kind]
        self._turns[kind] += 1
        self._writes[kind] = 0
        if turn is None:
            self._due[kind] = package.plan(self._turns[kind] - 1, f"{self._seed}/{kind}")
        else:
            self._due[kind] = package.plan(turn, kind)

    def next(self, now_ns: int) -> Op | Pending:
        """Return the next op of the nemesis, or when to ask again."""
        while self._due and not self._starts:
            kind = next(iter(self._due))
            self._starts += self._begin(self._packages[kind], self._due.pop(kind))
        if self._starts:
            return self._starts.popleft()
        for (kind, lane), until_ns in self._active.items():
            if until_ns == NEVER and not self._is_running(kind, lane):
                self._active[kind, lane] = now_ns + _LINGER_NS
            elif until_ns <= now_ns:
                del self._active[kind, lane]
                return _of_nemesis(self._packages[kind].stop_f, {LANE: lane})
        waits = (now_ns + POLL_NS if each == NEVER else each for each in self._active.values())
        return Pending(min(waits, default=NEVER))

    def _begin(self, package: OwnFault, plan: Mapping[str, Any]) -> Iterator[Op]:
        """Yield a start for each target that is neither down nor busy with the last command."""
        plans = {0: plan}  # The leader is known only once the fault is applied.
        if "nodes" in plan:
            plans = {
                package.env.nodes.index(node) + 1: conditions.aimed_at(plan, [node])
                for node in plan["nodes"]
                if self._can_reach(node)
            }
        for lane, its in plans.items():
            if not self._is_running(package.kind, lane):
                self._active[package.kind, lane] = NEVER
                how = {COMMAND: True, BACKGROUND: True, events.DELAY: 0, LANE: lane}
                yield _of_nemesis(package.start_f, {**its, **how})


class _Turns:
    """What `WithCommands` has to remember."""

    def __init__(self) -> None:
        self.steps = 0
        """How many of its ops have begun or ended."""
        self.unseen = 0
        """How many events of its current op are still to come."""
        self.not_before_ns = 0


class WithCommands(Generator, frozen=True):
    """The ops of `child`, which never sees the commands. It has state, so it is played once."""

    child: Generator
    commands: Commands
    is_write: Callable[[Op], bool]
    turns: _Turns

    @classmethod
    def of(cls, child: Generator, commands: Commands, is_write: Callable[[Op], bool]) -> Generator:
        """Return the generator for the beginning of a run."""
        return cls(child, commands, is_write, _Turns())

    def op(self, ctx: Context) -> Step | None:
        """Return the child's next op. If none is due, start or end a command."""
        if (step := self.child.op(self._without_commands(ctx))) is None:
            return None
        op, here = step[0], replace(self, child=step[1])
        if type(op) is not Pending or not ctx.free & NEMESIS_MASK:
            return op, here
        if ctx.time < self.turns.not_before_ns:
            return Pending(min(op.until, self.turns.not_before_ns)), here
        command = self.commands.next(ctx.time)
        if isinstance(command, Pending):
            return Pending(min(op.until, command.until)), here
        self.turns.unseen = 2
        return assign(ctx, command), here

    def update(self, ctx: Context, event: Op) -> Generator:
        """Count acknowledged writes, and pass every event except command events to `child`."""
        turns = self.turns
        if turns.unseen and not event.is_client:
            turns.unseen, turns.steps = turns.unseen - 1, turns.steps + 1
            return self
        if event.type is OpType.OK and self.is_write(event):
            self.commands.see_write()
        turns.not_before_ns = event.time + _AFTER_WRITE_NS
        return replace(self, child=self.child.update(self._without_commands(ctx), event))

    def _without_commands(self, ctx: Context) -> Context:
        """Workloads leave a key after a fault, which they need not do after a command."""
        return replace(ctx, _fault_steps=ctx._fault_steps - self.turns.steps)


def _of_nemesis(f: str, value: Mapping[str, Any]) -> Op:
    return replace(template(f, value), process=NEMESIS)
