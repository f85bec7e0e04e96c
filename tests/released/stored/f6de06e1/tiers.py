"""A cache with two replicas in front of a store, which is healthy only once it has a schema."""

from pathlib import Path

from labrys.system import JsonClient, ProcessSystem, Role

PROGRAM = Path(__file__).with_name("tier.py")


class Store(ProcessSystem):
    port = 7000
    health_path = "/up"

    def install(self, node):
        self.upload(node, {"tier.py": PROGRAM.read_bytes()})

    def command(self, node):
        return [self.python(node), "tier.py", self.port]

    def data_dir(self, node):
        return f"{self.home(node)}/data"


class Tiers(ProcessSystem):
    database = Role(Store)
    app = Role(count=2, health_path="/prepared")

    offers = frozenset({"get", "put"})
    option_defaults = {"cache": False}  # noqa: RUF012 (as users write it)

    @database.once_listening
    def schema(self):
        Client(self.url("database"), 5).put("schema", 1)

    @database.once_healthy
    def prepare(self):
        client = Client(self.database.url("database"), 5)
        assert client.get("prepared") is None, "it runs once"
        assert self.state("app1") == "dead" or self.env.name == "containers", "before the next role"
        client.put("prepared", 1)

    install = Store.install

    def command(self, node):
        flaws = ["cache"] * self.options["cache"]
        return [self.python(node), "tier.py", self.port, *self.endpoint("database"), *flaws]

    def client(self, node, access):
        return Client(self.url(node), access.timeout_s)


class Client(JsonClient):
    def get(self, key):
        return self.call("GET", f"/{key}")

    def put(self, key, value):
        self.call("PUT", f"/{key}", value)
