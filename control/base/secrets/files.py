"""The rule for which of the user's files labrys may copy.

A *secret* file is never stored in a run, and is named whenever a test cannot do without sending it.
A *private* file is secret or hidden. It is never sent merely because it lies beside the test.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePath
from typing import Final

_SECRET_NAME: Final = re.compile(
    r"(.*\.(pem|key|p12|pfx|jks|keystore|ppk|env|tfstate|tfvars|token)"
    r"|id_(rsa|dsa|ecdsa|ed25519).*|(.*[._-])?(secret|credential|password)s?([._-].*)?"
    r"|\.env[._-].*|\.(envrc|netrc|pgpass|npmrc|pypirc|htpasswd|my\.cnf|ssh|aws|gnupg|kube|docker)"
    r"|kubeconfig)(?<!\.py)",
    re.IGNORECASE,
)
_PRIVATE_KEY: Final = re.compile(
    rb"-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(?:\s|\\n)+[\w+/:-]{4}"
)
_KEY_FILE_BYTES_MAX: Final = 64 << 10
_CODE: Final = (".py", ".pyc")
_PROGRAMS: Final = (b"\x7fELF", b"#!", b"PK\x03\x04", b"\x1f\x8b")
"""How programs begin: compiled, as a script, and in archives such as a jar."""
PACKAGES: Final = frozenset({"node_modules", "site-packages", "dist-packages", "__pycache__"})


def has_secret_name(path: str | PurePath) -> bool:
    """Whether a relative path is named like a key or a file of credentials, or is in such a
    folder."""
    return any(map(_SECRET_NAME.fullmatch, PurePath(path).parts))


def is_private_key(content: bytes) -> bool:
    """Whether this is the content of a key file, such as a PEM file or a service account's JSON."""
    return len(content) <= _KEY_FILE_BYTES_MAX and _PRIVATE_KEY.search(content) is not None


def is_secret(file: Path, top: Path | None = None) -> bool:
    """Whether a file has a secret name or holds a private key. The folders below `top` count."""
    if file.suffix in _CODE:
        return False
    if has_secret_name(os.path.relpath(file, top or file.parent)):
        return True
    with suppress(OSError):
        is_small = file.is_file() and file.stat().st_size <= _KEY_FILE_BYTES_MAX
        return is_small and is_private_key(file.read_bytes())
    return False


def is_secret_code(file: Path, top: Path) -> bool:
    """Whether a Python file is named like a file of credentials, or is in such a folder of `top`.

    A run does not store it. Unlike other secret files, it is sent wherever its test has to run.
    """
    inside = file.relative_to(top) if file.is_relative_to(top) else PurePath(file.name)
    return has_secret_name(inside.with_suffix(""))


def is_private(path: Path) -> bool:
    """Whether a file or folder is hidden or secret."""
    return path.name.startswith(".") or is_secret(path)


def is_hidden(file: Path, project: Path) -> bool:
    """Whether a file is hidden and not code. Libraries read such files for their credentials."""
    names = Path(os.path.relpath(file, project)).parts
    is_code = file.suffix in _CODE or is_program(file)
    return not is_code and any(name[0] == "." and name != ".." for name in names)


def is_program(file: Path) -> bool:
    """Whether a file is an executable, a script or an archive."""
    with suppress(OSError), file.open("rb", buffering=0) as content:
        return file.suffix != ".py" and content.read(4).startswith(_PROGRAMS)
    return False


def secrets_below(top: Path, without: tuple[str, ...] = ()) -> Iterator[Path]:
    """Yield the secret files below a folder, relative to it, except in installed packages and in
    the folders `without`."""
    skipped = {top / folder for folder in without}
    for place, folders, names in os.walk(top):
        here = Path(place)
        folders[:] = sorted(n for n in folders if n not in PACKAGES and here / n not in skipped)
        for file in (here / name for name in sorted(names)):
            if not file.is_symlink() and is_secret(file, top):
                yield file.relative_to(top)
