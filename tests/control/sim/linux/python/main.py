"""Runs the cases that its arguments name; with `--peer`, serves sockets to another node."""

import importlib
import os
import sys
import time

import peer
from seeing import CASES, pair, word_for


def run(name):
    local, _, is_remote = name.partition("@")
    importlib.import_module(local.partition(".")[0])
    function = CASES[local]
    sockets = (peer.pair if is_remote else pair)() if function.__code__.co_argcount else ()
    for value in function(*sockets):
        print("=", repr(value), flush=True)


def main(names):
    home = os.getcwd()
    for name in names:
        print(">", name, flush=True)
        time.sleep(0.001)  # ends the turn, so that the line is told even if the case crashes
        folder = os.path.join(home, name)
        os.mkdir(folder)
        os.chdir(folder)
        try:
            run(name)
        except Exception as error:
            print("! raises", word_for(error), flush=True)
        print("<", flush=True)


if sys.argv[1:] == ["--peer"]:
    peer.serve()
else:
    main(sys.argv[1:])
