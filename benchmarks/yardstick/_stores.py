"""The stores and their bugs, as the folders beside this file have them."""

from pathlib import Path
from typing import Final, NamedTuple

HERE: Final = Path(__file__).parent


class Bug(NamedTuple):
    """One switch of one store."""

    store: str
    name: str
    is_held_out: bool
    """Every third bug of a store, in alphabetical order, is not for tuning."""

    def __str__(self) -> str:
        return f"{self.store}/{self.name}"

    @property
    def script(self) -> Path:
        """The spec of a run that shows it."""
        return HERE / self.store / "bugs" / f"{self.name}.yaml"


def stores() -> list[str]:
    """Return the names of the stores."""
    return sorted(path.parent.name for path in HERE.glob("*/system.py"))


def system_file(store: str) -> Path:
    """Return what `--system` takes."""
    return HERE / store / "system.py"


def bugs_of(store: str) -> list[Bug]:
    """Return the bugs of a store."""
    names = sorted(path.stem for path in (HERE / store / "bugs").glob("*.yaml"))
    return [Bug(store, name, place % 3 == 0) for place, name in enumerate(names, start=1)]
