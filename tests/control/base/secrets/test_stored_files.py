"""Sources, logs, ledgers and packets are masked before they are in a run directory."""

import json
import struct
import subprocess
from contextlib import nullcontext

import pytest

from labrys.checkers.fault import FaultStage
from labrys.control.base.secrets import masking, sources
from labrys.control.base.secrets.masking import Masker
from labrys.control.base.secrets.sources import stored_form
from labrys.control.nemesis.ledger import Ledger, read_ledger
from labrys.control.run.diagnostics.node_files import Content
from labrys.control.run.diagnostics.users_files import IGNORED, users_files
from labrys.control.store import dead_runs
from labrys.control.store.files import originals
from labrys.control.store.files.masked_logs import Mirror, store_logs
from labrys.control.store.files.masked_packets import mask_packets
from labrys.control.store.provenance.stored_code import storable

TOKEN = "DUMMYx8Kq2Lm9Zt4b"


@pytest.fixture(autouse=True)
def nothing_known():
    masking.adopt({})
    yield
    masking.adopt({})


@pytest.fixture
def private(tmp_path):
    with originals.kept(tmp_path):
        (folder := originals.folder_of(tmp_path) / "nodes/n1").mkdir(parents=True)
        yield folder


@pytest.mark.parametrize(
    "line",
    [
        'DB_PASSWORD = "DUMMY-1"',
        'connect(user="app", password="DUMMY word")',
        'LOGIN = {"Authorization": "Bearer DUMMYx8Kq2Lm9Zt4b"}',
        'URLS = ["pg://app:DUMMY-1@db"]',
        'COMMAND = ["db", "--password", "DUMMY-1"]',
        'COMMAND = f"db --password=DUMMY-1 --port={1}"',
        'KEY = os.environ.get("API_KEY", "DUMMY-1")',
        'def login(secret: bytes = b"DUMMY-1"): ...',
        "# was pg://app:DUMMY-1@db",
    ],
)
def test_a_credential_in_a_source_is_masked(line):
    stored = stored_form(line.encode())
    assert b"DUMMY" not in stored
    compile(stored, "stored", "exec")


@pytest.mark.parametrize(
    "line",
    [
        "connect(password=self.password, token=settings.api_token)",
        'TOKEN = "access_token"',
        'PASSWORD = os.environ["DB_PASSWORD"]',
        'URL = "/files?object_key=scans/p1.png"',
        'DSN = "pg://app:{password}@db"',
        'call(idempotency_key="order-2024", auth="mutual-tls")',
    ],
)
def test_other_code_stays(line):
    assert stored_form(line.encode()) == line.encode()


@pytest.mark.integration
@pytest.mark.parametrize("has_git", [True, False])
def test_ignored_and_secret_sources_are_not_stored(has_git, tmp_path, monkeypatch):
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    (tmp_path / ".gitignore").write_text("/local/\nmy *.py\n")
    names = ["db.py", "local/a.py", "my db.py", "db_secrets.py", "credentials/b.py"]
    for name in names:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("")
    (tmp_path / "link.py").symlink_to("my db.py")
    if not has_git:
        monkeypatch.setenv("PATH", str(tmp_path))
    files = [tmp_path / name for name in (*names, "link.py")]
    assert storable(files, tmp_path) == [tmp_path / "db.py"]


@pytest.mark.integration
def test_the_sources_of_an_earlier_run_are_stored_again(tmp_path):
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    for name in (".gitignore", "test.yaml", "tested.json", "system.py"):
        (tmp_path / name).write_text("*\n")
    assert storable([tmp_path / "system.py"], tmp_path) == [tmp_path / "system.py"]


