"""The rules that amend the checkers' results with what else is known about a run."""
