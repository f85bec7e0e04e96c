"""The search and its driver against judges that share no code with them."""

import random
from collections.abc import Callable, Sequence

import pytest
from tests.checkers.generate import as_steps, messy, simulated, with_stale_read
from tests.checkers.oracle import Act, is_linearizable, is_linearizable_wgl
from tests.checkers.searched import crashed, medium

from labrys.checkers.budget import Budget
from labrys.checkers.checker import Limits
from labrys.checkers.linearizability import decide as driver
from labrys.checkers.linearizability.decide import GaveUp, decide
from labrys.checkers.linearizability.register_search import Registers, RegisterSearch
from labrys.checkers.linearizability.search import Search, Stuck, Survived
from labrys.checkers.models import CasRegister, Kv, Model, Mutex

_MODELS: dict[str, Model] = {"register": CasRegister(), "kv": Kv(), "mutex": Mutex()}
_INITIAL = {"register": None, "kv": None, "mutex": "free"}


def fresh(
    acts: Sequence[Act], family: str = "register", budget: Budget | None = None
) -> tuple[Search, Budget]:
    """Return a search of the general kind; "values" is the one for registers."""
    model = _MODELS["register" if family == "values" else family]
    steps = as_steps(model, acts)
    budget = budget or Budget(Limits())
    if family != "values":
        return Search(model, steps, budget), budget
    table = Registers.empty()
    assert table.extend(model, steps.classes)
    return RegisterSearch(model, steps, budget, table), budget


def search(
    acts: Sequence[Act], family: str = "register", beam: int | None = None
) -> Survived | Stuck:
    one, _ = fresh(acts, family)
    one.beam = beam
    return one.run() or one.survived()


def survives(acts: Sequence[Act], family: str = "register") -> bool:
    outcome = search(acts, family)
    assert isinstance(outcome, Survived) or outcome.exact
    return isinstance(outcome, Survived)


def judged(acts: Sequence[Act]) -> bool:
    return is_linearizable_wgl(None, list(acts))


@pytest.mark.parametrize("family", ["register", "values", "kv", "mutex"])
def test_agrees_with_all_orders_on_tiny_messy_histories(family: str, histories: range) -> None:
    verdicts = []
    for seed in histories:
        acts = messy(random.Random(seed), "register" if family == "values" else family)
        expected = is_linearizable(_INITIAL.get(family), acts)
        assert survives(acts, family) is expected, f"seed {seed}: {acts}"
        verdicts.append(expected)
    assert 0.1 < sum(verdicts) / len(verdicts) < 0.9, "nearly all are of one kind"


def test_agrees_with_wing_gong_lowe_on_medium_histories(histories: range) -> None:
    # Mistakes in what a useful move is show only here, about once in 1600 (algorithms 3.1.3).
    verdicts = []
    for seed in histories:
        acts, _ = medium(random.Random(f"medium {seed}"))
        expected = judged(acts)
        assert survives(acts) is expected, f"seed {seed}"
        assert survives(acts, "values") is expected, f"seed {seed}"
        verdicts.append(expected)
    assert 0.1 < sum(verdicts) / len(verdicts) < 0.9


@pytest.mark.parametrize("family", ["register", "values"])
def test_beam_proves_valid_and_its_exact_deaths_prove_invalid(family: str) -> None:
    for seed in range(500):
        acts, _ = medium(random.Random(f"beam {seed}"))
        outcome = search(acts, family, beam=1 + seed % 3)
        if isinstance(outcome, Survived):
            assert judged(acts), f"seed {seed}"
        elif outcome.exact:
            assert not judged(acts), f"seed {seed}"


def windowed(acts: Sequence[Act], family: str, start: int) -> bool:
    """Whether a window from place `start` to the end refutes the acts."""
    one, budget = fresh(acts, family)
    assert one.run(start) is None
    window = one.window(len(one.events), budget)
    assert window is not None
    return window.run() is not None


