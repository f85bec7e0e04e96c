from pathlib import Path

from labrys.system import Access, JsonClient, ProcessSystem


class MyDb(ProcessSystem):  # `labrys docs own-system` explains each part
    port = 8000  # where the program listens for clients
    offers = frozenset({"get", "put", "cas"})  # the operations of the client below
    keeps_data_s = float("inf")  # if data expires: after how many seconds
    option_defaults = {"strict": False, "snapshot-every": 100_000}  # for --system-option
    swarm_options = classmethod(lambda cls, with_limits: {"snapshot-every": (10, 100)})  # for hunts

    def install(self, node: str) -> None:  # copies the program to the node's home
        program = Path(__file__).with_name("mydb_service.py")
        self.upload(node, {program.name: program.read_bytes()})

    def command(self, node: str) -> list[str]:  # runs in that home, in the foreground
        nodes = ",".join(f"{name}={self.address(name)}" for name in self.nodes)
        flags = [f"--{k}={v}" for k, v in self.options.items() if k in MyDb.option_defaults]
        return [self.python(node), "mydb_service.py", "--node", node, "--nodes", nodes, *flags]

    def data_dir(self, node: str) -> str:  # optional: for disk faults and power failures
        return f"{self.home(node)}/data"

    def leaders(self) -> tuple[str, ...]:  # optional: for faults that aim at the leader
        return self.nodes[:1]  # if any majority can serve, also set progress_within_s = 20

    def client(self, node: str, access: Access) -> JsonClient:
        return MyDbClient(self.url(node), access.timeout_s)


class MyDbClient(JsonClient):
    def get(self, key: str) -> object:  # None if the key has no value
        return self.call("GET", f"/{key}")["value"]

    def put(self, key: str, value: object) -> None:  # after an error the outcome is unknown
        self.call("PUT", f"/{key}", {"value": value})

    def cas(self, key: str, expect: object, value: object) -> None:  # a refusal had no effect
        self.call("POST", f"/{key}", {"expect": expect, "value": value}, refusals={409: "mismatch"})
