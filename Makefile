# The face of the project: `make help` lists what there is. Quiet; V=1 shows commands.

BUILD ?= build
JOBS ?= $(shell nproc)
PREFIX ?= /usr
SEEDS ?= 1000
TIME ?= 600
Q := $(if $(V),,@)
# $(COMPILE) FOLDER [TARGET...]
COMPILE := JOBS=$(JOBS) V=$(V) tests/style/compile.sh
DEPS := $(addprefix deps-,build demo programs csi deb deb-portable rpm image watch format tidy test test-all html)
# Packages, installations and benchmarks have a build of their own, in which everything is fully optimised.
RELEASE := $(BUILD)-release$(if $(PGO),-pgo)
RUN_TESTS := JOBS=$(JOBS) tests/run.sh

.DEFAULT_GOAL := programs
.PHONY: build configure programs csi release-csi install-csi deb deb-portable rpm image portable-host install-compat demo test test-all test-rest check release html tidy format sanitize fuzz bench profile seeds system-seeds soak install deps help clean guest-test planted completions debian13 cross-arm64 $(DEPS)
# Only one target at a time can install packages. The compiler and the tests have their own JOBS.
.NOTPARALLEL:

help:
	@echo "make            build the programs into $(BUILD)/bin (make build: the test programs too)"
	@echo "make demo       a local cluster on loopback: a volume, a file system, failures survived (KEEP=1 leaves it running)"
	@echo "make csi        build sp-csi, the driver for Kubernetes, which needs gRPC (make install-csi: install it)"
	@echo "make test       the quick tests: units, commands, some simulator seeds, and two real clusters"
	@echo "make test-all   all tests (root; make test-rest: only those that make test leaves out)"
	@echo "make check      style and nearest tests of what you have just changed (SINCE=COMMIT)"
	@echo "make tidy       the rules of STYLE.md, and linters on the files that have changed lately (SINCE=COMMIT; ALL=1: on all)"
	@echo "make html       the man pages as web pages, into $(BUILD)/html"
	@echo "make sanitize   clang++ with address and undefined-behaviour sanitizers: build and run the tests (SHORT=1: the quicker unit tests, fuzz inputs and 20 seeds)"
	@echo "make fuzz       TIME=$(TIME) seconds of search for each fuzz target, with sanitizers (TARGETS=\"NAME...\", KEEP=1 adds to the corpus)"
	@echo "make bench      the benchmarks of docs/performance.md (PARTS=\"peers pgbench\": only these; VITASTOR=FOLDER, PEER=ceph: beside these; KEEP=1: store the figures)"
	@echo "make profile    instructions per operation by layer, under callgrind (TOP=20: and functions)"
	@echo "make planted    build with planted bugs; each must be found (BUGS=\"NAME...\": only these; KEEP=1: a page)"
	@echo "make seeds      SEEDS=$(SEEDS) fresh simulator seeds (FIRST=N: from this seed on), with a simulator that is optimised for long runs"
	@echo "make system-seeds  SEEDS=$(SEEDS) fresh seeds of systems of several clusters (FIRST=N; CASE='a cloud*': small members, which is quicker)"
	@echo "make soak       the long checks of tests/soak/checks.tsv; a later run continues (BUDGET=30m, ONLY=\"NAME...\", LIST=1)"
	@echo "make guest-test stock kernels in emulated machines: drivers, initiators, reboots, migrations under libvirt (root)"
	@echo "make debian13   build and test in a tree of Debian 13 (root; TESTS=LABELS: only these tests)"
	@echo "make cross-arm64  compile the programs and the tests for arm64 (EMULATE=1: and run some unit tests in an emulator)"
	@echo "make release    the programs, fully optimised, into $(RELEASE)/: what install, deb and bench use (PGO=1: with a training run)"
	@echo "make install    DESTDIR=, PREFIX=$(PREFIX): programs, units, man pages, completions"
	@echo "make install-compat  the same for the commands that drivers of clouds call: storpool(8)"
	@echo "make deb        the Debian packages sp, sp-compat and sp-csi, into $(BUILD)/; then see man/sp-install.7"
	@echo "make deb-portable  the same with their libraries, for any recent Debian, Ubuntu or Proxmox, into $(BUILD)/portable/"
	@echo "make rpm        the same as RPM packages, for RHEL 9 and later, into $(BUILD)/; see docs/platforms.md"
	@echo "make image      the container image of the Helm chart, as an OCI archive, into $(BUILD)/; see man/sp-kubernetes.7"
	@echo "make deps       install all Debian packages that any target needs (root); each target also installs its own"
	@echo "make deps-watch install what examples/local-cluster.sh watch needs (root)"
	@echo "make completions  write the bash completions again from the --help of the commands"
	@echo "make format     clang-format on all sources"

