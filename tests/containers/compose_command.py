"""The Compose of this machine."""

import shutil
import subprocess


def command() -> list[str] | None:
    """The compose command of this machine, old or new."""
    if shutil.which("docker-compose"):
        return ["docker-compose"]
    plugin = ["docker", "compose"]
    if (
        shutil.which("docker")
        and subprocess.run([*plugin, "version"], capture_output=True).returncode == 0
    ):
        return plugin
    return None
