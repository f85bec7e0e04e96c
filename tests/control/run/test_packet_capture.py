"""`--capture-packets` stores a pcap file for each real node."""

import os
import socket
import struct

import pytest
from tests.containers.engine import node_image
from tests.matrix.table import marks_of
from tests.whole_runs import labrys

from labrys.control.errors import UsageError
from labrys.control.run.diagnostics.node_capture import OwnTraffic
from labrys.control.scenario.resolve import resolve


def packets_in(file):
    content = file.read_bytes()
    magic, *_, link_type = struct.unpack_from("=IHHiIII", content)
    assert (magic, link_type) == (0xA1B2C3D4, 101)
    at = 24
    while at < len(content):
        *_, length, _ = struct.unpack_from("=IIII", content, at)
        yield content[at + 16 : (at := at + 16 + length)]
    assert at == len(content)


@pytest.mark.parametrize(
    "env",
    [
        pytest.param("netns", marks=marks_of("netns")),
        pytest.param("docker", marks=[*marks_of("docker"), pytest.mark.nightly]),
    ],
)
def test_the_requests_of_the_clients_are_captured(env, tmp_path):
    if env == "docker":
        node_image()
    flags = (
        f"--env {env} --nodes 3 --time-limit 2 --rate 50 --capture-packets --runs-dir {tmp_path}"
    )
    done = labrys("test", *flags.split())
    assert done.returncode == 0, done.stdout + done.stderr
    files = sorted((tmp_path / "latest").rglob("*.pcap"))
    assert [file.name for file in files if file.parent.name == "packets"] == [
        f"n{number}.pcap" for number in (1, 2, 3)
    ]
    for file in files:
        packets = [*packets_in(file)]
        assert {packet[0] >> 4 for packet in packets} <= {4, 6}
        assert any(b" HTTP/1.1\r\n" in packet for packet in packets)


def test_the_simulator_refuses_it():
    with pytest.raises(UsageError, match=r"--capture-packets: .* --env sim"):
        resolve({"env": "sim", "capture_packets": True})


def test_on_a_shared_host_only_the_sockets_of_the_test_count(tmp_path):
    def is_kept(source, target, *, is_outgoing=False):
        addresses = b"".join(socket.inet_aton(host) for host, _ in (source, target))
        packet = b"\x45" + bytes(8) + b"\x06" + bytes(2) + addresses
        packet += struct.pack(">HH", source[1], target[1])
        return own.has(packet, is_outgoing=is_outgoing, is_loopback=source[0] == "127.0.0.1")

    (tmp_path / "db.pid").write_text(f"{os.getpid()} 1\n")
    here, peer, user = "10.0.0.1", "10.0.0.2", "10.0.0.9"
    own = OwnTraffic(f"{tmp_path}/*.pid", [8000], [here, peer])
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        assert is_kept((user, 5), (here, 8000))
        assert is_kept((peer, 5), (here, port))
        assert is_kept((here, 6), (peer, port), is_outgoing=True)
        assert not is_kept((user, 5), (here, 22))
        assert not is_kept((here, 6), (user, 8000), is_outgoing=True)
        assert not is_kept(("127.0.0.1", 6), ("127.0.0.1", 7))
