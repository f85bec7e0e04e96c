"""The standard library on the simulated modules, in small programs."""

import os
import resource
import signal
from importlib.util import cache_from_source
from pathlib import Path

import pytest
from tests.control.sim.programs.simulated_program import SimulatedProgram, output_of

from labrys.control.errors import ClusterError
from labrys.control.sim.kernel.files import Files
from labrys.control.sim.programs import process, zygote
from labrys.reaching import REACHED


def test_threads_wait_in_virtual_time(tmp_path: Path) -> None:
    program = """
        import queue, threading, time

        began, results, own = time.monotonic(), queue.Queue(), threading.local()

        def work(number):
            own.number = number
            time.sleep(number)
            results.put(own.number)

        threads = [threading.Thread(target=work, args=(number,)) for number in (3, 1, 2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        print([results.get() for _ in threads], round(time.monotonic() - began, 2))
        print(threading.Event().wait(0.5), results.empty(), hasattr(own, "number"))
        """
    assert output_of(tmp_path, program) == ["[1, 2, 3] 3.0", "False True False"]


def test_asyncio_serves_streams_and_runs_blocking_calls_in_threads(tmp_path: Path) -> None:
    program = """
        import asyncio, time

        async def serve(reader, writer):
            while line := await reader.readline():
                writer.write(line.upper())
            writer.close()

        async def main():
            server = await asyncio.start_server(serve, port=9000)
            reader, writer = await asyncio.open_connection("127.0.0.1", 9000)
            writer.write(b"hello\\n")
            print(await reader.readline())
            writer.write_eof()
            print(await reader.read())
            began = time.monotonic()
            await asyncio.gather(*(asyncio.to_thread(time.sleep, 0.3) for _ in range(4)))
            print(round(time.monotonic() - began, 2))
            try:
                await asyncio.open_connection("127.0.0.1", 9001)
            except OSError as error:
                print(type(error).__name__)

        asyncio.run(main())
        """
    assert output_of(tmp_path, program) == [
        "b'HELLO\\n'", "b''", "0.3", "ConnectionRefusedError",
    ]  # fmt: skip


def test_datagrams_time_outs_and_select(tmp_path: Path) -> None:
    program = """
        import select, socket

        taker = socket.socket(type=socket.SOCK_DGRAM)
        taker.bind(("", 9000))
        taker.settimeout(0.5)
        sender = socket.socket(type=socket.SOCK_DGRAM)
        sender.bind(("", 9001))
        sender.sendto(b"one", ("127.0.0.1", 9000))
        print(select.select([taker], [], [], 1)[0] == [taker], taker.recvfrom(10))
        print(select.select([taker], [], [], 1))
        try:
            taker.recv(10)
        except TimeoutError as error:
            print(error)
        """
    assert output_of(tmp_path, program) == [
        "True (b'one', ('127.0.0.1', 9001))",
        "([], [], [])",
        "timed out",
    ]


def test_a_read_can_refuse_to_wait_look_only_or_want_all(tmp_path: Path) -> None:
    program = """
        import socket, threading, time

        ours, theirs = socket.socketpair()
        try:
            ours.recv(9, socket.MSG_DONTWAIT)
        except BlockingIOError:
            print("nothing is there")
        theirs.send(b"ab")
        threading.Timer(1, theirs.send, [b"cd"]).start()
        print(ours.recv(4, socket.MSG_PEEK), ours.recv(4, socket.MSG_WAITALL))
        into = bytearray(1), bytearray(3)
        theirs.send(b"wxyz")
        print(ours.recvmsg_into(into)[0], *map(bytes, into))
        """
    assert output_of(tmp_path, program) == [
        "nothing is there",
        "b'ab' b'abcd'",
        "4 b'w' b'xyz'",
    ]


