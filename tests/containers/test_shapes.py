"""Compose files run as they are, on real containers and in the simulation.

Each folder of `shapes` has one, with its flags in the first line.
Those named `like-...` have the form of what such a database publishes. Except for etcd, they run
`shapes/store.py`, which serves only if it finds the peers and settings that the file gives it.
"""

import shutil
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from secrets import token_hex

import pytest
from tests.containers.compose_command import needed
from tests.containers.engine import simulate_containers
from tests.containers.own_cluster import docker
from tests.whole_runs import eventually

import labrys
from labrys.control.errors import ClusterError, UsageError
from labrys.control.nemesis.network.iptables import IptablesNet
from labrys.control.nemesis.network.net import Delay, Drop, Flap, Lose
from labrys.control.spec.compose import contents
from labrys.control.spec.compose.file import cluster_of
from labrys.control.spec.spec import Spec
from labrys.control.systems.install import packages

SHAPES = Path(__file__).with_name("shapes")
ALL = sorted(file.parent.name for file in SHAPES.glob("*/*compose.y*ml"))
CONNECTS = "python3 -c 'import socket; socket.create_connection((\"{}\", 1), 1)' 2>&1"


@pytest.fixture(scope="module")
def shapes(image: str) -> Iterator[str]:
    """Sets the variables of the files; returns the beginning of the tags of their images."""
    needed()
    tag = f"labrys-test-shape:{token_hex(4)}"
    docker("build", "-q", "-t", tag, "--build-arg", f"BASE={image}", str(SHAPES))
    with pytest.MonkeyPatch.context() as patch:
        for name, value in {"BASE": image, "IMAGE": tag, "ETCD_IMAGE": f"{tag}-etcd"}.items():
            patch.setenv(name, value)
        yield tag
    docker("rmi", "-f", tag)


@pytest.fixture(params=["docker", "sim"])
def env(request, monkeypatch, tmp_path_factory) -> str:
    if request.param == "sim":
        simulate_containers(monkeypatch, tmp_path_factory)
    return request.param


@contextmanager
def started(shape: str, tmp_path: Path, env: str = "docker"):
    file = next((SHAPES / shape).glob("*compose.y*ml"))
    words = file.read_text().partition("\n")[0].split()[1:]
    flags = {
        flag[2:]: value.split(",") for flag, value in zip(words[::2], words[1::2], strict=True)
    }
    flags["compose"] = [str(file), *(str(file.parent / more) for more in flags.get("compose", ()))]
    flags["ports"] = [*map(int, flags.get("ports", ()))]
    (system,) = flags.pop("system", [str(SHAPES / "system.py")])
    with labrys.cluster(
        runs_dir=tmp_path, system=system, op_timeout=30, env=env, **flags
    ) as cluster:
        yield cluster
    mine = ("--filter", f"label=labrys.run={cluster.run.path}", "-q")
    assert docker("ps", "-a", *mine) == docker("network", "ls", *mine) == ""
    assert docker("volume", "ls", *mine) == ""


def env_of(cluster):
    return cluster._nodes.stage.env


def assert_survives(cluster):
    """A partition drops packets of nodes that were all killed, and a write outlasts both."""
    first, last = cluster.nodes[0], cluster.nodes[-1]
    cluster.client(first).put("x", 1)
    cluster.kill(*cluster.nodes)
    for node in reversed(cluster.nodes):  # mostly with each other's addresses
        cluster.start(node)
    cluster.partition([first])
    dropped = "iptables-save -c -t filter | grep -q '^.[1-9].* -A LABRYS -s'"
    env = env_of(cluster)
    if env.name == "sim":
        cluster.sleep(2)
        assert env.network.cut_counts
    else:
        eventually(lambda: any(env.run(n, dropped).code == 0 for n in env.nodes), "drops are seen")
    cluster.heal()
    assert cluster.client(last).get("x") == 1


@pytest.mark.nightly
@pytest.mark.parametrize("shape", [s for s in ALL if s not in ("like-etcd", "stack", "dying")])
def test_a_shape_runs_with_partition_and_kill(shapes, shape, env, tmp_path):
    with started(shape, tmp_path, env) as cluster:
        assert_survives(cluster)
    assert cluster.run.results_json()["verdict"] == "valid"
    if shape == "built":
        built = [key[1] for key in contents.known if key[0] == "built"]
        docker("rmi", *(built if env == "sim" else ["built-a", "built-b"]))


@pytest.mark.nightly
def test_etcd_hands_over_whatever_its_members_are_called(shapes, image, env, tmp_path):
    shutil.copy(packages.conda("etcd=3.4.16", "") / "bin/etcd", tmp_path)
    (tmp_path / "Dockerfile").write_text(f"FROM {image}\nCOPY etcd /\n")
    docker("build", "-q", "-t", f"{shapes}-etcd", str(tmp_path))
    try:
        with started("like-etcd", tmp_path, env) as cluster:
            assert_survives(cluster)
            follower = next(node for node in cluster.nodes if node != cluster.leader())
            cluster._nodes.stage.system.transfer_leadership(follower, 60)
            assert cluster._nodes.stage.system.members() == cluster.nodes
    finally:
        docker("rmi", f"{shapes}-etcd")


