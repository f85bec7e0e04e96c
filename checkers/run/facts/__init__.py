"""Facts about a run that checkers and reports use, but that are not verdicts."""
