"""The parts of a run. None of them imports `lifecycle` or the pytest fixture, which use them."""
