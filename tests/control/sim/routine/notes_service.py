"""Keeps notes behind HTTP. Its argument names a function below, which adds one habit or bug."""

import ctypes
import itertools
import json
import os
import signal
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

NOTES = Path("notes")
STARTED_AT = time.time()
lock = threading.Lock()
refusals = []
"""Functions of a request that may return a status with which it is refused."""


def remove(older_than_s=-1):
    with lock:
        for note in NOTES.iterdir():
            if time.time() - float(note.read_text() or 0) > older_than_s:
                note.unlink()


def on_term(handler):
    signal.signal(signal.SIGTERM, lambda *_: handler())


def every(period_s, job):
    def repeat():
        while True:
            time.sleep(period_s)
            job()

    threading.Thread(target=repeat, daemon=True).start()


# ---- shutting down ----


def plain():
    pass


def wipes_on_exit():
    on_term(lambda: (remove(), os._exit(0)))


def saves_on_exit():
    remove()
    saved = Path("saved")
    for name in json.loads(saved.read_text()) if saved.exists() else ():
        (NOTES / name).write_text("0")
    on_term(lambda: (lock.acquire(), saved.write_text(json.dumps(os.listdir(NOTES))), os._exit(0)))


def ignores_term():
    signal.signal(signal.SIGTERM, signal.SIG_IGN)


def raises_on_exit():
    on_term(lambda: 1 / 0)


def segfaults_on_exit():
    on_term(lambda: ctypes.string_at(0))


def leaves_child():
    """The child wipes the notes if it gets SIGTERM, or if it outlives its parent."""
    wipe = "rm -f notes/*"
    script = f"trap '{wipe}' TERM; read line; sleep 0.4; {wipe}"
    child = subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, start_new_session=True)
    on_term(lambda: (child, time.sleep(0.1), os._exit(0)))


# ---- the passing of time ----


def timer_wipes():
    threading.Timer(777, remove).start()


def poll_wipes():
    """It shows only its next tick, and notices the hour up to 20 s late."""
    due = [STARTED_AT + 3600]
    every(20, lambda: due and time.time() > due[0] and (due.clear(), remove()))


def expires():
    every(30, lambda: remove(older_than_s=600))


def resets_hourly():
    def reset():
        while True:
            time.sleep(3600 - time.time() % 3600)
            remove()

    threading.Thread(target=reset, daemon=True).start()


def crashes_daily():
    every(86400, lambda: ctypes.string_at(0))


def stale_token(refreshes=False):
    """Its own token for another service is valid for an hour."""
    issued = [time.time()]
    refusals.append(lambda request: 503 if time.time() - issued[-1] > 3600 else None)
    if refreshes:
        every(1800, lambda: issued.append(time.time()))


def fresh_token():
    stale_token(refreshes=True)


def ends_sessions():
    """The credentials that the clients were given are valid for an hour."""
    refusals.append(lambda request: 401 if time.time() - STARTED_AT > 3600 else None)


def has_watchdog():
    ticks = [time.monotonic()]
    every(0.2, lambda: ticks.append(time.monotonic()))
    every(0.1, lambda: time.monotonic() - ticks[-1] > 60 and os._exit(3))


def replaces_silent_workers():
    """A worker beats every 15 s, and is replaced after 30 s of silence. The tenth one is fatal."""
    beat = Path("beat")

    def supervise():
        for _ in range(10):
            beat.write_text(str(time.monotonic()))
            if not (worker := os.fork()):
                while True:
                    time.sleep(15)
                    Path("next-beat").write_text(str(time.monotonic()))
                    Path("next-beat").replace(beat)
            while time.monotonic() - float(beat.read_text()) < 30:
                time.sleep(1)
            os.kill(worker, signal.SIGKILL)
            os.waitpid(worker, 0)
        raise RuntimeError("the workers keep hanging")

    in_thread(supervise)


