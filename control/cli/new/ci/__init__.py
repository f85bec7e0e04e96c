"""Finds out what a generated CI job has to install.

`trial` runs a test briefly, and `opened` records the files that it opens. `sources` adds what the
user's code mentions. `python_packages` and `programs` trace all of this back to packages.
"""
