"""Finding the workload in a user's file, and the mistakes that are reported before a run."""

import re
import textwrap
from pathlib import Path

import pytest

from labrys.control.errors import UsageError
from labrys.control.scenario.resolve import resolve
from labrys.control.scenario.scenario import Scenario
from labrys.control.systems.clients.promises import workloads_in
from labrys.control.systems.clients.raised import failed_assertion
from labrys.system import invariant, operation

SYSTEM = """
class Shop(ProcessSystem):
    only_nodes = 1
    def command(self, node): return ["true"]
    def client(self, node, access): return Cards(self.url(node), 1)
"""
CLIENT = """
class Cards(JsonClient):
    @operation(amount=[30, 60])
    def spend(self, key, amount):
        return self.call("POST", key, amount)
    @query
    def balance(self, key):
        return self.call("GET", key)
    @invariant
    def positive(self, key):
        assert self.balance(key) >= 0
"""
MODEL = """
class Card:
    def __init__(self):
        self.left = 100
    def spend(self, amount):
        assert amount <= self.left
        self.left -= amount
        return self.left
    def balance(self):
        return self.left
CARDS = Workload.of(Cards, model=Card)
"""
IMPORTS = "import time\nfrom labrys.system import *\n"


def scenario_of(folder, text, **fields):
    path = folder / "shop.py"
    path.write_text(IMPORTS + textwrap.dedent(text))
    return Scenario(resolve({"system": str(path), "env": "netns", **fields}))


def test_marks_are_enough_to_select_the_workload(tmp_path):
    assert scenario_of(tmp_path, CLIENT + SYSTEM).spec.workload == "cards"


def test_workload_does_not_take_the_name_of_a_built_in_one(tmp_path):
    text = (CLIENT + SYSTEM).replace("Cards", "Bank")
    assert scenario_of(tmp_path, text).spec.workload == "own-bank"


def test_workload_is_that_of_the_class_which_client_returns(tmp_path):
    text = CLIENT.replace("Cards", "Other") + CLIENT + SYSTEM + "    offers = {'get', 'put', 'cas'}"
    assert scenario_of(tmp_path, text).spec.workload == "cards"


def test_model_beside_an_imported_client_is_used(tmp_path):
    module = f"client_{tmp_path.name}"
    (tmp_path / f"{module}.py").write_text(IMPORTS + CLIENT + MODEL)
    text = f"import {module}\n" + SYSTEM.replace("Cards(", f"{module}.Cards(")
    assert scenario_of(tmp_path, text).workload.promise.model.__name__ == "Card"


def test_client_without_marks_is_pointed_to_the_guide(tmp_path):
    with pytest.raises(UsageError, match="@operation and @invariant; see `labrys docs promises`"):
        scenario_of(tmp_path, "Cards = JsonClient" + SYSTEM)


def test_data_that_outlives_runs_gets_other_unique_values_and_needs_keys(tmp_path):
    text = CLIENT + MODEL + SYSTEM + "    data_outlives_runs = True"
    spec = scenario_of(tmp_path, text).spec
    assert len({Scenario(spec).options.unique_from for _ in range(3)}) > 1
    (tmp_path / "whole").mkdir()
    with pytest.raises(UsageError, match="the model assumes that the whole service"):
        scenario_of(tmp_path / "whole", text.replace("self, key", "self"))


@pytest.mark.parametrize(
    ("operation", "words"),
    [
        ({"f": "spend", "key": "k0", "value": 30}, "names to arguments: {amount: ...}"),
        ({"f": "balance"}, "it needs a key"),
    ],
)
def test_listed_call_has_to_fit_its_method(tmp_path, operation, words):
    with pytest.raises(UsageError, match=re.escape(words)):
        scenario_of(tmp_path, CLIENT + SYSTEM, operations=[{"at_s": 0, "worker": 0, **operation}])


