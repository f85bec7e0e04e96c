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
      - how-it-works.md
  - Main jobs:
      - running.md
      - histories.md
      - cluster.md
      - hunting.md
      - suites.md
  - Your system:
      - promises.md
      - own-system.md
      - roles.md
      - containers.md
      - pytest.md
      - maelstrom.md
  - Reference:
      - reference.md
      - api.md
      - run-reference.md
      - suite-reference.md
      - hunt-reference.md
      - verdicts.md
      - system-class.md
      - promise-reference.md
      - faults.md
      - fault-timing.md
      - workloads.md
      - checkers.md
      - simulation.md
      - history-formats.md
      - run-directory.md
      - databases.md
      - node.md
      - stability.md
      - project/CHANGELOG.md
  - Appendix:
      - track-record.md
      - benchmarks.md
      - bugs.md
      - internals.md
      - architecture.md
      - raft.md
      - project/CONTRIBUTING.md
