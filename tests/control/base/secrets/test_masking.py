"""What is masked, what is not, and that masking keeps values apart."""

import base64
import html
import io
import itertools
import json
import re
import shlex
from pathlib import Path
from urllib.parse import quote, quote_plus

import pytest
from tests.checkers.logs.test_crashes import SERVED

from labrys.checkers.checker import Evidence
from labrys.checkers.op import Op, OpType
from labrys.checkers.verdict import CheckResult, Finding, Verdict
from labrys.control.base.secrets import masking, sources
from labrys.control.base.secrets.found import Found
from labrys.control.base.secrets.masking import Masker, masked
from labrys.control.base.secrets.requests import Secrets, watch
from labrys.control.base.secrets.variables import given_to_client, learn_named
from labrys.control.errors import UsageError
from labrys.control.judging.failures.names import failures_of
from labrys.control.scenario.rerun import rerun_command
from labrys.control.scenario.resolve import resolve
from labrys.control.sim.programs.variables import named_by
from labrys.control.spec.project.defaults import defaults_line
from labrys.control.spec.project.secret_options import assert_has_secrets, with_secrets
from labrys.control.spec.spec import Spec
from labrys.control.spec.writing import to_yaml
from labrys.control.store.files import originals
from labrys.control.store.recorder import Recorder
from labrys.control.store.results import Results
from labrys.control.suite.cells import read_suite
from labrys.control.systems.process_system import ProcessSystem
from labrys.workloads.planned_operation import PlannedOperation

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
        "{'secret_key': 'DUMMY-1'}",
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
    [
        *(
            (value, True)
            for value in ("DUMMY-4711", "qZrXkLmNpTaW", "https://a.invalid/p/5f2c-91ab")
        ),
        *((value, False) for value in ("lost-write", "http://10.0.0.1:8000", "5", "v3.5.12-rc1")),
        pytest.param(__file__, False, id="file"),
    ],
)
def test_what_a_client_reads_is_masked_under_any_name_if_it_is_unusual(
    value, is_masked, monkeypatch
):
    monkeypatch.setenv("SHOP_LOGIN", value)
    assert given_to_client(["SHOP_LOGIN", "NOT_SET"]) == {"SHOP_LOGIN": value}
    assert masked(value) == ("[masked:SHOP_LOGIN]" if is_masked else value)


@pytest.mark.parametrize("is_local", [True, False])
def test_a_folder_that_does_not_exist_yet_is_not_a_secret(tmp_path, monkeypatch, is_local):
    value = f"{tmp_path if is_local else '/DUMMY-hooks'}/later/x8Kq2Lm9Zt4b"
    monkeypatch.setenv("SHOP_PLACE", value)
    given_to_client(["SHOP_PLACE"])
    assert (masked(value) == value) == is_local


def test_a_variable_counts_as_read_if_a_script_names_it(monkeypatch):
    values = {"SHOP_SEAT": "ann:x8Kq2Lm9Zt4b", "UNREAD": "DUMMY-2a", "SHOP_COMMIT": "4f2a09c1"}
    for name, value in values.items():
        monkeypatch.setenv(name, value)
    learn_named("start $SHOP_SEAT ${SHOP_COMMIT}")
    assert masked(" ".join(values.values())) == "[masked:SHOP_SEAT] DUMMY-2a 4f2a09c1"
    assert masking.LABEL.fullmatch(masked("x8Kq2Lm9Zt4b"))


@pytest.mark.parametrize("value", ["x7'DUMMY", 'a"b$c\\DUMMY&1', "'DUMMY 2'"])
def test_a_known_value_is_masked_however_often_it_is_quoted(value):
    masking.learn({"PASSWORD": value})
    quoters = (shlex.quote, json.dumps, lambda text: text.replace("'", "''"))
    for first, second, third in itertools.product((html.escape, *quoters), quoters, quoters):
        text, masker = third(second(first(value))), Masker()
        assert "DUMMY" not in masked(text) + masker.value(text)
        assert masker.restored(masker.value(text)) == text


