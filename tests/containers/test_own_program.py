"""A user's own binary runs in a container with its libraries, as it does on this machine."""

import subprocess

import pytest
from tests.whole_runs import labrys

SOURCES = {
    "inner.c": "int inner(void) { return 0; }",
    "outer.c": "int inner(void); int outer(void) { return inner(); }",
    "main.c": "#include <unistd.h>\nint outer(void); int main(void) { return outer() || pause(); }",
}
SYSTEM = """
from pathlib import Path
from labrys.system import ProcessSystem

PROGRAM = Path(__file__).with_name("server")

class Client:
    rows = {{}}
    def open(self): ...
    def close(self): ...
    def put(self, key, value): self.rows[key] = value
    def get(self, key): return self.rows.get(key)

class Db(ProcessSystem):
    offers = {{"get", "put"}}
    only_nodes = 1
    def install(self, node): self.upload(node, {{"server": PROGRAM.read_bytes()}})
    def command(self, node): return [{command}]
    def health(self, node): return None
    def client(self, node, access): return Client()
"""


def build(folder):
    """Link the outer library by its folder, and leave the inner one to LD_LIBRARY_PATH."""
    for name, text in SOURCES.items():
        (folder / name).write_text(text)
    for place in ("lib", "other"):
        (folder / place).mkdir()
    for words in (
        "-shared -fPIC inner.c -o other/libinner.so",
        "-shared -fPIC outer.c -o lib/libouter.so -Lother -linner",
        f"main.c -o server -Llib -louter -Wl,-rpath,{folder}/lib,-rpath-link,other",
    ):
        subprocess.run(["cc", *words.split()], cwd=folder, check=True)


def place(env, command):
    marks = pytest.mark.integration(needs=("compiler", env))
    return pytest.param(env, command, marks=marks)


@pytest.mark.parametrize(
    ("env", "command"),
    [place("docker", "'./server'"), place("docker", "PROGRAM"), place("netns", "'./server'")],
)
def test_a_binary_runs_with_its_libraries(env, command, tmp_path, monkeypatch):
    build(tmp_path)
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path / "other"))
    (tmp_path / "db.py").write_text(SYSTEM.format(command=command))
    done = labrys(
        *("test", "--system", str(tmp_path / "db.py"), "--env", env, "--seed", "1"),
        *("--time-limit", "2", "--rate", "40", "--runs-dir", str(tmp_path / "runs")),
    )
    assert done.returncode == 0, done.stdout + done.stderr
