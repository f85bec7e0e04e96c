# The manual as a website: `make docs` writes it to build/site.
site_name: labrys
site_dir: build/site
# Links name files, so that pages can also be opened from the disk. Search needs a web server.
use_directory_urls: false
hooks: [docs/site_hooks.py]
exclude_docs: |
  /*.py
  __pycache__/
  runs/

theme:
  name: material
  font: false # the default fonts come from another host
  features: [content.code.copy, navigation.footer, navigation.tabs, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
    - media: "(prefers-color-scheme: dark)"
      scheme: slate

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 3

# `make docs` treats every warning as an error.
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Start:
      - index.md
      - Overview: project/overview.md
      - installation.md
      - tutorial.md
      - promises.md
      - own-system.md
  - Guides:
      - running.md
      - clients.md
      - roles.md
      - recipes.md
      - extending.md
      - containers.md
      - simulated-containers.md
      - ssh.md
      - pytest.md
      - maelstrom.md
      - hunting.md
      - dask.md
      - debugging.md
      - bisecting.md
      - suites.md
      - histories.md
  - Concepts:
      - how-it-works.md
      - consistency.md
      - verdicts.md
      - final-phase.md
      - simulation.md
      - fault-timing.md
      - glossary.md
  - Reference:
      - reference.md
      - api.md
      - system-class.md
      - promise-reference.md
      - faults.md
      - workloads.md
      - checkers.md
      - history-formats.md
      - run-directory.md
      - hunt-reference.md
      - suite-reference.md
      - simulator-limits.md
      - report.md
      - stability.md
      - upgrading.md
  - Databases:
      - systems/consul.md
      - systems/dqlite.md
      - systems/etcd.md
      - systems/galera.md
      - systems/goraft.md
      - systems/mongodb.md
      - systems/mysql.md
      - systems/nats.md
      - systems/patroni.md
      - systems/postgres.md
      - systems/pysyncobj.md
      - systems/rabbitmq.md
      - systems/redis.md
      - systems/valkey.md
      - systems/zookeeper.md
  - Results:
      - track-record.md
      - bug-finding.md
      - benchmarks.md
      - bugs.md
  - Internals:
      - architecture.md
      - project/CONTRIBUTING.md
      - node.md
      - raft.md
