"""A test of a compose file changes nothing of the user's, unless the file allows it."""

from pathlib import Path

import pytest
import yaml

from labrys.control.environments.docker.containers.compose import labelled
from labrys.control.environments.docker.containers.isolation import Original, isolated
from labrys.control.environments.docker.containers.project import one_each
from labrys.control.errors import UsageError

FOLDER = Path("/shop")
BOUND = {"type": "none", "o": "bind", "device": "/srv/rows"}
MOUNTS = "services: {db: {}, backup: {volumes: ['rows:/data']}}\n"
JOINS = "services: {db: {networks: {edge: null}}}\n"


def plan(text):
    return isolated(yaml.safe_load(text), FOLDER)


@pytest.mark.parametrize(
    ("volume", "original"),
    [
        ("{external: true}", Original("rows")),
        ("{external: true, name: real}", Original("real")),
        ("{external: {name: real}}", Original("real")),
        (f"{{driver_opts: {BOUND}}}", Original("/srv/rows", BOUND)),
    ],
)
def test_a_volume_with_real_data_is_copied_and_named(volume, original):
    made = plan(f"{MOUNTS}volumes: {{rows: {volume}, unused: {{external: true}}}}")
    assert made.originals == {"rows": original}
    (note,) = made.notes
    assert f"a copy of the volume {original.name};" in note
    assert "`x-labrys: {shared_volumes: [rows]}`" in note


@pytest.mark.parametrize(
    "volume", ["null", "{name: real}", "{driver_opts: {type: tmpfs, device: tmpfs}}"]
)
def test_any_other_volume_is_new(volume):
    made = plan(f"{MOUNTS}volumes: {{rows: {volume}}}")
    assert (made.originals, made.notes) == ({}, [])
    assert {"name", "external"}.isdisjoint(labelled(made.model, FOLDER, {})["volumes"]["rows"])


@pytest.mark.parametrize("network", ["{external: true}", "{external: {name: edge}}"])
def test_an_external_network_is_replaced_and_named(network):
    made = plan(f"{JOINS}networks: {{edge: {network}}}")
    assert labelled(made.model, FOLDER, {"a": "b"})["networks"]["edge"] == {"labels": {"a": "b"}}
    assert "a new network instead of edge" in made.notes[0]


@pytest.mark.parametrize(
    ("given", "name"),
    [("{external: true, name: real}", "real"), ("{name: real}", "real"), ("null", "shop_{}")],
)
def test_what_is_shared_is_the_real_one_and_is_never_labelled_for_removal(given, name):
    made = plan(
        "services: {db: {volumes: ['rows:/data'], networks: [edge]}}\n"
        f"volumes: {{rows: {given}}}\nnetworks: {{edge: {given}}}\n"
        "x-labrys: {shared_volumes: [rows], shared_networks: [edge]}"
    )
    model = labelled(made.model, FOLDER, {"a": "b"})
    assert model["volumes"]["rows"] == {"external": True, "name": name.format("rows")}
    assert model["networks"]["edge"] == {"external": True, "name": name.format("edge")}
    assert made.originals == {}
    assert made.notes == [
        f"the test writes into the real volume {name.format('rows')}",
        f"the test joins the real network {name.format('edge')}",
    ]


@pytest.mark.parametrize(
    ("text", "kind", "name"),
    [
        (MOUNTS + "volumes: {rows: {driver: cloud, driver_opts: {id: 7}}}", "volume", "rows"),
        (JOINS + "networks: {edge: {driver_opts: {parent: eth0}}}", "network", "edge"),
        (
            "services: {db: {networks: {edge: {ipv4_address: 10.0.0.2}}}}\n"
            "networks: {edge: {external: true}}",
            "network",
            "edge",
        ),
        ("services: {db: {network_mode: edge}}", "network", "edge"),
        ("services: {db: {network_mode: 'container:real'}}", "container", "real"),
        ("services: {db: {pid: 'container:real'}}", "container", "real"),
        ("services: {db: {volumes_from: ['container:real']}}", "container", "real"),
        ("services: {db: {volumes_from: ['container:real:rw']}}", "container", "real"),
    ],
)
def test_what_cannot_be_replaced_is_refused_with_the_setting_that_allows_it(text, kind, name):
    setting = f"x-labrys: {{shared_{kind}s: [{name}]}}"
    with pytest.raises(UsageError, match=f"{kind} {name}") as refusal:
        plan(text)
    assert f"`{setting}`" in str(refusal.value)
    assert plan(f"{text}\n{setting}").notes


def test_volumes_from_a_container_of_the_project_come_from_that_of_the_test():
    made = plan(
        "services: {db: {container_name: store}, "
        "backup: {volumes_from: ['container:store:rw', 'container:other:ro']}}"
    )
    backup = one_each(made.model, FOLDER)["services"]["backup"]
    assert backup["volumes_from"] == ["db:rw", "container:other:ro"]


def test_bind_mounts_are_left_to_the_copies_unless_they_are_shared():
    made = plan(
        "services: {db: {volumes: ['/a$$:/a:rw', '/b:/b:ro,z', '/shop/cache/pip:/c', /anonymous, "
        "{type: bind, source: /d}, {type: bind, source: /e, read_only: true}, {type: tmpfs}, "
        "'/shop/cache2:/f', '/shop/rows:/g']}}\n"
        "x-labrys: {shared_volumes: [./cache, /d, rows]}"
    )
    writable = {(source, False) for source in ("/a$", "/shop/cache2", "/shop/rows")}
    assert made.binds == {*writable, ("/b", True), ("/e", True)}
    assert made.notes == [
        f"the test writes into the real {source}" for source in ("/d", "/shop/cache/pip")
    ]


@pytest.mark.parametrize("setting", ["{shared: [rows]}", "{shared_volumes: rows}", "shared"])
def test_a_wrong_setting_is_refused(setting):
    with pytest.raises(UsageError, match=r"x-labrys: .* allowed keys are shared_volumes"):
        plan(f"{MOUNTS}x-labrys: {setting}")
