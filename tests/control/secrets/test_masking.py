"""What is masked, what is not, and that masking keeps values apart."""

import json

import pytest

from labrys.checkers.op import Op, OpType
from labrys.control._secrets import masking, sources
from labrys.control._secrets.masking import Masker, masked
from labrys.control._secrets.variables import given_to_client
from labrys.control.errors import UsageError
from labrys.control.sim.own._variables import named_by
from labrys.control.spec._project.secret_options import assert_has_secrets
from labrys.control.spec.spec import Spec, rerun_command, resolve, to_yaml
from labrys.control.store.run_directory import Recorder

PEM = "-----BEGIN PRIVATE KEY-----\nDUMMYAAAAAAAAAAAAAAAAAAA\nDUMMY=\n-----END PRIVATE KEY-----"


@pytest.fixture(autouse=True)
def nothing_known(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    masking.adopt({})
    yield
    masking.adopt({})


@pytest.mark.parametrize(
    "text",
    [
        "cannot connect to postgres://app:DUMMY@db/shop",
        "redis://:DUMMY@x@cache",
        "Authorization: Bearer DUMMY.abc",
        "authorization: Basic DUMMYdXNlcg==\r\n",
        "{'Authorization': 'DUMMY-1'}",
        '{"headers": "{\\"Authorization\\": \\"Token DUMMY-1\\"}"}',
        "host=db password=DUMMY-1 user=app",
        '{"api_key": "DUMMY-1"}',
        "GET /orders?token=DUMMY-1&page=2",
        "Cookie: session=DUMMY-1; theme=dark",
        "assert ok, where password is 'DUMMY-1' and token is 'DUMMY-0123456789abc'",
        "ghp_" + "DUMMY" * 6,
        PEM,
        repr(PEM),
    ],
)
def test_a_credential_is_recognized_by_its_context(text):
    assert "DUMMY" not in masked(text)
    assert masked(masked(text)) == masked(text)


@pytest.mark.parametrize(
    "text",
    [
        "FATAL: password authentication failed for user postgres",
        "authorization: required",
        "http://10.0.0.1:8000/a@b",
        'f"postgres://app:{password}@db"',
        "connect(password=read_password())",
        "acquire(token='lock-000017') returned fencing token=17",
    ],
)
def test_ordinary_text_stays(text):
    assert masked(text) == text


@pytest.mark.parametrize(
    ("name", "value"),
    [
        *(("DB_PASSWORD", value) for value in ("postgres", "1", "true", "password", "PostgreSQL")),
        ("DB_PASSWORD_FILE", "secret-1.txt"),
        ("GOOGLE_APPLICATION_CREDENTIALS", "/home/me/key.json"),
        ("PWD", "/Users/Me"),
        ("GIT_AUTHOR", "someone-1"),
    ],
)
def test_common_values_and_other_variables_stay(name, value):
    masking.learn({name: value})
    assert masked(f"a {value} b") == f"a {value} b"


def test_a_known_value_is_masked_however_it_is_written():
    value = 'DUMMY "quoted"/é\\1'
    masking.learn({"apiKey": value, "DATABASE_URL": "pg://app:DUMMY%2B2@db"})
    for text in (value, repr(value), json.dumps(value), f"{value[:9]}…", "DUMMY+2", "DUMMY%2B2"):
        assert "DUMMY" not in masked(text)


@pytest.mark.parametrize(
    ("value", "is_masked"),
    [("DUMMY-4711", True), ("lost-write", False), ("http://10.0.0.1:8000", False), ("5", False)],
)
def test_what_a_client_reads_is_masked_under_any_name_if_it_is_unusual(
    value, is_masked, monkeypatch
):
    monkeypatch.setenv("SHOP_LOGIN", value)
    assert given_to_client(["SHOP_LOGIN", "NOT_SET"]) == {"SHOP_LOGIN": value}
    assert masked(value) == ("[masked:SHOP_LOGIN]" if is_masked else value)


def test_a_numeric_secret_does_not_damage_other_numbers():
    masking.learn({"PIN_SECRET": "1234567890"})
    assert masked("91234567890 '1234567890'") == "91234567890 '[masked:PIN_SECRET]'"


def test_different_values_stay_different_and_can_be_restored():
    masking.learn({"TOKEN": "DUMMY-1"})
    masking.learn({"TOKEN": "DUMMY-12"})
    values = ["DUMMY-1", "DUMMY-12", "DUMMY-13", "Bearer DUMMY-a", "Bearer DUMMY-b"] * 2
    masker = Masker()
    labels = [*map(masker.value, values)]
    assert (len({*labels}), labels[:5]) == (5, labels[5:])
    assert masker.restored(labels) == values


def test_clients_continue_with_what_the_history_does_not_store(tmp_path):
    recorder = Recorder(tmp_path / "history.jsonl")
    op = Op(OpType.INVOKE, 0, "write", time=1, key="k", value={"url": "pg://a:DUMMY@b"})
    assert recorder.append(op).value == op.value
    assert recorder._recorded().ops[0].value == op.value
    recorder.close()
    assert "DUMMY" not in (tmp_path / "history.jsonl").read_text()


def test_the_secret_files_of_a_mounted_folder_are_learned(tmp_path):
    (tmp_path / "secrets").mkdir()
    files = {"secrets/db": "DUMMY-db==\n", "tls.pem": PEM, "prod.env": "A_TOKEN=DUMMY-a\nB=plain-1"}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    sources.learn_mounted(str(tmp_path))
    said = masked("DUMMY-db== DUMMYAAAAAAAAAAAAAAAAAAA DUMMY-a plain-1")
    assert said == "[masked:db] [masked:tls.pem] [masked:A_TOKEN] plain-1"


def test_a_spec_names_the_variable_of_an_option(monkeypatch):
    monkeypatch.setenv("SHOP_TOKEN", "DUMMY-token")
    resolve({"env": "sim"})
    spec = Spec(system_options={"login": "DUMMY-token"})
    assert "[masked:SHOP_TOKEN]" in to_yaml(spec)
    assert "DUMMY" not in to_yaml(spec) + rerun_command(spec)
    with pytest.raises(UsageError, match="set the environment variable OTHER_TOKEN"):
        assert_has_secrets(Spec(system_options={"login": "[masked:OTHER_TOKEN]"}))


def test_a_client_command_gets_the_variables_that_it_names(tmp_path, monkeypatch):
    for name in ("IN_SCRIPT", "IN_BINARY", "IN_COMMAND", "NOWHERE", "https_proxy"):
        monkeypatch.setenv(name, "1")
    (script := tmp_path / "client.js").write_text("process.env.IN_SCRIPT, process.env.https_proxy")
    (binary := tmp_path / "client").write_bytes(b"\x7fELFabcIN_BINARYdef")
    given = named_by(["sh", "-c", "./client $IN_COMMAND"], [script, binary])
    assert given.keys() == {"IN_SCRIPT", "IN_BINARY", "IN_COMMAND"}
