"""The order in which `--until` prints nodes, threads and frames."""

from labrys.control.experiments.debugging.stack_summary import own_code_first
from labrys.control.store.files.inspection import Frame, Inspection, Thread

LIBC = Frame("read", "io/read.c", 26, is_library=True)
SOCKET = Frame("readinto", "python3.11/socket.py", 706, is_library=True)
DRIVER = Frame("Connection.run", "python3.11/site-packages/pg8000/native.py", 200)
SIMULATOR = Frame("deliver", "control/sim/raftkv/process.py", 9)
HANDLER = Frame("spend", "service.py", 25)
MAIN = Frame("<module>", "service.py", 43)


def printed(*threads: Thread) -> list[str]:
    (node,) = own_code_first([Inspection("n1", "is running", threads)], None)
    return [line.strip() for line in node.lines(is_brief=True)][1:]


def test_the_users_threads_and_frames_come_before_all_others() -> None:
    assert printed(
        Thread("idle", "waits", (LIBC, SOCKET)),
        Thread("pool", "waits", (LIBC, DRIVER)),
        Thread("main", "waits", (LIBC, MAIN)),
        Thread("request", "waits", (LIBC, SOCKET, DRIVER, HANDLER, SIMULATOR, MAIN)),
    ) == [
        "request: waits (inside Connection.run)",
        *("spend  service.py:25", "<module>  service.py:43", "... 4 calls in the library"),
        *("main: waits", "<module>  service.py:43", "... 1 call in the library"),
        *("pool: waits", f"Connection.run  {DRIVER.place}", "... 1 call in the library"),
        *("idle: waits", "read  io/read.c:26", "... 1 call in the library"),
    ]


def test_a_program_without_debug_information_comes_before_libc() -> None:
    assert printed(Thread("main", "waits", (LIBC, Frame("serve", "store+0x12"))))[1:] == [
        *("serve  store+0x12", "... 1 call in the library"),
    ]


def test_the_node_of_the_violation_comes_first_and_then_nodes_with_the_users_code() -> None:
    frames = {"db": LIBC, "app1": MAIN, "app2": MAIN}
    nodes = [Inspection(name, "", (Thread("", "", (frame,)),)) for name, frame in frames.items()]
    assert [each.node for each in own_code_first(nodes, "app2")] == ["app2", "app1", "db"]
