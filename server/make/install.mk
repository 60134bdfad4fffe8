# Installation, the Debian package, container images and trial certificates.
.PHONY: certs
CERTS ?= certs
##@ Build
certs: ## write a certificate authority and three nodes' certificates to certs (CERTS=), to try TLS
	@.ci/setup certs
	server/certs.sh $(CERTS)

.PHONY: install uninstall deb
BIN_DIR := $(DESTDIR)$(PREFIX)/bin
INCLUDE_DIR := $(DESTDIR)$(PREFIX)/include/raftd
DOC_DIR := $(DESTDIR)$(PREFIX)/share/doc/raftd
MAN_DIR := $(DESTDIR)$(PREFIX)/share/man
COMPLETION_DIR := $(DESTDIR)$(PREFIX)/share/bash-completion/completions
MACHINE_DIR := $(DESTDIR)$(PREFIX)/lib/raftd/machines
DATA_DIR := $(DESTDIR)$(PREFIX)/share/raftd
UNIT_DIR := $(DESTDIR)$(PREFIX)/lib/systemd/system
# The directory below PREFIX in which the system's Python looks for packages, or else the one that Debian would use.
PYTHON_SITE ?= $(firstword $(filter $(PREFIX)/lib%,$(shell /usr/bin/python3 -c 'import site; print(*site.getsitepackages())' 2>/dev/null)) \
    $(PREFIX)/lib/python3/dist-packages)

# The timestamp of generated files: that of the last commit, or of the file VERSION without git.
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || stat -c %Y VERSION)

$(BUILD)/raftd.8: server/package/man/raftd.8.in server/package/man/man.sh $(BUILD)/raftd
	server/package/man/man.sh $< $(BUILD)/raftd $(VERSION) "$$(date -u -d @$(SOURCE_DATE_EPOCH) +%F)" >$@.new
	mv $@.new $@

$(BUILD)/raftctl.1: server/package/man/raftctl.1.in server/package/man/man.sh $(BUILD)/raftctl
	server/package/man/man.sh $< $(BUILD)/raftctl $(VERSION) "$$(date -u -d @$(SOURCE_DATE_EPOCH) +%F)" >$@.new
	mv $@.new $@

$(BUILD)/raftd-node.8: server/package/man/raftd-node.8.in server/package/node/raftd-node
$(BUILD)/raftd-bundle.1: server/package/man/raftd-bundle.1.in server/package/raftd-bundle
$(BUILD)/raftd-node.8 $(BUILD)/raftd-bundle.1: server/package/man/man.sh VERSION
	@mkdir -p $(@D)
	EMULATOR= server/package/man/man.sh $(filter %.in,$^) $(filter %/$(basename $(@F)),$^) $(VERSION) \
	    "$$(date -u -d @$(SOURCE_DATE_EPOCH) +%F)" >$@.new
	mv $@.new $@

