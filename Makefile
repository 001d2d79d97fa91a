# make up     a five-machine cluster with an application on this machine, from source
# make down   takes it away again
# make check  the linter and the unit tests that need no root: run it before each commit
# make test   the unit tests, the simulation, and on lab machines an apply, init and join, an upgrade and a restore
# make test-vm  clusters in emulated VMs: with Vagrant, SELinux and AppArmor; not part of make test, since it takes an hour
# make test-arm64  an emulated arm64 machine in a lab; not part of make test either
# make torture THEME=backup  the long tests of one theme; make themes lists the themes
# make docs   the manual as a site with search, in build/site
# make qualify  all tests and benchmarks, for a release
# Everything works on a fresh Debian 12 machine as root with Go, git and make.

SHELL      := /bin/bash
SUPPORTED  := $(shell awk '/^[0-9]/ && NF == 1 { print $$1 }' internal/config/kubeversion/minors.txt)
PREVIEW    := $(shell awk '/^[0-9]/ && /preview/ { print $$1 }' internal/config/kubeversion/minors.txt)
KUBERNETES ?= $(lastword $(SUPPORTED))
SLIPWAY    := bin/slipway
HOST_ARCH  := $(shell go env GOHOSTARCH)
CROSS_ARCH := $(filter-out $(HOST_ARCH),amd64 arm64)
# ARCH=amd64, arm64 or all chooses the machines for make build, bundle and bundles.
ARCH       := $(HOST_ARCH)
ARCHS      := $(patsubst all,$(HOST_ARCH) $(CROSS_ARCH),$(ARCH))
CROSS      := $(filter $(CROSS_ARCH),$(ARCHS))
BUNDLE     := build/slipway-$(KUBERNETES)-$(firstword $(ARCHS)).bundle
# The programs for machines that cannot run bin/slipway: those that were asked for, and those that exist and must not go stale.
AGENTS     := $(sort $(if $(filter linux,$(shell go env GOHOSTOS)),$(CROSS),$(ARCHS)) $(subst $(SLIPWAY)-linux-,,$(wildcard $(SLIPWAY)-linux-*)))
LINT       := build/tools/golangci-lint
LINT_VERSION := v2.16.0
NFPM       := build/tools/nfpm
NFPM_VERSION := v2.49.1
GOVULNCHECK := build/tools/govulncheck
GOVULNCHECK_VERSION := v1.11.0
COMMIT     := $(shell git rev-parse --short HEAD 2>/dev/null)
# The program tells its version and commit, where git knows them.
VCS        := $(if $(COMMIT),true,false)
PACKAGES   := curl gcc pkgconf libc6-dev:$(HOST_ARCH) libseccomp-dev:$(HOST_ARCH) mmdebstrap systemd-container openssh-server openssh-client \
              debian-archive-keyring dpkg-dev e2fsprogs ethtool iproute2 iptables mount nftables openssl procps sudo xfsprogs zstd \
              age fish haproxy opendoas skopeo tcsh zsh
CROSS_PACKAGES := gcc-$(if $(filter arm64,$(CROSS_ARCH)),aarch64,x86-64)-linux-gnu libc6-dev:$(CROSS_ARCH) libseccomp-dev:$(CROSS_ARCH)
LAB_PACKAGES := bird2
VM_PACKAGES := vagrant vagrant-libvirt qemu-system-x86 qemu-utils libvirt-daemon libvirt-daemon-driver-qemu dnsmasq-base iptables \
               mmdebstrap syslinux mtools dosfstools fdisk e2fsprogs
VM_BOX     := build/vm/bookworm.box
VM_DISK    := build/vm/trixie/root.img
ARM64_DISK := build/vm/arm64/root.img

# The go command fetches this release of Go. Tools that read Go code are built again when it changes.
GO_PIN := internal/bundle/compile/goenv.go
export GOTOOLCHAIN := $(shell awk -F '"' '/^const toolchain/ { print $$2 }' $(GO_PIN))
export CGO_ENABLED = 0
# Tests and labs must not depend on the ~/.ssh/config of whoever runs them.
export SLIPWAY_SSH_CONFIG = none
# As in $(GO_PIN): with the same flags everywhere, Go compiles each package once. With more memory, it compiles faster.
export GOFLAGS = -trimpath -gcflags=all=-dwarf=false
ROOMY := GOGC=$(or $(GOGC),400) GOMEMLIMIT=$(or $(GOMEMLIMIT),2GiB)

