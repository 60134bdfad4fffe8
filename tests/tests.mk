# The tests, by kind. `make test` and `make test-full` run them (tests/run-all).

# $(run_test) NAME COMMAND... runs one test program.
run_test := tests/summarize tests/run-test

# tests/unit mirrors the source folders. SQLite is a library that tests load, so no archive has its folder.
unit_sources = $(wildcard $(patsubst %,tests/unit/%/$(2),$($(1)_folders) $(if $(filter machine,$(1)),server/machine/sqlite)))

# The log and snapshots in memory. $(call test_archives,NAMES) lists the archives, after this one if they include storage.
$(LIB)/libmemory_storage.a: $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/support/storage/*.c))
	@mkdir -p $(@D)
	@rm -f $@
	$(call say,archive)$(AR) rcs $@ $^
test_archives = $(patsubst %,$(LIB)/lib%.a,$(if $(filter storage,$(1)),memory_storage) $(1))

# Whole clusters in one process. As an archive, the harness pulls the node only into the tests that use it.
cluster_source := tests/unit/server/cluster.c
cluster_object := $(cluster_source:%.c=$(BUILD)/%.o)
server_harness := $(LIB)/libcluster.a
$(cluster_object): | $(SETUP)-test
$(server_harness): $(cluster_object)
	@mkdir -p $(@D)
	@rm -f $@
	$(call say,archive)$(AR) rcs $@ $^
# The simulator and the fuzzer of the node compile it with their stand-ins for Check.
$(BUILD)/tests/simulation/cluster.o $(BUILD)/tests/fuzz/cluster.o: $(cluster_source) $(BUILD)/flags
	@mkdir -p $(@D)
	$(call say,compile)$(CC) $(ALL_CFLAGS) $(TEST_CFLAGS) -MMD -MP -c -o $@ $<

# The tests of raftctl use the fake nodes of the client's tests.
raftctl_harness := $(BUILD)/tests/unit/api/client/fake_server.o

define archive_tests
$(1)_tests := $$(patsubst %.c,$$(BUILD)/%,$$(call unit_sources,$(1),*_test.c))
$(1)_helpers := $$(patsubst %.c,$$(BUILD)/%.o,$$(filter-out %_test.c $$(cluster_source),$$(call unit_sources,$(1),*.c)))
$$($(1)_tests): %: %.o $$($(1)_helpers) $$($(1)_harness) $$(call test_archives,$$(uses_$(1)))
	$$(call say,link)$$(CC) $$(ALL_LDFLAGS) $$(FAST_LINKER) -o $$@ $$^ $$(LIBS) $$(CHECK_LIBS)
$$($(1)_tests:=.o) $$($(1)_helpers): | $$(SETUP)-test
.PHONY: unit-$(1)
unit-$(1): $$($(1)_tests)
	@tests/run-units $$^
endef
CHECK_LIBS := -lcheck -lsubunit -lcjson -lrt -lm
$(foreach r,$(ARCHIVES),$(eval $(call archive_tests,$(r))))

$(asetcd_tests): LIBS += $(ASETCD_LIBS)

# The API tests' harness scales the timeout of requests to other members with the tests' own timeouts.
$(api_tests): ALL_LDFLAGS += -Wl,--wrap=peers_get,--wrap=peers_connect
# This test stands in for a machine with a bundle.
$(BUILD)/tests/unit/api/routes/settings_test: private ALL_LDFLAGS += -Wl,--wrap=service_detect_bundle,--wrap=bundle_record_read
# This test observes how long the client waits.
$(BUILD)/tests/unit/api/client/exchange_test: private ALL_LDFLAGS += -Wl,--wrap=curl_multi_poll

# State machines that only tests load.
$(eval $(call machine_library,tests/support/machines,tests/support/machines))
TEST_MACHINES := $(patsubst %.c,$(BUILD)/%.so,$(wildcard tests/support/machines/*.c)) $(EXAMPLE_MACHINES)
$(BUILD)/tests/unit/server/machine/plugin/machine_library_test $(BUILD)/tests/unit/server/machine/sqlite/sqlite_machine_test $(BUILD)/tests/unit/server/machine/sqlite/sqlite_machine_thread_test \
    $(BUILD)/tests/unit/server/machine/sqlite/sqlite_machine_work_test $(BUILD)/tests/unit/server/machine/sqlite/sqlite_script_test \
    $(BUILD)/tests/unit/server/machine/sqlite/sqlite_batch_test $(BUILD)/tests/unit/server/machine/sqlite/sqlite_patterns_test \
    $(BUILD)/tests/unit/server/machine/sqlite/sqlite_strict_test: | $(TEST_MACHINES)
$(BUILD)/tests/unit/server/machine/sqlite/sqlite_generated_test $(BUILD)/tests/unit/server/machine/sqlite/sqlite_patterns_test: private LIBS += -lsqlite3
$(BUILD)/tests/unit/server/machine/sqlite/sqlite_generated_test: | $(BUILD)/machines/sqlite.so

# The properties of all state machines: one program, with a generator for each.
properties_test := $(BUILD)/tests/unit/server/machine/properties/properties_test
properties_objects := $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/unit/server/machine/properties/*.c))
$(properties_test): $(properties_objects) $(uses_machine:%=$(LIB)/lib%.a) | $(BUILD)/machines/sqlite.so
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^ $(LIBS) $(CHECK_LIBS)
$(properties_objects): | $(SETUP)-test
unit-machine: $(properties_test)
machine_tests += $(properties_test)
machine_helpers += $(properties_objects)

# The API on real nodes. Its other tests link a fake node.
readers_test := $(BUILD)/tests/unit/api/quiet_cluster/readers_test
readers_objects := $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/unit/api/quiet_cluster/*.c))
$(readers_test): $(readers_objects) $(server_harness) $(call test_archives,$(uses_api))
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^ $(LIBS) $(CHECK_LIBS)
$(readers_objects): | $(SETUP)-test
unit-api: $(readers_test)
api_tests += $(readers_test)
api_helpers += $(readers_objects)

# Tests of the dissertation's rules, and of whole clusters in memory. They use the helpers of the unit tests of server/raft.
thesis_tests := $(patsubst %.c,$(BUILD)/%,$(wildcard tests/raft/thesis/*_test.c))
thesis_helpers := $(patsubst %.c,$(BUILD)/%.o,$(filter-out %_test.c,$(wildcard tests/raft/thesis/*.c))) $(raft_helpers)
$(thesis_tests): $(BUILD)/tests/raft/thesis/%: $(BUILD)/tests/raft/thesis/%.o $(thesis_helpers) $(uses_raft:%=$(LIB)/lib%.a)
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^ $(CHECK_LIBS)
$(thesis_tests:=.o) $(thesis_helpers): | $(SETUP)-test
.PHONY: unit-thesis
unit-thesis: $(thesis_tests)
	@tests/run-units $^

# Parsing the system headers is a third of the time that gcc spends on a unit test, so they are precompiled. The build with clang does
# without, and so finds a missing #include.
ifeq ($(findstring clang,$(CC)),)
precompiled := $(BUILD)/precompiled/precompiled.h.gch
precompiled_users := $(patsubst %.c,$(BUILD)/%.o,$(filter-out $(RANDOMIZED), \
    $(foreach r,$(ARCHIVES),$(call unit_sources,$(r),*_test.c)) $(wildcard tests/raft/thesis/*_test.c)))
$(precompiled): tests/support/check/precompiled.h tests/support/check/check.h $(BUILD)/flags | $(SETUP)-test
	@mkdir -p $(@D)
	$(call say,compile)$(CC) $(ALL_CFLAGS) $(TEST_CFLAGS) -O0 $(QUICK) -c -o $@ $<
$(precompiled_users): $(precompiled)
$(precompiled_users): private PRECOMPILED := -I$(dir $(precompiled)) -include precompiled.h
endif

# Scenarios: scripted events for the same in-memory cluster of consensus cores. REWRITE=1 updates their expected output.
stories := $(wildcard tests/raft/scenarios/*.txt)
story_objects := $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/raft/scenarios/runner/*.c tests/raft/thesis/cluster*.c))
$(BUILD)/scenarios: $(story_objects) $(uses_raft:%=$(LIB)/lib%.a)
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^
##@ Test
.PHONY: scenarios
scenarios: $(BUILD)/scenarios ## run the stories of tests/raft/scenarios; REWRITE=1 updates them
	@tests/summarize sh -c 'tests/run-test raft/scenarios/runner/check-table tests/raft/scenarios/runner/check-table && \
	    tests/run-test raft/scenarios $< $(if $(REWRITE),--rewrite) "$$@"' scenarios $(stories)

# Wrappers that record system calls and inject failures. They are linked into the crash tests, and into unit tests named ..._inject_test.
crash_tests := $(patsubst %.c,$(BUILD)/%,$(wildcard tests/crash/*_test.c))
crash_calls := $(patsubst %,$(BUILD)/tests/crash/%.o,calls inject journal looks watch)
crash_helpers := $(patsubst %,$(BUILD)/tests/crash/%.o,power replay small_buffers workload)
$(crash_tests): $(BUILD)/tests/crash/%: $(BUILD)/tests/crash/%.o $(crash_calls) $(crash_helpers) $(call test_archives,$(uses_storage))
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^ $(LIBS) $(CHECK_LIBS)
$(crash_tests:=.o) $(crash_calls) $(crash_helpers): | $(SETUP)-test
$(filter %_inject_test,$(foreach r,$(ARCHIVES),$($(r)_tests))): $(crash_calls)
# calls.so has those wrappers for preloading into raftd. `leave` reconstructs the files that a power failure could leave.
$(BUILD)/tests/crash/calls.so: $(patsubst %,tests/crash/%.c,calls inject journal looks preload small_buffers watch) $(BUILD)/flags | $(SETUP)-test
	@mkdir -p $(@D)
	$(call say,link)$(CC) $(ALL_CFLAGS) $(TEST_CFLAGS) -fPIC -fvisibility=default -shared -o $@ $(filter %.c,$^) -ldl
$(BUILD)/tests/crash/leave: $(patsubst %,$(BUILD)/tests/crash/%.o,leave replay) $(LIB)/libbase.a
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^
##@ Search for bugs
.PHONY: crash crash-once
crash: ## power failures at every write, and failing system calls: SEEDS=10
	@CRASH_REOPENS=1 $(MAKE) --no-print-directory crash-once
	@CRASH_REOPENS=1 CRASH_UNTESTED_LEVELDB=1 $(MAKE) --no-print-directory crash-once SEEDS=$(or $(SEEDS),4)
crash-once: all $(crash_tests) $(BUILD)/tests/crash/calls.so $(BUILD)/tests/crash/leave
	CRASH_SEEDS=$(or $(SEEDS),10) CRASH_STEPS=60 CRASH_DRAWS=8 CRASH_NESTED=50 $(BUILD)/tests/crash/store_power_test
	for seed in $$(seq $(or $(SEEDS),10)); do CRASH_SEED=$$seed CRASH_STEPS=25 CRASH_STRIDE=1 $(BUILD)/tests/crash/store_fail_test || exit 1; done
	RAFTD=$(abspath $(BUILD)/raftd) CRASH_TOOLS=$(abspath $(BUILD)/tests/crash) python3 tests/crash/raftd_power.py
.PHONY: unit-crash
# The power failure test takes three times as long under sanitizers, so it is skipped there.
unit-crash: $(if $(SANITIZE),$(filter-out %/store_power_test,$(crash_tests)),$(crash_tests))
	@tests/run-units $^

# The linearizability checker (tests/support/linear/linear.h), for the tests that record a history.
linear_sources := $(filter-out tests/support/linear/main.c %_test.c,$(wildcard tests/support/linear/*.c))
$(LIB)/liblinear.a: $(linear_sources:%.c=$(BUILD)/%.o)
	@mkdir -p $(@D)
	@rm -f $@
	$(call say,archive)$(AR) rcs $@ $^
linear_tests := $(patsubst %.c,$(BUILD)/%,$(wildcard tests/support/linear/*_test.c))
$(linear_tests): $(BUILD)/tests/support/linear/%: $(BUILD)/tests/support/linear/%.o $(LIB)/liblinear.a $(LIB)/libbase.a
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^ $(CHECK_LIBS)
$(linear_tests:=.o): | $(SETUP)-test
$(BUILD)/linear: $(BUILD)/tests/support/linear/main.o $(LIB)/liblinear.a $(LIB)/libbase.a
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^ -lcjson -lm
$(BUILD)/tests/support/linear/timeline.o: tests/support/linear/timeline.html
$(BUILD)/tests/support/linear/history_file.o: | $(SETUP)-test
##@ Build
.PHONY: linear unit-linear
linear: $(BUILD)/linear ## build the linearizability checker: build/linear FILE
unit-linear: $(linear_tests) $(BUILD)/linear
	@LINEAR=$(BUILD)/linear tests/summarize sh -c 'tests/run-units $(linear_tests) && \
	    tests/run-test support/linear/program_test python3 -B tests/support/linear/program_test.py -v'

# The simulator: whole clusters in one process. Its harness is the unit tests', with a stand-in for Check.
simulation_objects := $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/simulation/*.c tests/simulation/*/*.c)) $(BUILD)/tests/simulation/cluster.o
$(simulation_objects): ALL_CFLAGS += -Itests/simulation/check
# tests/simulation/etcd/transport.c replaces these functions of the gRPC server.
simulation_wraps := $(patsubst %,-Xlinker --wrap=grpc_%,send send_source unsent end)
# tests/simulation/restores.c stops the time of day.
simulation_wraps += -Xlinker --wrap=time
# tests/simulation/access/servers.c makes the HTTP server deterministic.
simulation_wraps += -Xlinker --wrap=clock_gettime -Xlinker --wrap=gnutls_rnd
# tests/simulation/starts.c replaces these.
simulation_wraps += $(patsubst %,-Xlinker --wrap=%,fsync cluster_probe_fetch etcd_wal_read_restored etcd_import_recognizes etcd_import_file)
$(BUILD)/simulate: $(simulation_objects) $(LIB)/liblinear.a $(call test_archives,$(uses_api))
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) $(simulation_wraps) -o $@ $^ $(LIBS)

