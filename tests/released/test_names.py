"""Every module, name and member of each release is at its old path, and is called as before.

`listing.py` made the lists and explains them. They never change.
"""

import abc
import importlib.util
import inspect
from types import SimpleNamespace

import pytest
from tests.released import listing

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")


@pytest.mark.parametrize("release", listing.RELEASES, ids=lambda path: path.name)
def test_names_and_arguments_of_the_release_are_accepted(release):
    found = [*breaks((release / "names.txt").read_text(), listing.load)]
    assert not found, "\n".join(["", *found])


def breaks(text, load):
    """Yield a line for everything in a `names.txt` that does not hold today."""
    modules, classes = parsed(text)
    for module, words in modules.items():
        if module.endswith(listing.SCRIPTS):
            if importlib.util.find_spec(module) is None:
                yield f"{module}: is gone"
            continue
        try:
            home = load(module)
        except ImportError as error:
            yield f"{module}: {error}"
            continue
        for word in words:
            name = name_of(word)
            path = f"{module}.{name}"
            if not hasattr(home, name):
                yield f"{path}: is gone"
                continue
            value = getattr(home, name)
            if "(" in word and (wrong := refusal(word, listing.parameters(value))):
                yield f"{path}: {wrong}"
            if path in classes:
                yield from (path + each for each in class_breaks(value, members(classes, path)))


def parsed(text):
    """The words of each module, its classes among them, and those of each class."""
    modules, classes = {}, {}
    for line in text.splitlines():
        head, *words = line.replace(":", "").split()
        if line.startswith(" "):
            module = next(reversed(modules))
            modules[module].append(head)
            classes[f"{module}.{name_of(head)}"] = words
        else:
            modules[head] = words
    return modules, classes


def name_of(word):
    return word.lstrip("!").partition("(")[0]


def members(classes, path):
    found = {}
    for word in classes[path]:
        found |= members(classes, word[1:]) if word[0] == "<" else {name_of(word): word}
    return found


def class_breaks(cls, released):
    if not inspect.isclass(cls):
        yield ": is no class"
        return
    implemented = {name: lambda _: None for name, word in released.items() if word[0] == "!"}
    if getattr(cls, "__abstractmethods__", set()) - implemented.keys():
        for name in type("Earlier", (cls,), implemented).__abstractmethods__:
            yield f".{name}: is abstract, and earlier subclasses lack it"
    for name, word in released.items():
        if name[0] == "_" and name not in listing.OPERATORS:
            continue  # listed only because it was abstract
        if not any(name in vars(base) for base in cls.__mro__):
            if name not in listing.instance_attributes(cls):
                yield f".{name}: is gone"
        elif "(" not in word:
            if listing.is_method(cls, name) and name not in listing.OPERATORS:
                yield f".{name}: has become a method"
        elif not callable(getattr(cls, name)):
            yield f".{name}: is no method"
        elif wrong := refusal(word, listing.method_parameters(cls, name)):
            yield f".{name}: {wrong}"


def refusal(word, parameters):
    """Why some call of `name(parameter,...)` does not mean today what it meant; or None."""
    then, now = word[word.index("(") :], listing.written(parameters)
    if then == now or parameters is None:
        return None
    released = listing.parameters(eval(f"lambda {then[1:-1].replace('=', '=0')}: 0"))
    try:
        check_calls(released, parameters)
    except TypeError as error:
        return f"took {then}, takes {now}: {error}"
    return None


def check_calls(released, parameters):
    def names(some, *kinds):
        return [each.name for each in some if each.kind.name in kinds]

    in_order = names(released, "POSITIONAL_ONLY", "POSITIONAL_OR_KEYWORD")
    unnamed = names(released, "POSITIONAL_ONLY")
    more, others = names(released, "VAR_POSITIONAL"), names(released, "VAR_KEYWORD")
    bind = inspect.Signature(parameters).bind
    bind(*in_order, *more, **dict.fromkeys(names(released, "KEYWORD_ONLY") + others))
    for some in (released, [each for each in released if each.default is each.empty]):
        by_name = names(some, "POSITIONAL_OR_KEYWORD", "KEYWORD_ONLY")
        bind(*names(some, "POSITIONAL_ONLY"), **dict.fromkeys(by_name))
    # A place may have a new name if the old one is still taken as a keyword.
    today = names(parameters, "POSITIONAL_ONLY", "POSITIONAL_OR_KEYWORD")
    for old, new in zip(in_order, today, strict=False):
        if old != new and old not in unnamed and (old in today or new in in_order):
            raise TypeError(f"{new} is in the place of {old}")


class Sample(abc.ABC):
    size = 1

    @abc.abstractmethod
    def read(self, path, form=None, *, keyed=False): ...


@pytest.mark.parametrize(
    ("words", "broken"),
    [
        ("Sample(): size !read(path,form=,*,keyed=)", None),
        ("Sample(): !read(file,/,form)", None),
        ("Simple():", "m.Simple"),
        ("Sample(size): !read(path)", "m.Sample"),
        ("Sample(): !read(path) length", "m.Sample.length"),
        ("Sample(): !read(path) size()", "m.Sample.size"),
        ("Sample(): read(path)", "m.Sample.read"),
        ("Sample(): !read", "m.Sample.read"),
        ("Sample(): !read(path=)", "m.Sample.read"),
        ("Sample(): !read(path,folder=)", "m.Sample.read"),
        ("Sample(): !read(form,path)", "m.Sample.read"),
        ("Sample(): !read(form)", "m.Sample.read"),
        ("Sample(): !read(path,form=,keyed=)", "m.Sample.read"),
        ("Sample(): !read(path,**others)", "m.Sample.read"),
        ("Sample(): <m.Text !read(path)\n  Text: upper", "m.Sample.upper"),
    ],
)
def test_what_is_gone_or_is_called_otherwise_is_seen(words, broken):
    found = breaks(f"m:\n  {words}", lambda _: SimpleNamespace(Sample=Sample, Text=str))
    assert [each.partition(":")[0] for each in found] == ([broken] if broken else [])
