# The packages of the clients for Python, JavaScript and Java. Each is built from a copy, so that the tools leave nothing in the tree.
##@ Install and release
.PHONY: dist-clients dist-python dist-javascript dist-java
dist-clients: dist-python dist-javascript dist-java ## write the packages of the clients to build/dist (DIST=)

# Debian's interpreter has the modules that .ci/setup installs.
WHEEL_PYTHON ?= $(or $(wildcard /usr/bin/python3),python3)
copy_client = rm -rf $(BUILD)/clients/$(1) && mkdir -p $(BUILD)/clients/$(1) $(DIST) && cp -R LICENSE $(2) $(BUILD)/clients/$(1)
check_version = grep -qE 'version(.* "$(VERSION)"|>$(VERSION)<)' $(1) || { echo '$(1): the version must be $(VERSION), as in VERSION' >&2; exit 1; }

dist-python: | $(SETUP)-wheel ## write the wheel of the Python client to build/dist
	@$(call check_version,api/python/raftd/__init__.py)
	@$(call copy_client,python,$(addprefix api/python/,README.md pyproject.toml raftd))
	SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) $(WHEEL_PYTHON) -m pip wheel --quiet --no-index --no-build-isolation -w $(DIST) $(BUILD)/clients/python

dist-javascript: | $(SETUP)-npm ## write the npm package of the JavaScript client to build/dist
	@$(call check_version,api/javascript/package.json)
	@$(call copy_client,javascript,api/javascript/*)
	server/make/commonjs $(BUILD)/clients/javascript
	npm pack --offline --no-update-notifier --loglevel warn --pack-destination $(DIST) '$(abspath $(BUILD)/clients/javascript)'

dist-java: | $(SETUP)-java ## write the jar of the Java client, and that of its sources, to build/dist
	@$(call check_version,api/java/pom.xml)
	SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) server/make/java-jars $(VERSION) $(BUILD)/clients/java $(DIST)
