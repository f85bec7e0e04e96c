"""A compressed file does not carry a credential into a stored run."""

import bz2
import gzip
import io
import lzma
import zipfile

import pytest

from labrys.control.base.secrets import masking
from labrys.control.store.files.masked_logs import store_logs

TOKEN = "k3Vx9Tq2Lm7Rw4Zp"
TEXT = f"connecting with {TOKEN}\n".encode()


def zipped(text):
    with zipfile.ZipFile(content := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("db.log", text)
    return content.getvalue()


PACKERS = {"gz": gzip.compress, "bz2": bz2.compress, "xz": lzma.compress, "zip": zipped}


@pytest.fixture(autouse=True)
def known_token():
    masking.learn({"DB_TOKEN": TOKEN})
    yield
    masking.adopt({})


def stored(run_dir, name, content):
    (folder := run_dir / "nodes/n1").mkdir(parents=True)
    (folder / name).write_bytes(content)
    store_logs(run_dir)
    return {file.name: file.read_text() for file in folder.iterdir()}


@pytest.mark.parametrize("suffix", PACKERS)
def test_a_compressed_log_is_unpacked_and_masked(tmp_path, suffix):
    files = stored(tmp_path, f"db.log.{suffix}", PACKERS[suffix](TEXT))
    assert files == {"db.log": "connecting with [masked:DB_TOKEN]\n"}


def test_a_log_whose_compression_was_interrupted_keeps_its_beginning(tmp_path):
    assert "[masked:DB_TOKEN]" in stored(tmp_path, "old", gzip.compress(TEXT)[:-6])["old"]


@pytest.mark.parametrize(("name", "head"), [("db.lz4", b"\x04\x22\x4d\x18"), ("db.br", b"\x0b")])
def test_a_log_that_cannot_be_unpacked_is_replaced_by_a_note(tmp_path, name, head):
    (note,) = stored(tmp_path, name, head + TEXT).values()
    assert f"left out: {name} is compressed with" in note
    assert TOKEN not in note


@pytest.mark.parametrize("suffix", PACKERS)
@pytest.mark.parametrize(("text", "is_secret"), [(TEXT, True), (b"nothing\n", False)])
def test_a_compressed_data_file_is_secret_if_its_contents_are(suffix, text, is_secret):
    assert masking.is_revealing("old", io.BytesIO(PACKERS[suffix](text))) is is_secret
