# A fuzz target is tests/fuzz/NAME_fuzz.c. `make test` replays its corpus without libFuzzer.
FUZZERS := $(patsubst tests/fuzz/%_fuzz.c,%,$(wildcard tests/fuzz/*_fuzz.c))
fuzz_uses_message := $(uses_server)
fuzz_uses_sessions := $(uses_server)
fuzz_uses_token_table := $(uses_server)
fuzz_uses_http := $(uses_api)
fuzz_uses_snapshot := $(uses_storage)
# fuzz_helpers_NAME lists the objects that a target needs in addition to the archives.
fuzz_helpers_routes := $(BUILD)/tests/unit/api/fake_node.o $(BUILD)/tests/fuzz/tokens_held.o
fuzz_helpers_http := $(BUILD)/tests/fuzz/tokens_held.o
fuzz_uses_routes := $(uses_api)
fuzz_libs_routes := -Wl,--wrap=node_change_tokens
fuzz_uses_calls := $(uses_api)
fuzz_helpers_calls := $(BUILD)/tests/unit/api/fake_node.o
fuzz_uses_wire := $(uses_api)
fuzz_uses_protobuf := $(uses_machine)
fuzz_uses_program := $(uses_machine)
fuzz_uses_service := $(uses_machine)
fuzz_uses_service_import := $(uses_machine)
fuzz_uses_node := $(uses_server)
fuzz_helpers_node := $(BUILD)/tests/fuzz/cluster.o
$(fuzz_helpers_node): private ALL_CFLAGS += -include tests/fuzz/check_here.h
fuzz_uses_tokens := $(uses_server)
fuzz_uses_options := $(uses_server)
fuzz_uses_etcd_options := asetcd $(uses_server)
fuzz_libs_etcd_options := $(ASETCD_LIBS)
fuzz_uses_recovery := $(uses_storage)
fuzz_uses_stream_id := $(uses_api)
fuzz_uses_query := $(uses_api)
fuzz_uses_kv := $(uses_api)
fuzz_uses_vector := machine storage json base
fuzz_uses_ndjson := $(uses_api)
fuzz_uses_checkup := $(uses_api)
fuzz_uses_downtimes := $(uses_server)
fuzz_uses_sync := $(uses_raftctl)
fuzz_uses_responses := $(uses_raftctl)
fuzz_libs_responses := -Wl,--wrap=exchange_run,--wrap=exchange_sleep,--wrap=isatty
# The sql target links the sources of sqlite.so, so that it can call their tokenizer.
fuzz_uses_sql := json base
fuzz_helpers_sql := $(patsubst %.c,$(BUILD)/%.o,$(wildcard server/machine/sqlite/*.c))
fuzz_libs_sql := -lsqlite3 -lm
$(fuzz_helpers_sql): private ALL_CFLAGS += -I$(BUILD)/include
$(fuzz_helpers_sql): $(BUILD)/include/raftd/machine.h
# The json target compares raftd's parser with cJSON on the same input.
fuzz_libs_json := -lm
fuzz_helpers_message := $(BUILD)/tests/fuzz/message_drawn.o
fuzz_helpers_json := $(BUILD)/tests/fuzz/cjson_beside.o
$(BUILD)/tests/fuzz/cjson_beside.o: | $(SETUP)-test
FUZZ_BUILD := build/fuzz
# With FUZZ_GOAL=fuzz-programs, `make fuzz` only compiles.
FUZZ_GOAL := fuzzers

define fuzzer
$(BUILD)/tests/fuzz/$(1)_replay: $(BUILD)/tests/fuzz/$(1)_fuzz.o $(BUILD)/tests/fuzz/replay_main.o $(fuzz_helpers_$(1)) \
    $(call test_archives,$(or $(fuzz_uses_$(1)),$(uses_$(1))))
	$$(call say,link)$$(CC) $$(ALL_LDFLAGS) $$(FAST_LINKER) -o $$@ $$^ $$(LIBS) $(fuzz_libs_$(1))
$(BUILD)/tests/fuzz/$(1)_fuzz: $(BUILD)/tests/fuzz/$(1)_fuzz.o $(fuzz_helpers_$(1)) $(call test_archives,$(or $(fuzz_uses_$(1)),$(uses_$(1))))
	$$(call say,link)$$(CC) $$(subst fuzzer-no-link,fuzzer,$$(ALL_LDFLAGS)) -o $$@ $$^ $$(LIBS) $(fuzz_libs_$(1))
.PHONY: fuzz-$(1)
fuzz-$(1): $(BUILD)/tests/fuzz/$(1)_fuzz
	@tests/fuzz/run $$< '$(FUZZ_SECONDS)' '$(FUZZ_RUNS)'
endef
$(foreach f,$(FUZZERS),$(eval $(call fuzzer,$(f))))

##@ Test
corpora: $(FUZZERS:%=$(BUILD)/tests/fuzz/%_replay) ## replay the fuzzers' corpora
	@printf '%s\n' $(FUZZERS) | tests/summarize xargs -I @ tests/run-test fuzz/@ $(BUILD)/tests/fuzz/@_replay tests/fuzz/corpus/@

.PHONY: fuzz fuzzers fuzz-programs
fuzz-programs: $(FUZZERS:%=$(BUILD)/tests/fuzz/%_fuzz)
fuzzers: $(FUZZERS:%=fuzz-%)
##@ Search for bugs
fuzz: ## run each fuzz target for FUZZ_SECONDS (60); FUZZ_RUNS=N: the same N inputs every time
	@.ci/setup fuzz || true
	@$(MAKE) --no-print-directory CC=clang-22 BUILD=$(FUZZ_BUILD) SANITIZE=fuzzer-no-link,address,undefined $(FUZZ_GOAL)