@pytest.mark.parametrize("family", ["register", "values"])
def test_window_never_refutes_a_history_that_happened(family: str) -> None:
    for seed in range(500):
        rng = random.Random(f"window {seed}")
        acts = simulated(
            rng, 40, rng.randint(2, 6), values=rng.choice([None, 3]), crash_rate=0.1, mix=(1, 1, 2)
        )
        start = rng.randrange(60)
        assert not windowed(acts, family, start), f"seed {seed}, from {start}"


@pytest.mark.parametrize("family", ["register", "values"])
def test_window_refutes_a_stale_read_by_itself(family: str) -> None:
    refuted = 0
    for seed in range(20):
        acts = with_stale_read(simulated(random.Random(seed), 150, 5), 5)
        assert acts is not None
        refuted += windowed(acts, family, 120)
    assert refuted >= 18


@pytest.mark.parametrize("kind", [medium, crashed])
@pytest.mark.parametrize("family", ["register", "values"])
@pytest.mark.parametrize("count", [250, pytest.param(700, marks=pytest.mark.nightly)])
def test_driver_agrees_when_only_beams_and_windows_are_left(
    monkeypatch: pytest.MonkeyPatch,
    family: str,
    kind: Callable[..., tuple[list[Act], int]],
    count: int,
) -> None:
    monkeypatch.setattr(driver, "_SHORT", 0)
    monkeypatch.setattr(driver, "_BEAM", 1)
    monkeypatch.setattr(driver, "_EVENTS_PER_CHECKPOINT", 3)
    monkeypatch.setattr(driver, "_WIDE_EVENTS", 6)
    monkeypatch.setattr(driver, "_WINDOW_EVENTS", 1)
    monkeypatch.setattr(driver, "_LEVELS", 3)
    starts = 0
    for seed in range(count):
        acts, _ = kind(random.Random(f"driver {seed}"))
        outcome = decide(*fresh(acts, family))
        assert not isinstance(outcome, GaveUp)
        assert isinstance(outcome, Survived) is judged(acts), f"seed {seed}"
        starts += isinstance(outcome, Stuck) and outcome.start is not None
    assert starts > 10, "no window ever refuted anything: nothing of it was tested"


def test_general_search_and_the_one_for_registers_make_the_same_moves() -> None:
    for seed in range(300):
        acts, _ = medium(random.Random(f"same {seed}"))
        (general, spent), (values, less) = fresh(acts), fresh(acts, "values")
        one, other = general.run(), values.run()
        assert (one is None) is (other is None), f"seed {seed}"
        if one is not None and other is not None:
            assert (one.step, one.event) == (other.step, other.event), f"seed {seed}"
        assert less.moves <= 1.2 * spent.moves + 10, f"seed {seed}: {less.moves}, {spent.moves}"


def test_many_crashed_operations_over_few_values_do_not_blow_up() -> None:
    # The exact search alone needs some hundred thousand moves for a few of these.
    for seed in range(4):
        acts = simulated(random.Random(seed), 300, 10, values=5, crash_rate=0.2)
        outcome = decide(*fresh(acts, "values", Budget(Limits(), moves_max=20_000)))
        assert isinstance(outcome, Survived), f"seed {seed}"


@pytest.mark.parametrize("seed", [169, 310, 366, 5038, 5164])
def test_beam_uses_crashed_operations_before_it_has_to(seed: int) -> None:
    # Undecided for minutes, if it used them only where it found no way without.
    acts = simulated(random.Random(seed), 300, 4, values=5, crash_rate=0.3, mix=(1, 1, 3), smart=1)
    outcome = decide(*fresh(acts, "values", Budget(Limits(), moves_max=100_000)))
    assert isinstance(outcome, Survived)


@pytest.mark.parametrize("crash_rate", [0, 0.05, 0.2])
def test_distinct_values_need_about_one_move_an_operation(crash_rate: float) -> None:
    for seed in range(4):
        acts = simulated(random.Random(seed), 300, 10, crash_rate=crash_rate)
        one, budget = fresh(acts, "values")
        assert one.run() is None
        assert budget.moves < 4 * len(one.steps)
        stale = with_stale_read(acts, 10)
        if stale is not None:
            outcome = search(stale, "values")
            assert isinstance(outcome, Stuck), f"seed {seed}"
            assert outcome.exact