def test_a_stack_with_everything_at_once(shapes, tmp_path, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        monkeypatch.setenv("TAKEN", str(taken.getsockname()[1]))
        with started("stack", tmp_path) as cluster:
            assert cluster.spec.services == ["app:1", "app:2", "db"]
            env = env_of(cluster)
            before = {**env.rule_addresses("n1")}
            cluster.partition(["n1"])
            cluster.kill("n1", "n2")
            for node in sorted(["n1", "n2"], key=lambda n: -_number(env, n)):
                cluster.start(node)  # the first gets the lowest free address
            assert env.rule_addresses("n1") != before
            # Port 1 is closed: a refusal has passed in both directions.
            for address in env.rule_addresses("n1").values():
                assert "timed out" in env.run("n2", CONNECTS.format(address)).out
            cluster.heal()  # also needs the agent that shares the network of app:1
            for address in env.rule_addresses("n1").values():
                eventually(
                    lambda to=address: "refused" in env.run("n2", CONNECTS.format(to)).out, "healed"
                )
            cluster.client("n2").put("x", 1)
            assert cluster.client("n3").get("x") == 1
    assert (cluster.run.path / "services/agent/log").exists()
    said = cluster.run.log.read_text()
    assert "is already in use on this machine, so app:1 does not publish it" in said
    assert "ended with exit code" not in said  # what labrys kills or restarts has not died


def test_the_same_stack_in_the_simulation(shapes, tmp_path, monkeypatch, tmp_path_factory):
    simulate_containers(monkeypatch, tmp_path_factory)
    monkeypatch.setenv("TAKEN", "1")
    with started("stack", tmp_path, "sim") as cluster:
        assert cluster.spec.services == ["app:1", "app:2", "db"]
        assert_survives(cluster)  # the nodes need the agent that shares the network of app:1
    assert cluster.run.results_json()["verdict"] == "valid"
    assert (cluster.run.path / "services/agent/log").exists()


def _number(env, node):
    return int(min(env.rule_addresses(node).items())[1].rpartition(".")[2])


@pytest.mark.nightly
@pytest.mark.parametrize(
    "rule",
    [Drop(frozenset({"n2"})), Lose(100), Delay(delay_ms=1), Flap(mean_ms=50, seed="1")],
    ids=lambda rule: rule.kind,
)
def test_network_faults_cover_every_network(shapes, rule, tmp_path):
    with started("two-networks", tmp_path) as cluster:
        env = env_of(cluster)
        net = IptablesNet(env)
        net.prepare(rule.kind)
        net.impair("n1", rule)
        cluster.restart("n1", "n2")
        ours, theirs = (env.rule_addresses(node).values() for node in env.nodes)
        assert len(ours) == 2

        def has_met(to, source):
            env.run("n2", CONNECTS.format(to))
            counted = f"iptables-save -c | grep -q '^.[1-9].* -A LABRYS.* -s {source}/'"
            return env.run("n1", counted).code == 0

        for to, source in zip(ours, theirs, strict=True):
            eventually(lambda pair=(to, source): has_met(*pair), "the rule has met a packet")
        net.close(rule.kind)


@pytest.mark.nightly
def test_a_reset_covers_every_network(shapes, tmp_path):
    with started("two-networks", tmp_path) as cluster:
        env = env_of(cluster)
        for address in env.rule_addresses("n2").values():
            env.run("n1", f"bash -c 'exec 3<>/dev/tcp/{address}/8000; sleep 600 >&- 2>&- <&- &'")
        held = "ss -Htnp state established | grep -c sleep"
        assert env.run("n1", held).out.strip() == "2"
        IptablesNet(env).reset("n1")
        assert env.run("n1", held).out.strip() == "0"


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("variable", "value", "told"),
    [
        ("NODE", "echo no password; exit 3", r"(?s)\ba\b.*exit code 3.*no password"),
        ("CACHE", "echo no memory; exit 4", r"(?s)cache.* exit code 4.*no memory"),
        ("CHECK", "echo not ready; exit 1", "the healthcheck of cache fails: not ready"),
    ],
)
def test_a_container_that_fails_at_the_start_is_named(
    shapes, variable, value, told, env, tmp_path, monkeypatch
):
    monkeypatch.setenv(variable, value)
    with pytest.raises(ClusterError, match=told), started("dying", tmp_path, env):
        pytest.fail("it has started")


@pytest.mark.nightly
def test_a_container_that_is_no_node_is_named_when_it_dies(shapes, env, tmp_path, monkeypatch):
    waits = "until grep -qs poison /data/db; do sleep 0.1; done"
    monkeypatch.setenv("CACHE", f"{waits}; echo poisoned; exit 5")
    with started("dying", tmp_path, env) as cluster:
        told = "cache: its container ended with exit code 5\n  cache logged\n    poisoned\n"
        cluster.client("n1").put("x", "poison")
        cluster.sleep(1)
        eventually(lambda: told in cluster.run.log.read_text(), "its end is told")
    assert "poisoned" in (cluster.run.path / "services/cache/log").read_text()


def test_profiles_are_those_of_the_user_and_one_that_is_off_may_lack_its_files(tmp_path):
    needed()
    file = tmp_path / "compose.yaml"
    file.write_text(
        "services: {a: {image: a}, b: {image: b, profiles: [b]}, "
        "c: {image: c, profiles: [c], env_file: c.env}}"
    )
    (tmp_path / ".env").write_text("COMPOSE_PROFILES=b")
    spec = Spec(compose=str(file), services=["a"])
    assert [*cluster_of(spec).model["services"]] == ["a", "b"]
    with pytest.raises(UsageError, match=r"c\.env"):
        cluster_of(Spec(compose=str(file), services=["c"]))
    (tmp_path / "c.env").touch()
    assert [*cluster_of(spec).model["services"]] == ["a", "b"]
