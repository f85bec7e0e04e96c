"""Code that only programs of earlier releases use.

Each file is named after a module, without `labrys.` and with `_` for each dot. It has the names
that this module has lost; if the module is gone, all of them. It is imported when one is asked for.
"""
