"""The keys and their values, and for each client the answer to its last write."""

import json
from typing import Any


class Machine:
    def __init__(self, state: str) -> None:
        self._values, self._sessions = json.loads(state or "[{}, {}]")

    def state(self) -> str:
        return json.dumps([self._values, self._sessions])

    def read(self, key: str) -> dict[str, Any]:
        return {"value": self._values.get(key)}

    def apply(self, command: dict[str, Any], *, remember: bool) -> dict[str, Any]:
        """Do a write and return its answer. A write that was sent again gets its first answer."""
        number, answer = self._sessions.get(command["client"], (0, None))
        if command["number"] > number:
            answer = self._write(command["op"], command["key"], *command["arguments"])
            if remember:
                self._sessions[command["client"]] = (command["number"], answer)
        return answer

    def _write(self, op: str, key: str, value: Any, expect: Any = None) -> dict[str, Any]:
        if op == "cas" and key not in self._values:
            return {"error": "not-found"}
        if op == "cas" and self._values[key] != expect:
            return {"error": "mismatch"}
        if op == "append":
            value = [*self._values.get(key, []), value]
        if op == "add":
            value += self._values.get(key, 0)
        self._values[key] = value
        return {"value": value if op == "add" else None}
