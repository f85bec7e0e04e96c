"""How labrys starts the services in this folder."""

from collections.abc import Mapping
from pathlib import Path

from labrys.system import ProcessSystem, UsageError

HERE = Path(__file__).parent


class TinySystem(ProcessSystem):
    """One node that runs `program`. It is correct unless `--system-option bug=NAME` is given."""

    program: str
    bug_names: tuple[str, ...]

    only_nodes = 1
    option_defaults = {"bug": "none"}

    @classmethod
    def check_options(cls, options: Mapping[str, object]) -> None:
        if options["bug"] not in ("none", *cls.bug_names):
            raise UsageError(f"--system-option bug: choose none, {', '.join(cls.bug_names)}")

    def install(self, node: str) -> None:
        self.upload(node, {name: (HERE / name).read_bytes() for name in (self.program, "tiny.py")})

    def command(self, node: str) -> list[str]:
        return [self.python(node), self.program, str(self.options["bug"])]
