"""Runs the marked methods of a user's client, in the process where that client lives.

In a simulation that is the program of the clients. Only there can a coroutine be awaited, a result
be turned into JSON, and the traceback of a failed assertion be read.
"""

import inspect
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from labrys.checkers.promises.promise import NOT_YET, Kind, Method, place_of, shown
from labrys.checkers.promises.results import as_json
from labrys.checkers.run.errors import BAD_COMPLETION
from labrys.control.systems.clients.answers import answers_during
from labrys.control.systems.clients.raised import failed_assertion
from labrys.control.systems.clients.round_trips import count_round_trips
from labrys.control.systems.process_system import Access
from labrys.workloads.client import DefiniteError, IndefiniteError
from labrys.workloads.promises.client import CONNECT, COUNT_REQUESTS, DISCONNECT, OBSERVE
from labrys.workloads.promises.marks import marks_of

if TYPE_CHECKING:
    from labrys.control.systems.clients.event_loop import EventLoop

_LIKE_OPEN: Final = ("connect", "setup", "set_up", "start", "__enter__", "__aenter__")


def as_called(client: Any, access: Access) -> Any:
    """Return what labrys calls in place of a client: the client itself, unless it has marks."""
    methods = [mark.method for mark in marks_of(type(client)).values()]
    return _MarkedClient(client, methods, access) if methods else client


class _MarkedClient:
    """Has the members of the client. Its marked methods, `open` and `close` are never async."""

    def __init__(self, client: Any, methods: list[Method], access: Access) -> None:
        self.__client = client
        self.__access = access
        self.__loop: EventLoop | None = None
        # Under these names `open` and `close` are found even if operations have taken theirs.
        vars(self).update({CONNECT: self.open, DISCONNECT: self.close})
        vars(self).update({COUNT_REQUESTS: self.__count_requests, OBSERVE: self.__observe})
        vars(self).update({method.name: partial(self.__call, method) for method in methods})

    def __getattr__(self, name: str) -> Any:
        return getattr(self.__client, name)

    def __dir__(self) -> list[str]:
        own = "open", "close", CONNECT, DISCONNECT, COUNT_REQUESTS, OBSERVE
        return [*{*dir(self.__client), *own}]

    def open(self) -> None:
        self.__finished(self.__unmarked("open")())

    def close(self) -> None:
        disconnect = self.__unmarked("close")
        if self.__loop is None and not inspect.iscoroutinefunction(disconnect):
            disconnect()
        else:
            self.__event_loop().end(disconnect, self.__access.timeout_s)

    def __count_requests(self, name: str, arguments: Mapping[str, Any]) -> int:
        return count_round_trips(partial(getattr(self, name), **arguments))

    def __observe(self, name: str, arguments: Mapping[str, Any]) -> list[Any]:
        return answers_during(partial(getattr(self, name), **arguments))

    def __unmarked(self, name: str) -> Callable[[], Any]:
        """Return the client's method, or the inherited one if an operation has taken the name."""
        client = self.__client
        if name not in marks_of(type(client)):
            found = getattr(client, name, None)
            return found if callable(found) else lambda: None
        bases = (base for base in type(client).__mro__ if name not in marks_of(base))
        inherited = (getattr(base, name) for base in bases if hasattr(base, name))
        return partial(next(inherited, lambda client: None), client)

    def __call(self, method: Method, /, *arguments: Any, **named: Any) -> Any:
        try:
            result = self.__finished(getattr(self.__client, method.name)(*arguments, **named))
        except AttributeError as error:
            if error.obj is None or error.obj is self.__client:
                error.args = (f"{error}{self.__doubt_about_open()}",)
            raise
        except BaseException as error:
            if method.kind is Kind.EVENTUALLY and (assertion := failed_assertion(error)):
                raise DefiniteError(NOT_YET, assertion) from None
            raise
        try:
            return as_json(result)
        except (TypeError, RecursionError) as error:
            problem = f"{method.where}: {method.name} returned {shown(result)}, but {error}"
            raise IndefiniteError(BAD_COMPLETION, problem) from None

    def __doubt_about_open(self) -> str:
        """Return advice if the client seems to connect in a method that labrys does not call."""
        kind = type(self.__client)
        home_of_open = getattr(getattr(kind, "open", None), "__module__", "labrys.")
        for name in _LIKE_OPEN if home_of_open.startswith("labrys.") else ():
            function = getattr(kind, name, None)
            if inspect.isfunction(function) and name not in marks_of(kind):
                return (
                    f"; labrys never calls `{name}` at {place_of(function)}; if that method opens "
                    "the connection, rename it to `open`"
                )
        return ""

    def __finished(self, result: Any) -> Any:
        if not inspect.isawaitable(result):
            return result
        return self.__event_loop().run(result, self.__access.left_s())

    def __event_loop(self) -> "EventLoop":
        from labrys.control.systems.clients.event_loop import EventLoop  # asyncio is slow to load

        self.__loop = self.__loop or EventLoop()
        return self.__loop
