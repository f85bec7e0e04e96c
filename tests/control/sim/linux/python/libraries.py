"""What the standard library makes of many calls together."""

import asyncio
import os
import selectors
import shutil
import socket
import socketserver
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from seeing import LONG_S, case, content, later, opened, settle, tried


@case
def lines_through_a_file_object(near, far):
    far.sendall(b"one\ntw")
    later(lambda: (far.sendall(b"o\nrest"), far.close()))
    with near.makefile("rb") as file:
        near.close()
        yield list(file)


@case
def two_threads_read_one_socket(near, far):
    with ThreadPoolExecutor() as pool:
        readers = [pool.submit(near.recv, 1) for _ in range(2)]
        settle()
        far.send(b"ab")
        yield sorted(reader.result() for reader in readers)


@case
def one_thread_reads_while_another_writes(near, far):
    with ThreadPoolExecutor() as pool:
        reader = pool.submit(near.recv, 1)
        writer = pool.submit(near.sendall, bytes(600_000))
        yield len(far.recv(600_000, socket.MSG_WAITALL)), far.send(b"a")
        yield reader.result(), writer.result()


@case
def selector_changes_its_interest(near, far):
    with selectors.DefaultSelector() as selector:
        selector.register(near, selectors.EVENT_READ | selectors.EVENT_WRITE)
        yield [found for _, found in selector.select(LONG_S)]
        selector.modify(near, selectors.EVENT_READ)
        later(far.close)
        yield [found for _, found in selector.select(LONG_S)], near.recv(1)


@case
def large_file_is_sent(near, far):
    data = bytes(range(251)) * 2400
    near.settimeout(30)
    with open(opened(data), "rb") as file:
        sender = later(near.sendfile, file)
        yield far.recv(len(data), socket.MSG_WAITALL) == data
        sender.join()


@case
def threaded_server_stops():
    class Echo(socketserver.StreamRequestHandler):
        def handle(self):
            self.wfile.write(self.rfile.readline())

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Echo) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        with socket.create_connection(server.server_address) as near:
            yield near.send(b"a\n"), near.recv(9, socket.MSG_WAITALL)
        server.shutdown()


@case
def sqlite_with_two_connections():
    for mode in ("delete", "wal"):
        one, other = (sqlite3.connect(mode, timeout=0, isolation_level=None) for _ in range(2))
        with closing(one), closing(other):
            yield one.execute(f"pragma journal_mode={mode}").fetchone()
            one.executescript("create table t(x); insert into t values (1)")
            one.executescript("begin immediate; insert into t values (2)")
            yield other.execute("select x from t").fetchall()
            one.execute("commit")
            yield other.execute("select x from t").fetchall()
    yield sorted(os.listdir())


@case
def tree_is_copied_and_removed():
    os.makedirs("old/inner")
    opened(b"abc", "old/inner/file")
    shutil.copytree("old", "new")
    yield content("new/inner/file"), tried(shutil.rmtree, "old"), os.listdir()


@case
def event_loop_serves_a_stream():
    async def echo(reader, writer):
        writer.write(await reader.read())
        writer.close()

    async def talk():
        async with await asyncio.start_server(echo, "127.0.0.1", 0) as server:
            reader, writer = await asyncio.open_connection(*server.sockets[0].getsockname())
            writer.write(bytes(500_000))
            writer.write_eof()
            answer = await reader.read()
            writer.close()
            return await asyncio.to_thread(len, answer)

    yield asyncio.run(talk())
