# The bugs that are set aside. Do not read this folder while you change the hunt.
- number: 31
  name: pysyncobj-keeps-dead-connection
  program: pysyncobj
  language: Python
  category: replication
  broken: 0.3.11
  fixed: 0.3.12
  reference: PySyncObj issue 172, pull request 176 and commit 1acb436
  summary: A connection's timeout is checked only when data arrives, so a node whose connections have gone silent stays cut off.
  system: p31.py
- number: 32
  name: pysyncobj-lock-expiry-crashes
  program: pysyncobj
  language: Python
  category: replication
  broken: 0.3.4
  fixed: 0.3.5
  reference: PySyncObj issue 102 and pull request 103
  summary: An expired lock is removed from a dictionary during an iteration, and the exception ends the replication thread on every node.
  system: p32.py
- number: 33
  name: etcd-replays-grant
  program: etcd
  language: Go
  category: replication
  broken: 3.4.7
  fixed: 3.4.9
  reference: etcd pull request 11652, in the changelog of 3.4.8
  summary: A restarted member applies a change of permissions again, and then drops the writes that the other members apply.
  system: p33.py
- number: 34
  name: postgres-skips-standby-at-start
  program: postgresql
  language: C
  category: replication
  broken: "14.12"
  fixed: "14.20"
  reference: '"Fix race condition in handling of synchronous_standby_names immediately after startup" in the release notes of May 2025'
  summary: Until the checkpointer of a restarted primary has started, commits do not wait for the synchronous standby.
  system: p34.py
  not_provoked: The checkpointer must be stalled within its first system calls while a client commits. About 190 restarts with random stalls showed no failure.
