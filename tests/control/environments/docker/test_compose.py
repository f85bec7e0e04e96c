"""The project that labrys starts from a compose file."""

from pathlib import Path
from typing import Any

import pytest

from labrys.control.environments.docker.containers import compose
from labrys.control.environments.docker.containers.compose import labelled
from labrys.control.environments.docker.containers.project import one_each

MODEL: dict[str, Any] = {
    "name": "shop",
    "services": {
        "db1": {"image": "postgres:16", "labels": {"a": "b"}, "privileged": False},
        "web": {"build": {"context": "/shop/web"}},
    },
    "networks": {"default": {"name": "shop_default", "ipam": {}}, "out": {"external": True}},
    "volumes": {"data": {"name": "precious"}, "old": {"name": "old", "external": True}},
}
LABELS = {"labrys": "1"}


def test_a_project_has_networks_and_volumes_of_its_own_and_shares_external_ones() -> None:
    made = labelled(MODEL, Path("/home/me/My Shop"), LABELS)
    assert made["networks"] == {
        "default": {"ipam": {}, "labels": LABELS},
        "out": {"external": True},
    }
    assert made["volumes"]["data"] == {"labels": LABELS}
    assert made["volumes"]["old"] == MODEL["volumes"]["old"]
    assert "name" not in made


def test_services_keep_everything_but_get_labels_and_a_lasting_name_for_a_built_image() -> None:
    made = labelled(MODEL, Path("/home/me/My Shop"), LABELS)["services"]
    assert made["db1"] == {**MODEL["services"]["db1"], "labels": {"a": "b", "labrys": "1"}}
    assert made["web"]["image"] == "shop-web"
    unnamed = labelled({"services": MODEL["services"]}, Path("/home/me/My Shop"), LABELS)
    assert unnamed["services"]["web"]["image"] == "myshop-web"


def test_a_short_file_has_a_default_network() -> None:
    made = labelled({"services": {"db": {"image": "x"}}, "volumes": {"data": None}}, Path("/a"), {})
    assert made["networks"] == {"default": {"labels": {}}}
    assert made["volumes"] == {"data": {"labels": {}}}


@pytest.mark.parametrize(("replicas", "commands"), [(1, ["up"]), (2, ["build", "up"])])
def test_the_image_of_replicas_is_built_before_any_starts(monkeypatch, replicas, commands) -> None:
    called = []
    monkeypatch.setattr(compose, "call", lambda *words: called.append(words[words.index("-f") + 2]))
    model = {"services": {"api": {"build": {"context": "."}, "deploy": {"replicas": replicas}}}}
    compose.start(one_each(model, Path("/shop")), Path("/shop"), LABELS)
    assert called == commands
