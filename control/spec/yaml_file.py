"""Reads YAML files of users, with the line of each key."""

import re
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar, Final

import yaml

from labrys.checkers.formats.text_file import in_utf8, not_utf8
from labrys.control.base.given_file import given_file
from labrys.control.errors import UsageError

_MIB_MAX: Final = 64
_NO_BREAK_SPACE: Final = "\N{NO-BREAK SPACE}"
_COMMENT: Final = re.compile(r"(?:^|[ \t])#.*")


def load_yaml(text: str) -> Any:
    """Return the value of a YAML text, with numbers as written. Raises yaml.YAMLError."""
    return yaml.load(text, _Loader)


def yaml_value(text: str, where: str) -> Any:
    """Return the value of a YAML text. Raises UsageError that begins with `where`."""
    try:
        return load_yaml(text)
    except yaml.YAMLError as error:
        mark, problem = _mark_and_problem(error)
        # At the end of a text the error may be on a line that does not exist.
        line = f", line {min(mark.line, text.count(chr(10))) + 1}" if mark else ""
        raise UsageError(f"{where}{line}: not YAML: {problem}") from error
    except RecursionError as error:
        raise UsageError(f"{where}: nested too deeply") from error


def _mark_and_problem(error: yaml.YAMLError) -> tuple[yaml.Mark | None, str]:
    return getattr(error, "problem_mark", None), getattr(error, "problem", None) or str(error)


class YamlFile:
    """The content of a YAML file, and the positions of its parts."""

    def __init__(self, path: Path, noun: str) -> None:
        """Read the file, which should contain a `noun`. Raises UsageError naming file and line."""
        self._path = path
        try:
            with (given_file(path) or path).open("rb") as file:
                data = file.read((_MIB_MAX << 20) + 1)
            if len(data) > _MIB_MAX << 20:
                raise UsageError(f"{path}: a {noun} may have at most {_MIB_MAX} MiB")
            self._text = text = in_utf8(data).decode()
        except OSError as error:
            raise UsageError(f"{path}: cannot read the {noun}: {error.strerror}") from error
        except UnicodeDecodeError as error:
            wrong = not_utf8(error)
            raise UsageError(f"{path}:{wrong.line}: {wrong}") from error
        try:
            self.content: Any = load_yaml(text)
        except yaml.YAMLError as error:
            mark, problem = _mark_and_problem(error)
            where = f"{path}:{mark.line + 1}:{mark.column + 1}" if mark else str(path)
            hint = self._syntax_hint(mark.line) if mark else ""
            raise UsageError(f"{where}: not YAML: {problem}{hint}") from error
        except RecursionError as error:
            raise UsageError(f"{path}: nested too deeply") from error

    @cached_property
    def _root(self) -> yaml.Node | None:
        """The parts with their places, which only an error asks for: it takes a second reading."""
        root: yaml.Node | None = yaml.compose(self._text, _Loader)
        return root

    def where(self, *steps: str | int) -> str:
        """Return file and line of the part with these keys and positions, or of the closest one
        above it."""
        mark = self._find(steps)[1]
        return f"{self._path}:{mark.line + 1}" if mark is not None else str(self._path)

    def hint(self, *steps: str | int) -> str:
        """Return a line to append to an error if this part has a no-break space, or else ""."""
        node, mark = self._find(steps)
        if node is None:
            return ""
        first, end = (mark or node.start_mark).line, node.end_mark
        # A block ends where the next key begins.
        ends_before = not self._lines[end.line][: end.column].strip(" ") and end.line > first
        return self._no_break_hint(range(first, end.line + (not ends_before)))

    def _syntax_hint(self, line: int) -> str:
        """Return the hint for a syntax error on this line, if no-break spaces caused the error."""
        try:
            load_yaml(self._text.replace(_NO_BREAK_SPACE, " "))
        except (yaml.YAMLError, RecursionError):
            return ""
        return self._no_break_hint(range(min(line, len(self._lines) - 1), -1, -1))

    def _no_break_hint(self, lines: range) -> str:
        for line in lines:
            if (column := _COMMENT.sub("", self._lines[line]).find(_NO_BREAK_SPACE)) >= 0:
                return (
                    f"\n  {self._path}:{line + 1}:{column + 1}: YAML reads this no-break space "
                    "(U+00A0) as text; replace it with an ordinary space"
                )
        return ""

    @cached_property
    def _lines(self) -> list[str]:
        """The lines as YAML counts them, and one more: the end of a file can be on the next."""
        return [*re.split("\r\n|[\r\n\x85\u2028\u2029]", self._text), ""]

    def _find(self, steps: tuple[str | int, ...]) -> tuple[yaml.Node | None, yaml.Mark | None]:
        node, mark = self._root, None
        for step in steps:
            found = _child(node, step)
            if found is None:
                break
            node, mark = found
        return node, mark


def _child(node: yaml.Node | None, step: str | int) -> tuple[yaml.Node, yaml.Mark] | None:
    if isinstance(node, yaml.MappingNode):
        for key, value in node.value:
            if isinstance(key, yaml.ScalarNode) and key.value == str(step):
                return value, key.start_mark
    elif isinstance(node, yaml.SequenceNode) and isinstance(step, int) and step < len(node.value):
        return node.value[step], node.value[step].start_mark
    return None


# The C version is six times as fast, which matters for lists of thousands of operations.
_SafeLoader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


