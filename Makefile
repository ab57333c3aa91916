## make demo      probe a private iSCSI target step by step, then run a disk (sets up what it needs)
## make test      lint, types and tests, in 8 minutes; or a part: FILES="volume/gc test/gc"
## make test-all  the rest: long rounds, more crashes, two scenarios with virtual machines; or a part by FILES
## make simulate  pools of simulated hosts with random faults, for SECONDS=3600; or one pool by SEED=
## make mutate    remove each rule of fencing once, which the simulation must notice
## make asan      the initiator's tests under AddressSanitizer, with a leak check
## make bench     the benchmarks, or BENCH=datapath; figures go to bench/figures, with SIZE=quick to build/figures
## make docs      the list of errors in docs/troubleshooting.md, from src/error-table
## make install   the plugins, below DESTDIR
## make package   what a bare dom0 installs, as .rpm, .deb and .tar.xz, in build/package
## make pool-test  install, guests and faults on a real POOL=ADDRESS, by ssh and xe: test/pool-test/README.md
## make lab       the scenarios, or SCENARIO=share, in a lab of their own: up, run, down
## make lab-up    bring up the lab: an iSCSI target and LAB_HOSTS=3 hosts, as virtual machines
## make lab-ssh   a shell on HOST=host1 of the lab, or COMMAND=...
## make lab-down  take the lab down, to nothing
## make lab-box   build the Debian box for the lab, unless it is in the cache

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DELETE_ON_ERROR:
.DEFAULT_GOAL := help

# What a Debian 12 with node, npm, make and a compiler lacks: to build, and to test against the real things.
BUILD_PACKAGES := libatomic1 libiscsi-dev python3
TEST_PACKAGES := busybox-static dbus-daemon e2fsprogs gfs2-utils iproute2 iptables iputils-ping kmod libasan8 libiscsi-bin lvm2 mount nftables open-iscsi qemu-block-extra qemu-system-common qemu-utils spin strace tgt udev util-linux
BENCH_PACKAGES := fio
PACKAGE_PACKAGES := binutils dpkg-dev gnupg rpm xz-utils
# To build the lab's box and to run its machines.
LAB_PACKAGES := busybox-static cpio dnsmasq-base e2fsprogs iproute2 kmod libvirt-clients libvirt-daemon \
  libvirt-daemon-driver-qemu libvirt-daemon-system mmdebstrap nftables openssh-client qemu-system-x86 qemu-utils \
  vagrant vagrant-libvirt
DESTDIR ?= /

ARCH := $(if $(filter aarch64,$(shell uname -m)),arm64,x64)
# Not by its link in .bin, which older npm does not make for a package with a platform.
NODE := node_modules/node-linux-$(ARCH)/bin/node
# The lab needs root, for a network namespace and mounts of its own.
AS_ROOT := $(if $(filter 0,$(shell id -u)),,sudo -E)
GYP := $(NODE) node_modules/node-gyp/bin/node-gyp.js --nodedir=$(CURDIR)/node_modules/node-linux-$(ARCH) --loglevel=warn
SOURCES = $(shell find src scsi formats volume datapath cluster cli plugins native/lib -name '*.ts' -not -name '*.test.ts')
NATIVE_SOURCES = $(shell find native src datapath cluster volume packaging -name '*.cc' -o -name '*.h' -o -name '*.gyp')

.PHONY: FORCE help demo docs test test-all test-tools simulate mutate lint asan bench install package pool-test clean packages root lab lab-box lab-check lab-down \
  lab-install lab-packages lab-scenario lab-ssh lab-up npm-compiled npm-sources

help:
	@sed -n 's/^## //p' Makefile

demo: root build/installed packages
	$(NODE) demo/demo.ts

test: root $(if $(FILES),,lint) test-tools
	@$(NODE) test/run.ts $(FILES)

test-all: root test-tools $(if $(FILES),,build/lab-package/.built lab-packages)
	@$(NODE) test/run.ts --rest $(FILES)

test-tools: build/fault-points/.built build/debian-root.list packages
	@packaging/debian-packages $(PACKAGE_PACKAGES)

simulate: build/Release/.built
	$(NODE) test/cluster/simulation/main.ts $(if $(SEED),--seed $(SEED) --pools 1 --commands,--seed $$RANDOM --seconds $(or $(SECONDS),3600))

mutate: build/Release/.built
	$(NODE) test/cluster/simulation/remove-rules.ts

lint: node_modules/.installed
	$(NODE) node_modules/@biomejs/biome/bin/biome check .
	$(NODE) node_modules/typescript/bin/tsc --noEmit -p .

docs: node_modules/.installed
	$(NODE) packaging/error-list.ts

asan: build/Release/.built packages
	native/test/asan.sh

bench: root build/installed packages $(if $(filter guest,$(BENCH)),build/lab-package/.built lab-packages)
	@packaging/debian-packages $(BENCH_PACKAGES)
	$(NODE) bench/run.ts $(or $(SIZE),full) $(BENCH)

install: build/bundles/.built
	$(NODE) packaging/install.ts build/bundles "$(DESTDIR)"

package: build/bundles/.built
	@packaging/debian-packages $(PACKAGE_PACKAGES)
	$(NODE) packaging/package/main.ts build/package $(if $(FAST),--fast)

pool-test: $(if $(POOL),build/pool-test/.built,node_modules/.installed)
	@$(NODE) test/pool-test/main.ts

lab-box: node_modules/.installed lab-packages
	$(AS_ROOT) $(NODE) vagrant/box/main.ts

lab: build/lab-package/.built lab-packages
	@$(AS_ROOT) $(NODE) vagrant/scenarios/main.ts $(SCENARIO)

