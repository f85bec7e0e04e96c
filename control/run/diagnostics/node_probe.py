"""Prints what keeps this machine from running a database well, one line each.

Its text is run on a node, so it uses only the standard library.

    python3 - FOLDER SHARE PORT NAME=ADDRESS...

SHARE is the part of a core that a process has to get.
"""

import os
import socket
import sys
import tempfile
import time

LITTLE_CPU = "gets only"
_WITHIN_S = 2.0
_CLOSED_PORT = 1
_WORK_S = 0.1


def carries_packets(address: str, port: int) -> bool:
    """Whether a machine answers: a refusal is an answer too.

    A server that hangs with a full queue of connections gives none, so a closed port is tried next.
    """
    for tried in (port, _CLOSED_PORT):
        try:
            socket.create_connection((address, tried), _WITHIN_S).close()
        except ConnectionRefusedError:
            pass
        except OSError:
            continue
        return True
    return False


def _cpu_share() -> float:
    began_s, used_s = time.monotonic(), time.process_time()
    while time.process_time() - used_s < _WORK_S and time.monotonic() - began_s < _WITHIN_S:
        pass
    return (time.process_time() - used_s) / (time.monotonic() - began_s)


def _disk_problem(folder: str) -> str:
    began_s = time.monotonic()
    try:
        with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
            file.write(bytes(1 << 16))
            os.fsync(file.fileno())
    except OSError as error:
        return f"cannot write to its disk: {error.strerror}"
    taken_s = time.monotonic() - began_s
    return f"needs {taken_s:.1f} s to flush a file" if taken_s > _WITHIN_S else ""


def _main(folder: str, share_min: str, port: str, *peers: str) -> None:
    for name, _, address in (peer.partition("=") for peer in peers):
        if not carries_packets(address, int(port)):
            print(f"does not reach {name}")
    if (share := _cpu_share()) < float(share_min):
        print(f"{LITTLE_CPU} {share:.0%} of a core")
    if problem := _disk_problem(folder):
        print(problem)


if __name__ == "__main__":
    _main(*sys.argv[1:])
