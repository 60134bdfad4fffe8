# The test of permissions (README.md).
permission_tables := $(BUILD)/tests/cluster/permissions/tables
$(permission_tables): $(permission_tables).o $(uses_api:%=$(LIB)/lib%.a)
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(FAST_LINKER) -o $@ $^ $(LIBS)
preloads: $(permission_tables)
objects: $(permission_tables).o

# The test as a program that runs from the root of the tree, for the mutants.
$(BUILD)/tests/cluster/permissions_test: $(BUILD)/raftd $(permission_tables) $(BUILD)/machines/sqlite.so
	@rm -f $@
	@printf '#!/bin/sh\nRAFTD=%s TEST_LIBRARIES=%s exec python3 -B tests/cluster/permissions_test.py --failfast\n' $< $(@D) >$@
	@chmod +x $@
