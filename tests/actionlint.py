"""actionlint, which `make tools` installs from conda-forge by running this file."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from labrys.control.errors import MachineError
from labrys.control.systems.install import packages

_PACKAGE = "actionlint=1.7.12"
_LINK = Path(sys.prefix, "bin", "actionlint")


def complaints(workflow: Path) -> str:
    """Return what actionlint finds wrong with a workflow. Without actionlint, skip the test."""
    if (program := _program()) is None:
        pytest.skip("there is no actionlint; `make tools` installs it")
    # Without the optional linters, the result is the same on every machine.
    command = [program, "-no-color", "-shellcheck=", "-pyflakes=", str(workflow)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return f"exit {done.returncode}: {done.stdout}{done.stderr}" if done.returncode else ""


def _program() -> str | None:
    return shutil.which(_LINK) or shutil.which(_LINK.name)


if __name__ == "__main__" and _program() is None:
    try:
        folder = packages.conda(_PACKAGE, "or put actionlint on the PATH")
        _LINK.unlink(missing_ok=True)
        _LINK.symlink_to(folder / "bin" / _LINK.name)
    except MachineError as error:
        print(f"make: no actionlint for the tests of workflows: {error}", file=sys.stderr)
