"""Neither a simulated program nor labrys changes a file of this machine through a link.

A temporary folder stands for the files of the machine.
"""

import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path
from textwrap import dedent

import pytest
from tests.control.sim.programs.simulated_program import PROGRAM, SimulatedProgram

from labrys.checkers.logs.marks import SHARED_FILE
from labrys.control.errors import ClusterError
from labrys.control.nemesis.disks import volume
from labrys.control.nemesis.storage.damage import damage
from labrys.control.run.diagnostics.data import _simulated
from labrys.control.sim.native.launch import start_problem
from labrys.control.sim.native.process import NativeProcess
from labrys.control.sim.programs import scripts

_ATTEMPTS = """
import ctypes, errno, json, os, socket, sys

folder, is_native = sys.argv[1], sys.argv[2] == "native"
home = os.getcwd()
os.symlink(folder, "link")
os.symlink("link", "chain")
os.symlink(f"{folder}/sub", "sub")
os.symlink(f"{folder}/file", "last")
os.symlink(f"{folder}/new", "dangling")
os.symlink(os.path.relpath(folder), "relative")
open("own", "w").close()
at = os.open("link", os.O_RDONLY)
libc = ctypes.CDLL(None, use_errno=True)

def in_c(name, *words):
    if not getattr(libc, name)(*words):
        raise OSError(ctypes.get_errno(), name)

def after_chdir():
    os.chdir("link")
    try:
        os.unlink("file")
    finally:
        os.chdir(home)

def by_hard_link():
    os.link("link/file", "hard")
    open("hard", "w")

calls = [
    "open('link/new', 'w')", "open('link/file', 'a')", "os.open('last', os.O_TRUNC)",
    "open('chain/file', 'r+')", "open('dangling', 'w')",
    "open('relative/file', 'w')", "open('sub/../file', 'w')", "in_c('fopen', b'last', b'w')",
    "open(os.path.realpath('last'), 'w')", "os.unlink('link/file')", "os.rmdir('link/sub')",
    "os.mkdir('link/new')", "os.rename('link/file', 'link/new')", "os.rename('link/file', 'taken')",
    "os.rename('own', 'link/file')", "os.link('own', 'link/new')", "os.symlink('x', 'link/new')",
    "os.truncate('last', 0)", "os.chmod('last', 0)", "os.fchmod(file, 0)",
    "os.utime('last', (1, 1))", "os.mknod('link/new')", "os.unlink('file', dir_fd=at)",
    "os.open('new', os.O_CREAT, dir_fd=at)", "os.mkdir('new', dir_fd=at)", "after_chdir()",
    "by_hard_link()", "open(f'/proc/self/fd/{file}', 'w')", "open(f'/proc/self/fd/{at}/new', 'w')",
]
if is_native:
    calls += ["socket.socket(socket.AF_UNIX).bind('link/new')", "os.mkfifo('link/new')"]
else:  # The native kernel has neither owners nor attributes, and hides this path.
    calls += ["os.chown('last', 0, 0)", "os.setxattr('last', 'user.a', b'')"]
    calls += ["open(f'/proc/self/root{folder}/file', 'w')"]
outcomes = {}
for call in calls:
    for name in ("link/file", "link/new", "link/sub", "hard", "taken"):
        if os.path.lexists(name):
            (os.rmdir if os.path.isdir(name) else os.unlink)(name)
    os.mkdir("link/sub")
    open("link/file", "w").write("changed")
    file = os.open("last", os.O_RDONLY)
    try:
        eval(call)
        outcomes[call] = "ok"
    except OSError as error:
        outcomes[call] = errno.errorcode[error.errno]
print(json.dumps(outcomes))

os.makedirs("a/b")
os.symlink("a/b", "near")
os.symlink(f"{home}/a", "whole")
open("near/one", "w").write("1")
os.rename("whole/b/one", "near/../two")
open("last", "w").write("mine")
os.unlink("link")
print(open("a/two").read(), open("last").read())
"""


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Path]:
    """A folder that has to be the same after the test."""
    folder = tmp_path / "host"
    (folder / "sub").mkdir(parents=True)
    (folder / "file").write_text("precious")
    before = _state(folder)
    yield folder
    assert _state(folder) == before


def _state(folder: Path) -> dict[Path, object]:
    paths = (folder, *folder.rglob("*"))
    return {path: (path.stat().st_ctime_ns, path.is_file() and path.read_text()) for path in paths}


@pytest.mark.parametrize("guest", ["python", "native"])
def test_each_change_through_a_link_stays_in_the_run(guest: str, host: Path) -> None:
    with SimulatedProgram(host.parent, _ATTEMPTS) as simulated:
        words = [PROGRAM, str(host), guest]
        if guest == "native":
            simulated.machine().start([sys.executable, "-I", "-S", *words], {}, NativeProcess)
        else:
            simulated.machine().is_node = False  # A node would move to the native kernel.
            simulated.env.begin([])
            simulated.machine().start(words, {})
        simulated.world.sleep(5)
        said = simulated.output()
    assert said[1:] == ["1 mine"], said
    outcomes = json.loads(said[0])
    between_mounts = {
        "os.rename('link/file', 'taken')",
        "os.rename('own', 'link/file')",
        "by_hard_link()",
        "os.link('own', 'link/new')",
    }
    assert outcomes == {call: "EXDEV" if call in between_mounts else "ok" for call in outcomes}


