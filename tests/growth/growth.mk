# The growth test (README.md). `make test-full` runs its short form as one of the cluster tests.
growth_meter := $(BUILD)/tests/growth/meter.so
$(growth_meter): tests/growth/meter.c $(BUILD)/flags | $(SETUP)-test
	@mkdir -p $(@D)
	$(call say,link)$(CC) $(ALL_CFLAGS) $(TEST_CFLAGS) -fno-builtin -fPIC -shared -Wl,-soname,$(@F) -o $@ $< -ldl
preloads objects: $(growth_meter)

# A raftd that calls the meter in each basic block.
counted_raftd := $(BUILD)/counted/raftd
.PHONY: $(counted_raftd)
$(counted_raftd): $(growth_meter)
	@$(MAKE) --no-print-directory BUILD=$(@D) OPTIMIZE=-O1 CFLAGS='-fsanitize-coverage=trace-pc -fno-plt' LDFLAGS='-Wl,--no-as-needed $<' $@

growth_tools := $(growth_meter) $(permission_tables) $(BUILD)/tests/cluster/drift_clock.so
run_growth = RAFTD=$(1) TEST_LIBRARIES=$(BUILD)/tests/cluster python3 -B tests/cluster/growth_test.py
##@ Search for bugs
.PHONY: growth
growth: $(counted_raftd) $(growth_tools) ## raise each size of each call to its limit, and count the work and the memory
	GROWTH_LONG=1 $(call run_growth,$<)

# Programs for the mutants, which run from the root of the tree: the short form, and the cost of many watches from the long form.
$(BUILD)/tests/growth/short_test: command = $(call run_growth,$(BUILD)/raftd)
$(BUILD)/tests/growth/short_test: $(BUILD)/raftd
$(BUILD)/tests/growth/watches_test: command = GROWTH_LONG=1 GROWTH_ROWS=Watch/Watch.other $(call run_growth,$(counted_raftd)) -k cost
$(BUILD)/tests/growth/watches_test: $(counted_raftd)
$(BUILD)/tests/growth/short_test $(BUILD)/tests/growth/watches_test: $(growth_tools)
	@rm -f $@
	@printf '#!/bin/sh\n%s --failfast\n' '$(command)' >$@
	@chmod +x $@
