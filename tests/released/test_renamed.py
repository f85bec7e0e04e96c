"""Subclasses of any release work together, whichever name of a method they know."""

import pytest

from labrys.moved._renamed import argument, method


def steps(self, size):
    return [size]


@pytest.fixture
def base():
    return method("old", "new")(type("Base", (), {"new": steps}))


def test_only_the_old_name_is_wrapped_and_warns(base):
    assert base.new is steps
    with pytest.warns(DeprecationWarning, match="Base.old is new now") as caught:
        assert base().old(1) == [1]
    assert caught[0].filename == __file__


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_each_override_runs_once_by_either_name(base):
    class Earlier(base):
        def old(self, size):
            return [*super().old(size), "earlier"]

    class Later(Earlier):
        def new(self, size):
            return [*super().new(size), "later"]

    class Mixin:
        def old(self, size):
            return [*super().old(size), "mixin"]

    class Mixed(Mixin, Later):
        pass

    assert Mixed().old(1) == Mixed().new(1) == [1, "earlier", "later", "mixin"]


def test_a_later_helper_with_the_old_name_overrides_nothing(base):
    class Later(base):
        def old(self):
            return self.new(2)

    assert (Later().old(), Later().new(1)) == ([2], [1])


def test_an_argument_has_either_name_but_not_both(base):
    either = argument("new", "length", "size")(base)()
    assert either.new(1) == either.new(size=1) == [1]
    with pytest.warns(DeprecationWarning, match="length"):
        assert either.new(length=1) == [1]
    with pytest.raises(TypeError):
        either.new(size=1, length=1)
