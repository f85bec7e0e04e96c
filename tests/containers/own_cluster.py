"""A user's cluster: containers of an image that knows nothing of labrys."""

import subprocess
from pathlib import Path
from secrets import token_hex

from labrys.control.systems import example

IMAGE = f"labrys-test-store:{token_hex(4)}"
SERVICES = ("db1", "db2", "db3")
SYSTEM = """\
import sys
sys.path.append({folder!r})
from mydb import MyDbClient
from labrys.control.systems.process_system import ProcessSystem

class Store(ProcessSystem):
    offers = frozenset({{"get", "put", "cas"}})
    health_path = "/health"

    def client(self, node, access):
        return MyDbClient(self.url(node), access.timeout_s)
"""


def build(base: str, folder: Path) -> None:
    """Make the image of the store in `control/systems/example`."""
    service = Path(example.__path__[0]) / "mydb_service.py"
    (folder / service.name).write_bytes(service.read_bytes())
    start = '["python3", "/mydb_service.py", "--port", "8000", "--data", "/data", "--strict"]'
    seed = "RUN mkdir /data && echo first >/data/seeded"
    (folder / "Dockerfile").write_text(f"FROM {base}\nCOPY *.py /\n{seed}\nENTRYPOINT {start}\n")
    docker("build", "-q", "-t", IMAGE, str(folder))


def command(service: str) -> list[str]:
    """Return the arguments of one service."""
    return ["--node", service, "--nodes", ",".join(f"{each}={each}" for each in SERVICES)]


def write_system(folder: Path) -> Path:
    """Write the system file for this store, which says nothing about how it is started."""
    path = folder / "store.py"
    path.write_text(SYSTEM.format(folder=example.__path__[0]))
    return path


def docker(*words: str) -> str:
    """Call the command of Docker and return what it said."""
    done = subprocess.run(["docker", *words], capture_output=True, text=True, timeout=280)
    assert done.returncode == 0, done.stderr
    return done.stdout
