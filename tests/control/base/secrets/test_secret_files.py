"""The rule for which of the user's files may be copied."""

import io
import tarfile

import pytest

from labrys.control.base.secrets.files import has_secret_name, secrets_below
from labrys.control.environments.archives import unpack_logs
from labrys.control.hunt.dask.container_secrets import secrets_of_containers
from labrys.control.hunt.dask.pool import _packed
from labrys.control.spec.compose import trees
from labrys.control.spec.compose.contents import Folder


@pytest.mark.parametrize(
    "name",
    ["tls/server.key", ".env", ".env.local", "prod.env", "secrets/db", ".aws/config", ".pgpass"],
)
def test_keys_and_credentials_have_secret_names(name):
    assert has_secret_name(name)


@pytest.mark.parametrize("name", ["wal/0001.log", "keys.db", "secrets.py", ".lock", "server.crt"])
def test_data_and_code_do_not(name):
    assert not has_secret_name(name)


def test_a_private_key_is_found_under_any_name(tmp_path):
    (tmp_path / "deploy").write_text("-----BEGIN OPENSSH PRIVATE KEY-----\nDUMMYDUMMY\n")
    (tmp_path / "account.json").write_text(r'{"key": "-----BEGIN PRIVATE KEY-----\nDUMMYDUMMY"}')
    (tmp_path / "parser.js").write_text('const head = "-----BEGIN PRIVATE KEY-----";')
    assert [*map(str, secrets_below(tmp_path))] == ["account.json", "deploy"]


def test_a_run_from_a_worker_keeps_the_modes_of_its_files(tmp_path):
    modes = {"private": 0o600, "script": 0o755}
    (run := tmp_path / "run").mkdir()
    for name, mode in modes.items():
        (run / name).touch()
        (run / name).chmod(mode)
    archive = _packed(run)
    assert tarfile.is_tarfile(io.BytesIO(archive))
    unpack_logs("seed 1", archive, tmp_path / "copy")
    assert {f.name: f.stat().st_mode & 0o777 for f in (tmp_path / "copy").iterdir()} == modes


@pytest.mark.parametrize("hidden", [(), ("node_modules",), ("a", "b")])
def test_the_secrets_of_a_mount_are_named_whatever_volumes_hide(hidden, tmp_path, monkeypatch):
    (app := tmp_path / "app").mkdir()
    monkeypatch.chdir(app)
    for name in (".env", "app.js", "server.key"):
        (app / name).touch()
    monkeypatch.setitem(trees.borrowed, "tree", app)
    contents = {("path", str(app), *hidden): Folder("tree", 3, 0)}
    assert [*secrets_of_containers(contents)] == ["./.env", "./server.key"]
