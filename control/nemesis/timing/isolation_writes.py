"""Makes sure that a leader gets a write right after it has been cut off.

A read blocks there until it times out. A node has only a few clients, so often all of them would
begin with a read, and none could show that the leader still acknowledges writes.
"""

from msgspec.structs import replace

from labrys.checkers.op import NEMESIS, Op
from labrys.control.nemesis.faults.partition import ISOLATE_LEADER
from labrys.workloads.generator import Generator, Step
from labrys.workloads.generator.context import Context, Mask
from labrys.workloads.promises.steering import Steering


class IsolationWrites(Generator, frozen=True):
    """The ops of `child`. Some workers rest while the cut is made, and then each writes once."""

    child: Generator
    steering: Steering
    workers: Mask
    is_cutting: bool = False

    def op(self, ctx: Context) -> Step | None:
        step = self.child.op(
            replace(ctx, free=ctx.free & ~self.workers) if self.is_cutting else ctx
        )
        return step and (step[0], replace(self, child=step[1]))

    def update(self, ctx: Context, event: Op) -> Generator:
        is_cutting = self.is_cutting
        if event.process != NEMESIS:
            if self.steering.writers:
                self.steering.writers &= ~ctx.bit_of(event.process)
        elif is_cutting:
            self.steering.writers, is_cutting = self.workers, False
        elif isinstance(plan := event.value, dict):
            # Only a completion has `fault`. A cut that waits for an event needs all the traffic.
            is_cutting = plan.get("shape") == ISOLATE_LEADER and not plan.keys() & {"fault", "at"}
        return replace(self, child=self.child.update(ctx, event), is_cutting=is_cutting)
