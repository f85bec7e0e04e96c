"""Where labrys keeps what it can make again."""

import os
from pathlib import Path


def cache_folder(name: str) -> Path:
    """Return a folder in the user's cache, which may not exist yet."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "labrys", name)
