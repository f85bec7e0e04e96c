"""Usage: REDIS_ADDRESS"""

import asyncio
import json
import sys
from typing import Any

from redis.asyncio import BlockingConnectionPool, Redis
from serving_async import serve


async def main(host: str) -> None:
    redis = Redis(connection_pool=BlockingConnectionPool(host=host, max_connections=10))

    async def get(key: str) -> Any:
        return json.loads(await redis.get(key) or "null")

    async def put(key: str, value: Any) -> None:
        await redis.set(key, json.dumps(value))

    async def health() -> None:
        await put("health", 1)

    await serve(get, put, health)


asyncio.run(main(*sys.argv[1:]))
