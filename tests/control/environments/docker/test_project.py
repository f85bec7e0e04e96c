"""How the model of a compose file is rewritten for a run."""

import socket
from pathlib import Path
from types import SimpleNamespace

import pytest

from labrys.control.environments.docker.containers.compose import labelled
from labrys.control.environments.docker.containers.networks import assert_subnets_free, readdress
from labrys.control.environments.docker.containers.project import on_free_ports, one_each
from labrys.control.errors import UsageError


def rewritten(model):
    return one_each(model, Path("/home/me/My Shop"))["services"]


def test_each_replica_is_a_service_that_others_wait_for():
    app = {"build": {"context": "."}, "deploy": {"replicas": 2, "resources": {}}}
    made = rewritten({"services": {"app": app, "proxy": {"depends_on": {"app": {"how": 1}}}}})
    assert made["proxy"]["depends_on"] == {"app": {"how": 1}, "app.2": {"how": 1}}
    one, two = made["app"], made["app.2"]
    assert one["deploy"] == two["deploy"] == {"resources": {}}
    assert one["image"] == two["image"] == "myshop-app"
    assert ("build" in one, "build" in two) == (True, False)
    assert [each["labels"]["labrys.service"] for each in (one, two)] == ["app:1", "app:2"]


@pytest.mark.parametrize(("name", "project"), [({}, "myshop"), ({"name": "x"}, "x")])
def test_containers_are_known_by_the_names_that_they_have_at_home(name, project):
    db = {"container_name": "store", "networks": {"back": {"aliases": ["sql"]}, "front": None}}
    agent = {"network_mode": "container:store"}
    made = rewritten({**name, "services": {"app": {"scale": 2}, "db": db, "agent": agent}})
    second = {*made["app.2"]["networks"]["default"]["aliases"]}
    assert {"app", f"{project}-app-2", f"{project}_app_2", f"app.{project}_default"} <= second
    assert f"{project}-app-1" not in second
    assert "container_name" not in made["db"]
    assert made["db"]["networks"]["back"]["aliases"][:3] == ["db", "store", "sql"]
    assert "store" in made["db"]["networks"]["front"]["aliases"]
    assert (made["agent"]["network_mode"], "networks" in made["agent"]) == ("service:db", False)


def test_a_dollar_in_the_run_directory_is_no_variable():
    made = labelled({"services": {"a": {}}}, Path("/a"), {"run": "/$x"})
    assert made["services"]["a"]["labels"] == {"run": "/$$x"}


def test_only_ports_that_are_taken_are_not_published(monkeypatch):
    bound = {81}

    def create_server(place, family):
        if place[1] in bound:
            raise OSError(98, "in use")
        bound.add(place[1])
        return socket.socket()

    monkeypatch.setattr(socket, "create_server", create_server)
    ports = [
        {"target": 1, "published": "80"},
        {"target": 2, "published": "81"},
        {"target": 3, "published": "82-84", "host_ip": "::1"},
        {"target": 4},
        "127.0.0.1::5/udp",
    ]
    said = []
    model = {"services": {"a": {"ports": ports}, "b": {"ports": ports[:3]}}}
    made = on_free_ports(model, {82}, said.append)["services"]
    assert made["a"]["ports"] == ["80:1/tcp", "[::1]:83:3/tcp", "4/tcp", "127.0.0.1::5/udp"]
    assert made["b"]["ports"] == ["[::1]:84:3/tcp"]
    assert [line.split()[2] for line in said] == ["81", "80", "81"]


def test_a_subnet_that_the_engine_has_given_away_is_refused():
    there = [{"Name": "shop_back", "IPAM": {"Config": [{"Subnet": "10.1.0.0/16"}]}}]
    client = SimpleNamespace(api=SimpleNamespace(networks=lambda: there))

    def model(subnet):
        return {"networks": {"back": {"ipam": {"config": [{"subnet": subnet}]}}, "front": None}}

    assert_subnets_free(client, model("10.2.0.0/24"))
    with pytest.raises(UsageError, match=r"back: its subnet 10\.1\.2\.0/24 is in use by .*shop_b"):
        assert_subnets_free(client, model("10.1.2.0/24"))


def test_a_node_may_get_the_addresses_of_two_dead_ones():
    known = {"app": {"front": "f1", "back": "b1"}, "db": {"back": "b2"}, "proxy": {"front": "f2"}}
    moves = readdress(known, "app", {"front": "f2", "back": "b2"})
    assert moves == {"f1": "f2", "b1": "b2", "b2": "127.255.0.2", "f2": "127.255.0.3"}
    assert readdress(known, "db", {"back": ""}) == {}
    assert readdress(known, "db", {"back": "b1"}) == {"127.255.0.2": "b1"}
