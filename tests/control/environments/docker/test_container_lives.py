"""Ends of containers by the events of the engine, and the jobs of a compose file."""

import io

import pytest

from labrys.checkers.logs.marks import STARTED, End
from labrys.control.environments.docker.containers import jobs
from labrys.control.environments.docker.containers.discovery import SERVICE
from labrys.control.environments.docker.containers.lives import Lives
from labrys.control.environments.docker.containers.output import MarkedLog
from labrys.control.environments.docker.containers.signals import signal_number
from labrys.control.errors import ClusterError


def test_the_log_has_each_end_that_no_kill_or_stop_caused():
    lives = Lives("SIGINT", lambda: None)
    lives.during.clear()
    events = [
        *(("start", {}), ("die", {"exitCode": "139"})),
        *(("start", {}), ("kill", {"signal": "2"}), ("die", {"exitCode": "0"})),
        *(("start", {}), ("kill", {"signal": "1"}), ("die", {"exitCode": "3"})),
    ]
    for second, (action, facts) in enumerate(events):
        lives.see({"Action": action, "Actor": {"Attributes": facts}, "timeNano": second * 10**9})
    lives.join()
    stamped = [b"1970-01-01T00:00:00.500000000Z one", b"1970-01-01T00:00:06.000000000Z  three\n"]
    log, file, endings = MarkedLog(), io.BytesIO(), lives.endings(7 * 10**9)
    log.write(file, stamped, endings)
    log.catch_up(file, endings, is_dead=True)
    assert [line.partition(" at_ms=")[0] for line in file.getvalue().decode().splitlines()] == [
        *(STARTED, "one", End(1, 139, 1000).line()),
        STARTED,
        *(STARTED, " three", End(3, 3, 2000).line()),
    ]
    assert lives.current() == (3, None)


@pytest.mark.parametrize(
    ("name", "number"), [("SIGRTMIN+3", 37), ("rtmax-2", 62), ("RTMIN", 34), ("SIGRTMIN+31", 0)]
)
def test_real_time_signals_have_the_numbers_that_docker_gives_them(name, number):
    assert signal_number(name) == number


class Service:
    """Runs for so many looks at it."""

    def __init__(self, looks, code=0, address="0B00007F"):
        self.looks, self.code, self.labels = looks, code, {SERVICE: "migrate"}
        self.sockets = f"sl local rem st\n0: {address}:1F40 00000000:0000 0A"

    def reload(self):
        self.looks -= 1
        self.attrs = {"State": {"Running": self.looks > 0, "ExitCode": self.code}}

    def logs(self, tail):
        return b"step 7 failed\n"


def wait_for(*services):
    return jobs.await_jobs(services, lambda one: one.sockets, print, lambda seconds: None)


def test_clients_wait_for_a_job_but_not_for_a_server():
    job, server = Service(50), Service(10**6, address="00000000")
    assert wait_for(job, server) == []
    assert (job.looks, server.looks) == (0, 10**6 - 1)


def test_a_failed_job_is_reported_with_its_log():
    with pytest.raises(ClusterError, match=r"(?s)migrate failed with exit code 3.*step 7 failed"):
        wait_for(Service(5, code=3))


def test_a_service_that_goes_on_is_an_error_only_if_it_was_a_job_after_all():
    (worker,) = wait_for(Service(10**6))
    jobs.assert_no_jobs([worker])
    worker.looks = 0
    with pytest.raises(ClusterError, match="migrate ran during the test"):
        jobs.assert_no_jobs([worker])


def test_what_the_file_shows_to_stay_is_no_job():
    services = {"a": {}, "job": {"restart": "on-failure"}, "web": {"ports": [80]}}
    services["worker"] = {"restart": "always"}
    assert jobs.possible_jobs({"services": services}, ["a"]) == ["job"]