# A program that proposes through raftclient from many threads, for tests.
$(BUILD)/tests/support/client/hammer: $(BUILD)/tests/support/client/hammer.o $(uses_client:%=$(LIB)/lib%.a)
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^ -lcurl

include tests/fuzz/fuzz.mk tests/vector/vector.mk tests/bench/bench.mk tests/cluster/permissions/permissions.mk tests/growth/growth.mk \
    tests/soak/soak.mk tests/small_nodes/small_nodes.mk

# The unit tests that start threads, and therefore run under ThreadSanitizer.
THREAD_TESTS := $(foreach test,$(foreach r,$(ARCHIVES),$(call unit_sources,$(r),*_test.c)),$(if $(or $(findstring thread,$(notdir $(test))), \
    $(filter backups_test.c disk_test.c disk_jobs_test.c doctor_test.c health_test.c peers_test.c peers_exchange_test.c,$(notdir $(filter tests/unit/server/%,$(test))))),$(test)))

.PHONY: archive-units other-units units thread-units corpora preloads cluster-tests objects unlinked
# One queue keeps the cores busy. The archives with the longest tests come first.
slow_archives := api storage machine server
archive_units := $(foreach a,$(slow_archives) $(filter-out $(slow_archives),$(ARCHIVES)),$($(a)_tests))
# UNITS='server/sessions storage/record' selects the programs whose paths below tests/unit begin so.
archive-units: $(if $(UNITS),$(filter $(addprefix $(BUILD)/tests/unit/,$(addsuffix %,$(UNITS))),$(archive_units)),$(archive_units))
	@tests/run-units $^

