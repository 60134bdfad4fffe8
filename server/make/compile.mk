# The compiler, its flags, and the Debian packages that the build needs. The Makefile includes this first.

# `make -n` must build nothing and write no file. Make still runs lines that call $(MAKE), so those that do more begin with UNLESS_DRY.
DRY_RUN := $(findstring n,$(firstword -$(MAKEFLAGS)))
UNLESS_DRY := $(if $(DRY_RUN),exit 0;)
ifeq ($(MAKELEVEL),0)
ifeq ($(filter -j%,$(MAKEFLAGS)),)
MAKEFLAGS += -j$(shell server/make/count-cores)
endif
endif

# Cross-compiling: CROSS_COMPILE=aarch64-linux-gnu- is the prefix of the tools, and EMULATOR='qemu-aarch64 -L /' runs the built programs
# (tests/packaging/platforms/arm64).
CROSS_COMPILE ?=
EMULATOR ?=
export EMULATOR
# Make has a built-in default for CC, `cc`, which ?= would not replace.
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
# Each set of sanitizers has its own build folder, unless the user sets BUILD.
ifeq ($(origin BUILD),undefined)
BUILD := build$(if $(SANITIZE),/$(subst $(comma),-,$(SANITIZE)))
endif
PREFIX ?= /usr/local
DESTDIR ?=
FUZZ_SECONDS ?= 60

COMPILER_VERSION := $(shell $(CC) -dumpversion 2>/dev/null)
OLDEST_VERSION := $(if $(findstring clang,$(CC)),22,16)
IS_SUPPORTED := $(shell [ '$(firstword $(subst ., ,$(COMPILER_VERSION)))' -ge $(OLDEST_VERSION) ] 2>/dev/null && echo yes)

STANDARD := -std=c23
WARNINGS := -Wall -Wextra -Wpedantic -Wshadow -Wconversion
# MIN and MAX use __COUNTER__, and enumerations name plain numbers.
CLANG_WARNINGS := -Wno-c2y-extensions -Wno-enum-float-conversion -Wno-enum-enum-conversion
ifneq ($(findstring clang,$(CC)),)
WARNINGS += $(CLANG_WARNINGS)
endif
ifneq ($(WERROR),)
WARNINGS += -Werror
endif
# gold links the hundreds of test programs in half the time, and faster still without gcc's plugin for link-time optimization.
NO_PLUGIN := $(if $(findstring clang,$(CC))$(findstring -flto,$(CFLAGS)),,-fno-use-linker-plugin)
FAST_LINKER := $(if $(CROSS_COMPILE),,$(if $(shell command -v ld.gold),-fuse-ld=gold $(NO_PLUGIN)))
ifneq ($(SANITIZE),)
OPTIMIZE ?= -O1
SANITIZE_FLAGS := -fsanitize=$(SANITIZE) -fno-omit-frame-pointer -fno-sanitize-recover=all
# The measured stack depth varies with the stack's start address, so it is no measure of an input's coverage.
SANITIZE_FLAGS += $(if $(findstring fuzzer,$(SANITIZE)),-fno-sanitize-coverage=stack-depth)
SANITIZE_LINK := $(if $(findstring fuzzer,$(SANITIZE)),,$(FAST_LINKER))
endif
OPTIMIZE ?= -O2
# Line numbers suffice for a backtrace. CFLAGS=-g adds the variables for a debugger, and compiles a fifth slower.
CFLAGS ?= -g1
# Hardening turns memory errors into crashes instead of exploits; .ci/check-hardening verifies it. Sanitizers have their own checks,
# and _FORTIFY_SOURCE needs optimization.
ifeq ($(SANITIZE),)
# Everything is compiled once, for the programs (PIE) and for the libraries (server/make/libraries.mk).
HARDENING := -fPIC -fvisibility=hidden -fstack-protector-strong -fstack-clash-protection
TARGET := $(shell $(CC) -dumpmachine 2>/dev/null)
HARDENING += $(if $(filter x86_64-%,$(TARGET)),-fcf-protection) $(if $(filter aarch64-%,$(TARGET)),-mbranch-protection=standard)
HARDENING += $(if $(filter-out -O0,$(OPTIMIZE)),-D_FORTIFY_SOURCE=2)
# A user may link the static libraries with Debian 12's linker. It turns a newer assembler's relaxable push into a call, without an error.
RELOCATIONS := $(if $(filter x86_64-%,$(TARGET)),-Wa$(comma)-mrelax-relocations=no)
HARDENED_LINK := -pie -Wl,-z,relro,-z,now,-z,noexecstack
else
# The SQLite library links these in every build.
$(BUILD)/server/base/%.o $(BUILD)/server/json/%.o: private ALL_CFLAGS += -fPIC -fvisibility=hidden
endif
# Tests override functions of the C library. _FORTIFY_SOURCE would bypass the overrides with its inline variants (raftd and LevelDB use none
# of those for system calls on files). Default visibility lets shared libraries resolve to the overrides, too.
TEST_CFLAGS = $(if $(filter tests/%,$<),-isystem tests/support/check -U_FORTIFY_SOURCE -fvisibility=default) $(TEST_OPTIMIZE)
# Optimizing a test takes longer than running it. The randomized tests, the simulator and its harness are the exception.
TEST_OPTIMIZE = $(if $(UNOPTIMIZED),-O0 $(QUICK),$(if $(filter -O2,$(OPTIMIZE)),$(if $(filter $(LIGHTLY_OPTIMIZED),$<),-O1 $(QUICK))))
# Line numbers and hardening take an eighth of a test's compile time. Sanitizers or other CFLAGS keep them.
QUICK := $(if $(SANITIZE)$(subst -g1,,$(CFLAGS)),,-g0 -fno-stack-protector -fno-stack-clash-protection)
LIGHTLY_OPTIMIZED := %_random_test.c tests/simulation/% tests/unit/server/cluster.c
RANDOMIZED := $(LIGHTLY_OPTIMIZED) tests/raft/thesis/random% tests/raft/thesis/cluster% tests/fuzz/vector_fuzz.c
UNOPTIMIZED = $(strip $(if $(SANITIZE),$(filter tests/unit/% tests/raft/thesis/% tests/crash/%,$(filter-out tests/unit/server/cluster.c,$<)), \
    $(filter-out $(RANDOMIZED),$(filter tests/unit/% tests/raft/% tests/fuzz/%,$<))))
