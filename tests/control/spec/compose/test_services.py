"""What the simulation makes of a compose file and of `docker_options`."""

import pytest

from labrys.control.errors import UsageError
from labrys.control.spec.compose import mounts
from labrys.control.spec.compose.docker_options import service_for
from labrys.control.spec.compose.project import project_of
from labrys.control.spec.compose.service import HealthCheck, Restart


@pytest.fixture
def project(config, tmp_path):
    def of(services, nodes=("a",), **more):
        given = {name: {"image": "db", **its} for name, its in services.items()}
        names = {entry: f"n{number}" for number, entry in enumerate(nodes, start=1)}
        return project_of({"services": given, **more}, tmp_path / "shop/compose.yaml", names)

    return of


@pytest.fixture
def service(project):
    return lambda **given: project({"a": given}).members["n1"].service


@pytest.mark.parametrize(
    ("given", "argv"),
    [
        ({}, ("start", "serve")),
        ({"command": "echo 'two $$words'"}, ("start", "echo", "two $words")),
        ({"entrypoint": ["other"]}, ("other",)),
        ({"entrypoint": [], "command": ["alone"]}, ("alone",)),
    ],
)
def test_the_command_replaces_that_of_the_image_as_in_docker(service, given, argv):
    assert service(**given).argv == argv


def test_the_environment_and_the_user_come_from_both(service):
    found = service(user="db", environment={"MODE": "$$1", "LANG": None})
    assert found.ids == (70, 71, 9, 71)
    assert (found.environ["MODE"], found.environ["HOME"]) == ("$1", "/home/db")
    assert "LANG" not in found.environ
    assert service(user="1234").ids == (1234, 0, 0)
    assert service(user="db:ssl").ids == (70, 9, 9)
    with pytest.raises(UsageError, match="service a names the user or group nobody, which its"):
        service(user="nobody")


def test_a_health_check_takes_what_it_leaves_open_from_the_image(service, config):
    config["Healthcheck"] = {"Test": ["CMD", "ping"], "Interval": 7, "StartPeriod": 8}
    found = service(healthcheck={"interval": "1m0.5s"}).check
    assert found == HealthCheck(("ping",), interval_ns=60_500_000_000, start_period_ns=8)
    assert service(healthcheck={"test": "a | b"}).check.argv == ("/bin/sh", "-c", "a | b")
    assert service(healthcheck={"disable": True}).check is None


def test_restart_policies(service):
    assert service(restart="no").restart == Restart()
    assert service(restart="unless-stopped").restart == Restart(True, True)
    assert service(restart="on-failure:2").restart == Restart(False, True, 2)
    policy = {"condition": "on-failure", "max_attempts": 3}
    assert service(deploy={"restart_policy": policy}).restart == Restart(False, True, 3)


def test_limits_and_tuning_are_ignored_with_one_note(project):
    limited = {"mem_limit": "1g", "deploy": {"resources": {"limits": {"cpus": "1"}}}}
    tuned = {"mem_limit": "2g", "sysctls": {"a": 1}, "security_opt": ["seccomp=unconfined"]}
    assert [*project({"a": limited, "b": tuned}).notes()] == [
        "the simulation ignores deploy.resources.limits, mem_limit, security_opt: "
        "seccomp=unconfined, sysctls"
    ]


@pytest.mark.parametrize(
    ("given", "named"),
    [
        ({"runtime": "nvidia", "devices": ["/dev/kvm"]}, "devices, runtime"),
        ({"volumes_from": ["a"]}, "volumes_from"),
        ({"cap_add": ["CAP_CHOWN", "NET_ADMIN"]}, "cap_add: NET_ADMIN"),
        ({"security_opt": ["seccomp=own.json"]}, "security_opt: seccomp=own.json"),
        ({"network_mode": "bridge"}, "network_mode: bridge"),
        ({"networks": {"six": None}}, "enable_ipv6 of the network six"),
        ({"volumes": ["real:/data"]}, "the external volume real"),
        ({"volumes": [{"type": "image", "target": "/x"}]}, "a mount of the type image"),
        ({"secrets": ["vault"]}, "the external secret vault"),
    ],
)
def test_anything_else_is_refused_by_name_with_the_ways_out(project, given, named):
    more = {"volumes": {"real": {"external": True}}, "networks": {"six": {"enable_ipv6": True}}}
    with pytest.raises(UsageError) as refusal:
        project({"a": {}, "b": given}, **more, secrets={"vault": {"external": True}})
    assert str(refusal.value).endswith(
        f"service b: the simulation does not support {named}; remove that, leave the service out "
        "with --without b, or use --env docker to test real containers"
    )


def test_the_disks_of_a_node_are_the_volumes_that_no_other_node_has(project, config, tmp_path):
    config["Volumes"] = {"/of/image/": {}}
    (tmp_path / "shop").mkdir()
    own = ["own:/own", "both:/both", f"{tmp_path}/shop/data:/bound", f"{tmp_path}/shop:/code"]
    services = {"a": {"volumes": own}, "b": {"volumes": ["both:/b"]}, "job": {"volumes": own[:1]}}
    found = project(services, nodes=("a", "b"))
    assert [disk.target for disk in found.disks_of("n1")] == ["/bound", "/of/image", "/own"]
    assert [disk.target for disk in found.disks_of("n2")] == ["/of/image"]
    assert [note.partition(", so")[0] for note in dict.fromkeys(found.notes())] == [
        "nodes share both",
        f"{tmp_path}/shop is the project folder or is too large for a simulated disk",
    ]
    assert not (tmp_path / "shop/data").exists()


def test_addresses_follow_the_networks_and_machines_get_names_of_their_own(project):
    networks = {"fixed": {"ipam": {"config": [{"subnet": "10.9.0.0/24"}]}}}
    services = {
        "a": {"networks": {"fixed": None}},
        "n1": {"networks": {"fixed": {"ipv4_address": "10.9.0.2"}}},
        "clients": {"network_mode": "service:a"},
    }
    found = project(services, networks=networks)
    addresses = {name: member.address for name, member in found.members.items()}
    assert addresses == {"n1": "10.9.0.3", "n1-service": "10.9.0.2", "clients-service": "10.9.0.3"}
    assert found.gateway == "10.9.0.1"


def test_docker_options_mean_what_they_mean_to_docker(config, monkeypatch):
    monkeypatch.setenv("INHERITED", "$x")
    options = ["-e", "A=$1", "--env=INHERITED", "-udb", "--init", "--tmpfs", "/run:size=1m"]
    found = service_for("n1", [*options, "--entrypoint", "sh"], ["db", "-c", "$0"], ["/data"])
    assert found.argv == ("sh", "-c", "$0")
    assert (found.environ["A"], found.environ["INHERITED"], found.ids[0]) == ("$1", "$x", 70)
    assert found.has_init
    kinds = {mount.target: type(mount) for mount in found.mounts}
    assert kinds == {"/data": mounts.Volume, "/dev/shm": mounts.Tmpfs, "/run": mounts.Tmpfs}


@pytest.mark.parametrize("options", [["--memory", "1g"], ["--cap-add=SYS_ADMIN"], ["-p80:80"]])
def test_other_docker_options_are_refused_by_name(config, options):
    with pytest.raises(UsageError, match=r"does not support (--memory|cap_add: SYS_ADMIN|-p80:80)"):
        service_for("n1", options, ["db"], [])
