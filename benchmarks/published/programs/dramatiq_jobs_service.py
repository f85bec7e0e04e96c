"""Usage: app|worker REDIS_ADDRESS APP_ADDRESS. A job reports its end to the app."""

import json
import logging
import sys
import threading
import time
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.middleware import Retries
from serving import serve

role, host, app = sys.argv[1:]
logging.basicConfig(level=logging.WARNING)
# By default, the jobs of a dead worker and failed jobs wait for minutes.
broker = RedisBroker(
    host=host,
    heartbeat_timeout=5000,
    maintenance_chance=200_000,
    middleware=[Retries(min_backoff=200, max_backoff=2000)],
)
dramatiq.set_broker(broker)


@dramatiq.actor
def work(key: str) -> None:
    time.sleep(0.05)
    with closing(HTTPConnection(app, 8000, timeout=2)) as connection:
        connection.request("POST", "/finish", json.dumps([key]))
        assert connection.getresponse().status == 200


def submit(key: str) -> None:
    work.send(key)


def finish(key: str) -> None:
    Path(f"{key}.done").touch()


def is_done(key: str) -> bool:
    return Path(f"{key}.done").exists()


def health() -> None:
    broker.client.ping()


if role == "worker":
    dramatiq.Worker(broker, worker_threads=4).start()
    threading.Event().wait()
else:
    serve(submit, finish, is_done, health)
