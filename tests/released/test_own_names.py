"""A user's subclass keeps the names that its base class gained after the user wrote it.

The names come from the listing of the first release and from the classes of today, so a hook that
is added later is tried without a change here.
"""

import functools
import inspect
import json
import warnings
from importlib import import_module
from pathlib import Path

import pytest
from tests.released import listing
from tests.released.test_names import members, parsed

from labrys import system as for_users
from labrys.control.commands.cli import main
from labrys.control.spec.spec import resolve
from labrys.control.systems.own_file import _unused_command
from labrys.control.systems.registry import find_system
from labrys.system import JsonClient, ProcessSystem
from labrys.workloads._network.http_answer import Answer

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")

_, FIRST = parsed((listing.RELEASES[0] / "names.txt").read_text())
FIRST_PRIVATE = {"_fetched", "_timeout_s", "_told_logs", "_url"}
"""The listings have only public names."""


def today(path):
    module, _, name = path.rpartition(".")
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        return getattr(import_module(module), name)


EXTENDED = {
    path: today(path)
    for path in (
        "labrys.checkers.availability.Availability",
        "labrys.checkers.logs.LogPatterns",
        "labrys.checkers.models.model.Model",
        "labrys.control.nemesis.package.FaultPackage",
        "labrys.control.systems.json_client.JsonClient",
        "labrys.control.systems.packaged.PackagedSystem",
        "labrys.control.systems.process_system.ProcessSystem",
        "labrys.workloads.workload.Workload",
    )
}
OWN = object()
SHAPES = {
    "attribute": (OWN, lambda found: found),
    "property": (property(lambda self: OWN), lambda found: found),
    "method": (lambda self, *, own: own, lambda found: found(own=OWN)),
    "class method": (classmethod(lambda cls, *, own: own), lambda found: found(own=OWN)),
    "static method": (staticmethod(lambda *, own: own), lambda found: found(own=OWN)),
}
MISSING = object()


def gained(path):
    cls = EXTENDED[path]
    names = {name for base in filter(listing.is_ours, cls.__mro__) for name in vars(base)}
    names |= listing.instance_attributes(cls)
    names -= {*members(FIRST, path), *FIRST_PRIVATE, "_abc_impl"}
    return sorted(name for name in names if "__" not in name)


SYSTEM_NAMES = gained("labrys.control.systems.process_system.ProcessSystem")


def in_labrys(source, **names):
    return eval(source, {"__name__": "labrys.control.systems.some", "MISSING": MISSING, **names})


def blank(cls):
    cls.__abstractmethods__ = frozenset()
    required = len(getattr(cls, "__struct_fields__", ())) - len(
        getattr(cls, "__struct_defaults__", ())
    )
    return cls(*[None] * required) if required else object.__new__(cls)


def seen_by_labrys(instance, name):
    found = in_labrys("getattr(it, name, MISSING)", it=instance, name=name)
    return getattr(found, "__func__", found)


def test_every_class_for_system_files_that_has_gained_a_name_is_tried():
    homes = {today(path): path for path in FIRST if path.rpartition(".")[2] in for_users.__all__}
    for cls, path in homes.items():
        is_plain = not (issubclass(cls, BaseException) or getattr(cls, "_is_protocol", False))
        if is_plain and cls not in (*EXTENDED.values(), for_users.Access):  # labrys makes that one
            assert listing.members(cls).keys() <= members(FIRST, path).keys(), path


@pytest.mark.parametrize("path", EXTENDED)
def test_a_member_of_any_shape_is_the_users_and_labrys_keeps_its_own(path):
    base = EXTENDED[path]
    plain = blank(type(base)("Plain", (base,), {"__module__": __name__}))
    assert gained(path)
    for shape, (member, value_of) in SHAPES.items():
        own = {"__module__": __name__, **dict.fromkeys(gained(path), member)}
        forms = [((base,), own)]
        if not hasattr(base, "__struct_fields__"):
            forms += [((type("Before", (), own), base), {}), ((base, type("After", (), own)), {})]
        needed = {"client": lambda *_: None} if issubclass(base, ProcessSystem) else {}
        for bases, inside in forms:
            earlier = type(base)("Earlier", bases, {"__module__": __name__, **needed, **inside})
            instance = blank(type(base)("Child", (earlier,), {"__module__": __name__}))
            for name in gained(path):
                assert value_of(getattr(instance, name)) is OWN, (name, shape)
                if not isinstance(inspect.getattr_static(base, name, None), property):
                    assert seen_by_labrys(instance, name) == seen_by_labrys(plain, name), name