.PHONY: up lab-up down build modules bundle bundles vulncheck release deps vm-deps lab-deps bench-deps docs-deps cross-deps multiarch arm64-deps
.PHONY: lint check unit unit-build race race-build lab-test node-test test test-vm test-arm64 themes torture bench conformance qualify docs fuzz clean

build: $(SLIPWAY)

# Go itself decides what is stale.
.PHONY: $(SLIPWAY)
$(SLIPWAY):
	@echo "building $@"
	@$(call go_build,$@)
	@for a in $(AGENTS); do GOOS=linux GOARCH=$$a $(call go_build,$@-linux-$$a) || exit 1; done

go_build = $(ROOMY) tools/progress.sh $1 go build -v -buildvcs=$(VCS) -ldflags "-s -w" -o $1 ./cmd/slipway

# Debian's packages, once per machine: nothing is asked of the network when all are there.
deps: WANTED = $(PACKAGES)
vm-deps: WANTED = $(VM_PACKAGES)
lab-deps: WANTED = $(LAB_PACKAGES)
bench-deps: WANTED = linux-perf
docs-deps: WANTED = mkdocs mkdocs-material
arm64-deps: WANTED = qemu-system-arm qemu-user-static
cross-deps: WANTED = $(CROSS_PACKAGES)
cross-deps: deps multiarch
deps vm-deps lab-deps bench-deps docs-deps arm64-deps cross-deps:
	@missing=; for p in $(WANTED); do dpkg-query -W -f '$${db:Status-Status}' $$p 2>/dev/null | grep -qx installed || missing="$$missing $$p"; done; \
	if [ -n "$$missing" ]; then echo "installing$$missing"; apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $$missing >/dev/null; fi

multiarch:
	@dpkg --print-foreign-architectures | grep -qx $(CROSS_ARCH) || dpkg --add-architecture $(CROSS_ARCH)

# The folders of distro are modules only with this overlay: see distro/README.md.
OVERLAY     := -overlay=../overlay.json
KUBE_MODULE := kube $(OVERLAY) -modfile=$(basename $(firstword $(subst -, ,$(KUBERNETES)))).mod

# Downloads ahead the modules of the bundle's first part. The bundle's build tries again, and reports any error.
modules:
	@go list -C distro/$(KUBE_MODULE) -e -deps -buildvcs=false . >/dev/null 2>&1; true

bundle: deps $(if $(CROSS),cross-deps) $(SLIPWAY)
	@for a in $(ARCHS); do $(SLIPWAY) bundle build --kubernetes $(KUBERNETES) --arch $$a || exit 1; done

# One for each version of Kubernetes that is supported, and for the preview.
bundles: deps $(if $(CROSS),cross-deps) $(SLIPWAY)
	for v in $(SUPPORTED) $(PREVIEW); do for a in $(ARCHS); do $(SLIPWAY) bundle build --kubernetes $$v --arch $$a || exit 1; done; done

$(NFPM):
	GOBIN=$(CURDIR)/build/tools $(ROOMY) go install -ldflags "-s -w" github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)

$(GOVULNCHECK): $(GO_PIN)
	GOBIN=$(CURDIR)/build/tools $(ROOMY) go install -ldflags "-s -w" golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK_VERSION)

# Known CVEs in Slipway and in a bundle. BUNDLE=FILE checks that bundle and builds none. VULNDB=golang.org/x/vulndb works offline.
vulncheck: $(SLIPWAY) $(GOVULNCHECK) $(if $(filter command,$(origin BUNDLE)),,bundle)
	go run ./tools/vulncheck $(if $(VULNDB),--vulndb '$(VULNDB)') --bundle '$(BUNDLE)' $(SLIPWAY)

# The folder that users install from: build/release/VERSION. KEY signs it; docs/releasing.md says more. FLAGS are those of tools/release.
# ONLY_BUNDLE=VERSION releases the bundle of that version of Kubernetes alone.
release: deps cross-deps $(GOVULNCHECK) $(if $(ONLY_BUNDLE),,$(NFPM))
	@[ -n "$(KEY)" ] || { echo "which key signs the release? make release KEY=FILE (a new one: ssh-keygen -t ed25519 -f FILE)"; exit 1; }
	go run ./tools/release --key $(KEY) $(if $(VULNDB),--vulndb '$(VULNDB)') $(if $(ONLY_BUNDLE),--only-bundle $(ONLY_BUNDLE)) $(FLAGS)

