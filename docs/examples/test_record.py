"""An integration test that records what it does. Run it with `pytest test_record.py`."""

import subprocess
import threading

import pytest
from labrys_record import Recorder


def shop_while_recording(store, path):
    """Four threads write and read, as your test may do already."""

    def customer(client, number):
        for turn in range(50):
            with client.op("write", number * 1000 + turn, key="stock"):
                store["stock"] = number * 1000 + turn
            with client.op("read", key="stock") as op:
                op.value = store["stock"]

    with Recorder(path) as history:
        threads = [
            threading.Thread(target=customer, args=(history.client(), number))
            for number in range(4)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()


def check(path):
    """Let labrys judge the history; its output becomes the message of the test."""
    done = subprocess.run(
        ["labrys", "check", str(path), "--model", "register"], capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_store_is_a_register(tmp_path):
    shop_while_recording({"stock": None}, tmp_path / "history.jsonl")
    check(tmp_path / "history.jsonl")


class Lossy(dict):
    """A store that loses all writes after the hundredth."""

    writes = 0

    def __setitem__(self, key, value):
        self.writes += 1
        if self.writes <= 100:
            super().__setitem__(key, value)


@pytest.mark.xfail(reason="it loses writes", strict=True)
def test_a_store_that_loses_writes(tmp_path):
    shop_while_recording(Lossy(stock=None), tmp_path / "history.jsonl")
    check(tmp_path / "history.jsonl")
