"""Serves queues. A consumer waits briefly for a message if its queue is empty."""

import asyncio
import math
from collections import defaultdict
from typing import Any

import anyio
from serving_async import serve

POLL_S = 0.1
streams: defaultdict[str, Any] = defaultdict(lambda: anyio.create_memory_object_stream(math.inf))


async def enqueue(key: str, value: Any) -> None:
    sender, _ = streams[key]
    await sender.send(value)


async def dequeue(key: str) -> Any:
    _, receiver = streams[key]
    with anyio.move_on_after(POLL_S):
        return await receiver.receive()
    return None


async def health() -> None:
    await enqueue("health", 1)
    await dequeue("health")


asyncio.run(serve(enqueue, dequeue, health))
