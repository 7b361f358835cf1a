# `make help` lists the targets. It reads the `##` comments, and the `##@` lines as headings.

# A plain root shell doesn't have the folders of rustup and Go on its PATH.
export PATH := $(PATH):$(HOME)/.cargo/bin:/usr/local/go/bin

# `--test tidy` makes cargo choose the same features as `cargo test`, so both share their compiled dependencies.
BUILD = cargo build --quiet --workspace --test tidy --bin acceptance --bin terraform-provider-homelab
ACCEPTANCE = $(BUILD) && $${CARGO_TARGET_DIR:-target}/debug/acceptance
# Builds Incus 7.0 and the OCI images of real programs.
IMAGES = ./acceptance/rootfs-7.0 && ./acceptance/images/build
# With LAB_INCUS=monthly, the labs run the monthly Incus with LXC 7 instead of Incus 7.0.
MONTHLY = $(if $(filter monthly,$(LAB_INCUS)),./acceptance/rootfs-monthly)

.PHONY: check fuzz sim stories docs install device release help
.PHONY: test smoke demo scenarios earlier-scenarios soak bench lab-up lab-down prerequisites lab-prerequisites

##@ These need no root, no Incus and, once cargo has the dependencies, no network

check: ## Check the format, the lints and the unit tests (the default)
	@cargo fmt --all --check
	@cargo clippy --workspace --all-targets --quiet -- --deny warnings
	@cargo test --workspace --quiet

# `make check` runs the same test with few inputs. Each run prints its seed; pass it as FUZZ_SEED to repeat the run.
# Only the decoders are optimised, so cargo reuses the other crates, and overflow checks stay on.
FUZZ_INPUTS ?= 10000000
FUZZ_SEED ?= $(shell date +%s)
FUZZ_OPTIMISED = tfplugin serde_json unicode-normalization rmpv rmp stats_alloc
fuzz: ## Fuzz the decoders of the plugin protocol [FUZZ_INPUTS=10000000] [FUZZ_SEED=7]
	@FUZZ_INPUTS=$(FUZZ_INPUTS) FUZZ_SEED=$(FUZZ_SEED) nice cargo test \
		$(FUZZ_OPTIMISED:%=--config profile.dev.package.%.opt-level=3) \
		--package tfplugin --test fuzz --quiet -- --nocapture