@pytest.mark.parametrize("path", [path for path in EXTENDED if not path.endswith("Workload")])
def test_an_instance_attribute_is_the_users_and_labrys_keeps_its_own(path):
    names = {"__name__": __name__, "Base": EXTENDED[path], "OWN": OWN}
    stores = "".join(f"  self.{name} = OWN\n" for name in gained(path))
    exec(f"class Earlier(Base):\n def prepare(self):\n{stores}", names)
    instance = blank(names["Earlier"])
    instance.prepare()
    for name in gained(path):
        in_labrys("setattr(it, name, 'of labrys')", it=instance, name=name)
        assert getattr(instance, name) is OWN, name
    instance.prepare()
    assert {seen_by_labrys(instance, name) for name in gained(path)} == {"of labrys"}


def test_hooks_of_the_right_shape_reach_labrys():
    class Hooked(ProcessSystem):
        keeps_data_mib = 1
        harmless_exit_codes = (3,)
        healthy_within_s = property(lambda self: 90)

        def __init__(self):
            super().__init__(None)
            self.progress_within_s = 2.5
            self.lost = frozenset({"n1"})

        @classmethod
        def probes(cls):
            return (*super().probes(), "rare")

    wanted = "it.keeps_data_mib, it.harmless_exit_codes, it.healthy_within_s, it.progress_within_s"
    found = in_labrys(f"{wanted}, it.lost, it.probes()", it=Hooked())
    assert found == (1, (3,), 90, 2.5, {"n1"}, ("rare",))


def test_a_cached_property_does_not_reach_labrys():
    class Earlier(ProcessSystem):
        _last_command = functools.cached_property(lambda self: object())

    instance = Earlier(None)
    assert instance._last_command is instance._last_command
    assert seen_by_labrys(instance, "_last_command") == ()


def test_a_client_keeps_its_connection_and_its_operation_send(monkeypatch):
    class Log(JsonClient):
        def open(self):
            self._connection = "its own"

        def send(self, key, value):
            return self.ask(f"/{key}", value)

    monkeypatch.setattr(JsonClient, "_exchange", lambda *_: Answer(200, b"{}", False))
    client = Log("http://127.0.0.1:1", 1)
    client.open()
    sent = eval("client.send('k', 1)", {"__name__": "labrys.workloads.log", "client": client})
    client.close()
    assert (sent, client._connection) == ((200, {}), "its own")


HEAD = """\
from labrys.system import JsonClient, ProcessSystem, Role

class Db(ProcessSystem):
    offers = frozenset({"get", "put"})
    def command(self, node): return ["db"]
    def client(self, node, access): return None
"""


@pytest.mark.parametrize(
    ("name", "member"),
    [
        ("transaction_level", "transaction_level = 'SERIALIZABLE'"),
        ("describe_message", "def describe_message(self, data): return 1"),
        ("probes", "def probes(self): return ['/ready']"),
        ("probes", "probes = classmethod(lambda cls: {'ready': 1})"),
        ("aims", "aims = classmethod(lambda cls: ['fast'])"),
        ("keeps_data_mib", "keeps_data_mib = 'all'"),
        ("events", "events = []"),
        ("probes", "probes = property(lambda self: ['rare'])"),
        ("events", "events = staticmethod(lambda first, last: [])"),
        ("probes", "probes = staticmethod(lambda: {'ready': 1})"),
    ],
)
def test_a_member_that_nothing_uses_is_accepted_and_named(name, member, tmp_path):
    (tmp_path / "db.py").write_text(f"{HEAD}    {member}\n")
    found = find_system(str(tmp_path / "db.py"))
    assert seen_by_labrys(found, name) == seen_by_labrys(ProcessSystem, name)
    assert f"db.py:3: labrys ignores Db.{name}," in _unused_command(found)
    assert not in_labrys("found._has_events()", found=found)


@pytest.mark.parametrize(("name", "value"), [("log_files", ["db.log"]), ("healthy_within_s", 90)])
def test_a_property_that_labrys_reads_is_not_reported_as_ignored(name, value, tmp_path):
    (tmp_path / "db.py").write_text(f"{HEAD}    {name} = property(lambda self: {value})\n")
    found = find_system(str(tmp_path / "db.py"))
    assert seen_by_labrys(found(None), name) == value
    assert seen_by_labrys(found, name) == seen_by_labrys(ProcessSystem, name)
    assert f"db.py:3: Db.{name} is a property," in _unused_command(found)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("crash_logs", "[re.compile('on fire', re.I)]"),
        ("harmless_logs", "{'a': 1}.keys()"),
        ("harmless_exit_codes", "range(3)"),
        ("data_outlives_runs", "1"),
    ],
)
def test_a_setting_in_another_form_that_a_release_took_is_still_used(name, value, tmp_path):
    (tmp_path / "db.py").write_text(f"import re\n{HEAD}    {name} = {value}\n")
    found = find_system(str(tmp_path / "db.py"))
    assert seen_by_labrys(found, name) is getattr(found, name)
    assert _unused_command(found) is None


