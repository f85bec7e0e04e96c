"""Usage: app|worker REDIS_ADDRESS"""

import sys

from redis import Redis
from rq import Queue, SimpleWorker
from serving import serve

role, host = sys.argv[1:]
redis = Redis(host)
queue = Queue(connection=redis)


def submit(key: str) -> None:
    queue.enqueue("builtins.len", key, job_id=key, result_ttl=-1)


def is_done(key: str) -> bool:
    job = queue.fetch_job(key)
    if job and job.is_finished:
        return True
    # RQ does not run a job again if the worker lost it, so the application must.
    if key not in queue.job_ids:
        submit(key)
    return False


def health() -> None:
    redis.ping()


if role == "worker":
    SimpleWorker([queue], connection=redis).work(logging_level="WARNING")
else:
    serve(submit, is_done, health)
