# State machines as shared libraries: the examples, and those that tests load. Their include path has the installed header, not the tree.
$(BUILD)/include/raftd/machine.h: server/machine/machine.h
	@mkdir -p $(@D)
	@cp $< $@
MACHINE_CFLAGS = $(ALL_CFLAGS:-I.=-I$(BUILD)/include) -fPIC -fvisibility=default
define machine_library
$$(BUILD)/$(1)/%.so: $(2)/%.c $$(BUILD)/include/raftd/machine.h $$(BUILD)/flags
	@mkdir -p $$(@D)
	$$(call say,link)$$(CC) $$(MACHINE_CFLAGS) -shared -o $$@ $$<
endef
$(eval $(call machine_library,machines,server/machine/examples))

# The SQLite state machine needs libsqlite3-dev. If that cannot be installed, the build skips it with a message.
SQLITE_MACHINE := $(wildcard server/machine/sqlite/*.c)
$(BUILD)/machines/sqlite.so: $(SQLITE_MACHINE) $(wildcard server/machine/sqlite/*.h) $(BUILD)/include/raftd/machine.h $(BUILD)/flags
	@mkdir -p $(@D)
	@there() { echo '#include <sqlite3.h>' | $(CC) -E - >/dev/null 2>&1; }; there || .ci/setup machines || true; \
	if there; then printf '  %-7s %s\n' link $@; $(CC) $(MACHINE_CFLAGS) -shared -o $@ $(SQLITE_MACHINE) -lsqlite3 -lm; \
	else echo "the machine sqlite is left out: there is no sqlite3.h (Debian: libsqlite3-dev)"; fi
EXAMPLE_MACHINES := $(patsubst server/machine/examples/%.c,$(BUILD)/machines/%.so,$(wildcard server/machine/examples/*.c)) $(BUILD)/machines/sqlite.so

.PHONY: machines
machines: $(EXAMPLE_MACHINES) ## build the example state machines, build/machines/NAME.so
.PHONY: new-machine
new-machine: ## create a state machine to start with: NAME=mine DIR=./mine
	@server/machine/new-machine.sh '$(NAME)' $(if $(DIR),'$(DIR)')
