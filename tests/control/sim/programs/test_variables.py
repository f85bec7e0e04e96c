"""A simulated client sees the environment variables that it reads, however it reads them."""

from pathlib import Path

import pytest
from tests.whole_runs import labrys

pytestmark = pytest.mark.integration(needs="native")

SYSTEM = """
import os, urllib.request
import settings
from labrys.system import ProcessSystem

class Client(dict):
    def open(self):
        seen = {
            settings.AT_IMPORT,
            os.environb[b"AS_BYTES"].decode(),
            os.path.expandvars("$EXPANDED"),
            os.environ.copy()["FROM_A_COPY"],
        }
        if seen != {"yes"} or urllib.request.getproxies() or "NOT_SET" in os.environ:
            os._exit(1)
    def close(self): pass
    def put(self, key, value): rows[key] = value
    def get(self, key): return rows.get(key)

rows = {}

class Db(ProcessSystem):
    offers = {"get", "put"}
    only_nodes = 1
    def install(self, node): self.upload(node, {"db.py": b"import time; time.sleep(1000)"})
    def command(self, node): return [self.python(node), "db.py"]
    def health(self, node): return None
    def client(self, node, access): return Client()
"""
PROGRAM = """\
read -r request
echo "the variable is $IN_SCRIPT" >&2
exit 7
"""
TEST = ("test", "--system", "./db.py", "--env", "sim", "--time-limit", "2", "--rate", "40")


@pytest.fixture(autouse=True)
def variables(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("AT_IMPORT", "AS_BYTES", "EXPANDED", "FROM_A_COPY", "IN_SCRIPT"):
        monkeypatch.setenv(name, "yes")
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:9")
    Path("settings.py").write_text("import os\nAT_IMPORT = os.getenv('AT_IMPORT')\n")


@pytest.mark.nightly_cases("native")
@pytest.mark.parametrize("flags", [(), ("--native",)], ids=["guest", "native"])
def test_a_python_client_sees_its_variables_but_no_proxy(flags):
    Path("db.py").write_text(SYSTEM)
    done = labrys(*TEST, "--workload", "read-write", "--seed", "1", *flags)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_client_command_sees_the_variables_of_its_script():
    command = "def client_command(self, node): return ['sh', 'client.sh']\n    def _client("
    Path("db.py").write_text(SYSTEM.replace("def client(", command))
    Path("client.sh").write_text(PROGRAM)
    assert "the variable is yes" in labrys(*TEST, "--seed", "1").stdout
