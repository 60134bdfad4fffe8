# The vector code beside the scalar code: on this processor, and as NEON in an emulator.
vector_test_sources := tests/vector/vector_test.c tests/fuzz/vector_fuzz.c
vector_test := $(BUILD)/tests/vector/vector_test
$(vector_test): $(vector_test_sources:%.c=$(BUILD)/%.o) $(patsubst %,$(LIB)/lib%.a,$(fuzz_uses_vector))
	$(call say,link)$(CC) $(ALL_LDFLAGS) -o $@ $^

.PHONY: unit-vector neon
other-units: unit-vector
quick-programs: $(vector_test)
unit-vector: $(vector_test)
	@tests/run-units $^

# Linked statically from the few sources that it needs, so that no library for arm64 has to be installed.
neon_sources := $(vector_test_sources) server/base/memory.c \
    $(filter-out %/equal.c %/reason.c,$(json_sources))
build/neon/vector_test: $(neon_sources) $(wildcard server/json/*.h) | $(SETUP)-neon
	@mkdir -p $(@D)
	$(call say,link)clang-22 --target=aarch64-linux-gnu $(STANDARD) -D_GNU_SOURCE -I. $(WARNINGS) $(CLANG_WARNINGS) -O2 -static -pthread -o $@ $(neon_sources)
##@ Test other platforms
neon: build/neon/vector_test ## test the vector code for arm64 in an emulator
	@EMULATOR=qemu-aarch64 tests/run-units $^
