"""The strategies of a hunt, each of which draws the tests of some seeds; see `table`."""
