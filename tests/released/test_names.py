"""Every name, member and import that the manual of the release shows still exists."""

from tests.released import names


def test_the_documented_names_of_the_release_exist():
    lines = map(str.split, names.LIST.read_text().splitlines())
    listed = [(owner, name) for owner, *members in lines for name in members]
    assert {owner for owner, _ in listed} >= {"labrys.system:ProcessSystem", names.SYSTEM_FILE}
    assert [each for each in listed if not names.has(*each)] == []


def test_a_missing_name_is_noticed():
    owners = ("labrys.system", "labrys.system:ProcessSystem", names.SYSTEM_FILE)
    assert [owner for owner in owners if names.has(owner, "never_there")] == []
