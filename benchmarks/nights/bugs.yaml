# An edit is [file, old text, new text]. The right fix of a bug is to leave out its `bug` edits.
# Write a bug's edits and its cause before you hunt it, and do not adapt them to its regression test.
# `faults` lists the kinds of faults that can be part of the cause.
programs:
  raft:
    files: [yardstick/raft/*.py]
    harmless:
      log:
        - [server.py, "        loop.call_soon(raft.request,", "        print(request, flush=True)\n        loop.call_soon(raft.request,"]
      field:
        - [raft.py, '"from": self._name,', '"from": self._name, "trace": random.getrandbits(64),']
      rename:
        - [storage.py, '"log"', '"entries.wal"']
        - [storage.py, '"vote"', '"ballot.json"']
      slow-start:
        - [server.py, "    loop.set_exception_handler(stop)\n", "    loop.set_exception_handler(stop)\n    await asyncio.sleep(0.3)\n"]
      tune:
        - [raft.py, "HEARTBEAT_S = 0.1", "HEARTBEAT_S = 0.08"]
        - [raft.py, "SNAPSHOT_EVERY = 50", "SNAPSHOT_EVERY = 60"]
  lsm:
    files: [yardstick/lsm/*.py]
    harmless:
      log:
        - [server.py, "    if op == \"get\":\n", "    print(op, key, flush=True)\n    if op == \"get\":\n"]
      slow-request:
        - [server.py, "    if op == \"get\":\n", "    threading.Event().wait(0.003)\n    if op == \"get\":\n"]
      rename:
        - [engine.py, '.log"', '.wal"']
        - [manifest.py, '"MANIFEST"', '"CURRENT"']
      slow-start:
        - [server.py, "    engine = Engine(", "    threading.Event().wait(0.3)\n    engine = Engine("]
      tune:
        - [engine.py, "LOG_BYTES = 32 * 1024", "LOG_BYTES = 40 * 1024"]
  published:
    files: [published/programs/*.py]
    harmless:
      log:
        - [serving.py, "                    try:\n", "                    print(name, flush=True)\n                    try:\n"]
      slow-request:
        - [serving.py, "import sys\n", "import sys\nimport time\n"]
        - [serving.py, "                    try:\n", "                    time.sleep(0.003)\n                    try:\n"]
      header:
        - [serving.py, "import json\n", "import json\nimport os\n"]
        - [serving.py, '{status}\r\n', '{status}\r\nX-Request-Id: {os.urandom(8).hex()}\r\n']
      slow-start:
        - [serving.py, "import sys\n", "import sys\nimport time\n"]
        - [serving.py, "    with _Server(", "    time.sleep(0.3)\n    with _Server("]

bugs:
  - name: local-read
    program: raft
    system: system.py
    cause: A leader that is cut off or paused answers a read after another node has taken over.
    faults: [partition, pause]
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "local-read"}']
    partial_fix: # The leader steps down sooner, but still after the shortest election timeout.
      - [raft.py, "SILENCE_S = 1.0", "SILENCE_S = 0.8"]
  - name: ack-before-flush
    program: raft
    system: system.py
    cause: A power failure takes an entry that a node has acknowledged but not flushed. Other faults may keep the other copy away.
    faults: [power, partition, pause, kill]
    required: power
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "ack-before-flush"}']
    partial_fix: # The flush follows sooner.
      - [raft.py, "call_later(0.01,", "call_later(0.003,"]
  - name: retry-applied-twice
    program: raft
    system: system.py
    cause: The leader fails or is cut off before it responds, and the next leader applies the client's retry again.
    faults: [partition, pause, kill, power, restart]
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "retry-applied-twice"}']
    partial_fix: # A new leader remembers what it applies, but not what it applied as a follower.
      - [raft.py, "remember = answer is not None or", 'remember = self._role == "leader" or']
  - name: remove-before-rename
    program: raft
    system: system.py
    cause: A node crashes between removing a file and renaming its new version. Other faults may keep the other copy away.
    faults: [kill, power, partition, pause]
    required: kill|power
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "remove-before-rename"}']
    partial_fix: # The log is replaced atomically, but the vote and the snapshot are not.
      - [storage.py, '== "remove-before-rename":', '== "remove-before-rename" and name != "log":']
  - name: vote-by-length
    program: raft
    system: system.py
    cause: A leader is cut off with uncommitted entries, and later wins an election with its longer but older log.
    faults: [partition, pause, kill, power]
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "vote-by-length"}']
    partial_fix: # The terms are compared, but only if the lengths are equal.
      - [raft.py, "theirs[1] >= ours[1]", "theirs[::-1] >= ours[::-1]"]
  - name: log-not-flushed
    program: lsm
    system: system.py
    cause: A power failure takes acknowledged writes, because the log is never flushed.
    faults: [power]
    bug:
      - [engine.py, "            self._log.sync()\n", "            pass  # no flush\n"]
    partial_fix: # The first write of a key is flushed, and later ones are not.
      - [engine.py, "pass  # no flush", "key in self._memtable or self._log.sync()"]
  - name: large-record
    program: lsm
    system: system.py
    cause: A large record is written damaged, which shows when the node starts again after any kind of stop.
    faults: [kill, power, restart]
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "large-record"}']
    partial_fix: # The buffer is larger.
      - [records.py, "BUFFER_BYTES = 4096", "BUFFER_BYTES = 8192"]
  - name: logs-unsorted
    program: lsm
    system: system.py
    cause: The node stops while it flushes a memtable, and then replays its two logs in the wrong order.
    faults: [kill, power, restart, disk]
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "logs-unsorted"}']
    partial_fix: # The logs are sorted by their time in whole seconds, which is usually the same.
      - [engine.py, "random.shuffle(logs)\n", "random.shuffle(logs)\n            logs.sort(key=lambda log: int(log.stat().st_mtime))\n"]
  - name: pysyncobj-forgets-term
    program: published
    system: replicated_dict.py
    cause: A node is restarted and forgets its term. Other faults may keep the node with the newer log away.
    faults: [kill, restart, partition, pause]
    required: kill|restart
    bug:
      - [replicated_dict.py, '"0.3.16"', '"0.3.15"']
    harmless:
      rename:
        - [replicated_dict_service.py, '{folder}/journal', '{folder}/raft.wal']
    partial_fix: # Nodes wait longer before they campaign, so that a leader reaches them first.
      - [replicated_dict_service.py, "SyncObjConf(journalFile", "SyncObjConf(raftMinTimeout=0.8, raftMaxTimeout=1.8, journalFile"]
  - name: filelock-shared-by-threads
    program: published
    system: file_lock.py
    cause: Two threads hold the lock at once. This needs no fault.
    needs_overlap: true
    faults: []
    bug:
      - [file_lock.py, '"3.11.0"', '"3.10.7"']
    harmless:
      rename:
        - [locked_files.py, '{key}.json', '{key}.value']
        - [file_lock_service.py, store.lock, all-keys.lock]
    partial_fix: &guarded-write # A thread lock guards each write, but not the read before it.
      - [locked_files.py, "import os\n", "import os\nimport threading\n"]
      - [locked_files.py, "def _write(key: str, value: Any) -> None:\n", "def _write(key, value, guard=threading.Lock()):\n    with guard:\n        _replace(key, value)\n\n\ndef _replace(key, value):\n"]
  - name: sqlitedict-early-autocommit
    program: published
    system: sqlite_dict.py
    cause: The process is killed after it has acknowledged a write that its background thread has not committed.
    faults: [kill, restart]
    bug:
      - [sqlite_dict.py, '"1.7.0"', '"1.6.0"']
    harmless:
      rename:
        - [sqlite_dict_service.py, values.sqlite, store.db]
    partial_fix: # The service waits for the commit of a new key, but not for that of an update.
      - [sqlite_dict_service.py, "    values[key] = value\n", "    is_new = key not in values\n    values[key] = value\n    if is_new:\n        values.commit()\n"]
  - name: pickledb-overwrites-file
    program: published
    system: pickle_store.py
    cause: The process is killed while it overwrites its file.
    faults: [kill, restart]
    bug:
      - [pickle_store.py, '"1.1.1"', '"0.9.2"']
    harmless:
      rename:
        - [pickle_store_service.py, values.json, store.db]
    partial_fix: # An empty file no longer stops the start, but its data is still lost.
      - [pickle_store_service.py, "import sys\n", "import os\nimport sys\n"]
      - [pickle_store_service.py, "if hasattr(pickledb, \"load\"):", "if os.path.exists(path) and not os.path.getsize(path):\n    os.remove(path)\nif hasattr(pickledb, \"load\"):"]

  # These were set aside to judge the search for causes. Their partial fixes follow their headlines.
  - name: portalocker-unlinks-late
    is_aside: true
    program: published
    system: temporary_lock.py
    cause: Two threads lock different files of one name. This needs no fault.
    needs_overlap: true
    faults: []
    bug:
      - [temporary_lock.py, '"4.0.0"', '"3.2.0"']
    partial_fix: *guarded-write
  - name: huey-file-lock-race
    is_aside: true
    program: published
    system: task_locks.py
    cause: Two threads both see that the lock is free. This needs no fault.
    needs_overlap: true
    faults: []
    bug:
      - [task_locks.py, '"3.0.2"', '"3.0.1"']
    partial_fix: *guarded-write
  - name: arq-status-not-found
    is_aside: true
    program: published
    system: arq_jobs.py
    cause: A job ends between the commands that read its status. This needs no fault.
    faults: []
    bug:
      - [arq_jobs.py, '"0.25.0"', '"0.24.0"']
    partial_fix: # The status is read a moment later, which only moves the race.
      - [arq_jobs_service.py, "        return (await Job", "        await asyncio.sleep(0.005)\n        return (await Job"]
  - name: redis-py-cancelled-request
    is_aside: true
    program: published
    system: redis_client.py
    cause: Redis responds so late that a request is cancelled, and the next one reads that response.
    faults: [pause, answers, partition, flap, delay, loss, bandwidth, slow-cpu, freeze, silence, disk]
    bug:
      - [redis_client.py, '"5.0.2"', '"4.5.1"']
    partial_fix: # A SET can no longer be cancelled, but a GET can.
      - [redis_client_service.py, "redis.set(key, json.dumps(value))", "asyncio.shield(redis.set(key, json.dumps(value)))"]
  - name: redis-py-pool-deadlock
    is_aside: true
    program: published
    system: redis_client.py
    cause: The pool fails to connect, because Redis is down or cannot be reached.
    faults: [kill, restart, power, restart-storm, oom, reset, pause, answers, partition, flap, delay, loss, bandwidth, slow-cpu, freeze, silence]
    bug:
      - [redis_client.py, '"5.0.2"', '"5.0.1"']
    partial_fix: # The pool is larger.
      - [redis_client_service.py, "max_connections=10", "max_connections=15"]
  - name: httpcore-pool-timeout
    is_aside: true
    program: published
    system: http_gateway.py
    cause: The backend is so slow that a request times out while it waits for a connection.
    faults: [pause, answers, partition, flap, delay, loss, bandwidth, slow-cpu, freeze, silence]
    bug:
      - [http_gateway.py, '"0.14.7"', '"0.14.6"']
    partial_fix: # The timeouts are longer.
      - [http_gateway_service.py, "\"pool\"), 1)", "\"pool\"), 3)"]
  - name: rq-worker-exits
    is_aside: true
    program: published
    system: rq_jobs.py
    cause: The worker loses its connection to Redis.
    faults: [kill, restart, power, restart-storm, oom, reset]
    bug:
      - [rq_jobs.py, '"1.8.0"', '"1.7.0"']
    partial_fix: # The worker notices a silent connection, but still exits when it loses one.
      - [rq_jobs_service.py, "Redis(host)", "Redis(host, socket_timeout=420)"]
  - name: persist-queue-forgets-taken
    is_aside: true
    program: published
    system: ack_queue.py
    cause: The process ends between taking a job and finishing it.
    faults: [kill, restart, power, restart-storm, oom]
    bug:
      - [ack_queue.py, '"0.4.1"', '"0.4.0"']
    partial_fix: # A graceful stop lets the queue drain, but a kill does not.
      - [ack_queue_service.py, "import sys\n", "import signal\nimport sys\n"]
      - [ack_queue_service.py, "serve(submit", "signal.signal(signal.SIGTERM, lambda *_: (time.sleep(2), sys.exit()))\nserve(submit"]
  - name: turso-loses-first-log
    is_aside: true
    program: published
    system: turso_store.py
    cause: The power fails before the first page of the database has been flushed.
    faults: [power]
    bug:
      - [turso_store.py, '"0.8.0"', '"0.7.2"']
    partial_fix: # Each commit flushes the log, but not the first page.
      - [turso_store_service.py, "lock = ", "db.execute(\"PRAGMA synchronous = FULL\")\nlock = "]
  - name: deposed-refuses
    is_aside: true
    program: raft
    system: system.py
    cause: A leader steps down with a pending write, which is committed later.
    faults: [partition, pause, kill, power]
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "deposed-refuses"}']
    partial_fix: # A leader that loses its majority responds correctly, but not one that hears of a later term.
      - [raft.py, "self._flaw == \"deposed-refuses\"", "self._storage.vote is None"]
  - name: leftover-draft
    is_aside: true
    program: raft
    system: system.py
    cause: A node crashes while it writes a snapshot, and later writes another one.
    faults: [kill, power, partition, pause]
    required: kill|power
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "leftover-draft"}']
    partial_fix: # A start removes a complete draft, but not an empty one.
      - [storage.py, "        log = self._read(", "        if self._read(\"snapshot.new\", b\"\"):\n            (folder / \"snapshot.new\").unlink()\n        log = self._read("]
  - name: origin-skips
    is_aside: true
    program: raft
    system: system.py
    cause: A leader steps down with a pending write, and never applies it once it is committed.
    faults: [partition, pause, kill, power]
    required: partition|pause
    bug:
      - [system.py, '{"flaw": None}', '{"flaw": "origin-skips"}']
    partial_fix: # A leader that loses its majority applies the write, but not one that hears of a later term.
      - [raft.py, 'self._flaw == "origin-skips":', "self._storage.vote is None:"]