def test_an_unknown_outcome_never_makes_a_valid_history_invalid() -> None:
    for seed in range(300):
        rng = random.Random(f"weaker {seed}")
        acts = simulated(rng, 40, 4, values=rng.choice([None, 3]), mix=(1, 1, 2))
        victims = [i for i, act in enumerate(acts) if act.f != "read"]
        i = rng.choice(victims)
        assert survives([*acts[:i], acts[i]._replace(ret=None), *acts[i + 1 :]]), f"seed {seed}"


def test_renaming_values_does_not_change_the_verdict() -> None:
    names = {0: "zero", 1: [1, {"b": 2}], 2: True, 3: 1, 4: 1.5}
    for seed in range(200):
        acts, _ = medium(random.Random(f"names {seed}"))
        if any(isinstance(act.value, int) and act.value > 4 for act in acts):
            continue

        def renamed(value: object) -> object:
            if isinstance(value, list):
                return [renamed(part) for part in value]
            return names.get(value, value) if isinstance(value, int) else value

        other = [act._replace(value=renamed(act.value)) for act in acts]
        assert survives(other) is survives(acts), f"seed {seed}"


# What follows is small enough to follow by hand: the traps of algorithms.md, section 3.1.


def steps(*acts: tuple[str, object, int, int | None]) -> list[Act]:
    return [Act(*act) for act in acts]


def test_covered_write_may_still_be_used_at_its_own_return() -> None:
    # write 1 is covered by write 2 when read -> 2 returns, and yet is what read -> 1 sees later.
    assert survives(
        steps(
            ("write", 1, 0, 5),
            ("write", 2, 1, 6),
            ("read", 2, 2, 3),
            ("read", 1, 4, 7),
        )
    )


def test_write_of_the_current_value_is_settled_but_can_be_used_again() -> None:
    assert survives(
        steps(
            ("write", 1, 0, 1),
            ("write", 1, 2, 9),
            ("write", 2, 3, 4),
            ("read", 1, 5, 6),
        )
    )


def test_rewriting_the_current_value_covers_other_writes_before_a_cas() -> None:
    # write 9 must vanish between the two observations of 1: under the second write 1.
    assert survives(
        steps(
            ("write", 1, 0, 1),
            ("write", 9, 2, 6),
            ("write", 1, 3, 20),
            ("read", 1, 4, 5),
            ("cas", [1, 2], 7, 8),
            ("read", 2, 9, 10),
        )
    )


def test_a_value_can_be_read_only_after_somebody_wrote_it() -> None:
    assert not survives(steps(("read", 5, 0, 1), ("write", 5, 2, 3)))
    assert survives(steps(("read", 5, 0, 2), ("write", 5, 1, 3)))


def test_a_crashed_write_may_take_effect_late_but_only_once() -> None:
    late = steps(("write", 1, 0, None), ("write", 2, 1, 2), ("read", 2, 3, 4), ("read", 1, 5, 6))
    assert survives(late)
    assert not survives([*late, Act("write", 3, 7, 8), Act("read", 1, 9, 10)])


def test_true_and_one_and_their_text_are_three_values() -> None:
    for written, read in ((True, 1), (1, "1"), ("true", True), (None, "null")):
        assert not survives(steps(("write", written, 0, 1), ("read", read, 2, 3)))
        assert survives(steps(("write", written, 0, 1), ("read", written, 2, 3)))


def test_members_of_an_object_have_no_order() -> None:
    assert survives(steps(("write", {"a": 1, "b": 2}, 0, 1), ("read", {"b": 2, "a": 1}, 2, 3)))


def test_crashed_operations_beyond_count_are_recycled_not_kept() -> None:
    acts: list[Act] = []
    for i in range(200):
        at = 6 * i
        acts += steps(("write", i, at, None), ("read", i, at + 1, at + 2))
    for family in ("register", "values"):
        one, _ = fresh(acts, family)
        assert one.run() is None
        assert one._bits_made < 10
