"""Which address of a host its peers and clients use."""

import pytest

from labrys.control.environments.ssh.addresses import Candidates, choose, parse, resolve
from labrys.control.errors import MachineError


def host(*own: str, named: str | None = None, reached: str | None = None) -> Candidates:
    listing = "".join(f"2: eth0    inet {each} scope global eth0\n" for each in own)
    return Candidates(parse(listing), named, reached)


def test_loopback_and_ipv6_are_of_no_use_to_peers() -> None:
    assert [resolve(name) for name in ("127.0.1.1", "::1", "10.0.0.1")] == [None, None, "10.0.0.1"]


@pytest.mark.parametrize(
    "first",
    [
        host("10.0.0.1/32"),
        host("10.9.0.1/24", "10.0.0.1/32", named="10.0.0.1", reached="10.9.0.1"),
        host("10.9.0.1/24", "10.0.0.1/32", named="10.5.5.5", reached="10.0.0.1"),
        host("10.0.2.15/24", "10.0.0.1/32", reached="10.0.2.15"),
        host("172.17.0.1/16", "10.0.0.1/24", reached="127.0.1.1"),
    ],
    ids=["only", "named", "reached", "not shared", "in the network of a peer"],
)
def test_the_likeliest_address_is_chosen(first: Candidates) -> None:
    second = host("10.0.2.15/24", "10.0.0.2/24", named="10.0.0.2")
    assert choose({"n1": first, "n2": second}) == {"n1": "10.0.0.1", "n2": "10.0.0.2"}


@pytest.mark.parametrize(
    ("first", "said"),
    [
        (host(), "n1: cannot tell at which IPv4 address .* which has none"),
        (host("10.1.0.1/24", "10.2.0.1/24"), "n1: .* which has 10.1.0.1, 10.2.0.1; set"),
        (host("10.0.0.2/24"), r"n2: its host has the same address \(10.0.0.2\) as the host of n1"),
    ],
)
def test_a_host_without_one_clear_address_is_refused(first: Candidates, said: str) -> None:
    with pytest.raises(MachineError, match=said):
        choose({"n1": first, "n2": host("10.0.0.2/24")})