def test_simulated_files_are_files_and_the_machine_can_be_asked(tmp_path: Path) -> None:
    program = """
        import ctypes.util, os, platform, shutil, socket, stat

        reader, writer = os.pipe()
        with os.fdopen(os.dup(writer), "w") as file:
            file.write("a line")
        print(os.read(reader, 9), stat.S_ISFIFO(os.fstat(reader).st_mode))
        print(platform.node(), platform.processor() == "", shutil.disk_usage(".").free >> 30)
        ctypes.util.find_library("a library that is not there")
        listener = socket.create_server(("", 80))
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        print(listener.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN), end=" ")
        print(listener.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY), socket.if_nameindex())
        """
    assert output_of(tmp_path, program) == [
        "b'a line' True",
        "n1 True 128",
        "1 1 [(1, 'lo'), (2, 'eth0')]",
    ]


def test_what_was_sent_before_an_abrupt_end_has_left(tmp_path: Path) -> None:
    program = """
        import os, socket, sys, time

        if sys.argv[1] == "n1":
            with socket.create_server(("", 80)) as listener, listener.accept()[0] as one:
                print(one.recv(9))
        else:
            time.sleep(1)
            socket.create_connection(("n1", 80)).send(b"the last")
            print("said")
            os._exit(3)
        """
    with SimulatedProgram(tmp_path, program, nodes=2) as simulated:
        simulated.start()
        simulated.world.sleep(5)
        assert [simulated.output(node) for node in ("n1", "n2")] == [["b'the last'"], ["said"]]


def test_a_seed_repeats_randomness_clocks_and_the_order_of_sets(tmp_path: Path) -> None:
    program = """
        import datetime, os, random, signal, uuid

        class Peer:
            def __init__(self, number):
                self.number = number

        print(uuid.uuid4(), random.random(), os.urandom(4), datetime.datetime.now())
        print([peer.number for peer in {Peer(number) for number in range(50)}])
        print({f"peer-{number}" for number in range(50)})
        print(signal.getsignal(signal.SIGINT), hex(id(object())))
        """
    (tmp_path / "elsewhere").mkdir()
    first = output_of(tmp_path, program)
    assert len(first) == 4
    # As in the background of a shell with other limits.
    handler = signal.signal(signal.SIGINT, signal.SIG_IGN)
    soft, hard = resource.getrlimit(resource.RLIMIT_STACK)
    resource.setrlimit(resource.RLIMIT_STACK, (4 << 20, hard))
    try:
        assert output_of(tmp_path / "elsewhere", program) == first
    finally:
        signal.signal(signal.SIGINT, handler)
        resource.setrlimit(resource.RLIMIT_STACK, (soft, hard))
    assert output_of(tmp_path, program, seed=2)[0] != first[0]


def test_the_next_run_of_a_process_has_the_same_memory_without_importing_again(
    tmp_path: Path,
) -> None:
    program = """
        import asyncio, json, uuid

        print(uuid.uuid4(), hex(id(object())), [hex(id({})) for _ in range(3)])
        """
    runs = []
    # As after an install: who compiles a module has another memory than who finds it compiled.
    guest = Path(zygote.__file__).parent / "guest" / "kernel.py"
    Path(cache_from_source(guest)).unlink(missing_ok=True)
    for _ in range(3):
        runs.append(output_of(tmp_path, program))
        with zygote.lent_zygote() as lent:
            runs[-1].append(str(lent.pid))
    assert runs[0] == runs[1] == runs[2]
    imported = lent.root / "imported"
    os.utime(imported, (0, 0))  # as if the modules had been edited since
    assert output_of(tmp_path, program)[0] == runs[0][0]
    assert imported.stat().st_mtime > 0


def test_what_a_module_imports_on_first_use_of_a_name_is_not_compiled_at_each_start(tmp_path):
    program = """
        import sys

        print("requests" in sys.modules)
        from labrys.system import JsonClient
        """
    assert output_of(tmp_path, program) == ["True"]


