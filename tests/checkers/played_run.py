"""Writes the history and the ledger of a run by hand."""

from labrys.checkers.checker import Evidence
from labrys.checkers.fault import FaultEvent, FaultStage
from labrys.checkers.history import FINAL, HEAL, MAIN, PHASE, History
from labrys.checkers.op import NEMESIS, Op, OpType

NODES = ("n1", "n2", "n3")
SECOND = 1_000_000_000


def is_read(op):
    return op.f == "read"


class Played:
    """Each operation takes a tenth of a second."""

    def __init__(self):
        self.ops, self.faults, self.now = [], [], 0
        self.mark(MAIN)

    def mark(self, phase):
        self.ops.append(Op(OpType.INFO, NEMESIS, PHASE, time=self.now, value=phase))
        return self

    def heal(self):
        return self.mark(HEAL).mark(FINAL)

    def op(self, f, node="n1", key="k", *, error=None, value=None):
        fields = {"process": len(self.ops), "f": f, "key": key, "node": node, "value": value}
        self.ops.append(Op(OpType.INVOKE, time=self.now, **fields))
        self.now += SECOND // 10
        self.ops.append(
            Op(OpType.FAIL if error else OpType.OK, time=self.now, error=error, **fields)
        )
        return self

    def fault(self, kind, targets, from_s, until_s, *, plan=(), observed=()):
        """`until_s` None: it is never undone."""
        same = {"id": len(self.faults) + 1, "kind": kind, "time": round(from_s * SECOND)}
        self.faults += [
            FaultEvent(stage=FaultStage.PLANNED, targets=tuple(targets), plan=dict(plan), **same),
            FaultEvent(stage=FaultStage.APPLIED, **same),
            FaultEvent(
                stage=FaultStage.EVIDENCE, took_effect=True, observed=dict(observed), **same
            ),
        ]
        if until_s is not None:
            undone = same | {"time": round(until_s * SECOND)}
            self.faults.append(FaultEvent(stage=FaultStage.UNDONE, **undone))
        return self

    def judged(self, checker, **more):
        kinds = tuple(dict.fromkeys(event.kind for event in self.faults))
        faults = sorted(self.faults, key=lambda event: event.time)
        return checker.check(
            History(self.ops), Evidence(faults=faults, planned_faults=kinds, **more)
        )