lab-up: deps $(SLIPWAY)
	$(SLIPWAY) lab up --control-plane-count 3 --worker-count 2

# Downloads and the machines' base system need little processor time, so they run beside the compiler.
up: KUBECTL = $(SLIPWAY) lab exec cp-1 -- kubectl --kubeconfig /etc/kubernetes/admin.conf
up:
	@$(MAKE) --no-print-directory -j3 modules bundle lab-up
	$(SLIPWAY) apply -f examples/ha.hcl
	$(SLIPWAY) kubeconfig -f examples/ha.hcl --out build/lab/kubeconfig
	examples/hello/image.sh build/lab/hello.tar
	$(SLIPWAY) image load --quiet build/lab/hello.tar -f examples/ha.hcl
	$(KUBECTL) apply -f - <examples/hello/hello.yaml
	@$(KUBECTL) rollout status deployment/hello --timeout=5m
	@url=http://$$($(KUBECTL) get service hello -o jsonpath='{.status.loadBalancer.ingress[0].ip}'); \
	echo "curl $$url"; curl -sS --fail --retry 30 --retry-delay 1 --retry-all-errors $$url
	@$(KUBECTL) get nodes
	@echo "kubectl on this machine: KUBECONFIG=$(CURDIR)/build/lab/kubeconfig   take it away again: make down"

down: $(SLIPWAY)
	$(SLIPWAY) lab down

$(LINT): $(GO_PIN)
	GOBIN=$(CURDIR)/build/tools $(ROOMY) go install -ldflags "-s -w" github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(LINT_VERSION)

# The linter sees the tests of all build tags at once. It includes go vet, so go test need not run that again.
lint: $(LINT)
	$(LINT) run ./...

DISTRO_TESTS := "addons $(OVERLAY) ./..." "etcd $(OVERLAY) ./..." "pause $(OVERLAY) ./..." \
                "$(KUBE_MODULE) ./approver ./bmc ./cloud ./configcheck ./issued ./lost ./metrics ./netdump ./nodesummary ./podnetwork ./policy ./proxyrules ./repair ./subnetlease"

# Many tests mostly wait, so more packages run at once than there are processors.
GO_TEST := $(ROOMY) go test -vet=off -p $$(($$(nproc) + 1)) -timeout 20m
# Go runs only the tests whose inputs have changed. These tests ask the go command about other modules, which Go does not notice.
UNCACHED := ./components ./internal ./internal/kubeadm
CACHED    = $$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | grep -vxF "$$(go list $(UNCACHED))")

check: lint
	$(GO_TEST) -short ./...
	for tests in $(DISTRO_TESTS); do go test -C distro/$$tests -vet=off -short || exit 1; done

unit: deps $(GOVULNCHECK)
	@failed=0; \
	$(GO_TEST) $(CACHED) || failed=1; \
	$(GO_TEST) -count=1 $(UNCACHED) || failed=1; \
	for tests in $(DISTRO_TESTS); do $(ROOMY) go test -C distro/$$tests -vet=off || failed=1; done; \
	exit $$failed