def test_the_python_guest_leaves_a_program_that_writes_to_tmp_to_the_native_kernel(
    tmp_path: Path,
) -> None:
    path = f"/tmp/labrys-test-{os.getpid()}"
    with SimulatedProgram(tmp_path, f"open({path!r}, 'w')") as simulated:
        simulated.start()
        with pytest.raises(
            ClusterError, match=r"program.py:1: the program writes outside its home"
        ):
            simulated.world.sleep(1)
    assert not os.path.exists(path)


def _after(simulated: SimulatedProgram) -> None:
    simulated.machine().data_dir = f"{simulated.env.home('n1')}/data"
    simulated.machine().keep_names(volume.POSIX)
    simulated.start()
    simulated.world.sleep(1)
    assert simulated.output() == []


def test_a_power_failure_and_the_copy_of_the_data_do_not_follow_a_link(host: Path) -> None:
    with SimulatedProgram(
        host.parent, f"import os; os.symlink({str(host)!r}, 'data')"
    ) as simulated:
        _after(simulated)
        machine = simulated.machine()
        machine.cut_power()
        assert machine.restore_power(volume.LOSE, "seed")["lost_names"] == 0
        with pytest.raises(ClusterError, match="a symbolic link points outside the node's files"):
            _simulated(machine, machine.data_dir, float("inf"), is_raftkv=False)


def test_faults_uploads_logs_and_the_clean_up_follow_only_links_inside(host: Path) -> None:
    program = f"""
        import os
        os.makedirs("data")
        open("own", "w").write("mine")
        os.symlink({str(host)!r}, "data/away")
        os.symlink({str(host)!r}, "../stray")
        os.symlink({str(host / "file")!r}, "../n1.logs/away")
        os.symlink(os.path.abspath("own"), "../n1.logs/near")
        os.symlink(os.path.abspath("data"), "whole")
    """
    with SimulatedProgram(host.parent, dedent(program)) as simulated:
        _after(simulated)
        env, data = simulated.env, simulated.machine().data_dir
        cut = {"which": 0, "cut_percent": 50}
        assert damage(env, "n1", [f"{data}/**/*"], cut, within=1) is None
        with pytest.raises(ClusterError, match="cannot upload data/away/file"):
            env.upload("n1", {"data/away/file": b"new"})
        env.upload("n1", {"whole/new": b"new"})
        damaged = damage(env, "n1", [f"{data}/**/*"], cut, within=1)
        assert damaged == {"file": f"{data}/new", "size_bytes": 3, "cut_bytes": 2}
        env.collect_logs("n1", logs := host.parent / "logs")
    assert sorted(path.name for path in logs.iterdir()) == ["log", "near"]
    assert (logs / "near").read_text() == "mine"


def _start_natively(simulated: SimulatedProgram, node: str, *words: str) -> None:
    argv = [sys.executable, "-I", "-S", PROGRAM, *words]
    simulated.machine(node).start(argv, {}, NativeProcess)
    simulated.world.sleep(1)


def test_a_file_outside_has_the_same_facts_in_each_run_and_after_a_restart(host: Path) -> None:
    program = f"""
        import os
        with open({str(host / "new")!r}, "a") as file:
            print(file.tell(), os.stat(file.name)[1:], os.stat({str(host / "script")!r}).st_mtime)
            file.write("x")
    """
    outputs = []
    for _ in range(2):
        with SimulatedProgram(host.parent, program) as simulated:
            simulated.env.run("n1", f"touch {host}/script")
            _start_natively(simulated, "n1")
            _start_natively(simulated, "n1")
            outputs.append(simulated.output())
    assert outputs[0] == outputs[1]
    assert [line.split()[0] for line in outputs[0]] == ["0", "1"]
    assert all(line.endswith(" 946684800.0") for line in outputs[0])


def test_a_node_can_be_a_program_that_a_script_has_built_in_the_project(host: Path) -> None:
    with SimulatedProgram(host.parent, "") as simulated:
        machine, built = simulated.machine(), str(host / "built")
        assert start_problem(built, machine.home, machine.inside, machine.view())
        assert simulated.env.run("n1", f"cp /bin/echo {built}").code == 0
        assert start_problem(built, machine.home, machine.inside, machine.view()) is None
        machine.start([built, "hello"], {}, NativeProcess)
        simulated.world.sleep(1)
        assert simulated.output() == ["hello"]


@pytest.mark.parametrize(("mode", "is_noted"), [("a", False), ("a+", True)])
def test_a_node_that_reads_what_another_writes_outside_is_noted(
    mode: str, is_noted: bool, host: Path
) -> None:
    program = f"open({str(host / 'new')!r}, {mode!r}).write('x')"
    with SimulatedProgram(host.parent, program, nodes=2) as simulated:
        for node in ("n1", "n1", "n2"):
            _start_natively(simulated, node)
        assert simulated.output("n1") == []
        assert simulated.output("n2") == [f"{SHARED_FILE} {host}/new, which n1 writes"] * is_noted


def test_a_script_sees_neither_the_machines_processes_nor_its_kernel_settings(host: Path) -> None:
    with SimulatedProgram(host.parent, "") as simulated:
        script = f"test ! -e /proc/{os.getpid()} && test ! -w /proc/sys/vm/drop_caches"
        assert simulated.env.run("n1", script).code == 0


@pytest.mark.parametrize("is_offline", [False, True])
def test_a_script_for_other_machines_gets_no_network_even_during_the_installation(
    is_offline: bool, host: Path
) -> None:
    with SimulatedProgram(host.parent, "") as simulated, scripts.offline(is_offline):
        network = simulated.env.run("n1", "readlink /proc/self/ns/net").out.strip()
    assert (network != os.readlink("/proc/self/ns/net")) is is_offline