lab-up: build/lab-package/.built lab-packages
	@$(AS_ROOT) $(NODE) vagrant/lab/up.ts

# What is built now, on HOST=host1 or on all hosts of a lab that is up.
lab-install: build/lab-package/.built
	@$(AS_ROOT) $(NODE) vagrant/lab/install.ts $(HOST)

# A scenario in a lab that is up, which stays.
lab-scenario: node_modules/.installed
	@$(AS_ROOT) $(NODE) vagrant/scenarios/main.ts --here $(SCENARIO)

lab-ssh:
	@$(AS_ROOT) $(NODE) vagrant/lab/ssh.ts "$(HOST)" $(if $(COMMAND),'$(subst ','\'',$(COMMAND))')

lab-down:
	@$(AS_ROOT) $(NODE) vagrant/lab/down.ts

# Every operation of vagrant-driver, on a lab that is up.
lab-check:
	@$(AS_ROOT) $(NODE) vagrant/lab/check.ts

clean:
	rm -rf build

# The same tree that `make install` makes: demo, tests and benchmarks run what an admin runs.
build/installed: build/bundles/.built build/version packaging/launcher $(wildcard packaging/*.ts packaging/systemd/*)
	$(NODE) packaging/install.ts build/bundles build/root
	touch $@

# Changes with the commit, because the version of an installation does.
build/version: FORCE
	@mkdir -p build
	@now="$$(git rev-parse HEAD 2>/dev/null || true) $(PACKAGE_VERSION)"; [ "$$now" = "$$(cat $@ 2>/dev/null)" ] || echo "$$now" > $@

# corosync and its tools, which tests run without installing them.
build/debian-root.list: packaging/carried/packages.ts | build/Release/.built
	$(NODE) packaging/carried/fetch.ts
	touch $@

# The package that the lab's hosts install.
build/lab-package/.built: build/bundles/.built build/version $(shell find packaging -type f)
	@packaging/debian-packages $(PACKAGE_PACKAGES)
	$(NODE) packaging/package/main.ts build/lab-package --fast
	touch $@

# The package of this commit, and the same as a later version, for the upgrade.
build/pool-test/.built: build/bundles/.built build/version build/pool-test/guest/ramdisk $(shell find packaging -type f)
	$(NODE) packaging/package/main.ts build/pool-test/first --fast
	PACKAGE_VERSION=$$(rpm -qp --qf '%{VERSION}' build/pool-test/first/*.rpm).1 $(NODE) packaging/package/main.ts build/pool-test/next --fast
	rm build/pool-test/*/*.{deb,tar}
	touch $@

build/pool-test/guest/ramdisk: $(wildcard test/pool-test/guest/*) | build/Release/.built
	@packaging/debian-packages $(PACKAGE_PACKAGES) cpio openssh-client
	$(NODE) test/pool-test/guest/build.ts $(@D)

# The same program for tests: a call dies where GFS2_SR_FAULT tells it to.
build/fault-points/.built: build/installed test/support/call-process.ts test/support/failing-read.ts
	rm -rf build/fault-points
	$(NODE) packaging/bundle.ts build/fault-points --fault-points
	cp --recursive --symbolic-link --no-clobber $(CURDIR)/build/root/usr/libexec/gfs2-iscsi-sr/. build/fault-points
	touch $@

build/bundles/.built: $(SOURCES) packaging/bundle.ts packaging/licences.ts packaging/line-table.ts packaging/plugins.ts build/Release/.built
	rm -rf build/bundles
	$(NODE) packaging/bundle.ts build/bundles
	touch $@

# What npm packs when others install this project: package.json runs this.
build/npm/.built: build/bundles/.built build/version $(shell find packaging/npm vagrant/lib -type f) native/package.json vagrant/package.json
	$(NODE) packaging/npm/main.ts build/bundles build/npm
	touch $@

# And around `npm pack` in the folder of a LIBRARY, native or vagrant.
npm-compiled npm-sources: $(if $(filter native,$(LIBRARY)),build/Release/.built,node_modules/.installed)
	$(NODE) packaging/npm/in-place.ts $(LIBRARY) $(@:npm-%=%)

build/Release/.built: binding.gyp $(NATIVE_SOURCES) node_modules/.installed
	@packaging/debian-packages $(BUILD_PACKAGES)
	$(GYP) configure
	$(GYP) build
	touch $@

# Scripts of dependencies never run: what we use of them is in their packages.
NPM_CI := npm ci --ignore-scripts --no-audit --no-fund --loglevel=error

ifneq ($(and $(npm_lifecycle_event),$(wildcard $(NODE))),)
# npm runs make, and has installed them.
node_modules/.installed:
	touch $@
else
# npm runs on the pinned Node, for it leaves out optional packages that do not fit the Node it runs on.
node_modules/.installed: build/bootstrap/node package.json package-lock.json native/package.json vagrant/package.json
	PATH="$(CURDIR)/build/bootstrap:$$PATH" NODE_NO_WARNINGS=1 $(NPM_CI)
	touch $@
endif

build/bootstrap/node: package-lock.json
	@echo 'This checkout is set up first: Debian and npm packages, the addons. That takes one to five minutes.'
	@packaging/debian-packages $(BUILD_PACKAGES)
	$(NPM_CI) --omit=dev
	install -D node_modules/node-linux-$(ARCH)/bin/node $@

root:
	@[ "$$(id -u)" = 0 ] || { echo 'This needs root, for loop devices and network namespaces: run it as root.' >&2; exit 1; }

packages:
	@packaging/debian-packages $(BUILD_PACKAGES) $(TEST_PACKAGES)

lab-packages:
	@packaging/debian-packages $(LAB_PACKAGES)