@pytest.mark.parametrize(
    ("name", "function", "call", "expected"),
    [
        ("events", "lambda line: {'term': int(line)}", "found.events('7')", {"term": 7}),
        (
            "transaction_level",
            "lambda _: 'serializable'",
            "found.transaction_level({})",
            "serializable",
        ),
        ("data_dir", "lambda node: '/' + node", "found(None).data_dir('n1')", "/n1"),
        ("docker_options", "lambda node: [node]", "found(None).docker_options('n1')", ["n1"]),
    ],
)
def test_a_static_method_is_a_hook(name, function, call, expected, tmp_path):
    (tmp_path / "db.py").write_text(f"{HEAD}    {name} = staticmethod({function})\n")
    found = find_system(str(tmp_path / "db.py"))
    assert in_labrys(call, found=found) == expected
    assert in_labrys("found._has_events()", found=found) == (name == "events")
    assert _unused_command(found) is None


def test_a_class_method_that_names_a_level_for_its_own_statements_is_accepted(tmp_path):
    own = "    transaction_level = classmethod(lambda cls, options: 'level 3')\n"
    uses = "    def begin(self): return self.transaction_level({})\n"
    (tmp_path / "db.py").write_text(HEAD + own + uses)
    found = find_system(str(tmp_path / "db.py"))
    assert in_labrys("found.transaction_level({})", found=found) is None
    assert (found(None).begin(), _unused_command(found)) == ("level 3", None)


_SERVER = "import socket\ns = socket.create_server(('', 8000))\nwhile True: s.accept()[0].close()"
_EARLIER = """\
import socket
from types import SimpleNamespace
from labrys.system import ProcessSystem, Role

NAMES, VALUES = {names!r}, {{}}

class Base(ProcessSystem):
    offers = frozenset({{"get", "put"}})
    {definition}

    def command(self, node):
        assert [name for name in NAMES if getattr(self, name) != {{"own": name}}] == []
        return [self.python(node), "-c", {server!r}]

    def client(self, node, access):
        self.command(node)
        socket.create_connection(self.endpoint(node), 1).close()
        return SimpleNamespace(get=VALUES.get, put=VALUES.__setitem__, open=int, close=int)

class WithRoles(Base):
    db = Role(type("Db", (Base,), {{}}))
    app = Role()

class Alone(Base):
    only_nodes = 1
"""


@pytest.mark.parametrize(
    ("system", "shape", "command"),
    [("Alone", "class", "hunt"), ("WithRoles", "instance", "test")],
)
@pytest.mark.integration(needs="simulator")
def test_a_system_with_all_these_names_is_simulated(system, shape, command, tmp_path, monkeypatch):
    names = [*SYSTEM_NAMES, "file", "serving", "source", "_is_built_in", "_start_clients"]
    definition = "; ".join(f"{name} = {{'own': {name!r}}}" for name in names)
    if shape == "instance":
        stores = "; ".join(f"self.{each}" for each in definition.split("; "))
        definition = f"def __init__(self, *a, **k): super().__init__(*a, **k); {stores}"
    monkeypatch.chdir(tmp_path)
    Path("db.py").write_text(_EARLIER.format(names=names, definition=definition, server=_SERVER))
    flags = "--env sim --workload read-write --faults kill --fault-interval 0.3 --time-limit 2"
    flags += " --rate 20 --seed 1" + " --seeds 2 --jobs 1" * (command == "hunt")
    with pytest.raises(SystemExit) as ended:
        main([command, "--system", f"./db.py:{system}", *flags.split()])
    assert ended.value.code == 0
    if command == "test":
        assert json.loads(Path("runs/latest/results.json").read_text())["errors"] == []


@pytest.mark.parametrize(
    ("member", "env"),
    [("log_files = ['*/wal']", "sim"), ("log_files, image = ['wal'], 'db:1'", "docker")],
)
def test_log_files_that_the_system_uses_for_another_purpose_get_a_warning(member, env, tmp_path):
    (tmp_path / "db.py").write_text(f"{HEAD}    {member}\nBACKED_UP = Db.log_files\n")
    found = find_system(resolve({"env": env, "system": str(tmp_path / "db.py")}).system)
    assert (len(found.log_files), seen_by_labrys(found, "log_files")) == (1, ())
    assert "Db.log_files" in _unused_command(found)
