"""The variations of a regression test."""
