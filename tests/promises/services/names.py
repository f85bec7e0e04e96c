"""User names are unique, whatever their case."""

from tiny_system import TinySystem

from labrys.system import DefiniteError, JsonClient, Workload, containing, operation, query, unique

NAMES = ["ada", "Ada", "zoë", "ZOË"]


class Users(JsonClient):
    @operation(name=NAMES, email=unique("user{}@example.com"))
    def register(self, key, name, email):
        user = {"name": f"{name}-{key}", "email": email}
        return self.call("POST", "/users", user, refusals={409: "taken"})

    @query(name=NAMES)
    def find(self, key, name):
        return self.call("GET", f"/users/{name}-{key}", refusals={404: "not-found"})


class Directory:
    def __init__(self):
        self.emails = {}

    def register(self, name, email):
        if name.lower() in self.emails:
            raise DefiniteError("taken")
        self.emails[name.lower()] = email
        return self.find(name)

    def find(self, name):
        if name.lower() not in self.emails:
            raise DefiniteError("not-found")
        return containing(email=self.emails[name.lower()])  # The answer also has created_at.


USERS = Workload.of(Users, model=Directory)


class Site(TinySystem):
    program = "names_service.py"
    bug_names = ("case",)

    def client(self, node, access):
        return Users(self.url(node), access.timeout_s)