deps:
	$(Q)packaging/deps.sh --for all

$(DEPS): deps-%:
	$(Q)packaging/deps.sh --for $*

configure: deps-build
	$(Q)test -f $(BUILD)/build.ninja || cmake -S . -B $(BUILD) -G Ninja -DCMAKE_BUILD_TYPE=Release >/dev/null

build: configure
	$(Q)packaging/deps.sh --for libraries
	@echo "building into $(BUILD)/ ..."
	$(Q)$(COMPILE) $(BUILD)

programs: deps-programs configure
	@echo "building the programs into $(BUILD)/ ..."
	$(Q)$(COMPILE) $(BUILD) programs

release: deps-programs
	$(Q)test -f $(RELEASE)/build.ninja || cmake -S . -B $(RELEASE) -G Ninja -DCMAKE_BUILD_TYPE=Release -DSP_OPTIMISE_ALL=ON >/dev/null
	$(if $(PGO),$(Q)packaging/pgo.sh $(RELEASE))
	@echo "building the fully optimised programs into $(RELEASE)/ ..."
	$(Q)$(COMPILE) $(RELEASE) programs

csi: deps-csi configure
	$(Q)$(COMPILE) $(BUILD) sp-csi

release-csi: deps-csi release
	$(Q)$(COMPILE) $(RELEASE) sp-csi

demo: deps-demo configure
	@echo "building what the demo runs into $(BUILD)/ ..."
	$(Q)$(COMPILE) $(BUILD) demo_programs
	$(Q)BUILD=$(BUILD) cmd/sp-demo.sh

test: deps-test configure
	@echo "building the quick tests into $(BUILD)/ ..."
	$(Q)$(COMPILE) $(BUILD) quick_tests
	$(Q)$(RUN_TESTS) $(BUILD) -L quick
	@echo "make test-all adds the slow unit tests of store, state and beacon, the models, the crash tests, the fuzz"
	@echo "inputs, the simulator's scenarios, and the tests of block devices, targets, monitoring and the web page."
	@echo "It needs root, and installs Chromium, Prometheus and an ssh server."

test-all: deps-test-all build
	$(Q)$(RUN_TESTS) $(BUILD) --schedule-random

test-rest: deps-test-all build
	$(Q)$(RUN_TESTS) $(BUILD) -LE quick

check: deps-test deps-tidy configure
	$(Q)BUILD=$(BUILD) JOBS=$(JOBS) SINCE=$(SINCE) tests/check.sh

html: deps-html
	$(Q)packaging/html.sh $(BUILD)/html

tidy: deps-tidy
	$(Q)BUILD=$(BUILD) ALL=$(ALL) tests/style/tidy.sh

format: deps-format
	$(Q)git ls-files '*.cc' '*.h' | xargs clang-format -i

sanitize: deps-test-all
	$(Q)test -f $(BUILD)-sanitize/build.ninja || cmake -S . -B $(BUILD)-sanitize -G Ninja -DCMAKE_BUILD_TYPE=Debug \
	  -DCMAKE_CXX_COMPILER=clang++ -DSP_SANITIZE=address,undefined -DSP_OPTIMISE_CONTROL=OFF >/dev/null
	@echo "building with clang++ and sanitizers into $(BUILD)-sanitize/ ..."
	$(Q)$(COMPILE) $(BUILD)-sanitize sanitized_tests $(if $(SHORT),,sanitized_long_tests)
	$(Q)ctest --test-dir $(BUILD)-sanitize --output-on-failure -j$(JOBS) -L 'unit|fuzz$(if $(SHORT),,|model|sim)' $(if $(SHORT),-LE slow) --no-tests=error
	$(Q)$(BUILD)-sanitize/bin/sp-sim --seeds 20 --jobs $(JOBS)

