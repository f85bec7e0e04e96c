"""The event loop of one async client. It runs only while one of the client's methods does."""

import asyncio
import inspect
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from labrys.workloads.client import IndefiniteError


class EventLoop:
    """Runs one coroutine at a time, in the thread of its caller."""

    def __init__(self) -> None:
        self._loop = asyncio.new_event_loop()
        self._running = threading.Lock()
        self._task: asyncio.Future[Any] | None = None

    def run(self, awaitable: Awaitable[Any], seconds: float) -> Any:
        """Return the result. Raises IndefiniteError if it takes longer, or the loop is ended."""
        with self._running:
            self._task = task = asyncio.ensure_future(awaitable, loop=self._loop)
            timer = self._loop.call_later(seconds, task.cancel)
            try:
                return self._loop.run_until_complete(task)
            except asyncio.CancelledError:
                raise IndefiniteError("timeout", "the call was cancelled at its deadline") from None
            finally:
                timer.cancel()

    def end(self, disconnect: Callable[[], Any], seconds: float) -> None:
        """Cancel the current call, from any thread, and close the client and the loop."""
        if self._loop.is_closed():
            return
        if self._task is not None:
            self._loop.call_soon_threadsafe(self._task.cancel)
        try:
            with suppress(IndefiniteError):
                self.run(_closing(disconnect), seconds)
        finally:
            self._loop.close()


async def _closing(disconnect: Callable[[], Any]) -> None:
    try:
        if inspect.isawaitable(result := disconnect()):
            await result
    finally:
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for task in others:
            task.cancel()
        await asyncio.gather(*others, return_exceptions=True)