ALL_CFLAGS := $(STANDARD) -D_GNU_SOURCE -DRAFTD_VERSION='"$(VERSION)"' '-ffile-prefix-map=$(CURDIR)=.' -I. $(WARNINGS) $(OPTIMIZE) $(HARDENING) $(RELOCATIONS) $(SANITIZE_FLAGS) -pthread $(CFLAGS)
ALL_LDFLAGS := $(HARDENED_LINK) $(SANITIZE_FLAGS) $(SANITIZE_LINK) -pthread $(LDFLAGS)
LIBS := -lmicrohttpd -lnghttp2 -lcurl -lgnutls -lleveldb -lcjson -lisal
# Only the program reads etcd's options and hashes passwords, so libraftd does without these.
ASETCD_LIBS := -lyaml -lcrypt
CTL_LIBS := -lcurl -lcjson -lgnutls -lisal

# Prints one short line for each step; V=1 shows the commands.
say = $(if $(V),,@printf '  %-7s %s\n' $(1) '$(if $(filter compile,$(1)),$<,$@)'; )

# -- Build prerequisites ----------------------------------------------------------------------------------------------------

# Everything is recompiled when the compiler, a flag or the version changes: $(BUILD)/flags records them, and is rewritten only then.
# The path of the tree is not recorded, so that a copy, such as that of a mutant, can reuse the copied objects. Nor is -Werror, which does not
# change the objects: to see all warnings, use it from a clean build.
FLAGS := $(CC) $(COMPILER_VERSION) $(subst $(CURDIR),.,$(filter-out -Werror,$(ALL_CFLAGS)))
ifneq ($(and $(IS_SUPPORTED),$(if $(DRY_RUN),,$(filter-out clean help format check-format uninstall coverage new-machine,$(or $(MAKECMDGOALS),all)))),)
ifneq ($(file <$(BUILD)/flags),$(FLAGS))
$(shell mkdir -p $(BUILD))
$(file >$(BUILD)/flags,$(FLAGS))
endif
endif

# Missing Debian packages are installed, once, before the first compilation. If that is off or fails, the build continues, since the
# libraries may be there all the same. The next make then tries again.
SETUP := build/.setup
$(SETUP)-%: .ci/setup
	@mkdir -p $(@D)
	@if .ci/setup $(or $(FOREIGN),$*); then touch $@; else echo 'Continuing without them.'; fi
# With CROSS_COMPILE, the build needs the libraries of the target architecture instead of the host's.
FOREIGN := $(if $(CROSS_COMPILE),$(if $(filter aarch64-%,$(CROSS_COMPILE)),arm64,certs))
$(SETUP)-test: | $(SETUP)-build
# Every compilation depends on this file.
$(BUILD)/flags: | $(SETUP)-build ;

# An older compiler stops the targets that compile, before they install anything. The others, such as `image` and `site`, need none.
ifeq ($(IS_SUPPORTED),)
define COMPILER_ADVICE
raftd needs GCC 16 or clang 22, but $(CC) is $(if $(COMPILER_VERSION),version $(COMPILER_VERSION),not installed).
If you have GCC 16, put it first in PATH, or name it: make CC=gcc-16
Otherwise install micromamba, and fetch it from conda-forge: export PATH="$$(.ci/toolchain gcc):$$PATH"
`docker compose up` needs no compiler. More is in docs/install.md: "Get GCC 16"
endef
.PHONY: unsupported-compiler
unsupported-compiler:
	$(error $(COMPILER_ADVICE))
$(SETUP)-build deb: | unsupported-compiler
endif
