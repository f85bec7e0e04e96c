"""Installs the labrys of an earlier commit, with the dependencies of today's."""

import subprocess
import sys
import sysconfig
import venv
from pathlib import Path


def install_commit(commit: str, folder: Path) -> Path:
    """Install the labrys of a commit in an empty folder, and return its Python."""
    source, home = folder / "source", folder / "venv"
    source.mkdir()
    archive = _output("git", "-C", Path(__file__).parents[2], "archive", commit)
    subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
    venv.create(home, symlinks=True)
    packages = Path(sysconfig.get_path("purelib", "venv", {"base": str(home)}))
    _output(sys.executable, "-m", "pip", "install", "--no-deps", "--target", packages, source)
    # Python reads no .pth files in a folder that it knows from one: today's labrys stays out.
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    return home / "bin" / "python"


def _output(*command: str | Path) -> bytes:
    done = subprocess.run(command, capture_output=True, check=False)
    if done.returncode:
        sys.exit(f"{' '.join(map(str, command))}: {done.stderr.decode().strip()}")
    return done.stdout
