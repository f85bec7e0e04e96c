"""Serves the files in the current folder. An update awaits other work while it holds the lock."""

import asyncio
import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from aiorwlock import RWLock
from serving_async import serve

WORK_S = 0.002
lock = RWLock()


def read(key: str) -> Any:
    path = Path(f"{key}.json")
    return json.loads(path.read_text()) if path.exists() else None


def write(key: str, value: Any) -> None:
    Path(f"{key}.new").write_text(json.dumps(value))
    os.replace(f"{key}.new", f"{key}.json")


async def update(key: str, change: Callable[[Any], Any]) -> Any:
    async with lock.writer_lock:
        value = change(read(key))
        await asyncio.sleep(WORK_S)
        write(key, value)
    return value


async def get(key: str) -> Any:
    async with lock.reader_lock:
        return read(key)


async def append(key: str, value: Any) -> None:
    await update(key, lambda old: [*(old or ()), value])


async def add(key: str, delta: int) -> int:
    return await update(key, lambda old: (old or 0) + delta)


async def health() -> None:
    await add("health", 1)


asyncio.run(serve(get, append, add, health))