# `make test` omits the long programs, and runs others in a short form. `make test-full` adds both kinds in full.
long_units := $(patsubst %,$(BUILD)/tests/unit/%_test,storage/leveldb/salvage_thread \
    $(addprefix server/machine/sqlite/sqlite_,script strict machine_work generated))
shortened_units := $(patsubst %.c,$(BUILD)/%,$(shell grep -rlF --include='*_test.c' support/short_form.h tests/unit tests/raft))
quick_units := $(filter-out $(long_units),$(archive_units))
# These mostly wait, so they start first. At the end of the queue they would leave the cores idle.
waiting_units := $(filter %/resolver_test %/discover_self_test %/disk_batch_test %/peers_test %/call_test,$(quick_units))
.PHONY: quick-units long-units
quick-units: $(waiting_units) $(quick_units)
	@tests/run-units $^
long-units: $(long_units) $(shortened_units)
	@tests/run-units $^

other-units: unit-thesis unit-linear
##@ Test
# tests/run-all names these three parts, the first one as quick-units and long-units.
units: ## run all unit tests; SANITIZE= builds them with sanitizers
	@$(UNLESS_DRY) tests/summarize $(MAKE) --no-print-directory archive-units unit-crash other-units

thread-units: $(THREAD_TESTS:%.c=$(BUILD)/%) ## run the unit tests that have threads (for SANITIZE=thread)
	@TSAN_OPTIONS="suppressions='$(CURDIR)/tests/tsan.supp'" tests/run-units $^

