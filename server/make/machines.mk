# State machines as shared libraries: the examples, and those that tests load. They include the installed header.
$(BUILD)/include/raftd/machine.h: server/machine/machine.h
	@mkdir -p $(@D)
	@cp $< $@
MACHINE_CFLAGS = $(ALL_CFLAGS:-I.=-I$(BUILD)/include) -fPIC -fvisibility=default -ffile-prefix-map=$(BUILD)=build
define machine_library
$$(BUILD)/$(1)/%.so: $(2)/%.c $$(BUILD)/include/raftd/machine.h $$(BUILD)/flags
	@mkdir -p $$(@D)
	$$(call say,link)$$(CC) $$(MACHINE_CFLAGS) -shared -o $$@ $$<
endef
$(eval $(call machine_library,machines,server/machine/examples))

# The SQLite state machine ships as a library, so that raftd does not depend on SQLite. It links its own copy of the JSON reader.
SQLITE_MACHINE := $(wildcard server/machine/sqlite/*.c) $(BUILD)/lib/libjson.a $(BUILD)/lib/libbase.a
$(BUILD)/machines/sqlite.so: $(SQLITE_MACHINE) $(wildcard server/machine/sqlite/*.h server/json/*.h server/base/*.h) $(BUILD)/include/raftd/machine.h $(BUILD)/flags
	@mkdir -p $(@D)
	$(call say,link)$(CC) $(MACHINE_CFLAGS) -I. $(filter -Wl$(comma)%,$(ALL_LDFLAGS)) -shared -o $@ $(SQLITE_MACHINE) -lsqlite3 -lgnutls -lm
all: $(BUILD)/machines/sqlite.so
EXAMPLE_MACHINES := $(patsubst server/machine/examples/%.c,$(BUILD)/machines/%.so,$(wildcard server/machine/examples/*.c)) $(BUILD)/machines/sqlite.so

##@ Build
.PHONY: machines
machines: $(EXAMPLE_MACHINES) ## build the example state machines, build/machines/NAME.so
.PHONY: new-machine
new-machine: ## create a state machine to start with: NAME=mine DIR=./mine
	@server/machine/new-machine.sh '$(NAME)' $(if $(DIR),'$(DIR)')
