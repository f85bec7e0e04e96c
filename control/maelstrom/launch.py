"""How the program of a node is started, on real machines and on simulated ones."""

import msgspec

from labrys.checkers.run.properties import VARIABLE
from labrys.control.environments.supervisor import Launch

_SCRIPT = 'exec <"$1" >"$2" && cd "$3" && shift 3 && exec "$@"'
_WITH_ERRORS = f'exec 2>"$1" && shift && {_SCRIPT}'


def with_streams(
    launch: Launch, input_path: str, output_path: str, error_path: str | None = None
) -> Launch:
    """Return a start in the data folder, with these files as its standard streams.

    It is not told where to write assertions: Antithesis' SDK would say so on standard output.
    """
    assert launch.data_dir is not None, "the system has one"
    script = (_SCRIPT, "sh") if error_path is None else (_WITH_ERRORS, "sh", error_path)
    return msgspec.structs.replace(
        launch,
        argv=("/bin/sh", "-c", *script, input_path, output_path, launch.data_dir, *launch.argv),
        environ={name: value for name, value in launch.environ.items() if name != VARIABLE},
    )