# Libraries that are preloaded into a node, to simulate its disk, memory or network.
PRELOADS := $(patsubst %.c,$(BUILD)/%.so,$(wildcard tests/cluster/*.c))
$(BUILD)/tests/cluster/%.so: tests/cluster/%.c $(BUILD)/flags | $(SETUP)-test
	@mkdir -p $(@D)
	$(call say,link)$(CC) $(ALL_CFLAGS) $(TEST_CFLAGS) -fPIC -fvisibility=default -shared -o $@ $< -ldl

preloads: $(PRELOADS) $(BUILD)/tests/crash/calls.so $(BUILD)/tests/support/client/hammer $(TEST_MACHINES)
cluster-tests: all preloads linear ## run the tests that start real processes: CLUSTER_TESTS='tls failover' runs some
	@tests/run-cluster-tests $(BUILD)/raftd $(BUILD)/tests/cluster $(CLUSTER_TESTS)

##@ Search for bugs
# Exit code 77 means that the test is skipped.
.PHONY: production-faults
production-faults: all linear $(BUILD)/tests/cluster/hold_sync.so | $(SETUP)-faults ## inject faults into a cluster with host names, TLS and a balancer: FAULT_MINUTES=30
	@RAFTD=$(abspath $(or $(RAFTD),$(BUILD)/raftd)) LINEAR=$(abspath $(BUILD)/linear) TEST_LIBRARIES=$(abspath $(BUILD)/tests/cluster) \
	    python3 -B tests/cluster/production/run.py --seconds $$((60 * $(or $(FAULT_MINUTES),0))) || [ $$? = 77 ]

# The programs of the tests, without a run.
.PHONY: unit-programs quick-programs thread-programs crash-programs
unit-programs: quick-programs crash-programs $(long_units)
quick-programs: linear simulate-program $(BUILD)/scenarios $(FUZZERS:%=$(BUILD)/tests/fuzz/%_replay) \
    $(quick_units) $(thesis_tests) $(linear_tests)
crash-programs: $(crash_tests)
thread-programs: $(THREAD_TESTS:%.c=$(BUILD)/%)

##@ Test
.PHONY: test test-full runner-tests sanitized-tests soak test-long test-all
test: | $(SETUP)-test ## run the unit tests, some seeds and some real clusters: three minutes on two cores
	@$(UNLESS_DRY) MAKE='$(MAKE)' tests/summarize tests/run-all quick

test-full: | $(SETUP)-test ## run those and all other real clusters, power failures and the installed files; WITHOUT=test: only the others
	@$(UNLESS_DRY) MAKE='$(MAKE)' tests/summarize tests/run-all $(if $(filter test,$(WITHOUT)),,quick) rest

runner-tests:
	@$(run_test) support/runner_test python3 -B tests/support/runner_test.py -v
	@$(run_test) support/skipped_steps_test python3 -B tests/support/skipped_steps_test.py -v

sanitized-tests: ## run the unit tests with sanitizers
	@$(UNLESS_DRY) tests/summarize sh -c 'status=0; \
	$(MAKE) -k --no-print-directory BUILD=build/address-undefined SANITIZE=address,undefined \
	    archive-units unit-crash other-units scenarios corpora simulate-seeds simulate-regressions || status=1; \
	$(MAKE) -k --no-print-directory BUILD=build/thread SANITIZE=thread thread-units || status=1; \
	exit $$status'

##@ Test other platforms
.PHONY: tarball-tests
tarball-tests: | $(SETUP)-test $(SETUP)-tarball ## run the real clusters of make test with the tarball's programs, or CLUSTER_TESTS='tls failover'
	@$(UNLESS_DRY) MAKE='$(MAKE)' tests/summarize tests/run-all tarball

.PHONY: other-debian arm64 musl
musl: ## compile raftd with the headers of musl, for its warnings
	@tests/packaging/platforms/musl
other-debian: ## build and test under the other release of Debian, in a folder made for it: needs root
	@tests/summarize tests/packaging/platforms/other-debian
arm64: ## build for arm64, and run the unit tests and a cluster in an emulator: needs root
	@.ci/debian trixie-arm64 tests/packaging/platforms/arm64

##@ Search for bugs
soak: $(BUILD)/tests/raft/thesis/random_cluster_test $(patsubst %,$(BUILD)/tests/unit/server/node/%_test,turn/node_random turn/node_member_random membership/discovery) $(properties_test) ## random clusters of consensus cores and properties of state machines, many seeds: SEEDS=10000
	RAFT_SEEDS=$(or $(SEEDS),10000) $(BUILD)/tests/raft/thesis/random_cluster_test
	CLUSTER_SEEDS=$(or $(SEEDS),1000) $(BUILD)/tests/unit/server/node/turn/node_random_test
	CLUSTER_SEEDS=$(or $(SEEDS),1000) $(BUILD)/tests/unit/server/node/turn/node_member_random_test
	CK_FORK=no CLUSTER_SEEDS=$(or $(SEEDS),1000) $(BUILD)/tests/unit/server/node/membership/discovery_test
	MACHINE_SEEDS=$(or $(SEEDS),1000) $(properties_test)

##@ Build
.PHONY: simulate simulate-program simulate-seeds simulate-regressions
simulate-program: $(BUILD)/simulate ## build the simulator
##@ Test
simulate-seeds: simulate-program ## test the simulator, and run some fixed seeds: SEEDS=40
	@$(run_test) simulation tests/simulation/run-tests $(BUILD)/simulate $(or $(SEEDS),40)
simulate-regressions: simulate-program ## run the seeds that once failed, from tests/simulation/seeds.txt
	@awk '{ sub(/ *#.*/, "") } NF { print "simulation/seeds.txt:" NR, "$(BUILD)/simulate --quiet", $$0 }' tests/simulation/seeds.txt | \
	    tests/summarize xargs -L 1 tests/run-test

