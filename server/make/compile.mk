# The compiler, its flags, and the Debian packages that the build needs. The Makefile includes this first.

# With -n nothing is built, and no file is written. Make runs lines that call $(MAKE) all the same: those that do more begin with UNLESS_DRY.
DRY_RUN := $(findstring n,$(firstword -$(MAKEFLAGS)))
UNLESS_DRY := $(if $(DRY_RUN),exit 0;)
ifeq ($(MAKELEVEL),0)
ifeq ($(filter -j%,$(MAKEFLAGS)),)
MAKEFLAGS += -j2
endif
endif

# For another processor: CROSS_COMPILE=aarch64-linux-gnu- names the tools, EMULATOR='qemu-aarch64 -L /' runs what they make (tests/packaging/platforms/arm64).
CROSS_COMPILE ?=
EMULATOR ?=
export EMULATOR
# Make has a CC of its own, `cc`, which ?= would not replace.
ifeq ($(origin CC),default)
CC := $(CROSS_COMPILE)gcc
endif
ifneq ($(CROSS_COMPILE),)
AR := $(CROSS_COMPILE)ar
LD := $(CROSS_COMPILE)ld
OBJCOPY := $(CROSS_COMPILE)objcopy
endif
comma := ,
SANITIZE ?=
# Each set of sanitizers has a folder of its own; BUILD= given by the user is taken as it is.
ifeq ($(origin BUILD),undefined)
BUILD := build$(if $(SANITIZE),/$(subst $(comma),-,$(SANITIZE)))
endif
PREFIX ?= /usr/local
DESTDIR ?=
FUZZ_SECONDS ?= 60

WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion
ifneq ($(WERROR),)
WARNINGS += -Werror
endif
# For the hundreds of test programs: gold links them in half the time.
FAST_LINKER := $(if $(CROSS_COMPILE),,$(if $(shell command -v ld.gold),-fuse-ld=gold))
ifneq ($(SANITIZE),)
OPTIMIZE ?= -O1
CFLAGS ?= -g1
SANITIZE_FLAGS := -fsanitize=$(SANITIZE) -fno-omit-frame-pointer -fno-sanitize-recover=all
# How deep the stack goes differs with where it begins: no measure of what an input reaches.
SANITIZE_FLAGS += $(if $(findstring fuzzer,$(SANITIZE)),-fno-sanitize-coverage=stack-depth)
SANITIZE_LINK := $(if $(findstring fuzzer,$(SANITIZE)),,$(FAST_LINKER))
endif
OPTIMIZE ?= -O2
CFLAGS ?= -g
# What makes a mistake in C a crash instead of a way in; .ci/check-hardening looks whether it is there. Sanitizers have checks of their own,
# and FORTIFY needs an optimizer.
ifeq ($(SANITIZE),)
# Everything is compiled once, for the programs (PIE) and for the libraries (server/make/libraries.mk).
HARDENING := -fPIC -fvisibility=hidden -fstack-protector-strong -fstack-clash-protection
TARGET := $(shell $(CC) -dumpmachine)
HARDENING += $(if $(filter x86_64-%,$(TARGET)),-fcf-protection) $(if $(filter aarch64-%,$(TARGET)),-mbranch-protection=standard)
HARDENING += $(if $(filter-out -O0,$(OPTIMIZE)),-D_FORTIFY_SOURCE=2)
HARDENED_LINK := -pie -Wl,-z,relro,-z,now,-z,noexecstack
endif
# Tests stand in for functions of the C library, which FORTIFY has inline forms of (of the system calls on files raftd and LevelDB use none), and
# which libraries must find in the program, too.
TEST_CFLAGS = $(if $(filter tests/%,$<),-isystem tests/support/check -U_FORTIFY_SOURCE -fvisibility=default) $(if $(UNOPTIMIZED),-O0)
# Optimizing a unit test takes longer than running it. The randomized tests are the exception, unless sanitizers are on.
UNOPTIMIZED = $(if $(SANITIZE),$(filter tests/unit/% tests/raft/thesis/% tests/crash/%,$<),$(filter-out %_random_test.c,$(filter tests/unit/%,$<)))
ALL_CFLAGS := -std=c11 -D_GNU_SOURCE -DRAFTD_VERSION='"$(VERSION)"' '-ffile-prefix-map=$(CURDIR)=.' -I. $(WARNINGS) $(OPTIMIZE) $(HARDENING) $(SANITIZE_FLAGS) -pthread $(CFLAGS)
ALL_LDFLAGS := $(HARDENED_LINK) $(SANITIZE_FLAGS) $(SANITIZE_LINK) -pthread $(LDFLAGS)
LIBS := -lmicrohttpd -lnghttp2 -lcurl -lgnutls -lleveldb -lcjson

# One short line for each step; V=1 shows the commands.
say = $(if $(V),,@printf '  %-7s %s\n' $(1) '$(if $(filter compile,$(1)),$<,$@)'; )

# -- What the build rests on ------------------------------------------------------------------------------------------------

# Everything is compiled anew when the compiler, a flag or the version changes: they are kept in a file that is only written then.
# Where the tree is makes no difference: a copy of it, as the planted bugs are built in, need not compile what it brought with it. Nor does -Werror,
# which makes no other objects: whoever wants to see all warnings begins with it.
FLAGS := $(CC) $(subst $(CURDIR),.,$(filter-out -Werror,$(ALL_CFLAGS)))
ifneq ($(if $(DRY_RUN),,$(filter-out clean help format check-format uninstall coverage new-machine,$(or $(MAKECMDGOALS),all))),)
ifneq ($(file <$(BUILD)/flags),$(FLAGS))
$(shell mkdir -p $(BUILD))
$(file >$(BUILD)/flags,$(FLAGS))
endif
endif
$(BUILD)/flags: ;

# Missing Debian packages are installed, once, before the first compilation.
SETUP := build/.setup
$(SETUP)-%: .ci/setup
	@mkdir -p $(@D)
	@.ci/setup $(or $(FOREIGN),$*)
	@touch $@
# With CROSS_COMPILE libraries are the other processor's.
FOREIGN := $(if $(CROSS_COMPILE),$(if $(filter aarch64-%,$(CROSS_COMPILE)),arm64,certs))
$(SETUP)-test: | $(SETUP)-build
