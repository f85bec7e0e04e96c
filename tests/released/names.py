"""Lists the names in a manual. `python -m tests.released.names CHECKOUT` writes names.txt.

Run it with the Python of that checkout. Each line has a module or class, and then its members.
"""

import ast
import dis
import inspect
import re
import sys
from collections import defaultdict
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from pkgutil import resolve_name

from labrys import system
from labrys.control.systems.user_code.own_file import CAPABILITIES

LIST = Path(__file__).with_name("names.txt")
SYSTEM_FILE = "system-class.md"
"""Stands for all classes whose members a system file can define or use."""


def has(owner, name):
    """Whether the owner in a line of the list has this member."""
    if owner == SYSTEM_FILE:
        classes = [getattr(system, each) for each in system.__all__] + [*CAPABILITIES]
        return any(_class_has(each, name) for each in classes if inspect.isclass(each))
    found = resolve_name(owner)
    if inspect.isclass(found):
        return _class_has(found, name)
    with suppress(ModuleNotFoundError):
        return hasattr(found, name) or bool(import_module(f"{owner}.{name}"))
    return False


def _class_has(kind, name):
    """An instance's attribute counts if it is annotated, or if the constructor sets it."""
    constructors = filter(inspect.isfunction, (vars(each).get("__init__") for each in kind.__mro__))
    steps = (step for each in constructors for step in dis.get_instructions(each))
    return (
        hasattr(kind, name)
        or any(name in inspect.get_annotations(each) for each in kind.__mro__)
        or any((step.opname, step.argval) == ("STORE_ATTR", name) for step in steps)
    )


def _in_reference(text):
    module = name = None
    for mark, word in re.findall(r"^(##|###|-) `([\w.]+)", text, re.MULTILINE):
        if mark == "##":
            module, name = word, None
        elif mark == "###":
            name = word
            yield module, name
        elif name not in (None, word):  # not the constructor
            yield f"{module}:{name}", word


def _imported(text):
    statement = (
        r"\bfrom labrys(?:\.\w+)* import (?:\([^)]*\)|\w+(?:, \w+)*)|\bimport labrys(?:\.\w+)*\b"
    )
    for found in re.findall(statement, text):
        (node,) = ast.parse(found).body
        for alias in node.names:
            if isinstance(node, ast.ImportFrom):
                yield node.module, alias.name
            elif "." in alias.name:
                yield alias.name.rpartition(".")[::2]


if __name__ == "__main__":
    checkout = Path(sys.argv[1])
    pairs = [*_in_reference((checkout / "docs/api.md").read_text())]
    for page in (checkout / "README.md", *sorted(checkout.glob("docs/*.md"))):
        pairs += _imported(page.read_text())
    words = re.findall(
        r"`(?:self\.)?([a-z]\w*)[`( ]", (checkout / "docs" / SYSTEM_FILE).read_text()
    )
    pairs += [(SYSTEM_FILE, word) for word in words if has(SYSTEM_FILE, word)]
    members = defaultdict(set)
    for owner, name in pairs:
        assert has(owner, name), f"the release has no {name} in {owner}"
        members[owner].add(name)
    LIST.write_text(
        "".join(f"{each} {' '.join(sorted(members[each]))}\n" for each in sorted(members))
    )