##@ Search for bugs
simulate: simulate-program ## simulate whole clusters with faults, new ones each time: SEED= SEEDS=200 STEPS=400 MACHINE=all
	$(BUILD)/simulate --machine $(or $(MACHINE),all) --seed $(or $(SEED),$(strip $(shell od -An -N4 -tu4 /dev/urandom))) --seeds $(or $(SEEDS),200) --steps $(or $(STEPS),400) $(QUIET)

# Built from patched copies of the tree in build/mutants.
.PHONY: check-mutants mutants
check-mutants:
	@$(run_test) simulation/mutants tests/simulation/mutants/run --check
##@ Test the tests
mutants: | $(SETUP)-test ## apply the stored patches of tests/simulation/mutants, known bugs that the simulator must find: NAMES= MUTANT_SEEDS=2000
	@tests/simulation/mutants/run $(NAMES)

.PHONY: mutate
mutate_option = $(if $($(1)),--$(2)='$(subst ','\'',$(value $(1)))')
mutate: $(BUILD)/include/raftd/machine.h | $(SETUP)-mutate ## generate new small bugs in C code, and list those that the tests miss: SINCE=main or FILES=server/raft
	@$(UNLESS_DRY) . tests/support/debian-python.sh && exec python3 -B tests/mutate/run $(FILES) $(call mutate_option,SINCE,since) \
	    $(call mutate_option,SURVIVORS,survivors) $(call mutate_option,MATCH,match) $(call mutate_option,COUNT,count) $(call mutate_option,SEED,seed) \
	    $(call mutate_option,TARGETS,targets) $(call mutate_option,SANITIZE,sanitize) $(call mutate_option,JOBS,jobs)

