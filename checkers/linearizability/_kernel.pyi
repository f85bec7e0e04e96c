from collections.abc import Callable, Sequence

from labrys.checkers.linearizability.search import Path

def find_order(
    of_class: Sequence[int],
    call: Sequence[int],
    ret: Sequence[int],
    classes: list[int],
    needs: list[int],
    leaves: list[int],
    initial: int,
    moves_max: int,
    poll: Callable[[], object],
    after: list[int] | None,
    /,
) -> list[int] | tuple[int, list[tuple[Path | None, list[int]]]] | None: ...
