"""What servers in Python do, with their usual libraries."""

import asyncio
import dbm.dumb
import http.client
import http.server
import logging
import logging.handlers
import mmap
import os
import queue
import select
import shelve
import shutil
import socket
import socketserver
import sqlite3
import tempfile
import threading
import time
from concurrent import futures
from contextlib import closing, contextmanager

from seeing import (
    HERE,
    LONG_S,
    MOMENT_S,
    bound,
    case,
    content,
    error_of,
    later,
    listener,
    opened,
    pair,
    settle,
    tried,
)


@contextmanager
def _serving(server):
    with server:
        threading.Thread(target=server.serve_forever, args=(MOMENT_S,)).start()
        try:
            yield server.server_address
        finally:
            server.shutdown()


class _Doubler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])) * 2
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@case
def http_connection_is_kept():
    with (
        _serving(http.server.ThreadingHTTPServer((HERE, 0), _Doubler)) as address,
        closing(http.client.HTTPConnection(*address, timeout=LONG_S)) as client,
    ):
        for size in (1, 300_000):
            client.request("POST", "/", bytes(size))
            yield len(client.getresponse().read())


@case
def plain_socketserver_cannot_restart():
    with _serving(socketserver.TCPServer((HERE, 0), socketserver.BaseRequestHandler)) as address:
        yield socket.create_connection(address).recv(1)
    yield error_of(socketserver.TCPServer, address, socketserver.BaseRequestHandler)


@case
def two_threads_read_one_file_object():
    near, far = pair()
    with near.makefile("rb") as file, futures.ThreadPoolExecutor() as pool:
        readers = [pool.submit(file.readline) for _ in range(2)]
        settle()
        far.send(b"a\n")
        later(far.send, b"b\n")
        yield sorted(reader.result() for reader in readers)


@case
def event_loop_waits_for_a_slow_reader():
    async def talk():
        near, far = pair()
        _, writer = await asyncio.open_connection(sock=near)
        writer.write(bytes(8 << 20))
        try:
            await asyncio.wait_for(writer.drain(), 5 * MOMENT_S)
        except TimeoutError:
            far.close()
        try:
            await writer.drain()
        except ConnectionError:
            return "waited, then broken"

    yield asyncio.run(talk())


@case
def event_loop_takes_datagrams():
    async def talk():
        loop, taken = asyncio.get_running_loop(), asyncio.Queue()

        class Taker(asyncio.DatagramProtocol):
            def datagram_received(self, data, _):
                taken.put_nowait(data)

            def error_received(self, error):
                taken.put_nowait(type(error).__name__)

        with bound(socket.SOCK_DGRAM) as far:
            near, _ = await loop.create_datagram_endpoint(Taker, remote_addr=far.getsockname())
            far.sendto(b"a", near.get_extra_info("sockname"))
            first = await taken.get()
        near.sendto(b"b")
        with closing(near):
            return first, await taken.get()

    yield asyncio.run(talk())


@case
def event_loop_in_a_thread():
    with closing(asyncio.new_event_loop()) as loop:
        thread = later(loop.run_forever)
        yield asyncio.run_coroutine_threadsafe(asyncio.sleep(MOMENT_S, "a"), loop).result(LONG_S)
        loop.call_soon_threadsafe(loop.stop)
        thread.join()


@case
def futures_run_out_and_are_cancelled():
    began, go = threading.Event(), threading.Event()
    with futures.ThreadPoolExecutor(1) as pool:
        first, second = pool.submit(lambda: began.set() or go.wait()), pool.submit(int)
        began.wait()
        yield error_of(first.result, MOMENT_S), second.cancel(), first.cancel(), go.set()
        yield first.result()


@case
def sqlite_waits_for_a_lock():
    with (
        closing(sqlite3.connect("db", isolation_level=None, check_same_thread=False)) as one,
        closing(sqlite3.connect("db", isolation_level=None)) as other,
    ):
        one.executescript("pragma journal_mode=wal; create table t(x); begin immediate")
        thread = later(one.execute, "commit")
        yield other.execute("insert into t values (1)").rowcount
        thread.join()


@case
def shelf_is_opened_again():
    for value in ("a", "b" * 600):
        with shelve.Shelf(dbm.dumb.open("shelf")) as shelf:
            yield len(shelf.get("key", ""))
            shelf["key"] = value


@case
def log_is_rotated_by_a_thread():
    records, file = queue.Queue(), logging.handlers.RotatingFileHandler("log", "a", 8, 2)
    writer = logging.handlers.QueueListener(records, file)
    writer.start()
    for number in range(4):
        records.put(logging.makeLogRecord({"msg": f"line {number}"}))
    writer.stop()
    file.close()
    yield {name: content(name) for name in sorted(os.listdir())}


@case
def file_is_replaced_under_its_reader():
    old = opened(b"old")
    with tempfile.NamedTemporaryFile(dir=".", delete=False) as file:
        file.write(b"new")
        file.flush()
        os.fsync(file)
    os.replace(file.name, "file")
    shutil.copyfile("file", "copy")
    yield os.read(old, 9), content("copy"), abs(time.time() - os.stat("copy").st_mtime) < 600


@case
def mapped_file_grows():
    with mmap.mmap(opened(b"abc"), 0) as memory:
        memory.resize(5)
        memory[3:] = b"de"
        yield memory.flush(), content(), abs(time.time() - os.stat("file").st_mtime) < 600


@case
def allocated_file_has_the_time_of_day():
    os.posix_fallocate(opened(), 0, 9)
    opened(b"abc", "cut")
    os.truncate("cut", 1)
    opened(b"", "touched")
    os.utime("touched")
    yield [abs(time.time() - os.stat(name).st_mtime) < 600 for name in ("file", "cut", "touched")]


@case
def select_takes_a_closed_socket():
    door = listener()
    door.close()
    yield tried(select.select, [door], [], [], 0), tried(door.accept)