##@ Search for bugs
test-long: ## run the tests that take minutes each: long runs of real nodes, power failures, growth, fuzzing, coverage
	@$(UNLESS_DRY) MAKE='$(MAKE)' tests/summarize tests/run-long

test-all: ## run test-full, test-long, sanitizers, new seeds, make mutants, containers, upgrades, clients and the browser
	@$(UNLESS_DRY) MAKE='$(MAKE)' tests/summarize tests/run-long all

##@ Test
.PHONY: client-tests
client-tests: all | $(SETUP)-clients ## test the clients for Python, JavaScript, Go and Java, and their packages (CLIENTS=go-newest)
	@RAFTD=$(BUILD)/raftd tests/clients/run $(CLIENTS)

##@ Test other platforms
.PHONY: kubernetes-test
kubernetes-test: all ## run unmodified kube-apiservers on raftd, and the Helm chart on real pods; needs root and micromamba, and takes about an hour
	@KUBERNETES=$$(tests/packaging/kubernetes/build) && export KUBERNETES RAFTD=$(abspath $(BUILD)/raftd) && \
		python3 -B tests/packaging/kubernetes/apiserver_test.py && python3 -B tests/packaging/kubernetes/switch_test.py && \
		tests/packaging/kubernetes/pods

##@ Search for bugs
# Runs five real nodes with injected faults, and a busy service, under ThreadSanitizer and then AddressSanitizer, which checks for leaks.
.PHONY: sanitized-faults
sanitized-faults: preloads linear ## run five nodes under faults with sanitizers: SANITIZED_SECONDS=60
	@$(MAKE) --no-print-directory BUILD=build/thread SANITIZE=thread all
	@$(MAKE) --no-print-directory BUILD=build/address-undefined SANITIZE=address,undefined all
	@tests/cluster/long/sanitized-faults build/thread/raftd build/address-undefined/raftd $(BUILD)/linear $(BUILD)/tests/cluster

