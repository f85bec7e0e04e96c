"""Reads what earlier releases stored. Its functions run when a file is loaded.

Only this package asks which release wrote a file. It gives the data today's meaning, and says which
facts are missing where that is impossible. Its words and lists are those that were released, so
they do not follow today's code.
"""
