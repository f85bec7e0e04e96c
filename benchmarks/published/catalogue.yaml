# The bugs for tuning. README.md explains the numbers that are missing.
- number: 1
  name: pysyncobj-forgets-term
  program: pysyncobj
  category: replication
  broken: 0.3.15
  fixed: 0.3.16
  reference: PySyncObj issue 201 and pull request 202
  summary: A restarted node begins at term 0, so a node with an older log can overwrite committed writes.
  system: replicated_dict.py
- number: 3
  name: redis-py-cancelled-request
  program: redis-py
  category: connection pool
  broken: 4.5.1
  fixed: 4.5.5
  reference: redis-py issue 2624 (CVE-2023-28858)
  summary: A cancelled request returns its connection to the pool, and the next request reads its response.
  system: redis_client.py
