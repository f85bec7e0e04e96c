"""A method of the user's that waits without a timeout is given up, and named."""

import threading

import pytest

from labrys.control.errors import HangingMethodError
from labrys.control.systems.user_code import hanging


def test_a_call_keeps_its_result_and_its_error():
    assert hanging.call_within(60, "leaders", lambda: ("n1",)) == ("n1",)
    with pytest.raises(KeyError, match="role"):
        hanging.call_within(60, "leaders", lambda: {}["role"])


def test_a_call_that_hangs_is_left_behind():
    released = threading.Event()
    with pytest.raises(HangingMethodError, match=r"leaders\(\) did not return within 0.01 s"):
        hanging.call_within(0.01, "leaders", released.wait)
    released.set()


def test_a_slow_cluster_may_have_a_slow_health_check():
    assert (hanging.limit_s("health", 500), hanging.limit_s("leaders", 500)) == (500, 15)
