"""The router's thread waits for no node, and loses nothing."""

import os
import queue
import time

from labrys.control.maelstrom.error_pipes import ErrorPipes
from labrys.control.maelstrom.pipes import Pipes
from labrys.control.sim.simulator import MS_NS, World


def test_a_node_that_does_not_read_holds_up_nobody_and_misses_nothing(tmp_path):
    world, heard = World(1), queue.SimpleQueue()
    pipes = Pipes(world, time.monotonic_ns, lambda *said: heard.put(said), heard.put)
    much = os.urandom(3 << 20)
    try:
        with pipes.turn():
            for node in ("slow", "quick"):
                pipes.connect(node, f"{tmp_path}/{node}.in", f"{tmp_path}/{node}.out")
            pipes.write("slow", much)
            world.call_at(world.now_ns + MS_NS, pipes.write, "quick", b"later\n")
        with (tmp_path / "quick.in").open("rb") as line:
            assert line.readline() == b"later\n"
        (tmp_path / "quick.out").write_bytes(b"last words")
        assert heard.get() == ("quick", b"last words")
        while heard.get() != "quick":  # its end
            pass
        with (tmp_path / "slow.in").open("rb") as everything:
            assert everything.read(len(much)) == much
    finally:
        pipes.close()


def test_standard_error_can_be_opened_again_and_reaches_the_log_whole(tmp_path):
    pipe, log = tmp_path / "errors", tmp_path / "log"
    errors, much = ErrorPipes({str(pipe): log}), os.urandom(1 << 20)
    try:
        pipe.write_bytes(much)
        pipe.write_bytes(b"last words")
        errors.flush()
        assert log.read_bytes() == much + b"last words"
    finally:
        errors.close()