SPEND, CHECK = "@operation(amount=[30, 60])", "assert self.balance(key) >= 0"
CHANGE, READ = "self.left -= amount", "def balance(self):\n        return self.left"
MISTAKES = [
    # What is replaced, by what, the text of the line that is named, and words of the message.
    ("(self, key, amount)", "(self, card, amount)", SPEND, "call it `key` if it names the object"),
    ("amount=[30, 60]", "amuont=[30]", "@operation", "did you mean `amount`?"),
    ("[30, 60]", "30", "@operation", "give a list or a range"),
    ("[30, 60]", "[b'30']", "@operation", "would reach the method as '30'"),
    ("[30, 60]", "lambda rng: time.time_ns()", "@operation", "only from the random.Random"),
    ("[30, 60]", "unique('user')", "@operation", "a string with one {}"),
    ("[30, 60]", "result_of('balanse')", "@operation", "did you mean `balance`?"),
    ("amount=[30, 60]", "[30, 60]", "@operation", "the values for each parameter as keyword"),
    (SPEND, f"@query\n    {SPEND}", "@query", "has two labrys decorators"),
    (SPEND, "", "@query", "needs an @operation or a @creates"),
    (CHECK, "return self.balance(key) >= 0", "return self.balance", "write `assert`"),
    (CHECK, "assert (self.balance(key), 'negative')", "assert (", "a tuple is always true"),
    ("def balance(self, key)", "async def balance(self, key)", CHECK, "needs `await`"),
    ('return self.call("GET", key)', 'self.call("GET", key)', "@query", "balance returns nothing"),
    ("def balance(self, key)", "def balance(self)", "@query", "has no parameter `key`"),
    ("CARDS = Workload.of(Cards, model=Card)", "", "class Card:", "looks like a model of Cards"),
    ("model=Card", "model=Card()", "CARDS =", "not an instance"),
    ("model=Card", "modell=Card", "CARDS =", "did you mean `model`?"),
    ("model=Card", "model=Card, ops_per_key=0", "CARDS =", "ops_per_key"),
    ("model=Card", "model=Card, transient='busy'", "CARDS =", "a list of error codes"),
    ("class Card:", "class Card:\n    log = []", "class Card:", "would be shared by all objects"),
    ("spend(self, amount)", "spent(self, amount)", "class Card:", "did you mean `spent`?"),
    (
        "spend(self, amount)",
        "spend(self, key, amount)",
        "def spend(self, key, amount):\n        a",
        "take no key",
    ),
    (
        "__init__(self)",
        "__init__(self, value)",
        "def __init__",
        "no @creates method has that parameter",
    ),
    (CHANGE, "self.lefd -= amount", "self.lefd", "Card.spend(amount="),
    (CHANGE, "self.at = time.time()", "def spend(self, amount)", "uses `time`"),
    (CHANGE, "self.left -= choose([])", "self.left -= ch", "was given no options"),
    (CHANGE, "self.left = f'{new_id()}'", "self.left = f", "store and return it unchanged"),
    (CHANGE, "self.rest = (n for n in ())", "def spend(self, amount)", "cannot be copied"),
    (READ, "def balance(self):\n        self.left += 1", "def balance(self):", "it is a @query"),
    (READ, f"@invariant\n    {READ}", "@invariant\n    def bal", "@operation belong on the client"),
    (
        "    only_nodes = 1",
        "    @query\n    def size(self): ...",
        "@query\n    def size",
        "not on the system",
    ),
]


@pytest.mark.filterwarnings("ignore::SyntaxWarning")
@pytest.mark.parametrize(("old", "new", "line", "words"), MISTAKES, ids=[m[3] for m in MISTAKES])
def test_mistake_is_reported_with_its_line(tmp_path, old, new, line, words):
    text = (CLIENT + MODEL + SYSTEM).replace(old, new, 1)
    with pytest.raises(UsageError) as raised:
        scenario_of(tmp_path, text)
    number = (IMPORTS + text).partition(line)[0].count("\n") + 1
    assert f"shop.py:{number}: " in str(raised.value)
    assert words in str(raised.value)


def test_client_that_cannot_fail_is_refused(tmp_path):
    with pytest.raises(UsageError, match="Cards checks nothing"):
        scenario_of(tmp_path, CLIENT.replace(CHECK, "self.balance(key)") + SYSTEM)


def test_method_of_the_model_that_lost_its_mark_is_refused(tmp_path):
    more = "    def refund(self, key=None): ...\n"
    text = CLIENT + more + MODEL.replace("CARDS =", f"{more}CARDS =") + SYSTEM
    with pytest.raises(
        UsageError, match=r"Cards\.refund is in the model too, but has no decorator"
    ):
        scenario_of(tmp_path, text)


@pytest.mark.parametrize(
    ("check", "words"),
    [
        (CHECK, "assert self.balance(key) >= 0, where self.balance(key) is -20"),
        ("assert 0 <= self.balance(key + 'a long name') < 9", "where the middle is -20"),
        ("left = [-20]; assert sum(left) == 3", "where sum(left) is -20 and left is [-20]"),
        (
            "assert self.balance(key) > 0, 'overdrawn'",
            ": overdrawn, where self.balance(key) is -20",
        ),
        ("left = -20; assert left > 0, f'only {left}'", ": only -20\nassert left > 0"),
    ],
)
def test_failed_assertion_shows_its_values(tmp_path, check, words):
    client = scenario_of(tmp_path, CLIENT.replace(CHECK, check) + SYSTEM).workload.marked("//n", 1)
    client.balance = lambda key: -20
    with pytest.raises(AssertionError) as raised:
        client.positive("k0")
    assert failed_assertion(raised.value).endswith(words)


def test_a_class_of_the_standard_library_is_not_a_forgotten_model():
    class Files:
        @operation
        def touch(self, key): ...

        @invariant
        def is_there(self, key):
            assert key

    (workload,) = workloads_in({"Files": Files, "Path": Path}, ())
    assert workload.promise.model is None
