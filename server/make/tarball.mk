# The tarball has the Debian package's /usr. On Debian 12, its programs and two libraries are linked again from the same objects, so that they
# need only glibc 2.34 and GCC 11's libraries. server/package/README.md has the layout.
PORTABLE := $(BUILD)/portable
BUNDLED := lib/raftd/bundled
# Unlike DT_RUNPATH, DT_RPATH also holds for the libraries' own dependencies.
RPATH := -Wl,--disable-new-dtags,-rpath,'$$ORIGIN/../$(BUNDLED)'
LIBRARY_RPATH := -Wl,--disable-new-dtags,-rpath,'$$ORIGIN/../bundled'
# The compiler may have libraries of its own. The tarball takes Debian's, since it names their packages and sources.
MULTIARCH = $(shell dpkg-architecture $(CROSS_COMPILE:%-=-t %) -q DEB_HOST_MULTIARCH 2>/dev/null)
STATIC_LIBSTDCXX = /usr/lib/gcc/$(MULTIARCH)/12/libstdc++.a
# Debian's shared LevelDB needs GCC 12's libstdc++, which needs glibc 2.36. The static copy stays hidden from a state machine in C++.
RANDOM_OBJECT := $(BUILD)/server/package/tarball/arc4random.o
portable_libs = $(patsubst -lleveldb,-l:libleveldb.a $(STATIC_LIBSTDCXX) -l:libsnappy.so.1 $(RANDOM_OBJECT),$(1)) -Wl,--exclude-libs,ALL

# Debian's shared libcrypt needs glibc 2.36, too. It is under the LGPL, so its static library becomes a shared one again.
# It has Debian's name and its current symbol versions, so that a state machine that is linked with Debian's can use it.
PORTABLE_CRYPT := $(PORTABLE)/$(BUNDLED)/libcrypt.so.1
$(PORTABLE_CRYPT): $(RANDOM_OBJECT) server/package/tarball/crypt.map
	@mkdir -p $(@D)
	$(call say,link)$(CC) $(SHARED_LDFLAGS) -shared -Wl,-soname,$(@F),--version-script=server/package/tarball/crypt.map -o $@ $< \
	    -Wl,--whole-archive -l:libcrypt.a -Wl,--no-whole-archive

$(PORTABLE)/bin/raftd: $(TOP_SOURCES:%.c=$(BUILD)/%.o) $(uses_asetcd:%=$(LIB)/lib%.a) $(PORTABLE_CRYPT)
	@mkdir -p $(@D)
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(RPATH) -o $@ $^ $(call portable_libs,$(LIBS) $(filter-out -lcrypt,$(ASETCD_LIBS)))

$(PORTABLE)/bin/raftctl: $(CTL_SOURCES:%.c=$(BUILD)/%.o) $(uses_raftctl:%=$(LIB)/lib%.a)
	@mkdir -p $(@D)
	$(call say,link)$(CC) $(ALL_LDFLAGS) $(RPATH) -o $@ $^ $(CTL_LIBS)

# A user's program may need newer libraries than the bundled ones, so those in lib stay the package's, which use the system's.
define portable_library
PORTABLE_FILES += $$(PORTABLE)/lib/raftd/portable/$(1).so.$$(abi_$(1))
$$(PORTABLE)/lib/raftd/portable/$(1).so.$$(abi_$(1)): $$(objects_$(1)) $$(map_$(1)) $$(RANDOM_OBJECT)
	@mkdir -p $$(@D)
	$$(call say,link)$$(CC) $$(SHARED_LDFLAGS) $$(LIBRARY_RPATH) -shared -Wl,-soname,$$(@F),--version-script=$$(map_$(1)) -o $$@ \
	    $$(objects_$(1)) $$(call portable_libs,$$(links_$(1)))
endef
PORTABLE_FILES := $(PORTABLE)/bin/raftd $(PORTABLE)/bin/raftctl
$(foreach l,libraftclient libraftd,$(eval $(call portable_library,$(l))))

.PHONY: portable-files tarball
portable-files: $(PORTABLE_FILES)

TARBALL_ROOT = build/tarball/$(DIST_NAME)
IS_DEBIAN_12 = $(filter debian-12,$(shell . /etc/os-release && echo "$$ID-$$VERSION_ID"))
##@ Install and release
tarball: deb ## build the tarball, build/raftd_VERSION_ARCHITECTURE.tar.gz; its files stay in build/tarball
	rm -rf build/tarball
	dpkg-deb -x build/$(DIST_NAME).deb build/deb/root
	mkdir build/tarball && mv build/deb/root/usr $(TARBALL_ROOT)
	@$(if $(IS_DEBIAN_12),.ci/setup $(or $(FOREIGN),tarball))
	$(if $(IS_DEBIAN_12),$(MAKE) --no-print-directory BUILD=$(DEB_BUILD) SANITIZE= portable-files)
	@$(if $(IS_DEBIAN_12),MULTIARCH=$(MULTIARCH) CROSS_COMPILE=$(CROSS_COMPILE) server/package/tarball/bundle.sh $(TARBALL_ROOT) $(DEB_BUILD)/portable,\
	    echo "This tarball has no libraries and no install.sh, and needs the Debian package's dependencies. The portable one is built on Debian 12.")
	tar -czf build/$(DIST_NAME).tar.gz -C build/tarball --sort=name --owner=0 --group=0 --mtime=@$(SOURCE_DATE_EPOCH) $(DIST_NAME)