SPELLINGS = {
    **{f"base64-{n}": lambda v, n=n: b64(f"{'shop:'[n:]}{v}!") for n in range(3)},
    "base64url": lambda value: b64(f"a:{value}").replace("+", "-").replace("/", "_"),
    "path": quote,
    "form": quote_plus,
    "lower": lambda value: re.sub("%..", lambda found: found[0].lower(), quote_plus(value)),
    "php": lambda value: json.dumps(value).replace("/", r"\/"),
}


def b64(text):
    return base64.b64encode(text.encode()).decode()


@pytest.mark.parametrize("spelling", SPELLINGS)
@pytest.mark.parametrize("value", ["DUMMY/x8Kq+2Lm9=", "DUMMY ???>>>~~~ x8Kq2Lm9"])
@pytest.mark.parametrize("is_known", [True, False], ids=["known", "found"])
def test_logs_data_and_transcripts_have_the_same_spellings(spelling, value, is_known):
    found, spelled = Found(), SPELLINGS[spelling](value)
    masking.learn({"A_TOKEN": value}) if is_known else found.add(value, "[masked:a]")
    text = f"sent {spelled} today"
    for shown in (Masker(found=found).lines(text), Secrets(found=found).text(text)):
        assert "[masked:" in shown
        assert spelled[4:-4] not in shown
    assert masking.is_revealing("wal", io.BytesIO(b"\xff\0" + text.encode()), found)
    assert spelled[4:-4].encode() not in Masker(found=found).blanked(text.encode())
    assert Masker(found=found).lines("sent aGVsbG8gd29ybGQ=") == "sent aGVsbG8gd29ybGQ="


@pytest.mark.parametrize("count", [1, 200])
@pytest.mark.parametrize(
    "message",
    [
        "GET / HTTP/1.1\r\nAuthorization: Bearer %s\r\n\r\n",
        "HTTP/1.1 200 OK\r\nSet-Cookie: sid=%s; Path=/\r\n\r\n",
        '{"user": "ann", "access_token": "%s"}',
    ],
)
def test_a_token_in_the_traffic_is_masked_without_its_context(message, count):
    found, tokens = Found(), [f"x8Kq2Lm9Zt4b{number:04}" for number in range(count)]
    for token in tokens:
        watch((message % token).encode(), found)
    watch(b'{"object_key": "a8Kq2Lm9Zt4b", "value": "b8Kq2Lm9Zt4b"}', found)
    shown = found.hide("\n".join([*tokens, "a8Kq2Lm9Zt4b b8Kq2Lm9Zt4b"])).splitlines()
    assert len({*filter(masking.LABEL.fullmatch, shown)}) == count == len(shown) - 1


def test_a_token_that_the_test_has_sent_stays_in_the_history(tmp_path):
    with originals.kept(tmp_path):
        recorder, token = Recorder(tmp_path / "history.jsonl"), "x8Kq2Lm9Zt4b"
        recorder.append(Op(OpType.INVOKE, 0, "write", time=1, value=token))
        watch(b'{"password": "%b"}' % token.encode(), originals.found(tmp_path))
        recorder.append(Op(OpType.OK, 0, "write", time=2, value=token))
        recorder.close()
    assert (tmp_path / "history.jsonl").read_text().count(token) == 2


