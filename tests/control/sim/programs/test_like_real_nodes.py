"""A system file that works on real nodes also works in the simulator."""

import pytest
from tests.whole_runs import labrys

from labrys.control.systems.install import packages

pytestmark = pytest.mark.integration(needs="simulator")

SYSTEM = """
from labrys.system import ProcessSystem, debian

class Client:
    rows = {{}}
    def open(self): {opening}
    def close(self): ...
    def put(self, key, value): self.rows[key] = value
    def get(self, key): return self.rows.get(key)

class Db(ProcessSystem):
    offers = {{"get", "put"}}
    only_nodes = 1
    def install(self, node):
        self.upload(node, {{"idle.py": b"import time; time.sleep(1000)"}})
        self.run(node, f"test -x {{self.home(node)}}/idle.py")
    def command(self, node): return [self.python(node), "-c", "import idle"]
    def health(self, node): return None
    def client(self, node, access): return Client()
"""


def run(folder, opening="...", more=""):
    (folder / "db.py").write_text(SYSTEM.format(opening=opening) + more)
    return labrys(
        *("test", "--system", str(folder / "db.py"), "--env", "sim", "--seed", "1"),
        *("--time-limit", "2", "--rate", "40", "--runs-dir", str(folder / "runs")),
    )


def test_uploads_are_executable_and_python_c_imports_them(tmp_path):
    done = run(tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_package_has_the_same_folder_for_simulated_clients(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(packages, "_unpack_debian", lambda download: None)
    folder = packages.debian(["kept"], "")
    done = run(tmp_path, more=f"assert str(debian(['kept'], '')) == {str(folder)!r}")
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_simulated_client_is_told_where_to_ask_for_a_package(tmp_path):
    done = run(tmp_path, opening="debian(['never-downloaded'], '')")
    assert "at the top of the system file" in " ".join(done.stdout.split()), done.stdout


AT_HOME = """
    def install(self, node, install=install):
        self.run(node, f"rmdir {self.home(node)}")
        assert self.run(node, "pwd").strip() == self.home(node)
        install(self, node)
    def health(self, node):
        self.run(node, "test -f idle.py")
"""


def test_a_script_starts_in_the_home_of_its_node(tmp_path):
    done = run(tmp_path, more=AT_HOME)
    assert done.returncode == 0, done.stdout + done.stderr
