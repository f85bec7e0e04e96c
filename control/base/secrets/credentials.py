"""Recognizes credentials among variables and options, by their names and by their values."""

import re
from collections.abc import Iterator
from typing import Final
from urllib.parse import unquote

_SECRET_NAME: Final = re.compile(
    r"token|secret|passw(or)?d|passphrase|credential|(api|access|master|private)key"
    r"|(^|_)(pass|pw|pwd|pat|auth|authorization|bearer|cookie|dsn|salt)(_|$)|_key(_|$)"
)
_ABOUT_A_SECRET: Final = re.compile(
    r"^(old)?pwd$|(^|_)(public|cache|partition|primary|routing|sort)_key"
    r"|(^|_)(idempotency|dedup(e|lication)?|foreign|unique|shard(ing)?|lock)_key$"
    r"|(^|_)(idempotency|fencing|page|continuation)_token$"
    r"|_(file|path|dir|sock|url|uri|host|port|user|username|name|type|method|mode|header|prefix"
    r"|algorithm|encryption|ttl|timeout|length|count|enabled|s|ms)$"
)
"""Names such as `POSTGRES_PASSWORD_FILE`, whose values describe or locate a secret."""
_SURELY_SECRET: Final = re.compile(
    r"passw(or)?d|passphrase|(^|_)(pass|pw|pwd|pat|bearer|authorization)$"
    r"|(token|secret|credential)s?(_(key|value|base|string|id|\d+))*$"
    r"|(api|access|master|private|signing|encryption|license|hmac|jwt|ssh|auth|admin|app)_?key"
)
_ABOUT_PASSWORDS: Final = re.compile(
    r"_(policy|strategy|scheme|format|rotation|store|storage|backend|provider|source|check|rules"
    r"|hashing|hasher|reset|field|style|handling|validation)$"
)
_PATH: Final = re.compile(r"(~|\.{1,2})?(/[a-z0-9_.-]+)+/?")
_COMMON: Final = re.compile(
    r"(postgres(ql)?|mysql|mariadb|redis|mongo(db)?|rabbitmq|minioadmin|localhost|development"
    r"|production|serializable|linearizable|scram-sha-256|(sha|[ehr]s)-?\d+)",
    re.IGNORECASE,
)
_CHARS_MIN: Final = 6
_PLAIN_CHARS_MIN: Final = 10
"""Of a value that could be an ordinary word or number."""
_PLAIN: Final = re.compile(r"[A-Z]?[a-z]+|[A-Z]+|[\d.]+")
_WORDS: Final = re.compile(r"[a-z]+([-_ .,:/][a-z]+){0,2}")
_LONG_PART: Final = re.compile(r"[\w+-]{12,}", re.ASCII)
_CHANGE: Final = re.compile(r"[a-z](?=[A-Z])|[a-zA-Z](?=\d)|\d(?=[a-zA-Z])")
_CHANGES_MIN: Final = 4
"""How often a random text switches between digits, capitals and small letters."""

URL_PASSWORD: Final = re.compile(r"""(://[^\s/:@"']*:)([^\s/"']+)(?=@)""")
TOKEN: Final = re.compile(
    r"(?<![\w-])(?:(?:gh[pousr]_|github_pat_|glpat-|xox[abprs]-|[sr]k_(?:live|test)_)[\w-]{16,}"
    r"|AKIA[A-Z0-9]{16}|eyJ[\w-]{8,}\.eyJ[\w-]{8,}\.[\w-]+)"
)
"""The tokens of some well-known services, and JSON Web Tokens."""
PARAMETER: Final = re.compile(r"""([\w.-]+)=([^\s&;"']+)""")
_SCHEME: Final = re.compile(r"(?:Bearer|Basic|Token) +(\S+)")


def is_secret_name(name: str) -> bool:
    """Whether a variable or an option is named like a credential."""
    words = _words_of(name)
    return bool(_SECRET_NAME.search(words)) and not _ABOUT_A_SECRET.search(words)


def is_setting(name: str, value: str) -> bool:
    """Whether an option chooses a behaviour, although its name mentions a credential.

    An example is `token_refresh=on-demand`. A password may be made of words too, so the name must
    leave room for doubt.
    """
    return is_doubtful_name(name) and is_wordlike(value)


def is_doubtful_name(name: str) -> bool:
    """Whether a name could also describe ordinary data, as `object_key` could."""
    words = _words_of(name)
    return not _SURELY_SECRET.search(words) or bool(_ABOUT_PASSWORDS.search(words))


def random_parts(value: str) -> list[str]:
    """Return the parts of a value that look generated, such as the token in a webhook's URL."""
    return [
        part
        for part in _LONG_PART.findall(value)
        if len(_CHANGE.findall(part)) >= _CHANGES_MIN or re.search(r"[^\W_]{20}", part)
    ]


def is_distinctive(value: str) -> bool:
    """Whether a value can be masked wherever it appears, because it will not appear by chance."""
    chars_min = _PLAIN_CHARS_MIN if _PLAIN.fullmatch(value) else _CHARS_MIN
    return len(value) >= chars_min and not _COMMON.fullmatch(value) and not _PATH.fullmatch(value)


def is_wordlike(value: str) -> bool:
    """Whether a value is made of a few ordinary words, such as `per-request`."""
    return _WORDS.fullmatch(value) is not None


def credentials_in(name: str, value: str) -> Iterator[str]:
    """Yield the parts of a variable's or an option's value that are credentials."""
    passwords = [found[2] for found in URL_PASSWORD.finditer(value)]
    yield from passwords
    yield from map(unquote, passwords)
    yield from TOKEN.findall(value)
    yield from (its for key, its in PARAMETER.findall(value) if is_secret_name(key))
    if scheme := _SCHEME.fullmatch(value):
        yield scheme[1]
    elif is_secret_name(name) and value.strip() and not passwords:
        yield value.strip()


def logins_with_common_password(value: str) -> Iterator[str]:
    """Yield `user:password` for each URL whose password alone could appear by chance."""
    for found in URL_PASSWORD.finditer(value):
        if not is_distinctive(found[2]):
            yield found[0].removeprefix("://")


def _words_of(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])|[.-]", "_", name).lower()