@pytest.mark.integration
def test_data_that_has_grown_from_an_ignored_file_is_not_stored(tmp_path, monkeypatch):
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sources, "mounted", {tmp_path / "mine"})
    (tmp_path / ".gitignore").write_text("*.db\n")
    for name in ("mine/mounted.db", "mine/tracked", "read.db", "data/copied.db", "data/alike.db"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("Ann")
    changed = dict.fromkeys(("mounted.db", "tracked", "read.db", "alike.db", "new.db"), b"Bob, Ann")
    files = {
        name: Content(it, 0o644) for name, it in (changed | {"copied.db": b"Ann, Bob"}).items()
    }
    found = users_files(files, "/srv/data", [str(tmp_path / "read.db")])
    assert found == dict.fromkeys(("mounted.db", "read.db", "copied.db"), IGNORED)


def test_the_mirror_copies_whole_lines_and_masks_again_what_it_learns_later(tmp_path, private):
    masking.learn({"A_TOKEN": "DUMMY-known"})
    mirror, copy = Mirror(tmp_path), tmp_path / "nodes/n1/log"
    (private / "log").write_text(f"{TOKEN}\nand DUMMY-kn")
    mirror.look()
    assert not copy.exists()
    mirror.look()
    assert copy.read_text() == f"{TOKEN}\n"
    (private / "log").write_text(f"{TOKEN}\nand DUMMY-known\n")
    originals.found(tmp_path).add(TOKEN, "[masked:sid]")
    mirror.look()
    mirror.look()
    assert copy.read_text() == "[masked:sid]\nand [masked:A_TOKEN]\n"


def test_a_value_that_one_log_gives_away_is_masked_in_all(tmp_path, private):
    long_line = "x " * ((1 << 20) - 4) + TOKEN
    (private / "a").write_text(long_line)
    (private / "log").write_text(f"{TOKEN}\nAuthorization: Bearer {TOKEN}\n")
    (private.parent.with_name("clients.log")).write_text(f"c1 {TOKEN}\n")
    assert store_logs(tmp_path)
    texts = [file.read_text() for file in tmp_path.rglob("*") if file.is_file()]
    assert [(TOKEN[:6] in text, "[masked:1]" in text) for text in texts] == [(False, True)] * 3
    assert originals.original(tmp_path, tmp_path / "nodes/n1/a").read_text() == long_line


def test_only_the_checkers_see_a_credential_in_the_ledger(tmp_path, private):
    masking.learn({"A_TOKEN": TOKEN})
    path = tmp_path / "faults.jsonl"
    with Ledger(path, lambda: 1, place_of_original=originals.new_place) as ledger:
        for error in (None, f"cannot log in with {TOKEN}", "later"):
            ledger.record(ledger.new_id(), FaultStage.PLANNED, "kill", error=error)
            assert TOKEN not in path.read_text()
    errors = [event.error for event in read_ledger(originals.original(tmp_path, path))]
    assert errors == [None, f"cannot log in with {TOKEN}", "later"]


def test_a_value_that_spans_packets_is_overwritten(tmp_path):
    def capture(*payloads):
        headers = bytes([0x45, *bytes(8), 6, *bytes(22), 0x50, *bytes(7)])
        records = (struct.pack("=8xII", *[40 + len(it)] * 2) + headers + it for it in payloads)
        return bytes(24) + b"".join(records)

    masking.learn({"A_TOKEN": "DUMMY-known"})
    (file := tmp_path / "a.pcap").write_bytes(capture(b"AUTH DUM", b"MY-known\r\n"))
    mask_packets(file, Masker())
    assert file.read_bytes() == capture(b"AUTH ***", b"********\r\n")


@pytest.mark.parametrize("is_known", [True, False])
def test_the_logs_of_a_dead_run_are_saved_only_with_its_credentials(is_known, tmp_path):
    (tmp_path / "test.yaml").write_text("# labrys 0.6.0, format 1\n")
    with dead_runs.credentials_kept(tmp_path) if is_known else nullcontext():
        masking.learn({"A_TOKEN": TOKEN})
        masking.adopt({})
        with dead_runs.saved_logs(tmp_path) as nodes:
            (nodes / "n1").mkdir()
            (nodes / "n1/log").write_text(json.dumps(TOKEN))
    expected = '"[masked:A_TOKEN]"' if is_known else "labrys: lines may be missing here: "
    assert (tmp_path / "nodes/n1/log").read_text().startswith(expected)


SETTINGS = {
    "db.toml": '[[servers]]\nlogin = {password = "SECRET", cache_key = "PUBLIC"}',
    "db.yaml": "a: [&a !vault {api_key: SECRET}, *a]\n---\nname: PUBLIC",
    "db.json": '{"users": [{"passwords": ["SECRET"], "name": "PUBLIC"}]}',
    "db.ini": "\ufeff[client]\r\nquiet\r\npassword = 'SECRET'\r\n[client]\r\nname = PUBLIC",
    "db.properties": "# notes\nssl.keystore.password=SECRET\nname=PUBLIC",
}


@pytest.mark.parametrize("name", SETTINGS)
@pytest.mark.parametrize("secret", [TOKEN, "correct%horse"])
def test_credentials_in_a_configuration_file_are_found_by_their_names(tmp_path, name, secret):
    text = SETTINGS[name].replace("SECRET", secret).replace("PUBLIC", "Shown4Ab7Cd9Ef2")
    (tmp_path / name).write_text(text)
    (tmp_path / f"broken-{name}").write_text("[{ %")
    sources.learn_files(tmp_path.iterdir())
    shown = masking.masked(f"started with {secret} as Shown4Ab7Cd9Ef2")
    assert (secret in shown, "Shown4Ab7Cd9Ef2" in shown) == (False, True)
