# The bugs that are set aside. Do not read this folder while you change the hunt.
- number: 2
  name: sqlitedict-early-autocommit
  program: sqlitedict
  category: storage
  broken: 1.6.0
  fixed: 1.7.0
  reference: sqlitedict commit 39e2020
  summary: With autocommit, a write returns before the background thread has executed it, so a kill loses it.
  system: p02.py
- number: 4
  name: portalocker-unlinks-late
  program: portalocker
  category: lock
  broken: 3.2.0
  fixed: 4.0.0
  reference: portalocker issue 115, in the changelog of 4.0.0
  summary: TemporaryFileLock unlocks its file before it removes it, so two holders can lock different files of one name.
  system: p04.py
- number: 7
  name: huey-file-lock-race
  program: huey
  category: lock
  broken: 3.0.1
  fixed: 3.0.2
  reference: the changelog of huey 3.0.2
  summary: The file storage checks for a lock and takes it in two steps, so two tasks can hold it.
  system: p07.py
- number: 9
  name: dramatiq-threads-die
  program: dramatiq
  category: job queue
  broken: 1.5.0
  fixed: 1.6.0
  reference: Dramatiq issue 207, in the changelog of 1.6.0
  summary: A worker thread dies if Redis is down when it acknowledges a job, until the worker has no threads left.
  system: p09.py
- number: 12
  name: pickledb-overwrites-file
  program: pickledb
  category: storage
  broken: 0.9.2
  fixed: 1.1.1
  reference: pickleDB commit c80d1c7; the releases since 1.0 replace the file atomically
  summary: The file is overwritten in place, so a kill during a save leaves a database that cannot be loaded.
  system: p12.py
- number: 14
  name: persist-queue-forgets-taken
  program: persist-queue
  category: job queue
  broken: 0.4.0
  fixed: 0.4.1
  reference: persist-queue pull request 61
  summary: A job that was taken but not acknowledged before a crash is never delivered again.
  system: p14.py
- number: 17
  name: postgres-serializable-insert
  program: postgresql
  category: storage
  broken: "12.3"
  fixed: "13.2"
  reference: Jepsen's analysis of PostgreSQL 12.3; fixed in 12.4, which conda-forge lacks
  summary: Serializable transactions miss a conflict on a row that was just inserted and updated, and so commit a write skew.
  system: p17.py
- number: 19
  name: waitress-closes-selected
  program: waitress
  category: server
  broken: 2.1.1
  fixed: 2.1.2
  reference: the changelog of Waitress 2.1.2
  summary: A worker thread closes the socket of a client that has left just before the main thread selects on it, which ends the server.
  system: p19.py