fuzz: deps-test-all
	$(Q)cmake -S . -B $(BUILD)-fuzz -G Ninja -DCMAKE_BUILD_TYPE=Debug \
	  -DCMAKE_CXX_COMPILER=clang++ -DSP_SANITIZE=address,undefined,fuzzer-no-link >/dev/null
	@echo "building the fuzz targets with clang++ and sanitizers into $(BUILD)-fuzz/ ..."
	$(Q)$(COMPILE) $(BUILD)-fuzz fuzzers
	$(Q)BUILD=$(BUILD)-fuzz TIME=$(TIME) TARGETS="$(TARGETS)" KEEP=$(KEEP) tests/fuzz/run.sh

profile: deps-test-all release
	$(Q)BUILD=$(RELEASE) tests/bench/profile.sh

bench: deps-test-all release
	$(Q)BUILD=$(RELEASE) tests/bench/run.sh

planted: deps-test-all
	$(Q)test -f $(BUILD)-planted/build.ninja || cmake -S . -B $(BUILD)-planted -G Ninja -DCMAKE_BUILD_TYPE=Release -DSP_PLANTED=ON >/dev/null
	@echo "building with planted bugs into $(BUILD)-planted/ ..."
	$(Q)$(COMPILE) $(BUILD)-planted \
	  $$(grep -v '^#' tests/planted/bugs.tsv | grep -oE 'sp-sim|tests/[a-z_]+' | sed 's,tests/,,' | sort -u)
	$(Q)BUILD=$(BUILD)-planted BUGS="$(BUGS)" KEEP=$(KEEP) tests/planted/run.sh

seeds: deps-build
	$(Q)JOBS=$(JOBS) V=$(V) tests/sim/fast_build.sh $(BUILD)-seeds
	$(Q)$(BUILD)-seeds/bin/sp-sim --seeds $(SEEDS) --first-seed $(or $(FIRST),$$(shuf -i 1000000-999999999 -n 1)) --jobs $(JOBS) --require-probes

system-seeds: deps-test-all configure
	$(Q)$(COMPILE) $(BUILD) sim_system
	$(Q)JOBS=$(JOBS) tests/sim/system_seeds.sh $(BUILD)/tests/sim_system $(or $(FIRST),$$(shuf -i 1000000-999999999 -n 1)) $(SEEDS)

soak: $(if $(LIST),,deps-test-all build)
	$(Q)BUILD=$(BUILD) SEEDS=$(SEEDS) tests/soak/run.sh

guest-test: deps-test-all build
	$(Q)BUILD=$(BUILD) GUEST=$(GUEST) tests/system/guest.sh

debian13:
	$(Q)BUILD=$(BUILD) JOBS=$(JOBS) packaging/debian13.sh

cross-arm64:
	$(Q)BUILD=$(BUILD) JOBS=$(JOBS) packaging/cross-arm64.sh

install: release
	$(Q)DESTDIR=$(DESTDIR) PREFIX=$(PREFIX) BUILD=$(RELEASE) packaging/install.sh

install-compat: release
	$(Q)DESTDIR=$(DESTDIR) PREFIX=$(PREFIX) BUILD=$(RELEASE) packaging/install-compat.sh

install-csi: release-csi
	$(Q)DESTDIR=$(DESTDIR) PREFIX=$(PREFIX) BUILD=$(RELEASE) packaging/install-csi.sh

deb: deps-deb release-csi
	$(Q)BUILD=$(RELEASE) OUT=$(or $(OUT),$(BUILD)) packaging/deb.sh

portable-host:
	$(Q)packaging/portable/check-host.sh

deb-portable: portable-host deps-deb-portable release-csi
	$(Q)BUILD=$(RELEASE) OUT=$(or $(OUT),$(BUILD)/portable) PORTABLE=1 packaging/deb.sh

rpm: portable-host deps-rpm release-csi
	$(Q)BUILD=$(RELEASE) OUT=$(or $(OUT),$(BUILD)) packaging/rpm.sh

image: deps-image release-csi
	$(Q)BUILD=$(RELEASE) OUT=$(or $(OUT),$(BUILD)) packaging/image.sh

completions: programs csi
	$(Q)completions/table.sh $(BUILD)/bin >$(BUILD)/commands.tsv
	$(Q)cp $(BUILD)/commands.tsv completions/commands.tsv
	$(Q)completions/generate.sh

clean:
	$(Q)rm -rf $(BUILD) $(BUILD)-sanitize $(BUILD)-planted $(BUILD)-fuzz $(BUILD)-seeds $(RELEASE) $(BUILD)-debian13 $(BUILD)-arm64
