"""Checks a history with a model of its own. Usage: highest.py VALUE_THAT_WAS_READ."""

import sys

import labrys.checkers
from labrys.checkers.history import History
from labrys.checkers.models import Action, Illegal, Model
from labrys.checkers.op import Op, OpType


class Highest(Model):
    functions = {"write": "write", "read": "read"}  # noqa: RUF012 (as users do)
    pure = observers = frozenset({"read"})
    initial = 0

    def action(self, operation):
        return Action(operation.f, operation.invoke.value, operation.value)

    def step(self, state, action):
        if action.f == "write":
            return max(state, action.arg)
        return state if state == action.result else Illegal(f"the highest is {state}")


ops = [Op(kind, 0, "write", value=n) for n in (3, 2) for kind in (OpType.INVOKE, OpType.OK)]
ops += [Op(OpType.INVOKE, 0, "read"), Op(OpType.OK, 0, "read", value=int(sys.argv[1]))]
verdict = labrys.checkers.check(History(ops), Highest()).verdict
sys.exit({"valid": 0, "invalid": 10}[verdict])
