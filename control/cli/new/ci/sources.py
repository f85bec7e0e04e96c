"""What the user's Python files mention, including code that a short run does not reach."""

import ast
import re
import shutil
import sys
from collections.abc import Iterable, Iterator
from importlib.metadata import packages_distributions
from pathlib import Path
from typing import Final

from labrys.control.environments.scripts import search_path
from labrys.control.systems.user_code.imports import imports_in, parsed

_LIKE_MODULE: Final = re.compile(r"(?:\w+\+)?(\w+)(?:[.:]\S*)?")
"""Matches `waitress`, `gevent.pywsgi:Server` and `postgresql+psycopg://db/shop`."""


class Sources:
    """Some Python files, with the files beside them that they import or name."""

    def __init__(self, files: Iterable[Path]) -> None:
        self.imported: set[str] = set()
        """The top-level modules that they import from outside of their folders and of Python."""
        self._nodes: list[ast.AST] = []
        todo = [(file, file.parent) for file in files]
        for file, root in todo:  # which grows
            try:
                source = file.read_bytes()
            except OSError:
                continue  # The string only looks like a file name.
            self._nodes += (nodes := [*ast.walk(parsed(source))])
            others = [root / text for text in _texts(nodes) if re.fullmatch(r"[\w/-]+\.py", text)]
            for module in (name.partition(".")[0] for up, name in imports_in(source) if not up):
                own = [*root.glob(f"{module}.py"), *root.glob(f"{module}/**/*.py")]
                others += own
                if not own and module != "labrys" and module not in sys.stdlib_module_names:
                    self.imported.add(module)
            todo += [(other, root) for other in dict.fromkeys(others) if (other, root) not in todo]

    def likely_variables(self) -> set[str]:
        """Return the strings that look like names of environment variables."""
        return {text for text in _texts(self._nodes) if text.isupper()}

    def likely_modules(self) -> set[str]:
        """Return the installed modules that strings name. This is a guess, for lack of a run."""
        matches = filter(None, map(_LIKE_MODULE.fullmatch, _texts(self._nodes)))
        return {match[1] for match in matches} & packages_distributions().keys()

    def likely_programs(self) -> set[Path]:
        """Return the programs that lists begin with. This is a guess, for lack of a run."""
        first = (node.elts[0] for node in self._nodes if isinstance(node, ast.List) and node.elts)
        found = (shutil.which(text, path=search_path()) for text in _texts(first))
        return {Path(program).resolve() for program in found if program}


def _texts(nodes: Iterable[ast.AST]) -> Iterator[str]:
    values = (node.value for node in nodes if isinstance(node, ast.Constant))
    return (value for value in values if isinstance(value, str))
