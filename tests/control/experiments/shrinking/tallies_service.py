"""Counters that survive a kill: `tallies_service.py BUG`."""

from threading import Lock

from tiny import BUG, Store, serve

RARE, OLD = 30, 120
store, lock, unstored = Store(), Lock(), set()


def added(name, amount):
    count = store.get("", 0) + 1
    is_rare = BUG == "rare" and amount == RARE
    is_old = BUG == "old" and count > OLD
    changes = {name: store[name] + amount + (is_rare or is_old), "": count}
    if BUG == "forgets" and amount == RARE:
        unstored.add(name)
    if name in unstored:
        store.update(changes)
    else:
        store.commit(changes)
    return store[name]


def answer(method, path, body):
    name = path[0]
    with lock:
        if method == "PUT":
            store.commit({name: 0})
        elif name not in store:
            return 404, None
        return 200, added(name, body) if method == "POST" else store[name]


serve(answer)
