# The soak of real clusters (tests/README.md).
soak_libraries := $(patsubst %.c,$(BUILD)/%.so,$(wildcard tests/soak/*.c))
$(BUILD)/tests/soak/%.so: tests/soak/%.c $(BUILD)/flags | $(SETUP)-test
	@mkdir -p $(@D)
	$(call say,link)$(CC) $(ALL_CFLAGS) $(TEST_CFLAGS) -fPIC -shared -o $@ $< -ldl
objects: $(soak_libraries)

soak_python = RAFTD=$(abspath $(or $(RAFTD),$(BUILD)/raftd)) LOAD=$(abspath $(BUILD)/load) TEST_LIBRARIES=$(abspath $(BUILD)/tests/cluster) \
    PYTHONPATH=tests/cluster:tests/bench python3 -B

.PHONY: soak-programs soak-cluster soak-leaks
soak-programs: all $(BUILD)/load $(permission_tables) $(soak_libraries)
##@ Search for bugs
soak-cluster: soak-programs ## run real clusters under mixed traffic, and fail if anything grows: SOAK_MINUTES=60
	@$(soak_python) tests/soak/soak.py --minutes $(or $(SOAK_MINUTES),60) --output $(BUILD)/soak
##@ Test the tests
soak-leaks: soak-programs ## check that the soak finds planted leaks
	@$(soak_python) tests/soak/trend_test.py
	@$(soak_python) tests/soak/leak_test.py
