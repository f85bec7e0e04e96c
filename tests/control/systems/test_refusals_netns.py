"""What a real server refuses has no effect, for each error that its client calls definite."""

import json

import pytest
from tests.control.environments.inside import run_inside
from tests.control.systems.needs import needs_package_of

pytestmark = [
    pytest.mark.integration(needs="netns"),
]

START = """
import json, threading, time
from labrys.control.systems.process_system import Access
from labrys.workloads.client import DefiniteError, IndefiniteError

def cluster(system_class, nodes, environ={}):
    global env, system
    env = environment(nodes)
    env.provision()
    system = system_class(env)
    system.install_all()
    system.environ = dict.fromkeys(env.nodes, environ)
    system.start_all()
    system.await_healthy(40, give_up=lambda: False)
    return system

def side_by_side(change, numbers):
    threads = [threading.Thread(target=change, args=(number,)) for number in numbers]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()

def refused(change):
    "Return the error if a change certainly had no effect; else it raises or returns None."
    try:
        change()
    except DefiniteError as error:
        return error.code
"""
END = """
system.stop_all()
env.destroy()
"""

REDIS = """
from labrys.control.systems.registry import SYSTEMS
from labrys.control.systems.builtin.redis_wire import Refusal, Resp

place = cluster(SYSTEMS[name], 1).address("n1"), 6379
kv = system.client("n1", Access(5.0))
server, busy = Resp(*place, 5.0), Resp(*place, 30.0)
dump = f"{system.data_dir('n1')}/dump.rdb"

def config(name, value):
    server.call("CONFIG", "SET", name, value)

def fail_to_save():
    system.run("n1", f"rm -f {dump}; mkdir -p {dump}/in-the-way")
    server.call("BGSAVE")
    while b"rdb_last_bgsave_status:err" not in server.call("INFO", "persistence"):
        time.sleep(0.01)

def save():
    system.run("n1", f"rm -r {dump}")
    server.call("BGSAVE")
    while b"rdb_last_bgsave_status:ok" not in server.call("INFO", "persistence"):
        time.sleep(0.01)

def loop():
    try:
        busy.call("EVAL", "while true do end", 0)
    except Refusal:  # it was killed
        pass

def be_busy():
    config("lua-time-limit", 1)
    threading.Thread(target=loop).start()
    while refused(lambda: kv.get("x")) != "busy":
        time.sleep(0.01)

def be_free():
    server.call("SCRIPT", "KILL")
    while refused(lambda: kv.get("x")):
        time.sleep(0.01)

CONDITIONS = {
    "misconf": (fail_to_save, save),
    "oom": (lambda: config("maxmemory", 1), lambda: config("maxmemory", 0)),
    "noreplicas": (
        lambda: config("min-replicas-to-write", 1), lambda: config("min-replicas-to-write", 0)
    ),
    "busy": (be_busy, be_free),
    "readonly": (
        lambda: server.call("REPLICAOF", "127.0.0.1", 1),
        lambda: server.call("REPLICAOF", "NO", "ONE"),
    ),
}
for name, (begin, end) in CONDITIONS.items():
    kv.put("there", 1)
    begin()
    changes = (
        lambda: kv.put("put", 1), lambda: kv.append("append", 1), lambda: kv.add("add", 1),
        lambda: kv.cas("there", 1, 2),
    )
    codes = [refused(change) for change in changes]
    end()
    say(json.dumps([name, codes, [kv.get(key) for key in ("put", "append", "add", "there")]]))
"""


@pytest.mark.parametrize("system", ["redis", pytest.param("valkey", marks=pytest.mark.nightly)])
def test_redis_and_its_fork(tmp_path, system):
    needs_package_of(system)
    script = f"{START}\nname = {system!r}\n{REDIS}{END}"
    lines = run_inside(tmp_path, script).splitlines()
    found = {name: (codes, left) for name, codes, left in map(json.loads, lines)}
    assert list(found) == ["misconf", "oom", "noreplicas", "busy", "readonly"]
    for name, (codes, left) in found.items():
        assert codes == [name] * 4
        assert left == [None, None, None, 1], name


POSTGRES = """
from labrys.control.systems.builtin.postgres import Postgres

cluster(Postgres, 1)
refusals = {}

def change(number):
    kv = system.client("n1", Access(5.0))
    mine, other = ("x", "y") if number % 2 else ("y", "x")
    for turn in range(40):
        element = [number, turn]
        code = refused(lambda: kv.txn([["r", other, None], ["append", mine, element]]))
        if code:
            refusals.setdefault(code, []).append([mine, element])
    kv.close()

side_by_side(change, range(4))
kv = system.client("n1", Access(5.0))
found = {key: kv.get(key) for key in ("x", "y")}
there = [element for lost in refusals.values() for key, element in lost if element in found[key]]
total = sum(map(len, found.values())) + sum(map(len, refusals.values()))
say(json.dumps([sorted(refusals), there, total]))
"""


def test_postgres(tmp_path):
    needs_package_of("postgres")
    codes, there, total = json.loads(run_inside(tmp_path, START + POSTGRES + END))
    assert "serialization-failure" in codes
    assert there == []
    assert total == 4 * 40, "and everything else is there"


ETCD = """
from labrys.control.systems.builtin.etcd import Etcd

cluster(Etcd, 1, {"ETCD_QUOTA_BACKEND_BYTES": str(2 << 20)})
outcomes = {}

def fill(first):
    kv = system.client("n1", Access(5.0))
    kv.open()
    for key in [f"k{first + more}" for more in range(5)]:
        try:
            outcomes[key] = refused(lambda: kv.put(key, "x" * 100_000))
        except IndefiniteError as error:
            outcomes[key] = str(error)
    kv.close()

side_by_side(fill, range(0, 100, 5))
kv = system.client("n1", Access(5.0))
kv.open()
there = [key for key in outcomes if kv.get(key) is not None]
say(json.dumps([outcomes, there]))
"""


def test_etcd_without_space(tmp_path):
    """It says that it is out of space also of writes that it has applied, so none is definite."""
    needs_package_of("etcd")
    outcomes, there = json.loads(run_inside(tmp_path, START + ETCD + END))
    done = [key for key, said in outcomes.items() if said is None]
    unknown = [key for key, said in outcomes.items() if said and "space exceeded" in said]
    assert unknown
    assert {*done, *unknown} == {*outcomes}
    assert {*done} <= {*there}
