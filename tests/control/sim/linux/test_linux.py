"""Each case sees under a guest what it sees on Linux, or `known.py` says that it does not."""

import re
import sys
from functools import cache
from pathlib import Path

import pytest
from tests.control.sim.linux import known
from tests.control.sim.linux.compare import RUNS, C, Comparison, build, cases_of, on_guest, on_linux
from tests.control.sim.linux.places import Outcome, on_host, outcomes, simulated

from labrys.control.sim import native

_WITHOUT_A_DIRECT_CALL = {
    "rt_sigreturn": "each handler ends with it",
    "vfork": "the C library makes it for `vfork_waits_for_the_child`",
    "sync": "it would flush every disk of the host; `syncfs` stands for it",
}
_linux_sees = cache(on_linux)
needs_compiler = pytest.mark.integration(needs="compiler")


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(tmp_path_factory.mktemp("linux"))


def surprises(run: str, compared: dict[str, Comparison]) -> list[str]:
    """Return the cases that are not what the tables say."""
    refused = {name: words for words, names in known.REFUSED[run].items() for name in names}
    different = {
        name: seen for each in known.DIFFERENT[run].values() for name, seen in each.items()
    }
    found = [
        f"{name}: listed, but there is no such case"
        for name in {*refused, *different} - {*compared}
    ]
    for name, each in compared.items():
        if name in refused:
            if each.kind != "refused" or refused[name] not in each.guest.trouble:
                found.append(f"{name}: listed as refused with {refused[name]!r}, but is {each}")
        elif name in different:
            if each.kind != "different" or each.instead != different[name]:
                found.append(f"{name}: listed as seeing {different[name]!r}, but is {each}")
        elif each.kind != "same":
            found.append(f"{name}: {each}")
    return found


@pytest.mark.parametrize(
    "seed", [1, *(pytest.param(n, marks=pytest.mark.nightly) for n in (2, 3, 4))]
)
@pytest.mark.parametrize(
    "run", [pytest.param(run, marks=[needs_compiler] * (run != "python")) for run in RUNS]
)
def test_a_guest_shows_what_linux_shows(
    run: str, seed: int, request: pytest.FixtureRequest
) -> None:
    cases = tuple(cases_of(run))
    program = request.getfixturevalue("program") if run == "c" else None
    linux, guest = _linux_sees(cases, program), on_guest(run, cases, program, seed)
    found = surprises(run, {name: Comparison(linux[name], guest[name]) for name in cases})
    if run != "c" and linux["sockets.ipv6_loopback"].trouble:  # this machine has no IPv6
        found = [each for each in found if not each.startswith("sockets.ipv6_")]
    again = f"again: python -m tests.control.sim.linux.compare {run} CASE {seed}"
    assert not found, "\n".join([*found, again])


def test_each_call_that_the_native_kernel_serves_has_a_case() -> None:
    kernel = Path(native.__file__).with_name("kernel")
    served = _found(r"\bCALL\((\w+)", kernel)
    assert {"read", "futex", *_WITHOUT_A_DIRECT_CALL} <= served, "the kernel names calls otherwise"
    assert served - _found(r"\b(?:CALL|TRY)\((\w+)", C) == set(_WITHOUT_A_DIRECT_CALL)


def _found(pattern: str, folder: Path) -> set[str]:
    return {name for file in folder.glob("*.c") for name in re.findall(pattern, file.read_text())}


# ---- the harness ------------------------------------------------------------------------------

_TROUBLED = """
import os, sys, time
for name in sys.argv[1:]:
    print(">", name, flush=True)
    print("=", name.upper(), flush=True)
    {"hang": lambda: time.sleep(999), "end": lambda: os._exit(1)}.get(name, int)()
    print("<", flush=True)
"""


@pytest.mark.parametrize(
    ("is_simulated", "name", "trouble"),
    [
        (False, "end", "ends the program"),
        pytest.param(False, "hang", "hangs", marks=pytest.mark.nightly),
        (True, "end", "ends the program"),
        (True, "hang", "hangs"),
    ],
)
def test_cases_after_a_hang_or_a_crash_still_run(
    is_simulated: bool, name: str, trouble: str
) -> None:
    def place(left):
        argv = [sys.executable, "-S", "-B", "-c", _TROUBLED, *left]
        return simulated(argv, [], is_native=False, seed=1) if is_simulated else on_host(argv)

    assert outcomes(place, ["a", name, "b"]) == {
        "a": Outcome(["A"]),
        name: Outcome([name.upper()], trouble),
        "b": Outcome(["B"]),
    }


@pytest.mark.parametrize(
    ("linux", "guest", "kind"),
    [
        (Outcome(["1"]), Outcome(["1"]), "same"),
        (Outcome(["1"]), Outcome(["2"]), "different"),
        (Outcome(["1"]), Outcome(["1"], "hangs"), "different"),
        (Outcome(["1"]), Outcome([], "n1: the program forks; test it with --env netns"), "refused"),
        (
            Outcome(["1"]),
            Outcome([], "has computed for 20 s; test it with --env netns"),
            "different",
        ),
        (Outcome([], "raises NameError"), Outcome([], "raises NameError"), "broken"),
        (Outcome(), Outcome(), "broken"),
    ],
)
def test_only_a_refusal_excuses_a_difference(linux: Outcome, guest: Outcome, kind: str) -> None:
    assert Comparison(linux, guest).kind == kind


@pytest.mark.parametrize(("seen", "count"), [("2", 0), ("1", 1), ("3", 1)])
def test_a_known_difference_must_stay_as_it_is_listed(
    seen: str, count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(known.REFUSED, "c", {})
    monkeypatch.setitem(known.DIFFERENT, "c", {"a reason": {"a.case": "2"}})
    assert len(surprises("c", {"a.case": Comparison(Outcome(["1"]), Outcome([seen]))})) == count