# Coverage by file and module, from the unit tests, the dissertation's rules, the corpora and the cluster tests. gcc builds them without
# optimization.
COVERAGE := build/coverage
##@ Test the tests
.PHONY: coverage
coverage: ## show what the tests run of each file: build/coverage/index.html
	@.ci/setup coverage
	@if [ -d $(COVERAGE) ]; then find $(COVERAGE) -name '*.gcda' -delete; fi
	@$(UNLESS_DRY) CK_TIMEOUT_MULTIPLIER=10 $(MAKE) --no-print-directory CC=gcc BUILD=$(COVERAGE)/objects SANITIZE= OPTIMIZE=-O0 \
	    CFLAGS='--coverage -fprofile-update=atomic -g1' LDFLAGS=--coverage all preloads linear units corpora >$(COVERAGE).log 2>&1 || { cat $(COVERAGE).log; exit 1; }
	@tests/run-cluster-tests $(COVERAGE)/objects/raftd $(COVERAGE)/objects/tests/cluster >>$(COVERAGE).log 2>&1 || \
	    echo "some tests of real processes failed; they are judged by make test-full, with programs that are as quick as they are to be"
	@.ci/coverage $(COVERAGE)/objects $(COVERAGE)

# Compiles all C files, to show their warnings. The tests are not linked.
test_objects := $(foreach r,$(ARCHIVES),$($(r)_tests:=.o) $($(r)_helpers)) $(thesis_tests:=.o) $(thesis_helpers) $(story_objects) \
    $(crash_tests:=.o) $(crash_calls) $(crash_helpers) $(linear_tests:=.o) $(BUILD)/tests/support/linear/main.o $(simulation_objects) $(load_objects) \
    $(patsubst %.c,$(BUILD)/%.o,$(wildcard tests/fuzz/*.c)) $(BUILD)/tests/support/client/hammer.o $(BUILD)/tests/crash/leave.o $(cluster_object)
unlinked: $(ARCHIVES:%=$(LIB)/lib%.a) $(patsubst %.c,$(BUILD)/%.o,$(TOP_SOURCES) $(CTL_SOURCES))
##@ Build
objects: all libraries $(LIB)/liblinear.a $(test_objects) $(PRELOADS) $(TEST_MACHINES) ## compile everything, tests included, and run nothing
