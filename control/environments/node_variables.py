"""The rule for which of the user's environment variables reach a node on this machine.

Containers, SSH hosts and simulated programs have their own variables, and inherit none.
"""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from typing import Final

from labrys.control.base.secrets import variables
from labrys.control.base.secrets.credentials import is_secret_name

_OF_ANY_PROGRAM: Final = re.compile(
    r"HOME|USER|LOGNAME|TMPDIR|TZ|LANG|LANGUAGE|LC_\w+|LOCALE_ARCHIVE|XDG_[A-Z]+_HOME"
    r"|(LD_LIBRARY_|NODE_|GEM_|CLASS|GO)?PATH|NIX_LD(_LIBRARY_PATH)?|XTABLES_LIBDIR"
    r"|PYTHON[A-Z]+|VIRTUAL_ENV|CONDA_PREFIX|(JAVA|GEM|CARGO|RUSTUP)_HOME|(GO|DOTNET_|PYENV_)ROOT"
    r"|RUBYLIB|PERL5LIB"
)
"""Who the user is, and where programs and their libraries are."""
_OF_INSTALLERS: Final = re.compile(
    r"(HTTPS?|ALL|NO)_PROXY|SSL_CERT_(FILE|DIR)|(REQUESTS|CURL)_CA_BUNDLE|NODE_EXTRA_CA_CERTS"
    r"|(PIP|UV|NPM_CONFIG|CARGO|CGO)_\w+|GO((NO)?(PROXY|SUMDB)|FLAGS|PRIVATE|(MOD)?CACHE|TOOLCHAIN)"
    r"|CC|CXX|(C|CPP|CXX|LD|RUST)FLAGS|(C|LIBRARY_|PKG_CONFIG_)PATH",
    re.IGNORECASE,
)
"""How package managers reach their registries, and how compilers build."""

_installations: list[None] = []


def for_node(script: str = "") -> dict[str, str]:
    """Return the variables of a script on a node, and so of the programs that it starts."""
    variables.learn_named(script)
    return {
        name: os.environ[name]
        for name in os.environ
        if name in variables.named
        or _is_of_any_program(name)
        or (_installations and _is_of_installers(name))
    }


@contextmanager
def installing() -> Iterator[None]:
    """Let the scripts of this block also have the settings of package managers and compilers."""
    for name in filter(_is_of_installers, [*os.environ]):
        variables.learn_read(name, is_listed=True)  # The address of a registry may have a token.
    _installations.append(None)
    try:
        yield
    finally:
        _installations.pop()


@cache
def _is_of_any_program(name: str) -> bool:
    return _OF_ANY_PROGRAM.fullmatch(name) is not None and not is_secret_name(name)


@cache
def _is_of_installers(name: str) -> bool:
    return _OF_INSTALLERS.fullmatch(name) is not None and not is_secret_name(name)
