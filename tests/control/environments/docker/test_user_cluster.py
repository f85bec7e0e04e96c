"""Rules that follow containers to new addresses."""

import socket
import subprocess
from pathlib import Path
from unittest.mock import Mock

import pytest

from labrys.checkers.op import Op, OpType
from labrys.control.clients.guarded import GuardedClient
from labrys.control.environments.base import Output, rule_addresses
from labrys.control.environments.docker.containers.container import Program
from labrys.control.environments.docker.containers.discovery import Cluster
from labrys.control.environments.docker.containers.user_cluster import (
    ContainersEnvironment,
    moved_rules,
)
from labrys.control.systems.process_system import ProcessSystem
from labrys.control.systems.registry import SYSTEMS
from labrys.workloads.client import UnavailableError

RULES = """\
*filter
:INPUT ACCEPT [0:0]
:LABRYS - [0:0]
[9:540] -A INPUT -j LABRYS
[7:420] -A LABRYS -s 172.18.0.2/32 -j DROP
[2:120] -A LABRYS -s 172.18.0.3/32 -j DROP
[0:0] -A LABRYS -s 172.18.0.4/32 -j DROP
[0:0] -A LABRYS -d 172.18.0.2/32 -j RETURN
COMMIT
"""


@pytest.mark.integration
def test_two_nodes_may_exchange_their_addresses(tmp_path: Path) -> None:
    for program, text in (("save", f"cat <<'END'\n{RULES}END"), ("restore", "cat")):
        file = tmp_path / f"iptables-{program}"
        file.write_text(f"#!/bin/sh\n{text}\n")
        file.chmod(0o755)
    script = moved_rules({"172.18.0.2": "172.18.0.3", "172.18.0.3": "127.255.0.1"})
    done = subprocess.run(
        ["/bin/sh", "-c", f"PATH={tmp_path}:$PATH\n{script}"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.splitlines()[:7] == [
        "*filter",
        ":LABRYS - [0:0]",
        "[7:420] -A LABRYS -s 172.18.0.3/32 -j DROP",
        "[2:120] -A LABRYS -s 127.255.0.1/32 -j DROP",
        "[0:0] -A LABRYS -s 172.18.0.4/32 -j DROP",
        "[0:0] -A LABRYS -d 172.18.0.3/32 -j RETURN",
        "COMMIT",
    ]


class Container:
    """As the engine has it: a container that starts gets the lowest free address."""

    def __init__(self, free):
        self._free = free
        self.start()
        self.reload()

    def start(self):
        self._address = min(self._free)
        self._free.remove(self._address)

    def kill(self):
        self._free.add(self._address)
        self._address = ""

    def wait(self, timeout):
        pass

    def reload(self):
        state = {"Running": bool(self._address), "Paused": False, "Status": "", "StartedAt": "now"}
        state["ExitCode"] = 137
        second = self._address.replace(".18.", ".19.")
        networks = {"back": {"IPAddress": self._address}, "front": {"IPAddress": second}}
        self.attrs = {"State": state, "NetworkSettings": {"Networks": networks}}


@pytest.fixture
def env(tmp_path, monkeypatch):
    """Three containers; nothing can connect to anything."""
    monkeypatch.setattr(socket.socket, "connect", lambda _, to: pytest.fail(f"dialled {to}"))
    env = ContainersEnvironment(("n1", "n2", "n3"), tmp_path, print, Cluster(("a", "b", "c")))
    free = {"127.18.0.2", "127.18.0.3", "127.18.0.4"}
    for node in env.nodes:
        env.programs[node] = env._owners[node] = Program(node, Container(free))
        env._addresses[node], env._joined[node] = env._addresses_now(node), "before"
        env._for_clients[node] = "back"
    env.run = lambda node, script: Output(0, "", "")
    env._follow = lambda node: None
    return env


@pytest.mark.parametrize("by_itself", [False, True])
def test_a_dead_node_has_no_address_when_another_one_took_it(env, by_itself):
    system = ProcessSystem(env)
    if by_itself:
        env.programs["n1"].container.kill()
    else:
        env.kill("n1")
    env.kill("n2")
    env.start("n2")
    assert system.node_at("127.18.0.2") == "n2"
    for ask in (system.address, system.endpoint, system.url):
        with pytest.raises(UnavailableError, match=r"n1 is dead \(service a, exit code 137"):
            ask("n1")
    assert len(rule_addresses(env)) == 6
    env.start("n1")
    assert system.address("n1") == "127.18.0.3"
    assert rule_addresses(env) == {
        f"127.{network}.0.{last}": node
        for network in (18, 19)
        for last, node in ((2, "n2"), (3, "n1"), (4, "n3"))
    }


def test_the_client_of_a_dead_node_sends_nothing(env):
    connection = Mock()
    client = GuardedClient(lambda: connection, pytest.fail, lambda: env.address("n1"))
    client.open()
    env.kill("n1")
    with pytest.raises(UnavailableError):
        client.invoke(Op(type=OpType.INVOKE, process=0, f="read"))
    connection.invoke.assert_not_called()


@pytest.mark.parametrize("name", [name for name in SYSTEMS if name != "maelstrom"])
def test_systems_take_a_node_without_an_address_for_one_that_does_not_answer(env, name):
    system = SYSTEMS[name](env, seed=1, options={"binary": "goraft"} if name == "goraft" else {})
    for node in env.nodes:
        env.kill(node)
    assert not system.await_healthy(1, give_up=lambda: True)
    assert not any(system.statuses().values())
    assert getattr(system, "leaders", tuple)() == ()