def test_a_selector_passes_connections_to_a_pool_of_threads(tmp_path: Path) -> None:
    program = """
        import concurrent.futures, selectors, socket, threading, time

        def serve(listener, pool):
            selector = selectors.DefaultSelector()
            selector.register(listener, selectors.EVENT_READ)
            while selector.select():
                pool.submit(answer, listener.accept()[0])

        def answer(connection):
            with connection:
                data = connection.recv(100)
                time.sleep(0.2)
                connection.sendall(data[::-1])

        def ask(number):
            with socket.create_connection(("localhost", 9000)) as connection:
                connection.sendall(b"abc%d" % number)
                return connection.recv(100)

        pools = [concurrent.futures.ThreadPoolExecutor(size) for size in (2, 4)]
        listener = socket.create_server(("", 9000))
        threading.Thread(target=serve, args=(listener, pools[0]), daemon=True).start()
        began = time.monotonic()
        print(list(pools[1].map(ask, range(4))), round(time.monotonic() - began, 1))
        """
    assert output_of(tmp_path, program) == ["[b'0cba', b'1cba', b'2cba', b'3cba'] 0.4"]


def test_a_program_can_name_its_rare_states(tmp_path: Path) -> None:
    program = """
        import uuid

        import labrys

        labrys.reached("two-leaders")
        print(uuid.uuid1().hex[12:13], end=" ")  # the real one asks other programs
        print("12:00 INFO labrys: reached torn/tail.")
        try:
            labrys.reached("a b")
        except ValueError as error:
            print(error)
        """
    lines = output_of(tmp_path, program)
    found = [REACHED.search(line) for line in lines]
    assert [state and state[1] for state in found] == ["two-leaders", "torn/tail", None]


def test_files_have_virtual_times_and_signals_stay_inside(tmp_path: Path) -> None:
    program = """
        import asyncio, logging, logging.handlers, os, signal, tempfile, time

        logs = logging.handlers.TimedRotatingFileHandler("log", when="S")
        for _ in range(2):  # a rotation looks at the time of the file
            logs.emit(logging.makeLogRecord({"msg": "a line"}))
            time.sleep(2)
        print(len([name for name in os.listdir() if name.startswith("log.")]))
        print(round(time.time() - os.path.getmtime("log"), 3), tempfile.gettempdir())

        async def main():
            asked = asyncio.Event()
            asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, asked.set)
            os.kill(os.getpid(), signal.SIGTERM)
            await asked.wait()
            print("asked to end")

        asyncio.run(main())
        try:
            os.kill(1, signal.SIGTERM)
        except ProcessLookupError:
            print("nobody else is there")
        """
    rotated, times, *rest = output_of(tmp_path, program)
    assert rotated == "1"
    assert times == "2.0 /dev/shm/n1.tmp"
    assert rest == ["asked to end", "nobody else is there"]


@pytest.mark.parametrize(
    "flush",
    [
        "os.write(file, b'flushed'); os.fsync(file)",
        "os.write(os.open('data', os.O_WRONLY | os.O_DSYNC), b'flushed')",
        "os.writev(os.open('data', os.O_WRONLY | os.O_SYNC), [b'flu', b'shed'])",
        pytest.param(
            "os.pwritev(file, [b'flu', b'shed'], 0, os.RWF_DSYNC)",
            marks=pytest.mark.skipif(
                not hasattr(os, "RWF_DSYNC"), reason="Python was built for an older C library"
            ),
        ),
        "ctypes.CDLL(None).pwrite(os.open('data', os.O_WRONLY | os.O_DSYNC), b'flushed', 7, 0)",
        "os.truncate(file, 7); at = mmap.mmap(file, 7); at[:] = b'flushed'; at.flush()",
    ],
)
def test_power_failure_loses_what_was_not_flushed(tmp_path: Path, flush: str) -> None:
    program = f"""
        import ctypes, mmap, os, time

        file = os.open("data", os.O_RDWR | os.O_CREAT)
        {flush}
        os.pwrite(file, b" and not", 7)
        print(open("data").read())
        time.sleep(100)
        """
    with SimulatedProgram(tmp_path, program) as simulated:
        simulated.start()
        simulated.world.sleep(1)
        machine = simulated.machine()
        machine.cut_power()
        machine.kill()
        assert machine.restore_power("lose", "seed")["lost_bytes"] == len(b" and not")
        assert (machine.home / "data").read_bytes() == b"flushed"
        assert simulated.output() == ["flushed and not"]


