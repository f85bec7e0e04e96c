"""The environment variables that simulated clients have read. Their values are never stored."""

import os
import re
from collections.abc import Iterable
from typing import Final

from labrys.control._secrets import masking

_UNLIKE_WORDS: Final = re.compile(r"(?!.*://)((?=.*\d)(?=.*[a-zA-Z]).{8,}|.{20,})|.*\w{20}.*")
"""Values that are masked under any name. Others may be addresses, or words such as `lost-write`."""

read_by_clients: dict[str, str] = {}


def given_to_client(names: Iterable[str]) -> dict[str, str]:
    """Return those of these variables that are set, and mask them from now on."""
    given = {name: os.environ[name] for name in names if name in os.environ}
    read_by_clients.update(given)
    masking.learn(given)
    for name, value in given.items():
        if _UNLIKE_WORDS.fullmatch(value) and masking.masked(value) == value:
            masking.learn_value(name, value)
    return given