_EXPANDS_MAX: Final = 10
"""By which factor aliases may multiply the values of a text: nine lines could fill the memory."""
_VALUES_MIN: Final = 10_000
"""This number of values is always allowed."""
_DEPTH_MAX: Final = 100
"""How deeply values may be nested, so that all that handles them can."""
_DIGITS_MAX: Final = 300
"""A longer whole number may not fit into a float."""
_BOOL: Final = re.compile("(?:true|True|TRUE|false|False|FALSE)$")
_INT: Final = re.compile(r"[-+]?(?:0|[1-9][0-9_]*|0[0-7_]+|0x[0-9a-fA-F_]+|0b[01_]+)$")
_FLOAT: Final = re.compile(
    r"(?:[-+]?(?:[0-9][0-9_]*\.[0-9_]*|\.[0-9][0-9_]*)(?:[eE][-+][0-9]+)?"
    r"|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$"
)


class _Loader(_SafeLoader):  # type: ignore[misc]
    """Refuses duplicate keys, of which YAML itself would silently drop the first.

    Numbers, times and words are read as written: YAML 1.1 would read 0100 as 64, 12:30 as 750 and
    `no` as false. Options that are true or false still accept that word.
    """

    yaml_implicit_resolvers: ClassVar[dict[str, Any]] = {
        first: [
            (tag, form)
            for tag, form in forms
            if tag.rpartition(":")[2] not in ("int", "float", "timestamp", "bool")
        ]
        for first, forms in _SafeLoader.yaml_implicit_resolvers.items()
    }

    def get_single_node(self) -> yaml.Node | None:
        root: yaml.Node | None = super().get_single_node()
        if root is not None:
            _assert_sound(root)
        return root

    def construct_object(self, node: yaml.Node, deep: bool = False) -> Any:
        """Give a place to the errors that PyYAML lets through, as for `0x_` and `!!bool x`."""
        try:
            return super().construct_object(node, deep)
        except (ValueError, LookupError, AttributeError) as error:
            kind = node.tag.rpartition(":")[2]
            raise _problem(f"{node.value!r:.40} is not a valid {kind}", node) from error

    def construct_yaml_int(self, node: yaml.ScalarNode) -> int:
        """Return a whole number, ignoring leading zeros."""
        text = node.value.replace("_", "")
        if len(text) > _DIGITS_MAX:
            raise _problem(f"a number has more than {_DIGITS_MAX} digits", node)
        return int(text, 0 if "x" in text or "b" in text else 10)


_Loader.add_implicit_resolver("tag:yaml.org,2002:bool", _BOOL, [*"tTfF"])
_Loader.add_implicit_resolver("tag:yaml.org,2002:int", _INT, [*"-+0123456789"])
_Loader.add_implicit_resolver("tag:yaml.org,2002:float", _FLOAT, [*"-+0123456789."])
_Loader.add_constructor("tag:yaml.org,2002:int", _Loader.construct_yaml_int)


def _assert_sound(root: yaml.Node) -> None:
    """Raise ComposerError for a duplicate key, too deep nesting, and aliases that expand too
    far."""
    sizes: dict[int, int] = {}
    depths: dict[int, int] = {}
    left = [root]
    while left:
        node = left[-1]
        parts = _parts(node)
        if id(node) not in sizes:
            sizes[id(node)] = 0  # until its parts are counted
            if isinstance(node, yaml.MappingNode):
                _assert_distinct(node)
            if any(sizes.get(id(part)) == 0 for part in parts):
                raise _problem("an alias contains itself", node)
            left += [part for part in parts if id(part) not in sizes]
            continue
        left.pop()
        sizes[id(node)] = 1 + sum(sizes[id(part)] for part in parts)
        depths[id(node)] = 1 + max((depths[id(part)] for part in parts), default=0)
        if depths[id(node)] > _DEPTH_MAX:
            raise _problem(f"nested more than {_DEPTH_MAX} levels deep", node)
    if sizes[id(root)] > max(_VALUES_MIN, _EXPANDS_MAX * len(sizes)):
        raise _problem(f"its aliases expand to {sizes[id(root)]:,} values, which is too many", root)


def _parts(node: yaml.Node) -> list[yaml.Node]:
    if isinstance(node, yaml.MappingNode):
        return [part for pair in node.value for part in pair]
    return node.value if isinstance(node, yaml.SequenceNode) else []


def _assert_distinct(node: yaml.MappingNode) -> None:
    seen = set()
    for key, _ in node.value:
        if isinstance(key, yaml.ScalarNode):
            if key.value in seen:
                raise _problem(f"duplicate key {key.value!r}", key)
            seen.add(key.value)


def _problem(text: str, node: yaml.Node) -> yaml.YAMLError:
    return yaml.composer.ComposerError(None, None, text, node.start_mark)


# The C version is six times as fast, which matters for lists of thousands of operations.
_SafeDumper: Any = getattr(yaml, "CSafeDumper", yaml.SafeDumper)


class _Dumper(_SafeDumper):  # type: ignore[misc]
    """Escapes line breaks within a text, which YAML would write as line breaks."""

    def represent_text(self, text: str) -> yaml.Node:
        """Return the node for a text."""
        style = None if len(text.splitlines()) < 2 and text == text.strip() else '"'
        node: yaml.Node = self.represent_scalar("tag:yaml.org,2002:str", text, style=style)
        return node


_Dumper.add_representer(str, _Dumper.represent_text)


def in_one_line(value: Any) -> str:
    """Return `value` as YAML without a line break."""
    # In a list, because after a single word YAML writes a line that ends the document.
    text = yaml.dump([value], Dumper=_Dumper, default_flow_style=True, sort_keys=False, width=2**30)
    return str(text).strip()[1:-1]