@pytest.mark.parametrize("content", [b"A_TOKEN=DUMMY-\xe9\n", b"# x\nA=\xff", b"\xff\xfeA\0=\0x"])
@pytest.mark.parametrize("name", [".env", ".env.local"])
def test_an_env_file_that_is_not_text_is_refused(name, content, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path(".env.swp").write_bytes(b"b0VIM 9.0\0\xff")
    resolve({"env": "sim"})
    Path(name).write_bytes(content)
    with pytest.raises(UsageError, match=rf"^\{name}:\d: is not valid UTF-.* text") as refusal:
        resolve({"env": "sim"})
    assert (refusal.value.exit_code, "DUMMY" in str(refusal.value)) == (2, False)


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
    op = Op(OpType.OK, 0, "read", time=2, key="k", value={"url": "pg://a:DUMMY@b"})
    with originals.kept(tmp_path):
        recorder = Recorder(tmp_path / "history.jsonl")
        recorder.append(Op(OpType.INVOKE, 0, "read", time=1, key="k"))
        assert recorder.append(op).value == op.value
        assert recorder.recorded().ops[1].value == op.value
        assert "DUMMY" not in (tmp_path / "history.jsonl").read_text()
        unmasked = originals.original(tmp_path, tmp_path / "history.jsonl")
        assert unmasked.parent.stat().st_mode & 0o777 == 0o700
        recorder.close()
    assert "DUMMY" not in (tmp_path / "history.jsonl").read_text()
    assert not unmasked.parent.exists()


def test_a_new_label_does_not_repeat_one_that_a_message_has():
    message = b'"returned Bearer [masked:1], not Bearer abc-123"'
    assert masking.masked_json(message) == "returned Bearer [masked:1], not Bearer [masked:2]"


def test_the_plan_of_a_fault_is_stored_but_its_evidence_is_masked(tmp_path):
    recorder = Recorder(tmp_path / "history.jsonl")
    for f, value in [("phase", "main"), ("go", "pg://a:planned@b"), ("go", "pg://a:DUMMY@b")]:
        recorder.append(Op(OpType.INFO, "nemesis", f, time=1, value=value))
    recorder.close()
    stored = (tmp_path / "history.jsonl").read_text()
    assert ("a:planned@b" in stored, "DUMMY" in stored) == (True, False)


def test_a_short_password_from_the_environment_is_masked_in_what_a_test_sends():
    masking.learn({"HOOK": "https://ann:demo@hooks.example"})
    assert Masker().sent("a demo of https://ann:demo@h") == "a demo of https://[masked:HOOK]@h"


def test_the_lines_of_a_log_keep_their_numbers():
    masking.learn({"OTHER_TOKEN": "DUMMY-a\nDUMMY-b"})
    lines = Masker().lines(f"{PEM}\nDUMMY-a\nDUMMY-b\n1.5 DUMMY-b\nlast").splitlines()
    assert (lines[7:], "DUMMY" in repr(lines)) == (["last"], False)


def test_the_name_of_a_failure_does_not_depend_on_other_masked_values():
    def name(message):
        data = {"anomaly": "failed-assert", "text": "assert get('Bearer abc-123')"}
        result = CheckResult(Verdict.INVALID, message, findings=(Finding(message, data=data),))
        return [*failures_of(Results(checkers={"assertions": result}).without_credentials())]

    assert name("wrong") == name("wrong for pg://a:other@b")


@pytest.mark.parametrize(
    "content",
    [
        b"\xef\xbb\xbfA_TOKEN=DUMMY-1\r\n",
        "A_TOKEN=DUMMY-1\r\n".encode("utf-16"),
        b"B=1\rA_TOKEN=DUMMY-1\rC=2",
        b"# caf\xc3\xa9\nexport A_TOKEN = 'DUMMY-1' # old",
        b"A_TOKEN=DUMMY-1\t# old",
        b"A_TOKEN=DUMMY-1#old",
        b"A_TOKEN=`DUMMY-1`",
        b"'A_TOKEN'=DUMMY-1",
        b"A_TOKEN=DUMMY-1\nA_TOKEN=another-1",
        b"PART=DUMMY\nA_TOKEN=${PART}-${UNSET_HERE:-1}",
        b'A_TOKEN="first-line\\nDUMMY-1"',
    ],
)
@pytest.mark.parametrize("name", [".env", ".env.local"])
def test_an_env_file_is_learned_however_it_is_written(name, content, tmp_path):
    (tmp_path / name).write_bytes(content)
    sources.learn_environment(tmp_path)
    assert "DUMMY" not in masked("it is DUMMY-1.")


@pytest.mark.parametrize(
    ("name", "value", "is_secret"),
    [
        ("idempotency_key", "per-request", False),
        ("idempotency_key", "order-2024", False),
        ("token_refresh", "on-demand", False),
        ("password_policy", "very-strict", False),
        ("auth", "mutual-tls", False),
        ("merge_key", "user_id", False),
        ("auth", "DUMMY-1", True),
        ("stripe_key", "dummy-4711", True),
        ("password", "correct-horse", True),
        ("db_password_2", "correct-horse", True),
        ("signing_key", "correct-horse", True),
        ("clientSecret", "correct-horse", True),
    ],
)
def test_only_an_option_with_a_secret_is_remembered(name, value, is_secret, tmp_path, capsys):
    spec = with_secrets(Spec(system_options={name: value}))
    remembered = [*tmp_path.glob("labrys/secrets/*")]
    assert (value not in to_yaml(spec), len(remembered)) == (is_secret, is_secret)
    assert [f"rm {file}" for file in remembered] == re.findall("rm /.*", capsys.readouterr().err)


def test_the_defaults_of_a_project_are_printed_without_their_secrets():
    assert "DUMMY" not in defaults_line("labrys.yaml", {"system_options": {"password": "DUMMY-1"}})


def test_the_text_of_a_test_is_not_secret_but_its_data_files_may_be(tmp_path, monkeypatch):
    (code := tmp_path / "db.py").write_text('NAMES = ["auth-service"]')
    (data := tmp_path / "hooks.yaml").write_text("url: https://ann:DUMMY-1@hooks.example")
    masking.learn({"AUTH_SERVICE": "auth-service"})
    sources.learn_own_code([code], [str(data)])
    assert Masker().sent("auth-service DUMMY-1") == "auth-service [masked:hooks.yaml]"
    assert Masker().restored("[masked:AUTH_SERVICE]") == "auth-service"  # of an earlier release


def test_a_command_that_masking_would_damage_names_the_spec():
    write = PlannedOperation(at_s=0, worker=0, f="write", key="k", value="pg://a:demo@b")
    assert rerun_command(Spec(operations=[write]), "a.yaml") == "labrys test a.yaml"


def test_a_suite_does_not_name_a_test_after_a_secret(tmp_path):
    (file := tmp_path / "suite.yaml").write_text(
        f"test: {{env: sim, system: {Path(__file__).with_name('lookalike.py')}}}\n"
        "matrix: {system_options: [{password: DUMMY-1}]}"
    )
    (cell,) = read_suite(file).cells
    assert "DUMMY" not in cell.name + to_yaml(cell.spec)


@pytest.mark.parametrize(
    ("setting", "pattern", "line", "verdict"),
    [
        ("harmless_logs", r"\[masked:A_TOKEN\]", "AssertionError: DUMMY-a", "valid"),
        ("harmless_logs", r"\[masked:A_TOKEN\]", "AssertionError: another", "invalid"),
        ("crash_logs", r"app:\[masked:2\]@db", "lost pg://app:DUMMY-b@db", "invalid"),
        ("crash_logs", r"app:\[masked:2\]@db", "lost pg://app@db", "valid"),
    ],
)
def test_a_label_in_a_log_pattern_stands_for_its_credential(setting, pattern, line, verdict):
    masking.learn({"A_TOKEN": "DUMMY-a"})
    (checker,) = type("Own", (ProcessSystem,), {setting: [pattern]}).checkers()
    assert checker.check(SERVED, Evidence(logs={"n1": [line]})).verdict == verdict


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
    write = PlannedOperation(at_s=0, worker=0, f="write", value="[masked:OTHER_TOKEN]")
    with pytest.raises(UsageError, match="OTHER_TOKEN"):
        assert_has_secrets(Spec(operations=[write]))


def test_a_client_command_gets_the_variables_that_it_names(tmp_path, monkeypatch):
    for name in ("IN_SCRIPT", "IN_BINARY", "IN_COMMAND", "NOWHERE", "https_proxy"):
        monkeypatch.setenv(name, "1")
    (script := tmp_path / "client.js").write_text("process.env.IN_SCRIPT, process.env.https_proxy")
    (binary := tmp_path / "client").write_bytes(b"\x7fELFabcIN_BINARYdef")
    given = named_by(["sh", "-c", "./client $IN_COMMAND"], [script, binary])
    assert given.keys() == {"IN_SCRIPT", "IN_BINARY", "IN_COMMAND"}
