# `make demo` runs the main job. `make test`, `make gate`, `make integration` and `make nightly` run
# the tiers of tests; see tests/README.md. `make docs` builds the manual as a website.

PYTHON ?= python3
VENV   := .venv
BIN    := $(VENV)/bin
ENV    ?= auto-demo
SEED   ?=

# The workflows in .github list these shards too.
INTEGRATION_SHARDS := 6
NIGHTLY_SHARDS     := 16

CORES  := $(shell nproc)
KERNEL := control/sim/native/kernel

LOWEST := $(VENV)/lowest
# Tests that use the dependencies: the viewer, drivers, SSH, specs, stored runs and the node.
LOWEST_TESTS ?= --tier test --tier integration tests/control/viewer tests/control/systems/builtin \
	tests/control/systems/test_json_client.py tests/control/environments/ssh tests/control/spec \
	tests/control/scenario \
	tests/control/experiments/test_run_command.py tests/released tests/checkers/formats/test_formats.py \
	tests/checkers/test_history.py tests/node/test_http.py tests/node/test_storage.py \
	tests/control/maelstrom/test_router.py tests/control/cli/test_help.py

# More workers than cores, because many tests wait for processes and networks.
WORKERS = $(shell expr 2 \* $(CORES) + 1)
# RECORD=1 also merges the measured costs into tests/durations.json.
PYTEST  = $(BIN)/python -m pytest --numprocesses $(WORKERS) --maxprocesses 24 --dist loadgroup \
	--no-loadscope-reorder $(if $(RECORD),--record-durations)
# Runs the tests with these arguments. Their files are removed if all pass.
tests   = files=$$(mktemp -d) && $(PYTEST) --basetemp=$$files $(1) && \
	{ chmod -R u+rwX $$files; rm -rf $$files || true; }
# Runs the shards of this tier, of which there are $(1), or only those in SHARD. Recording would move
# cases between the shards, so it runs the tier in one piece.
shards  = $(if $(RECORD),$(if $(SHARD),$(error RECORD runs a whole tier; leave out SHARD))) \
	failed=; for shard in $(or $(SHARD),$(if $(RECORD),1,$(shell seq $(1))) $(2)); do \
		echo "make: shard $$shard of $@; to run it alone: make $@ SHARD=$$shard"; \
		$(MAKE) --no-print-directory $@-$$shard PART=$$shard/$(if $(RECORD),1,$(1)) || failed="$$failed $$shard"; \
	done; \
	[ -z "$$failed" ] || { echo "make: to repeat what failed: make $@ SHARD='$${failed\# }'" >&2; exit 1; }
# Makes these targets side by side.
together = $(MAKE) --assume-old $(VENV)/stamp --jobs $(CORES) --output-sync --no-print-directory $(1)

# The tests start thousands of processes, and each would compile labrys anew.
unexport PYTHONDONTWRITEBYTECODE

# Another Python needs another environment: make check PYTHON=python3.14
ifneq ($(origin PYTHON),file)
ifneq ($(shell $(PYTHON) -V),$(shell $(BIN)/python -V 2>&1 || true))
ANEW := --clear
.PHONY: $(VENV)/test-stamp $(VENV)/stamp
endif
endif

.PHONY: demo check test gate integration nightly nightly-examples nightly-lowest lowest guest lint \
	lint-kernel types layers docs tools chromium sshd compose actionlint base-image clean

# `test-stamp` stands for the test dependencies, and `stamp` for the development tools too. They are
# remade whenever the dependencies or the extension change; an interrupted installation leaves no stamp.
$(VENV)/test-stamp: EXTRA = test
$(VENV)/stamp: EXTRA = dev
$(VENV)/test-stamp $(VENV)/stamp: pyproject.toml setup.py checkers/linearizability/_kernel.c
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' || { echo "labrys needs Python 3.11 or newer: make PYTHON=/path/to/python3.11" >&2; exit 2; }
	$(PYTHON) -m venv $(ANEW) $(VENV)
	$(BIN)/pip install --quiet --disable-pip-version-check --no-cache-dir --no-compile \
		--editable '.[$(EXTRA)]'
	touch $(sort $@ $(VENV)/test-stamp)

# 30 s of partitions and kills against five nodes: in namespaces where they are allowed, else in
# Docker, else simulated.
demo: $(VENV)/test-stamp
	@set -e; env='$(ENV)'; \
	if [ "$$env" = auto-demo ]; then \
		if $(BIN)/labrys doctor --quiet netns; then env=netns; \
		elif $(BIN)/labrys doctor --quiet docker; then env=docker; \
		else env=sim; $(BIN)/labrys doctor || echo "so this demo is simulated"; fi; \
	fi; \
	$(BIN)/labrys test --env $$env --nodes 5 --workload register --faults partition,kill \
		--time-limit 30 $(if $(SEED),--seed $(SEED))

check: $(VENV)/stamp
	+$(call together,test types lint layers)

# These tests hardly wait, so one worker per core is enough. What labrys compiles stays in $(VENV).
test: WORKERS = $(CORES)
test: export XDG_CACHE_HOME = $(abspath $(VENV))/cache
test: $(VENV)/test-stamp
	$(call tests,--tier test)

gate: $(VENV)/collected
	$(call tests,--tier gate)

integration: $(VENV)/collected
	+@$(call shards,$(INTEGRATION_SHARDS))

integration-%:
	$(call tests,--tier integration --shard $(PART))

nightly: $(VENV)/collected
	+@$(call shards,$(NIGHTLY_SHARDS),examples lowest)

# Most cases run a whole cluster, so further workers would only starve its nodes.
nightly-%: WORKERS = $(shell expr $(CORES) + 1)
nightly-%:
	$(call tests,--tier nightly --shard $(PART) --hypothesis-profile nightly --timeout 900)

