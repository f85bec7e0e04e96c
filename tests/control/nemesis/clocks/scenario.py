"""Clock faults as they must act in every real environment."""

from typing import Any

import pytest

SCENARIO = """
from labrys.control.nemesis.faults.clock import Clock, ClockOptions
from labrys.control.nemesis.package import Planned

def clock():
    return Clock(env, system, ClockOptions())

def plan(nodes=("n1",), **how):
    return Planned(nodes, how)

def wall_ahead_s(node):
    '''By the clock of a new process in the node, beside the controller's own; and not less.'''
    variables = " ".join(f"{n}={v}" for n, v in system.environ[node].items())
    script = f"env {variables} {env.python(node)} -IS -c 'import time; print(time.time())'"
    before = time.time()
    told = float(env.run(node, script).out)
    assert before <= time.time(), "the controller's own clock stepped back"
    return told - before

def host():
    return time.time() - time.monotonic()

true_clock = host()
fault = clock()
fault.set_up()
system.environ = {node: fault.environ(node) for node in env.nodes}
for node in env.nodes:
    system.start(node)
fault.begin()

for how in (
    {"mode": "jump", "jump_ms": -60000.0},
    {"mode": "jump", "jump_ms": 1000.0},
    {"mode": "drift", "rate": 0.5, "clocks": ["wall", "monotonic"]},
    {"mode": "drift", "rate": 1.1, "clocks": ["monotonic"]},
    {"mode": "strobe", "strobe_ms": 4000.0, "period_ms": 20.0},
    {"mode": "skip", "skip_ms": 10000.0},
):
    applied = fault.apply(plan(**how))
    ahead_s = wall_ahead_s("n1")
    other_s = wall_ahead_s("n2")
    undone = fault.undo()
    say(json.dumps([
        how["mode"], applied.took_effect, applied.done, applied.errors | undone.errors,
        applied.observed["n1"], ahead_s, 0 <= other_s < 50, 0 <= wall_ahead_s("n1") < 50,
        sorted({*undone.done.values()}),
    ]))

# A rig that died forgets everything; the next one finds a page and puts it right, for the
# process that was left there as well.
fault.apply(plan(("n1", "n3"), mode="jump", jump_ms=-1e8))
wrong_s = wall_ahead_s("n1")
clock().set_up()
again = clock().apply(plan(mode="jump", jump_ms=1000.0)).observed["n1"]["processes"]
clock().undo()
say(json.dumps([wrong_s < -9e4, wall_ahead_s("n1") >= 0, wall_ahead_s("n3") >= 0, again]))

# One node that cannot be put right does not keep the others from it.
fault = clock()
fault.apply(plan(("n1", "n2", "n3"), mode="jump", jump_ms=-1e8))
env.run("n2", f"cd {env.home('n2')}/labrys/control/nemesis/clocks && mv clock_page.py away.py")
undone = fault.undo()
env.run("n2", f"cd {env.home('n2')}/labrys/control/nemesis/clocks && mv away.py clock_page.py")
say(json.dumps([list(undone.errors), wall_ahead_s("n1") >= 0, wall_ahead_s("n3") >= 0]))

# A database that is not there is hurt by nobody.
system.kill("n1")
say(json.dumps([fault.apply(plan(mode="jump", jump_ms=1000.0)).took_effect]))
for _ in range(2):
    fault.tear_down()
say(json.dumps([env.run(node, f"ls {env.home(node)} | grep clock").out for node in env.nodes]))
say(json.dumps([abs(host() - true_clock) < 0.5]))
"""
"""In an environment `env` of three nodes with a system of sleepers; also played in containers."""


def assert_bites_and_heals(lines: list[list[Any]]) -> None:
    """Look at what SCENARIO printed."""
    ahead, back, slow, fast, strobe, skip, dead, broken, nobody, left, host = lines
    for mode, bit, done, errors, _, _, other_is_right, is_healed, undone in lines[:6]:
        assert (bit, errors, other_is_right, is_healed) == (True, {}, True, True), mode
        assert list(done) == ["n1"]
        assert undone == ["clock is right"]
    assert ahead[2] == {"n1": "wall clock -60 s"}
    assert abs(ahead[4]["wall_ms"] + 60_000) < 5
    assert -60 <= ahead[5] < -10
    assert back[5] >= 1
    assert 0.45 < slow[4]["wall_rate"] < 0.55
    assert 0.45 < slow[4]["monotonic_rate"] < 0.55
    assert fast[4]["wall_rate"] == pytest.approx(1, abs=0.001)
    assert fast[4]["monotonic_rate"] == pytest.approx(1.1, abs=0.02)
    assert strobe[4]["wall_strobe_ms"] == pytest.approx(4000, abs=5)
    assert skip[4]["monotonic_skip_ms"] == pytest.approx(10_000, abs=2_000)
    assert dead == [True, True, True, 1]
    assert broken == [["n2"], True, True]
    assert nobody == [False]
    assert left == ["", "", ""]
    assert host == [True]