# Compiles what the unit tests need, and runs none.
unit-build: $(GOVULNCHECK)
	$(ROOMY) go list -buildvcs=false -export -test ./... >/dev/null
	for tests in $(DISTRO_TESTS); do $(ROOMY) go list -C distro/$${tests%% ./*} -buildvcs=false -export -test ./$${tests#* ./} >/dev/null || exit 1; done
	$(ROOMY) go list -C test/testdata/s3 -buildvcs=false -export github.com/versity/versitygw/cmd/versitygw >/dev/null
	$(ROOMY) go list -C test/testdata/rclone -buildvcs=false -export . >/dev/null

# The packages whose goroutines share memory. The simulation gets the race detector in make torture.
RACE := ./bootstrap/drill ./bootstrap/reach ./bootstrap/state/lock ./internal/base/askpass ./internal/base/event ./internal/base/wait ./internal/bundle \
        ./internal/client/agent ./internal/client/host ./internal/client/kube ./internal/drill/... ./internal/node/converge ./internal/node/relay \
        ./internal/statedir ./internal/ui/live
# With cgo, which the race detector needs, kustomize's support for Go plugins would double the time to link each test.
WITH_RACE := -race -tags kustomize_disable_go_plugin_support

# Without GORACE, each process would sleep for a second at its end. The skipped tests unpack Debian's packages.
race: deps
	@CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GO_TEST) $(WITH_RACE) -skip 'Packages' $(RACE)

race-build:
	CGO_ENABLED=1 $(ROOMY) go list $(WITH_RACE) -buildvcs=false -export -test $(RACE) >/dev/null

# RUN=TestByHand runs one. Without a list of packages, go test prints each line at once.
lab-test: bundle
	@failed=0; for theme in join upgrade; do go test -C test/$$theme -vet=off -tags lab -timeout 45m -run '$(RUN)' || failed=1; done; exit $$failed

# These need one machine, and no cluster.
node-test: bundle
	@go test -vet=off -tags lab -count=1 -timeout 20m -run '$(or $(RUN),^TestLab)' ./internal/node

# Lab tests often wait for their clusters, and the compiler uses that time. ALSO names more targets: .ci/run adds lint and race.
test: bundle
	@MEANWHILE='unit-build $(patsubst race,race-build,$(ALSO))' tools/stages.sh lab-test node-test unit $(ALSO)

$(VM_BOX): $(addprefix test/vm/,box.sh packages.txt setup.sh syslinux.cfg) | vm-deps
	test/vm/box.sh $@

$(VM_DISK): test/vm/trixie.sh | vm-deps
	test/vm/trixie.sh $(@D)

# RUN=TestSELinux runs one. Vagrant makes at least one control plane and one worker: SLIPWAY_CONTROL_PLANES, SLIPWAY_WORKERS.
test-vm: bundles vm-deps $(VM_BOX) $(VM_DISK)
	go test -vet=off -tags vm -c -o build/vm/vm.test ./test/vm
	cd test/vm && ./libvirt.sh ../../$(VM_BOX) ../../build/vm/vm.test -test.count=1 -test.timeout 150m -test.v -test.run '$(RUN)'

$(ARM64_DISK): test/vm/arm64.sh | deps arm64-deps
	test/vm/arm64.sh $(@D)

# An emulated arm64 machine joins lab machines as a worker, and verifies their archive. It needs an amd64 computer.
test-arm64: lab-deps arm64-deps $(ARM64_DISK)
	$(MAKE) bundle ARCH=all
	go test -vet=off -tags lab,emulated -count=1 -timeout 110m -v -run '$(or $(RUN),^TestARM64)' ./test/arm64

# Writes all modfiles again. With KUBERNETES=VERSION on the command line, that becomes the newest known patch of its minor version. See distro/README.md.
.PHONY: pin
pin:
	go run ./tools/pin $(if $(filter command,$(origin KUBERNETES)),$(KUBERNETES))
	$(MAKE) flags
	go test -vet=off ./internal/config/kubeflags -update

# What programs take, as they say themselves: internal/config/kubeflags holds it, and plans are checked by it. Without UPDATE=-update the tables are only compared.
# make test leaves out the tables of Kubernetes, because their tests link large programs. Kubernetes is compiled already where its bundle is.
.PHONY: flags flags-check
flags: UPDATE = -update
flags flags-check:
	for program in etcd containerd; do (cd distro/$$program && go test $(OVERLAY) -vet=off -run TestTable . -args $(UPDATE)) || exit 1; done
	for modfile in $(notdir $(wildcard distro/etcd/3.*.mod)); do (cd distro/etcd && go test $(OVERLAY) -modfile=$$modfile -vet=off flags_test.go main.go guard.go log.go verified.go -args $(UPDATE)) || exit 1; done
	for v in $(SUPPORTED) $(firstword $(subst -, ,$(PREVIEW))); do (cd distro/kube && go test $(OVERLAY) -vet=off -ldflags "-s -w" -modfile=$${v%.*}.mod -run TestTable . ./configcheck -args $(UPDATE)) || exit 1; done

# A theme is a folder in test that has torture tests. Only the command line sets THEME: desktops use that name, too.
THEMES = $(sort $(shell grep -lx '//go:build torture' test/*/*_test.go | cut -d/ -f2))
THEME :=
ifneq ($(and $(THEME),$(filter-out $(THEMES),$(THEME))),)
$(error THEME=$(THEME) is unknown. The themes are: $(THEMES))
endif

themes:
	@echo $(THEMES)

