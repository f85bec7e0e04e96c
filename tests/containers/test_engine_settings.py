"""The settings of the engine and of its client change nothing in a run."""

import json
from contextlib import closing
from secrets import token_hex

import pytest
from docker import APIClient
from tests.containers.own_cluster import docker

from labrys.control.environments import wheels
from labrys.control.environments.docker import engine, node_image
from labrys.control.environments.docker.containers import from_image, log_options


@pytest.fixture
def configure(tmp_path, monkeypatch):
    """Return a function that replaces the configuration of Docker's client."""

    def configure(**config):
        monkeypatch.setenv("DOCKER_HOST", engine.endpoint()["base_url"])
        (folder := tmp_path / "docker").mkdir()
        (folder / "config.json").write_text(json.dumps(config))
        monkeypatch.setenv("DOCKER_CONFIG", str(folder))

    return configure


def with_default_log(monkeypatch, driver, **options):
    """Add these defaults to each container, as an engine with them in daemon.json does."""
    create = APIClient.create_container_from_config

    def created(self, config, *more, **named):
        log = {"Type": driver, "Config": {}, **(config["HostConfig"].get("LogConfig") or {})}
        if log["Type"] == driver:
            log["Config"] = options | log["Config"]
        config["HostConfig"]["LogConfig"] = log
        return create(self, config, *more, **named)

    monkeypatch.setattr(APIClient, "create_container_from_config", created)


def test_the_image_is_built_with_any_log_driver_and_a_broken_credential_helper(
    image, tmp_path, monkeypatch, configure
):
    configure(credsStore="uninstalled")
    with_default_log(monkeypatch, "local")
    monkeypatch.setattr(wheels, "fetch", lambda python, into, what: None)
    tag = f"labrys-test-settings:{token_hex(4)}"
    (tmp_path / "Dockerfile").write_text("ARG BASE_IMAGE\nFROM $BASE_IMAGE\n")
    with closing(engine.connect()) as client:
        node_image._build(client, tmp_path, image, tag, tmp_path, print)
    assert tag in docker("rmi", tag)


def test_nodes_get_no_proxy(configure, make_environment, image):
    configure(proxies={"default": {"httpProxy": "http://127.0.0.1:3128"}})
    (env := make_environment("n1")).provision()
    assert "3128" not in env.run("n1", "env").out
    words = ("--rm", "--network=none", "--log-driver=none", image, "env")
    assert "3128" in docker("run", *words)
    assert "3128" not in docker("run", *from_image._without_proxies(), *words)


@pytest.mark.parametrize("defaults", [{}, {"mode": "non-blocking", "max-buffer-size": "4m"}])
def test_a_whole_log_can_be_kept_beside_any_default(image, tmp_path, monkeypatch, defaults):
    with_default_log(monkeypatch, "json-file", **defaults)
    with closing(engine.connect()) as client:
        options = log_options.keeping_all_on(client, image, engine.labels(tmp_path))
        log = {"type": "json-file", "config": options}
        said = client.containers.run(
            image, ["seq", "20000"], network_mode="none", remove=True, log_config=log
        )
    assert options["mode"] == defaults.get("mode", "blocking")
    assert len(said.splitlines()) == 20_000
