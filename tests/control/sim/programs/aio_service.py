"""A store on asyncio. n1 keeps the data in a file; the other nodes pass requests on to it.

n1 also asks its peers for their time, in the order of a set of objects: that is the order of their
addresses in memory.
"""

import asyncio
import json
import os
import random
import sys
import uuid
from datetime import datetime


class Peer:
    def __init__(self, address):
        self.address = address


class Store:
    def __init__(self):
        self.values = {}
        if os.path.exists("data/log"):
            with open("data/log") as log:
                self.values.update(json.loads(line) for line in log if line.endswith("\n"))
        os.makedirs("data", exist_ok=True)
        self.log = open("data/log", "a")  # noqa: SIM115

    def ask(self, what, key=None, value=None, expect=None):
        if what == "time":
            return str(datetime.now())
        if what == "get":
            return self.values.get(key)
        if what == "cas" and (key not in self.values or self.values[key] != expect):
            return "mismatch"
        self.log.write(json.dumps([key, value]) + "\n")
        self.log.flush()
        os.fsync(self.log.fileno())
        self.values[key] = value
        return None


async def ask(address, line):
    async with asyncio.timeout(1):
        reader, writer = await asyncio.open_connection(address, 8000)
        writer.write(line)
        answer = await reader.readline()
        writer.close()
        return answer


async def main(name, primary, *others):
    store = Store() if name == "n1" else None

    async def serve(reader, writer):
        try:
            while line := await reader.readline():
                if store is None and b'"time"' not in line:
                    writer.write(await ask(primary, line))
                else:
                    answer = Store.ask(store, *json.loads(line))
                    writer.write(json.dumps(answer).encode() + b"\n")
        except (OSError, TimeoutError):
            pass
        finally:
            writer.close()

    await asyncio.start_server(serve, port=8000)
    print(f"{name} is up as {uuid.uuid4()}", flush=True)
    peers = {Peer(address) for address in others * 5}
    while True:
        await asyncio.sleep(random.uniform(0.1, 0.3))
        if store is not None:
            for peer in peers:
                try:
                    print(peer.address, await ask(peer.address, b'["time"]\n'))
                except (OSError, TimeoutError) as error:
                    print(peer.address, type(error).__name__)


asyncio.run(main(*sys.argv[1:]))