# Repeats the property tests of the other tiers with new examples.
nightly-examples:
	$(call tests,--tier test --tier integration -m hypothesis --hypothesis-profile nightly)

nightly-lowest: lowest

# Runs tests in a separate environment with the lowest version of each dependency that pyproject.toml
# allows and that has a wheel for this Python. The test client of an old Starlette needs httpx.
lowest: PYTEST = $(LOWEST)/bin/python -m pytest
lowest: $(VENV)/stamp
	$(BIN)/python -m venv --clear --without-pip $(LOWEST)
	$(BIN)/uv pip install --quiet --python $(LOWEST)/bin/python --resolution lowest-direct \
		--only-binary :all: --editable '.[test]' 'httpx>=0.27'
	$(call tests,$(LOWEST_TESTS))

# Runs the README's commands and every kind of fault in a virtual machine, as ordinary users, with
# these engines. It needs root and mmdebstrap; see tests/README.md.
ENGINES ?= docker rootless podman
GUEST   := build/guest
guest: base-image
	rm -rf $(GUEST)/source $(GUEST)/wheel && mkdir -p $(GUEST)/source
	git ls-files -z | tar --create --null --files-from - | tar --extract --directory $(GUEST)/source
	$(BIN)/pip wheel --quiet --no-deps --wheel-dir $(GUEST)/wheel $(GUEST)/source
	$(BIN)/labrys doctor --quiet docker
	PYTHON=$(abspath $(BIN))/python tests/guest/build $(GUEST) $(GUEST)/wheel/*.whl \
		$$($(BIN)/python -c 'from labrys.control.environments.docker import node_image; print(node_image.image_tag())')
	status=0; for engine in $(ENGINES); do \
		user=$$([ $$engine = docker ] && echo member || echo user); \
		timeout 3600 tests/guest/run $(GUEST) $$user "/mnt/tour $$engine" || status=1; \
	done; exit $$status

# Writes the site to build/site. A broken link or anchor is an error; see mkdocs.yml.
docs: $(VENV)/stamp
	NO_MKDOCS_2_WARNING=1 $(BIN)/mkdocs build --strict

# Compiles the tests once; otherwise each of pytest's workers would. The workers report any errors.
$(VENV)/collected: $(VENV)/stamp
	$(BIN)/python -m pytest --collect-only --quiet >/dev/null || true
	touch $@

lint: $(VENV)/stamp lint-kernel
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/check-jsonschema --quiet --builtin-schema vendor.github-workflows .github/workflows/*.yaml
	$(BIN)/zizmor --quiet --offline .github/workflows

# Each file alone, so that it includes what it uses, and optimized, since some warnings need that.
# Users compile it without warnings: see build.py beside it.
lint-kernel: $(VENV)/stamp
	$(BIN)/clang-format --dry-run --Werror $(KERNEL)/*.[ch] \
		tests/control/sim/native/probe.c $(wildcard tests/control/sim/linux/*.c tests/control/sim/linux/c/*.[ch])
ifeq ($(shell uname -sm),Linux x86_64)
	ls $(KERNEL)/*.c | xargs -n 1 -P $(CORES) \
		$(CC) -Wall -Wextra -Werror -O1 -ffreestanding -fno-strict-aliasing -S -o /dev/null
endif

types: $(VENV)/stamp
	$(BIN)/mypy

# From the folder in which all packages stand below `labrys`.
layers: $(VENV)/stamp
	cd typings && ../$(BIN)/lint-imports ../.importlinter --cache-dir ../.import_linter_cache

# Installs the programs that some integration tests need. No other target installs outside $(VENV).
tools: chromium sshd compose actionlint base-image

# The browser tests need Chromium. Only root can install it.
chromium:
	@if command -v chromium-headless-shell || command -v chromium || command -v chromium-browser || command -v google-chrome; then :; \
	elif [ "$$(id -u)" = 0 ] && command -v apt-get; then \
		echo "make: no Chromium for the browser tests; installing Debian's" >&2; \
		{ apt-get update -qq && for package in chromium-headless-shell chromium; do \
			DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends \
				$$package fonts-dejavu-core && break; done; } >&2 || \
			echo "make: it could not be installed; see above" >&2; \
	else echo "make: no Chromium for the browser tests: apt-get install chromium" >&2; \
	fi >/dev/null

# The SSH tests start their own servers. Debian's is only unpacked, so that no daemon is started or
# enabled. Only root can install the client.
sshd: $(VENV)/stamp
	@if ! command -v ssh && [ "$$(id -u)" = 0 ] && command -v apt-get; then \
		{ apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qq -y \
			--no-install-recommends openssh-client; } >&2 || \
			echo "make: OpenSSH's client could not be installed; see above" >&2; \
	fi >/dev/null
	@$(BIN)/python -m tests.sshd_program

# The tests of compose files need Compose v2. If the machine has none, that of conda-forge is put into
# the cache of labrys, and a link to it into $(VENV).
compose: $(VENV)/stamp
	@$(BIN)/python -m tests.containers.compose_command

# The tests check our workflows and the generated ones with actionlint, which comes the same way.
actionlint: $(VENV)/stamp
	@$(BIN)/python -m tests.actionlint

# Builds the base of the node image from Debian's packages, so that the container tests need no
# registry. Only root can build it; for other users, the first such test pulls a base.
base-image: $(VENV)/stamp
	@$(BIN)/python -m tests.containers.base_image

clean:
	rm -rf $(VENV) build *.egg-info .mypy_cache .pytest_cache .ruff_cache .hypothesis
