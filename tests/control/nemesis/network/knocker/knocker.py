"""Nodes that only connect to each other. The data is in the clients' memory."""

import math
import socket
from pathlib import Path

from labrys.system import ProcessSystem

DATA = {}


class Knocker(ProcessSystem):
    offers, keeps_data_s = frozenset({"get", "put"}), math.inf

    def install(self, node):
        program = Path(__file__).with_name("knocker_service.py")
        self.upload(node, {program.name: program.read_bytes()})

    def command(self, node):
        peers = [f"{name}={self.address(name)}" for name in self.nodes if name != node]
        return [self.python(node), "knocker_service.py", *peers]

    def client(self, node, access):
        return Client(self.endpoint(node))


class Client:
    def __init__(self, endpoint):
        self.endpoint = endpoint

    def get(self, key):
        return DATA.get(key)

    def put(self, key, value):
        DATA[key] = value

    def open(self):
        socket.create_connection(self.endpoint).close()

    def close(self):
        pass