# Each seed generates one story, which runs with a power cut at every request. The test prints the first story that breaks an
# invariant. The first run compiles some crates again, with optimisation.
SEEDS ?= 0..10000
SIM_OPTIMISED = $(patsubst crates/domain/%/Cargo.toml,domain-%,$(wildcard crates/domain/*/Cargo.toml)) incus reconcile simulator serde_json
sim: ## Run random rollouts, member changes, moves and failovers on the simulated Incus [SEEDS=0..10000]
	@EXECUTOR_SEEDS=$(SEEDS) EXECUTOR_CUTS=1 MEMBERS_THOROUGH=1 AGENT_THOROUGH=1 nice cargo test \
		$(SIM_OPTIMISED:%=--config profile.dev.package.%.opt-level=3) \
		--package simulator --test executor --test members --test agent --quiet

# Each story that fails is saved in target/tmp/stories. crates/simulator/tests/stories/main.rs says how to replay it.
# Each run takes new seeds and prints them. `make check` plays fixed seeds and the saved stories.
STORIES ?= 2000
NEW_SEEDS := $(shell first=$$(date +%s)00; echo $$first..$$((first + $(STORIES))))
STORY_SEEDS ?= $(NEW_SEEDS)
stories: ## Play new stories that mix all operations and faults, with the real agents [STORIES=2000] [STORY_SEEDS=0..2000]
	@echo "To repeat this run: make stories STORY_SEEDS=$(STORY_SEEDS)"
	@STORY_SEEDS=$(STORY_SEEDS) nice cargo test --profile sim --package simulator --test stories --quiet -- --nocapture
	@STORY_SEEDS=$(STORY_SEEDS) nice cargo test --profile sim --package domain-devices --test device_stories --quiet
	@STORY_SEEDS=$(STORY_SEEDS) nice cargo test --profile sim --package domain-protection --test lease_stories --quiet -- --nocapture

# `make check` fails while one of these pages is stale. The provider's tests come last, because they check the links of all pages.
docs: ## Regenerate the reference pages in docs/ from the schemas, the examples and the help of homelabctl
	@UPDATE_DOCS=1 cargo test --workspace --test operations --quiet
	@UPDATE_DOCS=1 cargo test --workspace --lib --quiet reference::the_page
	@UPDATE_DOCS=1 cargo test --workspace --bin terraform-provider-homelab --quiet docs::tests

install: ## Install the provider, homelabctl and the modules [PLUGINS=~/.terraform.d/plugins] [BIN=~/.local/bin] [PROFILE=release]
	@PLUGINS="$(PLUGINS)" BIN="$(BIN)" PREBUILT="$(PREBUILT)" PROFILE="$(PROFILE)" ./packaging/install

device: ## Build the package for a Raspberry Pi or another device into dist/ [TARGET=linux_arm64|linux_amd64]
	@TARGET="$(TARGET)" ./packaging/device

# docs/contributing/releasing.md has all steps of a release.
release: ## Build the archives and the module repositories into dist/ [TARGETS="linux_amd64 ..."] [SIGNING_KEY=ID] [PUBLISHED=URL]
	@VERSION="$(VERSION)" TARGETS="$(TARGETS)" SIGNING_KEY="$(SIGNING_KEY)" PUBLISHED="$(PUBLISHED)" PREBUILT="$(PREBUILT)" \
		./packaging/release

help: ## Show this list
	@awk -F ':.*## ' '/^##@ / { printf "%s%s:\n", gap, substr($$0, 5); gap = "\n" } \
		/^[a-z-]+:.*## / { printf "  %-18s %s\n", $$1, $$2 }' Makefile

##@ These run real Incus. They need root. On Debian 12 and 13 they install missing packages; elsewhere they name them

# With CI=true, further scenarios run in the spare time. That time counts from the start of make, so it includes the build.
STARTED_AT := $(shell date +%s)
test: ## Run `make check`, cargo-deny, shellcheck and a scenario for each feature; the last line counts all tests
	@./acceptance/prerequisites
	@($(IMAGES)) & $(BUILD) --bins --features tfplugin/testing; built=$$?; wait; exit $$built
	@$(ACCEPTANCE) test $(STARTED_AT)

smoke: prerequisites ## Run one scenario for each main feature; a few minutes after the build [LAB_INCUS=monthly]
	@$(ACCEPTANCE) smoke

demo: ## Run examples/quickstart step by step in a temporary lab
	@echo "==> Checking the tools"
	@LAB_INCUS=7.0 ./acceptance/prerequisites lab
	@echo "==> Preparing Incus 7.0 and the images"
	@$(IMAGES)
	@echo "==> Compiling the provider and the agent; the first time this takes some minutes"
	@$(filter-out --quiet,$(BUILD)) --bin homelab-agent
	@$(ACCEPTANCE) demo

scenarios: prerequisites ## Run all scenarios but those of the soak, or some [ARGS="rollout joins"] [ARGS="--shard 1/4"] [ARGS=--describe]
	@$(ACCEPTANCE) scenarios $(ARGS)

earlier-scenarios: prerequisites ## Run the scenarios of an earlier release against today's programs: RELEASE=COMMIT [ARGS=rollout]
	@./acceptance/earlier-scenarios $(or $(RELEASE),$(error Name a commit or a tag, such as RELEASE=052d7a3)) $(ARGS)

# It covers an app's create, rollout, in-place upgrade, scaling and destroy, and a member's bootstrap, join and removal.
soak: prerequisites ## Run the kill sweeps and the scenarios that `make test` leaves out; slow [ARGS="roll join"] [ARGS=chaos|zfs]
	@$(ACCEPTANCE) soak $(ARGS)

bench: prerequisites ## Run the benchmarks of docs/guides/reference-performance.md [ARGS="plan create"] [ARGS=household HOUSEHOLD_UNITS=40]
	@$(ACCEPTANCE) bench $(ARGS)

# With LAB_INCUS=7.0 the lab also has the images of acceptance/images/recipes, such as postgres:17.
# With LAB_INCUS=incusos its members run Incus 7.0, and imitate the network and the API of IncusOS.
# With GUESTS="box1 vm1" they run virtual machines, and have these images of acceptance/vms/build.
# With LAB_INCUS=7.0 DOCKER=1 the first member also runs Docker.
MEMBERS ?= 1
lab-up: lab-prerequisites ## Start a lab: a temporary Incus to try things on [MEMBERS=3] [LAB_INCUS=7.0|incusos|monthly] [GUESTS=box1]
	@$(if $(GUESTS)$(filter 7.0 incusos monthly,$(LAB_INCUS)),$(IMAGES))
	@$(MONTHLY)
	@$(ACCEPTANCE) lab up --members $(MEMBERS) $(GUESTS:%=--guest %) $(if $(DOCKER),--docker)

lab-down: ## Remove the lab that this checkout started, or another one [LAB=ID]
	@$(ACCEPTANCE) lab down $(LAB)

prerequisites: ## Install the tools and build the images that the tests need
	@./acceptance/prerequisites
	@$(IMAGES) || true
	@$(MONTHLY)

lab-prerequisites: ## Install only the tools that a lab and the demo need
	@./acceptance/prerequisites lab
