"""What the system files share: an application that runs with packages from PyPI."""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar

from labrys.system import ProcessSystem, pypi


class Application(ProcessSystem):
    """Runs Python modules that can import this folder and the `requirements`."""

    requirements: ClassVar[Sequence[str]]

    @classmethod
    def fetch(cls, env: str, options: Mapping[str, Any]) -> None:
        cls.folders()

    @classmethod
    def folders(cls) -> list[Path]:
        return [pypi(one, "try another version") for one in cls.requirements]

    def with_packages(self, *command: str) -> list[str]:
        """Return the command with the PYTHONPATH that it needs."""
        path = os.pathsep.join(map(str, [Path(__file__).parent, *self.folders()]))
        return ["env", f"PYTHONPATH={path}", *command]