def kills_helpers_and_crashes_daily():
    def use_helper():
        if not (helper := os.fork()):
            signal.pause()
        os.kill(helper, signal.SIGKILL)
        os.waitpid(helper, 0)

    every(1800, use_helper)
    crashes_daily()


def in_thread(job, *args):
    """Run a job whose error crashes the process."""
    threading.excepthook = lambda _: ctypes.string_at(0)
    threading.Thread(target=job, args=args, daemon=True).start()


def times_its_jobs(ticks=lambda: 50, pause_s=0, timeout_s=8):
    """A job takes 50 ticks of 0.1 s, and has a timeout."""

    def job(done):
        for _ in range(ticks()):
            time.sleep(0.1)
        done.set()

    def supervise():
        while True:
            if pause_s:
                time.sleep(pause_s)
            in_thread(job, done := threading.Event())
            assert done.wait(timeout_s)

    in_thread(supervise)


def jobs_get_slow():
    times_its_jobs(lambda: 50 if time.time() - STARTED_AT < 200 else 90)


def times_rare_jobs():
    times_its_jobs(pause_s=100)


def rare_jobs_are_slow():
    times_its_jobs(lambda: 90, pause_s=100)


def times_long_jobs():
    times_its_jobs(lambda: 700, pause_s=600, timeout_s=100)


def long_jobs_are_slow():
    times_its_jobs(lambda: 1100, pause_s=600, timeout_s=100)


def long_polls():
    """n2 polls n1. Its event loop shows only its ticker, and not the timeout."""
    import asyncio

    async def answer(reader, writer):
        while await reader.readline():
            await asyncio.sleep(5)
            writer.write(b"nothing new\n")

    async def tick():
        for _ in itertools.count():
            await asyncio.sleep(1)

    async def poll():
        ticker = asyncio.create_task(tick())
        await asyncio.start_server(answer, "0.0.0.0", 8001)
        await asyncio.sleep(1)
        if os.uname().nodename == "n1":
            await ticker
        reader, writer = await asyncio.open_connection("n1", 8001)
        while ticker:
            writer.write(b"poll\n")
            await asyncio.wait_for(reader.readline(), 15)

    in_thread(asyncio.run, poll())


def checks_its_beats():
    """Both timers are periodic, and the faster one has to fire between two of the slower one."""
    beats = []

    def check():
        while True:
            time.sleep(7)
            assert beats
            beats.clear()

    in_thread(check)
    every(3, lambda: beats.append(1))


# ---- disk errors ----


def stops_late():
    """After a disk error it serves nothing, and exits three seconds later."""

    def give_up(*_):
        if not refusals and isinstance(sys.exception(), OSError) and sys.exception().filename:
            refusals.append(lambda request: 503)
            threading.Timer(3, os._exit, [1]).start()

    Server.handle_error = give_up


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_):
        pass


class Handler(BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm, wbufsize = "HTTP/1.1", True, -1

    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        _, verb, key = self.path.split("/")
        status, result = next(filter(None, (refuse(self) for refuse in refusals)), 200), None
        if status == 200:
            result = getattr(self, verb)(key)
        body = json.dumps(result).encode()
        self.wfile.write(
            b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)
        )

    def add(self, key):
        with lock:
            (NOTES / ".new").write_text(str(time.time()))
            (NOTES / ".new").rename(NOTES / key)

    def number(self, _):
        """Add a note with the lowest free number."""
        with lock:
            free = next(each for each in itertools.count() if not (NOTES / str(each)).exists())
            (NOTES / str(free)).write_text(str(time.time()))
            return free

    def compact(self, key):
        """With the key `careless`, it loses the notes that are added meanwhile."""
        kept = {*NOTES.iterdir()}
        time.sleep(0.2)
        with lock:
            for note in {*NOTES.iterdir()} - kept if key == "careless" else ():
                note.unlink()

    def has(self, key):
        with lock:
            return (NOTES / key).exists()


NOTES.mkdir(exist_ok=True)
globals()[sys.argv[1].replace("-", "_")]()
Server(("", 8000), Handler).serve_forever()