def test_a_program_that_is_killed_as_it_continues_does_nothing_more(tmp_path: Path) -> None:
    with SimulatedProgram(tmp_path, "print('up')") as simulated:
        machine = simulated.machine()
        simulated.start()
        machine.pause()
        simulated.world.sleep(1)
        machine.resume()
        machine.kill()
        simulated.world.sleep(1)
        assert simulated.output() == []


def test_a_faulty_disk_fails_or_delays_operations_on_the_data(tmp_path: Path) -> None:
    program = """
        import os, time

        def attempt(work, *args):
            try:
                return work(*args) or "ok"
            except OSError as error:
                return error.errno

        os.mkdir("data")
        data, other = (open(name, "ab", buffering=0) for name in ("data/log", "other"))
        for _ in range(6):
            began = time.monotonic()
            found = [attempt(data.write, bytes(100)), attempt(os.fsync, data.fileno())]
            found += [attempt(os.mkdir, "data/new"), attempt(other.write, bytes(10))]
            print(*found, int((time.monotonic() - began) / 0.14))
            if found[2] == "ok":
                os.rmdir("data/new")
            time.sleep(1)
        """
    with SimulatedProgram(tmp_path, program) as simulated:
        machine = simulated.machine()
        machine.data_dir = f"{machine.inside}/data"
        simulated.start()
        simulated.world.sleep(0.5)
        effects = []
        for wish in (
            {"mode": "full", "room_bytes": 150},
            {"mode": "readonly"},
            {"mode": "slow", "operations": ["write", "fsync"], "delay_ms": 150},
        ):
            machine.spoil(wish)
            simulated.world.sleep(2 if wish["mode"] == "full" else 1)
            effects.append(machine.mend())
        simulated.world.sleep(2)
        assert simulated.output() == [
            "100 ok ok 10 0",
            "100 ok ok 10 0",
            "50 ok ok 10 0",
            "30 30 30 10 0",
            "100 ok ok 10 2",
            "100 ok ok 10 0",
        ]
        counts = [(each["failed"], each["short"], each["held"]) for each in effects]
        assert counts == [(0, 1, 0), (3, 0, 0), (0, 0, 2)]


def test_what_a_failed_flush_lost_is_gone_after_a_power_failure(tmp_path: Path) -> None:
    files = Files(tmp_path / "home")
    files.begin()
    log = tmp_path / "home" / "log"
    log.write_bytes(b"old".ljust(4096))
    inode = log.stat().st_ino
    files.flush(inode, log.read_bytes())
    log.write_bytes(log.read_bytes() + b"lost" * 1024)
    files.flush(inode, log.read_bytes(), fails=True)
    log.write_bytes(log.read_bytes() + b"more")
    files.flush(inode, log.read_bytes())  # writes only the pages that have changed since then
    files.lose_unflushed("keep", "seed")
    assert log.read_bytes() == b"old".ljust(4096) + bytes(4096) + b"more"


@pytest.mark.parametrize(
    ("line", "told"),
    [
        (
            "subprocess.run(['true'], capture_output=True)",
            "n1: program.py:3: the program starts another program, which",
        ),
        ("socket.socket(socket.AF_UNIX)", "n1: program.py:3: the program opens a Unix domain sock"),
        ("ctypes.CDLL(None).socket(2, 1, 0)", "n1: program.py:3: the program bypasses the sim"),
        (
            "ctypes.CDLL(None).pthread_create(bytes(8), None, None, None)",
            "n1: program.py:3: the program bypasses the sim",
        ),
        (
            "ctypes.CDLL(None).fcntl(socket.socket().fileno(), 1)",
            "n1: program.py:3: the program bypasses the sim",
        ),
        ("while True: pass", "n1: program.py:3: the program has computed for 1 s without waiting"),
    ],
)
def test_what_leaves_the_simulation_ends_the_run_with_its_line(
    line: str, told: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(zygote, "BUSY_S", 1)
    monkeypatch.setattr(process, "BUSY_S", 1)
    with pytest.raises(ClusterError) as error:
        output_of(tmp_path, f"import ctypes, socket, subprocess\n\n{line}\n")
    assert str(error.value).startswith(told)
    assert str(error.value).endswith("test it with --env netns")
