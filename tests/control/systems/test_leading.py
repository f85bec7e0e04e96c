"""What the clients that go to the leader have in common."""

from labrys.control.systems.clients.leading import LeaderClient

PLACES = [("127.0.0.1", port) for port in (1, 2, 3)]


class Client(LeaderClient["Connection"]):
    """Has connections to all places; an operation that fails drops the second one."""

    def __init__(self) -> None:
        super().__init__()
        self.closed: list[int] = []
        self._connections = {place: Connection(self, place[1]) for place in PLACES}

    def fail(self) -> None:
        self._drop(PLACES[1])


class Connection:
    def __init__(self, client: Client, port: int) -> None:
        self.client = client
        self.port = port

    def close(self) -> None:
        self.client.closed.append(self.port)
        self.client.fail()  # as if in the thread of the operation, which ends now


def test_all_connections_are_closed_while_an_operation_fails() -> None:
    client = Client()
    client.close()
    assert sorted(client.closed) == [1, 2, 3]
