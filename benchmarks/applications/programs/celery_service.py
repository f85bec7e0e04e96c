"""A Celery task, and an HTTP service for it: POST /KEY submits a job, and GET /KEY asks for it."""

import json
import os
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from celery import Celery
from kombu.exceptions import OperationalError
from redis import Redis, RedisError

redis = Redis(os.environ["REDIS"], socket_timeout=2)
app = Celery(broker=f"redis://{os.environ['REDIS']}")
app.conf.update(task_acks_late=True, broker_transport_options={"socket_timeout": 5})


@app.task(name="work", autoretry_for=(RedisError,), max_retries=None, default_retry_delay=1)
def work(key: str) -> None:
    redis.set(key, "done")


def submit(key: str) -> None:
    work.delay(key)
    redis.set(f"{key}/recent", 1, ex=5)


def is_done(key: str) -> bool:
    done, is_recent = redis.mget(key, f"{key}/recent")
    # Celery loses a job if Redis has handed it to a worker that dies, so the service resubmits it.
    if not (done or is_recent):
        submit(key)
    return bool(done)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        function = submit if self.command == "POST" else is_done
        try:
            status, result = 200, redis.ping() if self.path == "/health" else function(self.path)
        except (RedisError, OperationalError) as error:
            status, result = 500, str(error)
        body = json.dumps(result).encode()
        with suppress(OSError):  # the client has given up
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    do_POST = do_GET

    def log_request(self, *args: object) -> None:
        pass


if __name__ == "__main__":
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
