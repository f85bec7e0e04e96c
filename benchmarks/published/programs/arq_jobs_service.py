"""Usage: app|worker REDIS_ADDRESS"""

import asyncio
import sys
from typing import Any

from arq import Worker, create_pool
from arq.connections import RedisSettings
from arq.jobs import Job
from serving_async import serve


async def work(context: Any) -> None:
    await asyncio.sleep(0.05)


async def app(settings: RedisSettings) -> None:
    redis = await create_pool(settings)

    async def submit(key: str) -> None:
        await redis.enqueue_job("work", _job_id=key)

    async def status(key: str) -> str:
        return (await Job(key, redis).status()).value

    async def is_done(key: str) -> bool:
        return await status(key) == "complete"

    async def health() -> None:
        await redis.ping()

    await serve(submit, status, is_done, health)


role, host = sys.argv[1:]
if role == "worker":
    Worker([work], redis_settings=RedisSettings(host), keep_result_forever=True).run()
else:
    asyncio.run(app(RedisSettings(host)))
