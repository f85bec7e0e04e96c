"""Usage: BACKEND_ADDRESS"""

import asyncio
import sys
from typing import Any

from aiohttp import ClientSession, TCPConnector
from serving_async import serve


async def main(host: str) -> None:
    session = ClientSession(f"http://{host}:8000", connector=TCPConnector(limit=10))

    async def forward(name: str, *arguments: Any) -> Any:
        async with session.post(f"/{name}", json=arguments) as response:
            return (await response.json(content_type=None))["result"]

    async def get(key: str) -> Any:
        return await forward("get", key)

    async def put(key: str, value: Any) -> None:
        await forward("put", key, value)

    async def health() -> None:
        await put("health", 1)

    await serve(get, put, health)


asyncio.run(main(*sys.argv[1:]))