# $(call install_script,SOURCE,TARGET). raftd-bundle is distributed as one file, so its parts replace the lines that load them.
inline_parts = $(foreach part,$(wildcard server/package/bundle/*.sh),-e '\|^\. .*/bundle/$(notdir $(part))"$$|{r $(part)' -e 'd;}')
install_script = sed -e 's/^version=unreleased$$/version=$(VERSION)/' $(inline_parts) $(1) | install -D -m 755 /dev/stdin $(2)

.PHONY: install-node-commands
install-node-commands: $(BUILD)/raftd-node.8 $(BUILD)/raftd-bundle.1
	$(call install_script,server/package/raftd-bundle,$(BIN_DIR)/raftd-bundle)
	$(call install_script,server/package/node/raftd-node,$(DATA_DIR)/node/raftd-node)
	install -m 644 $(wildcard server/package/node/*.sh) $(DATA_DIR)/node
	ln -sf ../share/raftd/node/raftd-node $(BIN_DIR)/raftd-node
	install -D -m 644 $(BUILD)/raftd-node.8 $(MAN_DIR)/man8/raftd-node.8
	install -D -m 644 $(BUILD)/raftd-bundle.1 $(MAN_DIR)/man1/raftd-bundle.1
	install -D -m 644 server/package/raftd-node.bash $(COMPLETION_DIR)/raftd-node
	install -D -m 644 server/package/raftd-bundle.bash $(COMPLETION_DIR)/raftd-bundle

include server/make/libraries.mk

# Python searches the directory in a .pth file after the packages beside that file, so a version that pip has installed takes precedence.
.PHONY: install-python
install-python:
	rm -rf $(DATA_DIR)/python
	install -D -m 644 -t $(DATA_DIR)/python/raftd api/python/raftd/*.py api/python/raftd/py.typed
	install -D -m 644 -t $(DATA_DIR)/python/raftd/machine api/python/raftd/machine/*.py
	echo $(PREFIX)/share/raftd/python | install -D -m 644 /dev/stdin $(DESTDIR)$(PYTHON_SITE)/raftd.pth

##@ Install and release
install: all $(BUILD)/raftd.8 $(BUILD)/raftctl.1 install-libraries install-python install-node-commands ## install programs, libraries, headers and manuals below PREFIX (/usr/local) and DESTDIR
	install -d $(BIN_DIR) $(INCLUDE_DIR) $(DOC_DIR) $(MAN_DIR)/man8 $(MAN_DIR)/man1 $(COMPLETION_DIR) $(UNIT_DIR)
	install -m 755 $(BUILD)/raftd $(BIN_DIR)/raftd
	install -m 755 $(BUILD)/raftctl $(BIN_DIR)/raftctl
	install -m 644 server/machine/machine.h $(INCLUDE_DIR)/machine.h
	install -d $(MACHINE_DIR) $(DATA_DIR)/skeleton $(DATA_DIR)/examples
	install -m 644 $(BUILD)/machines/sqlite.so $(MACHINE_DIR)
	install -m 755 server/machine/new-machine.sh $(DATA_DIR)/new-machine
	ln -sf ../../include/raftd/machine.h $(DATA_DIR)/machine.h
	install -m 644 $(wildcard server/machine/skeleton/*) $(DATA_DIR)/skeleton
	install -m 644 $(wildcard server/machine/examples/*.c) $(DATA_DIR)/examples
	install -m 755 $(wildcard server/machine/examples/*.py) $(DATA_DIR)/examples
	install -D -m 644 -t $(DATA_DIR)/examples/jobs $(addprefix server/machine/examples/jobs/,*.py requirements.txt Dockerfile .dockerignore docker-compose.yml)
	install -D -m 644 -t $(DATA_DIR)/examples/auction $(addprefix server/machine/examples/auction/,*.mjs index.html Dockerfile .dockerignore docker-compose.yml)
	install -m 755 server/machine/examples/auction/start.sh $(DATA_DIR)/examples/auction
	install -m 644 LICENSE api/openapi.json $(DOC_DIR)
	server/make/install-manual $(DOC_DIR) $(wildcard README.md CHANGELOG.md SECURITY.md docs/*.md)
	install -d $(DOC_DIR)/examples
	install -m 755 $(wildcard api/examples/*.*) $(DOC_DIR)/examples
	install -D -m 644 -t $(DOC_DIR)/examples/recipes $(wildcard api/examples/recipes/*.*)
	install -d $(DOC_DIR)/prometheus
	install -m 644 $(wildcard api/prometheus/*) $(DOC_DIR)/prometheus
	install -m 644 $(BUILD)/raftd.8 $(MAN_DIR)/man8/raftd.8
	install -m 644 $(BUILD)/raftctl.1 $(MAN_DIR)/man1/raftctl.1
	install -m 644 server/package/raftd.bash $(COMPLETION_DIR)/raftd
	install -m 644 server/package/raftctl.bash $(COMPLETION_DIR)/raftctl
	sed 's|/usr/|$(PREFIX)/|' server/package/raftd.service >$(BUILD)/raftd.service
	install -m 644 $(BUILD)/raftd.service $(UNIT_DIR)/raftd.service
	@[ "$$(id -u)" != 0 ] || [ -z "$$SUDO_UID" ] || chown -R "$$SUDO_UID:$$SUDO_GID" $(BUILD) || true # Otherwise only root could build again.

uninstall: uninstall-libraries ## remove what install installed
	rm -f $(BIN_DIR)/raftd $(MAN_DIR)/man8/raftd.8 $(COMPLETION_DIR)/raftd $(UNIT_DIR)/raftd.service
	rm -f $(BIN_DIR)/raftctl $(MAN_DIR)/man1/raftctl.1 $(COMPLETION_DIR)/raftctl $(DESTDIR)$(PYTHON_SITE)/raftd.pth
	rm -f $(BIN_DIR)/raftd-node $(MAN_DIR)/man8/raftd-node.8 $(COMPLETION_DIR)/raftd-node
	rm -f $(BIN_DIR)/raftd-bundle $(MAN_DIR)/man1/raftd-bundle.1 $(COMPLETION_DIR)/raftd-bundle
	rm -rf $(INCLUDE_DIR) $(DOC_DIR) $(DATA_DIR) $(dir $(MACHINE_DIR))

# The package has its own build directory, so that it leaves other builds unchanged.
DEB_BUILD ?= build/deb
deb: ## build a Debian package, build/raftd_VERSION_ARCHITECTURE.deb
	@.ci/setup $(or $(FOREIGN),deb)
	rm -rf build/deb/root
	$(MAKE) --no-print-directory BUILD=$(DEB_BUILD) SANITIZE= DESTDIR=$(CURDIR)/build/deb/root PREFIX=/usr install >/dev/null
	@SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) CROSS_COMPILE=$(CROSS_COMPILE) server/package/debian/deb.sh $(CURDIR)/build/deb/root $(VERSION) build

# A program that only the image has.
$(BUILD)/claim-directory: $(BUILD)/server/package/image/claim_directory.o
	$(call say,link)$(CC) $(ALL_LDFLAGS) -o $@ $^

.PHONY: image
image: ## build the container image raftd; PLATFORMS='linux/amd64 linux/arm64' for each of these
	server/package/image.sh $(VERSION) $(PLATFORMS)

# The files of a release (.github/workflows/release.yml).
.PHONY: dist dist-image dist-chart checksums
DIST ?= build/dist
DIST_NAME = raftd_$(VERSION)_$(shell dpkg-architecture $(CROSS_COMPILE:%-=-t %) -q DEB_HOST_ARCH 2>/dev/null)
include server/make/tarball.mk

dist: tarball ## write the Debian package, the tarball and raftd-bundle to build/dist (DIST=)
	install -D -m 644 -t $(DIST) build/$(DIST_NAME).deb build/$(DIST_NAME).tar.gz
	$(call install_script,server/package/raftd-bundle,$(DIST)/raftd-bundle)

dist-image: image ## write the image to build/dist, for docker load
	mkdir -p $(DIST)
	file=$(DIST)/raftd-image_$(VERSION)_$$(docker image inspect -f '{{.Architecture}}' raftd).tar && \
		docker save -o $$file raftd:latest raftd:$(VERSION) && gzip -1 -f $$file

dist-chart: ## write the Helm chart to build/dist; needs helm
	helm package server/package/chart --destination $(DIST)

checksums: ## write build/dist/SHA256SUMS
	cd $(DIST) && sha256sum raftd* >SHA256SUMS
