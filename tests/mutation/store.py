"""A store that is correct except for one call, and the connections through which clients use it."""

from collections.abc import Callable, Mapping
from functools import partial
from random import Random
from typing import Any

from tests.mutation.model import (
    DONE,
    FAILED,
    NOT_FOUND,
    UNKNOWN,
    Call,
    Model,
    Outcome,
    Response,
    State,
    frozen,
    thawed,
)
from tests.mutation.oracle import UNREPORTED, During, Exchange

from labrys.workloads.client import DefiniteError, IndefiniteError, RefusedError
from labrys.workloads.workload import Workload

_FAULTY_SHARE = 0.04
"""With faults, this share of the calls times out, and the same share fails."""
_LATE_SHARE = 0.2
"""The chance, before each call, that a delayed write takes effect."""
_MAELSTROM_CODES = {"not-found": 20, "mismatch": 22, "wrong-type": 22}


class Store:
    """Executes calls by a model, and records them."""

    def __init__(self, model: Model, faults: Random | None, lies: Mapping[int, Outcome]) -> None:
        """`lies` replaces the outcomes of calls, which are numbered from 0."""
        self.faults = faults
        self.during = During(-1, 0, 0, None)
        self.exchanges: list[Exchange] = []
        self.states: list[tuple[State, State]] = []
        """The states before and after each call."""
        self.unserved: list[Any] = []
        """The calls that the model or the connection does not know."""
        self._model = model
        self._lies = lies
        self._state: State = {}
        self._delayed: list[Call] = []

    def execute(self, call: Call, *, reports_found: bool = True) -> Response:
        """Return a success or a refusal, or raise the error of a fault."""
        if self.faults and self._delayed and self.faults.random() < _LATE_SHARE:
            self._state = self._model.step(self._state, self._delayed.pop(0))[1]
        before = self._state
        try:
            honest = self._with_faults(call, self._model.step(before, call))
        except NotImplementedError:
            self.unserved.append(call)
            raise
        response, self._state = self._lies.get(len(self.exchanges), honest)
        is_hidden = not reports_found and response[0] in ("mismatch", "wrong-type")
        self.states.append((before, self._state))
        seen = (response[0], UNREPORTED) if is_hidden else response
        self.exchanges.append(Exchange(call, seen, self.during))
        if response == UNKNOWN:
            raise IndefiniteError("timeout")
        if response == FAILED:
            raise DefiniteError("unavailable")
        return response[0], thawed(response[1])

    def _with_faults(self, call: Call, outcome: Outcome) -> Outcome:
        draw = self.faults.random() / _FAULTY_SHARE if self.faults else 2
        if draw >= 2:
            return outcome
        # A broker delivers a message again unless its acknowledgement arrived.
        if draw >= 1 or call[0] == "dequeue":
            return FAILED, self._state
        if draw < 1 / 3:
            return UNKNOWN, outcome[1]
        if draw < 2 / 3:
            self._delayed.append(call)
        return UNKNOWN, self._state


class Connection:
    """Offers what a workload needs. Each method becomes the call of the same name."""

    node, nodes = "n0", ("n0",)

    def __init__(self, store: Store, workload: Workload[Any], renamed: Mapping[str, str]) -> None:
        """`renamed` gives other calls for some methods."""
        self._store = store
        self._workload = workload
        self._renamed = renamed

    def open(self) -> None:
        pass

    def close(self) -> None:
        pass

    def __getattr__(self, f: str) -> Callable[..., Any]:
        if f not in self._workload.needs | {"delete"}:
            raise AttributeError(f)
        return partial(self._ask, f)

    def attempt(self, f: str, *arguments: Any) -> dict[str, Any]:
        response = self._store.execute((f, *frozen(arguments)))
        # This interface has only one way to say that a read found nothing.
        return dict([DONE if (f, response) == ("get", NOT_FOUND) else response])

    def request(self, body: Mapping[str, Any]) -> dict[str, Any]:
        """Answer a request as a Maelstrom node does."""
        try:
            return {"type": f"{body['type']}_ok", **self._fields(body)}
        except RefusedError as refusal:
            return {"type": "error", "code": _MAELSTROM_CODES[refusal.code]}

    def _ask(self, f: str, *arguments: Any, **options: Any) -> Any:
        call = (self._renamed.get(f, f), *frozen(arguments))
        code, value = self._store.execute(call, reports_found="request" not in self._workload.needs)
        if code != "ok":
            raise RefusedError(code, found=value)
        return value

    def _fields(self, body: Mapping[str, Any]) -> dict[str, Any]:
        match body:
            case {"type": "read", "key": key}:
                if (value := self._ask("get", key)) is None:
                    raise RefusedError("not-found")
                return {"value": value}
            case {"type": "read"}:
                if (value := self._ask("get", "all")) is None:
                    value = 0 if "counter" in self._workload.name else []
                return {"value": value, "messages": value}
            case {"type": "write"}:
                self._ask("put", body["key"], body["value"])
            case {"type": "cas"}:
                self._ask("cas", body["key"], body["from"], body["to"])
            case {"element": element} | {"message": element}:
                self._ask("insert", "all", element)
            case {"delta": delta}:
                self._ask("increase", "all", delta)
            case {"type": "txn"}:
                return {"txn": self._ask("txn", body["txn"])}
            case {"type": "echo"}:
                return {"echo": self._ask("echo", body["echo"])}
            case {"type": "generate"}:
                return {"id": self._ask("add", "ids", 1)}
            case {"type": "send"}:
                return {"offset": self._ask("send", body["key"], body["msg"])}
            case {"type": "poll"}:
                return {"msgs": dict(self._ask("fetch", [*body["offsets"].items()]))}
            case {"type": "commit_offsets"}:
                self._ask("mark", [*body["offsets"].items()])
            case {"type": "list_committed_offsets"}:
                return {"offsets": dict(self._ask("marks", body["keys"]))}
            case _:
                self._store.unserved.append(body)
        return {}
