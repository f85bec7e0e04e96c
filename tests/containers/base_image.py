"""Builds the base of the node image, so that no test pulls one. `make tools` runs this file."""

import os
import shutil
import sys
from contextlib import closing

from tests import needs

from labrys.control.environments.docker import node_image
from labrys.control.environments.docker.engine import connect
from labrys.control.errors import MachineError


def _say(line: str) -> None:
    print(f"make: {line}", file=sys.stderr)


def _build_if_missing() -> None:
    with closing(connect()) as client, node_image.work_folder(_say) as work:
        if node_image._existing_base(client) is None:
            node_image._make_base(client, node_image.image_recipe(), work, _say)


if __name__ == "__main__" and os.getuid() == 0 and shutil.which("apt-get"):
    try:
        if not needs.obstacle("docker"):
            _build_if_missing()
    except MachineError as error:
        sys.exit(f"make: {error}")
