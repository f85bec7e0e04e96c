"""A user's own binary runs in a container with its libraries, as it does on this machine."""

import shutil
import subprocess
from pathlib import Path

import pytest
from tests.whole_runs import labrys

from labrys.control.systems.install import libraries, loaders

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


@pytest.mark.integration(needs=("compiler", "docker"))
def test_a_binary_runs_with_a_loader_that_the_nodes_lack(make_environment, tmp_path):
    (tmp_path / "main.c").write_text("int main(void) { return 7; }")
    shutil.copy(loaders.loader_of(Path("/bin/sh").read_bytes()), loader := tmp_path / "loader")
    words = ("cc", "main.c", "-o", "server", f"-Wl,--dynamic-linker={loader}")
    subprocess.run(words, cwd=tmp_path, check=True)
    (env := make_environment("n1")).provision()
    env.upload("n1", files := {"server": (tmp_path / "server").read_bytes()})
    assert env.run("n1", f"{env.home('n1')}/server").code == 127
    libraries.provide_libraries(env, "n1", files)
    assert env.run("n1", f"{env.home('n1')}/server").code == 7


@pytest.mark.integration(needs=("compiler", "docker"))
def test_a_binary_gets_this_c_library_if_that_of_the_nodes_is_too_old(make_environment, tmp_path):
    (tmp_path / "main.c").write_text(
        "#include <math.h>\nint main(int count) { return sqrtf(49 * count); }"
    )
    subprocess.run(["cc", "main.c", "-o", "server", "-lm"], cwd=tmp_path, check=True)
    (tmp_path / "old.map").write_text("GLIBC_1.0 { global: *; };")
    words = (
        "cc",
        "-shared",
        "-fPIC",
        "-xc",
        "/dev/null",
        "-Wl,--version-script=old.map",
        "-o",
        "old",
    )
    subprocess.run(words, cwd=tmp_path, check=True)
    (env := make_environment("n1")).provision()
    env.upload("n1", files := {"server": (tmp_path / "server").read_bytes()})
    env.upload("n1", {"old": (tmp_path / "old").read_bytes()})
    # Python needs this library too, so only the program is to find the old one.
    home = env.home("n1")
    env.run("n1", f"mkdir {home}/older && mv {home}/old {home}/older/libm.so.6")
    run = env.run
    with_old = f"LD_LIBRARY_PATH={home}/older "
    scripts = []

    def recorded(node, script, **named):
        scripts.append(script)
        is_first_look = script.startswith("ldd") and len(scripts) == 1
        return run(node, with_old + script if is_first_look else script, **named)

    before = run("n1", "stat -Lc %i /lib/*/libc.so.6 /lib64/ld-linux*").out.split()
    env.run = recorded
    libraries.provide_libraries(env, "n1", files)
    after = run("n1", "stat -Lc %i /lib/*/libc.so.6 /lib64/ld-linux*").out.split()
    assert len({*before, *after}) == 4
    assert run("n1", f"python3 -c 'import ssl' && {home}/server").code == 7