# These variables change what a long test does. A run with one of them is a trial, and records no result.
TEST_VARIABLES := BENCH_% CASES DOCTOR_% DRILL_RATE FOCUS KILLS KUBEADM_MACHINES KUBERNETES SEED STEPS TAKE_OVER_TO SLIPWAY_CONTROL_PLANES SLIPWAY_WORKERS
# Those of the named variables that have a value from the command line or the environment.
given    = $(strip $(foreach v,$(filter $1,$(.VARIABLES)),$(if $(filter-out file,$(origin $v)),$(if $(value $v),$v))))
LONGTEST = $(ROOMY) go build -buildvcs=false -o build/tools/longtest ./tools/longtest && \
           exec build/tools/longtest --run '$(RUN)' --variables '$(call given,$(TEST_VARIABLES))'

# All of them take hours. A run leaves out those that have passed on this commit. THEME=backup runs one theme, and RUN=TestKilledApplies one test.
torture: bundles lab-deps $(NFPM)
	@$(LONGTEST) --tags torture $(or $(THEME),$(THEMES))

# An upgrade goes from one of these versions to the other.
bench test-vm: SUPPORTED := $(sort $(KUBERNETES) $(shell echo $(SUPPORTED) | xargs -n1 | tail -2))
bench: bundles bench-deps
	@$(LONGTEST) --tags bench bench

# Kubernetes' own tests, on the cluster of make up or, if the command line names one, that of KUBECONFIG. One from the environment could be any cluster.
# FILE is its cluster file. FOCUS and SKIP choose tests by regular expressions. docs/manual/conformance.md says more.
PROCESSES ?= 8
conformance: CLUSTER = $(if $(filter command,$(origin KUBECONFIG)),--kubeconfig '$(KUBECONFIG)' --file '$(FILE)',--kubeconfig build/lab/kubeconfig --file examples/ha.hcl)
conformance: deps $(SLIPWAY)
	$(ROOMY) go build -buildvcs=$(VCS) -o build/tools/conformance ./tools/conformance
	build/tools/conformance $(CLUSTER) --processes $(PROCESSES) --focus '$(FOCUS)' --skip '$(SKIP)'

# The parts of make qualify, in their order.
PARTS := test docs flags vulncheck conformance vm arm64 torture bench
PART_test        := .ci/run
PART_docs        := make docs
PART_flags       := make flags-check
PART_vulncheck   := make vulncheck
PART_conformance := make down && make up && make conformance; status=$$?; make down && exit $$status
PART_vm          := make test-vm
PART_arm64       := make test-arm64
PART_torture     := make torture
PART_bench       := make bench

# This folder has one file for each part that has passed. A change counts as in labtest.Commit.
PASSED      := build/qualify/$(COMMIT)
SAME_COMMIT := [ "$$(git rev-parse --short HEAD)$$(git status --porcelain -unormal -- ':!docs/results')" = '$(COMMIT)' ] || \
               { echo "make qualify tests one commit, and the source tree differs from $(COMMIT): see git status" >&2; exit 1; }

# Every test on one commit, which takes a day. A run leaves out the parts that have passed, and goes on after a failure. ONLY='vm arm64' runs some.
qualify: ONLY ?= $(PARTS)
qualify: NARROWED = $(call given,$(TEST_VARIABLES) RUN SKIP THEME)
qualify:
	$(if $(NARROWED),$(error make qualify runs whole tests: unset $(NARROWED)))
	$(if $(filter-out $(PARTS),$(ONLY)),$(error ONLY=$(ONLY) is unknown. The parts are: $(PARTS)))
	@$(SAME_COMMIT)
	@MAKEFLAGS= make --no-print-directory --keep-going $(ONLY:%=$(PASSED)/%); status=$$?; \
	for part in $(PARTS); do echo "| $$part | $(COMMIT) | $$([ -e $(PASSED)/$$part ] || echo 'not ')passed |"; done; \
	exit $$status

# These two always start: they know which of their tests have passed.
.PHONY: $(PASSED)/torture $(PASSED)/bench
$(PARTS:%=$(PASSED)/%): $(PASSED)/%:
	@$(SAME_COMMIT); rm -f $@
	unset MAKEFLAGS; $(PART_$*)
	@$(SAME_COMMIT); mkdir -p $(@D) && touch $@

# MkDocs fails at a link to a missing page, and the test at one to a missing heading.
docs: docs-deps
	go test -vet=off -count=1 -run TestManualLinks ./cmd/slipway
	mkdocs build --strict
	@echo "read it at http://localhost:8000 after: python3 -m http.server --bind localhost --directory build/site"

fuzz:
	go test -vet=off -run '^$$' -fuzz FuzzLoad -fuzztime 60s ./internal/config

clean: down
	rm -rf bin build
