# raftd: `make` builds the two programs, build/raftd and build/raftctl. `make help` lists what else there is to make.
.DEFAULT_GOAL := all
.SUFFIXES: # Trying the built-in rules on every file would be most of the time that make itself takes.
VERSION := $(file <VERSION)
include server/make/compile.mk

# -- Archives. .ci/includes assigns each source folder to one; uses_NAME lists, in link order, the archives that NAME needs.
ARCHIVES := $(sort $(shell awk '/^[a-z]/ { print $$1 }' .ci/includes))
uses_api := api server etcd_backup machine storage replies json raft base
uses_asetcd := asetcd $(uses_api)
uses_server := server etcd_backup machine storage replies json raft base
uses_etcd_backup := etcd_backup machine storage json raft base
uses_machine := machine json base
uses_storage := storage json raft base
uses_raftctl := raftctl client $(uses_server)
uses_client := client json base
uses_replies := replies
uses_json := json base
uses_raft := raft base
uses_base := base

# The process around the modules, which is no part of any archive.
TOP_SOURCES := server/main.c server/raftd.c server/reactor.c server/reactor_parts.c
CTL_SOURCES := api/raftctl/main.c
LIB := $(BUILD)/lib

define archive
$(1)_folders := $$(shell awk -F '[ :]+' '$$$$1 == "$(1)" { print $$$$2 }' .ci/includes)
$(1)_sources := $$(filter-out $$(TOP_SOURCES) $$(CTL_SOURCES),$$(wildcard $$($(1)_folders:=/*.c)))
$(1)_objects := $$(patsubst %.c,$$(BUILD)/%.o,$$($(1)_sources)) $$(if $$(filter api,$(1)),$$(BUILD)/api/assets.o)
$$(LIB)/lib$(1).a: $$($(1)_objects)
	@mkdir -p $$(@D)
	@rm -f $$@
	$$(call say,archive)$$(AR) rcs $$@ $$^
endef
$(foreach a,$(ARCHIVES),$(eval $(call archive,$(a))))

$(BUILD)/%.o: %.c $(BUILD)/flags
	@mkdir -p $(@D)
	$(call say,compile)$(CC) $(ALL_CFLAGS) $(TEST_CFLAGS) $(PRECOMPILED) -MMD -MP -c -o $@ $<

# The page's files and the description of the API, built in. The folders themselves count, so that a file more or less does.
ASSETS := $(sort $(wildcard $(foreach type,html css js svg,admin-ui/*.$(type) admin-ui/*/*.$(type)))) api/openapi.json
$(BUILD)/api/assets.c: api/assets.sh admin-ui $(wildcard admin-ui/*/) $(ASSETS)
	@mkdir -p $(@D)
	$(call say,pack)api/assets.sh $(ASSETS) > $@.new
	@mv $@.new $@
# The prefix map keeps the name of the build directory out of the program's build ID.
$(BUILD)/api/assets.o: $(BUILD)/api/assets.c $(BUILD)/flags
	$(call say,compile)$(CC) $(ALL_CFLAGS) --embed-dir=. -ffile-prefix-map=$(BUILD)=build -c -o $@ $<

$(BUILD)/raftd: $(TOP_SOURCES:%.c=$(BUILD)/%.o) $(uses_asetcd:%=$(LIB)/lib%.a)
	$(call say,link)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(LIBS) $(ASETCD_LIBS)

$(BUILD)/raftctl: $(CTL_SOURCES:%.c=$(BUILD)/%.o) $(uses_raftctl:%=$(LIB)/lib%.a)
	$(call say,link)$(CC) $(ALL_LDFLAGS) -o $@ $^ $(CTL_LIBS)

# Builds in subfolders have their own dependency files, and may be writing them.
-include $(filter-out $(addsuffix %,$(dir $(wildcard $(BUILD)/*/flags))),$(shell find $(BUILD) -name '*.d' 2>/dev/null))

##@ Build
.PHONY: all
all: $(BUILD)/raftd $(BUILD)/raftctl ## build raftd and raftctl (the default)

.PHONY: cluster
cluster: all ## start three nodes on ports 8001-8003 (PORT=9001, MACHINE='exec:python3 bank.py', RELOAD=1); Ctrl-C stops them
	@server/make/three-nodes $(BUILD)/raftd '$(if $(filter command,$(origin PORT)),$(PORT))' "$(if $(filter command,$(origin MACHINE)),$$MACHINE)" \
	    '$(if $(filter command,$(origin RELOAD)),$(RELOAD))'

# -- What else there is to make ---------------------------------------------------------------------------------------------
include server/make/machines.mk
include server/make/install.mk
include server/make/clients.mk
# An image is built without the tests.
-include tests/tests.mk

##@ Edit
.PHONY: compile_commands.json
compile_commands.json: $(BUILD)/include/raftd/machine.h ## write the compilation database, for clangd and other tools
	@$(UNLESS_DRY) $(MAKE) --no-print-directory -n -B V=1 objects preloads | server/make/compile-commands '$(CC)' >$@

.PHONY: docs check-reference
docs: all | $(SETUP)-test ## write the generated tables of the manual
	@python3 -B docs/generate/main.py $(BUILD)

check-reference: all | $(SETUP)-test ## check that the generated tables match their sources
	@python3 -B docs/generate/main.py --check $(BUILD)

.PHONY: site
site: | $(SETUP)-site ## build the manual as a web site, in build/site; a broken link fails
	@PYTHONPATH=docs/site PYTHONDONTWRITEBYTECODE=1 mkdocs build --config-file docs/site/mkdocs.yml --site-dir $(abspath $(BUILD))/site

##@ Build
.PHONY: clean format check-format help
clean: ## remove everything that was built
	rm -rf build

C_FILES = $(shell git ls-files '*.c' '*.h')
CLANG_FORMAT := $(or $(shell command -v clang-format-14),clang-format)
##@ Edit
format: ## lay out all C files by .clang-format
	$(CLANG_FORMAT) -i $(C_FILES)

check-format: ## check the layout of C files
	$(CLANG_FORMAT) --dry-run -Werror $(C_FILES)

help:
	@awk -v first='all cluster format install test test-full' -f server/make/help.awk $(filter Makefile %.mk,$(MAKEFILE_LIST))
	@echo Variables
	@echo '  V=1  CC=clang-22  CFLAGS=-g  SANITIZE=address,undefined|thread  WERROR=1  BUILD=folder  PREFIX= DESTDIR=  FUZZ_SECONDS=60'
