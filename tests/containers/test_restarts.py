"""What happens to a container behind the back of labrys: a restart, a disk over its folder."""

from tests.containers.compose_command import needed
from tests.whole_runs import eventually

from labrys.checkers.logs.marks import ENDED, read_end
from labrys.control.environments.docker.containers.discovery import Cluster
from labrys.control.environments.docker.containers.from_image import ImagesEnvironment
from labrys.control.environments.docker.containers.user_cluster import ContainersEnvironment
from labrys.control.nemesis import shim

CRASHES = """
rm /var/log/labrys/crash 2>/dev/null && exec sleep 1000
until [ -e /var/log/labrys/crash ]; do sleep 0.05; done
exit 3
"""


def test_a_crash_is_recorded_and_the_rules_follow_when_docker_restarts(image, tmp_path):
    needed()
    node = {"image": image, "command": ["sh", "-c", CRASHES], "restart": "always"}
    job = {"image": image, "command": ["sh", "-c", "sleep 1; : >/out/done"]}
    model = {"services": {"a": node, "job": {**job, "volumes": [f"{tmp_path}:/out"]}}}
    model["x-labrys"] = {"shared_volumes": [str(tmp_path)]}
    env = ContainersEnvironment(("n1",), tmp_path, print, Cluster(("a",), tmp_path, model))
    try:
        env.provision()
        assert (tmp_path / "done").exists()
        assert env.run("n1", "iptables -N LABRYS-TEST; : >/var/log/labrys/crash").code == 0
        first = env._joined["n1"]
        eventually(lambda: env._joined["n1"] != first, "the sidecar has moved")
        assert env.run("n1", "iptables -S LABRYS-TEST && ls /sys/class/net/eth0").code == 0
        env.collect_logs("n1", tmp_path / "n1")
    finally:
        env.destroy()
    lines = (tmp_path / "n1/log").read_text().splitlines()
    assert [read_end(line).code for line in lines if line.startswith(ENDED)] == [3]


def test_a_working_directory_in_the_data_is_on_the_faulty_disk(image, tmp_path):
    env = ImagesEnvironment(("n1",), tmp_path, print, shim.build_gate)
    env.require(frozenset({"fuse"}))
    try:
        env.provision()
        assert env.run("n1", "mkdir /data && mount -t tmpfs none /data").code == 0
        env.start_first("n1", ["-w", "/data"], [image, "touch", "here"], "/data")
        eventually(lambda: env.run("n1", "ls /data/here").code == 0, "it wrote to the disk")
    finally:
        env.destroy()
