"""Serves coroutine functions as `serving` serves functions, and cancels slow requests."""

import asyncio
import contextlib
import json
from collections.abc import Awaitable, Callable
from typing import Any

from serving import PORT, parse_head, response

REQUEST_TIMEOUT_S = 1


async def serve(*functions: Callable[..., Awaitable[Any]]) -> None:
    """Serve until the process is stopped."""
    by_name = {function.__name__: function for function in functions}

    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):  # a disconnect
            while True:
                name, size = parse_head(await reader.readuntil(b"\r\n\r\n"))
                arguments = json.loads(await reader.readexactly(size) or "[]")
                try:
                    outcome = await asyncio.wait_for(by_name[name](*arguments), REQUEST_TIMEOUT_S)
                except Exception as error:
                    outcome = error
                writer.write(response(name, outcome))

    server = await asyncio.start_server(handle, "0.0.0.0", PORT)
    await server.serve_forever()
