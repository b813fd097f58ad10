# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

GO ?= go

# How long each fuzz target runs, and on how many processors.
FUZZTIME ?= 10m
FUZZPARALLEL ?= 1

# Nodes of the datastore in the demo.
NODES ?= 1

# The commit that keelson --version prints, with -dirty after it if files have changed, and the commit's date.
COMMIT = $$(git describe --always --dirty --abbrev=40 --exclude '*' 2>/dev/null)
DATE = $$(TZ=UTC git log -1 --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd 2>/dev/null)
STAMP = -X keelson.io/keelson/internal/buildinfo.commit=$(COMMIT) -X keelson.io/keelson/internal/buildinfo.date=$(DATE)

# Without this tag, gRPC has web pages of its calls, which keelson does not serve. Their templates keep the linker from
# removing dead methods, so that every process has 5 MB more memory.
TAGS = grpcnotrace

# SQLite is C that was translated to Go. The race detector makes it up to ten times slower, and would only watch SQLite's own
# memory there: keelson's code and the database driver are watched. Kubernetes' generated types take minutes to compile with it.
UNWATCHED = modernc.org/sqlite/lib modernc.org/libc/...
RACE = -race $(UNWATCHED:%='-gcflags=%=-race=false -dwarf=false') '-gcflags=k8s.io/api/...=-race=false -dwarf=false -l'

# The packages with tests of their own.
UNITS = backup ctl datadir etcdapi internal metrics raftlog registry repair replica server sqlstore undo

# Tests that run without the race detector. The first count allocations, to which it adds. The others go through many cases
# one after the other, and would take four to ten times as long.
NO_RACE = TestAllocations|TestValueIsAllocated.*|TestPowerLoss.*|TestFlippedBit|TestRandomHistories|TestManualIsDeterministic|TestSearch
NO_RACE_PACKAGES = $(sort $(dir $(shell grep -rlE --include='*_test.go' '^func ($(NO_RACE))\b' $(UNITS:%=./%))))

# The go command for tests, make run and make demo. All that it compiles, also from within a test, has the same flags, so nothing is
# compiled twice.
# The compiler is faster without data for debuggers, and with fewer garbage collections. GOGC goes to its tools alone: the servers
# under test must keep their own pace. Most of the code is Kubernetes' or keelsonctl's, and compiles a quarter faster without inlining.
NOT_INLINED = k8s.io/... cel.dev/... keelson.io/keelson/ctl/...
TEST_ENV = GOFLAGS="$$($(GO) env GOFLAGS) -tags=$(TAGS) -gcflags=all=-dwarf=false $(NOT_INLINED:%='-gcflags=%=-dwarf=false -l') \
	'-toolexec=env GOGC=400 GOMEMLIMIT=3GiB'"
TEST_GO = $(TEST_ENV) $(GO)

# go vet runs on its own: go test would check everything again, and its dependencies.
TEST = $(TEST_GO) test -vet=off -count=1

# The quick tests take a result from go's cache if nothing that it depends on has changed. FRESH=1 runs them all.
QUICK = $(TEST_GO) test -vet=off -short $(if $(FRESH),-count=1)

# With their small heaps, the packages' own tests would spend a fifth of their time on garbage collections. Package harness keeps
# this setting from the servers that a test starts.
LESS_GC = env GOGC=400

# The time limit of a package of long tests. With empty caches, one may compile and lint for half an hour on two cores.
LONG = -timeout 60m

# What "make build" builds, and where to. The tests and the benchmarks call it, too. KEELSON_RACE=1 adds the race detector.
PROGRAMS = ./cmd/keelson ./cmd/keelsonctl
BIN = bin

.DEFAULT_GOAL := help

.PHONY: help
help: ## List the targets.
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):.*## /\1\t/' | expand -t 19

.PHONY: build
build: ## Build the server and the operator's tool: bin/keelson, bin/keelsonctl.
	$(GO) build $(if $(filter 1,$(KEELSON_RACE)),$(RACE) )-tags $(TAGS) -ldflags "$(STAMP)" -o $(BIN)/ $(PROGRAMS)

.PHONY: release
release: ## Build a release into dist: archives, packages, the container image and the Helm chart, for linux on amd64 and arm64, keelsonctl for macOS, and the files for krew (DOWNLOADS is their URL).
	rm -rf dist
	$(MAKE) man
	cd manifests/release && $(GO) run . -commit=$(COMMIT) -date=$(DATE) -tags=$(TAGS) -downloads=$(DOWNLOADS)

# The second build has another folder and an empty cache, so it compiles everything again.
.PHONY: verify-release
verify-release: release ## Build the committed release again elsewhere, and compare the checksums.
	rm -rf dist/again && git clone -q . dist/again/keelson
	GOCACHE=$(CURDIR)/dist/again/cache $(MAKE) -C dist/again/keelson release
	diff dist/SHA256SUMS dist/again/keelson/dist/SHA256SUMS
	rm -rf dist/again

.PHONY: run
run: ## Run keelson alone: clients on 127.0.0.1:2379, data in ./default.keelson.
	$(TEST_GO) run -ldflags "$(STAMP)" ./cmd/keelson

.PHONY: demo
demo: export KEELSON_E2E_KUBERNETES ?= installed
demo: ## Run Kubernetes on keelson in ./demo.keelson, and try the undo. NODES=3 starts three members, and DEMO_FLAGS adds flags.
	@echo "demo: compiling. The first time, this takes a few minutes."
	@cd test/e2e && $(TEST_GO) build -o ../../demo.keelson/bin/demo ./cmd/demo
	@cd test/e2e && $(TEST_ENV) exec ../../demo.keelson/bin/demo --nodes=$(NODES) $(DEMO_FLAGS)

# The pages and completions are made by tests, because only those can read the programs' flags without being part of them.

.PHONY: man
man: ## Write the man pages to dist/man, and the completions of bash, zsh and fish to dist/completions.
	$(TEST) -run '^TestManual$$' ./server/options ./ctl -manual $(CURDIR)/dist

.PHONY: reference
reference: ## Write the flags of keelson to docs/configuration.md.
	$(TEST) -run '^TestReference$$' ./server/options -update

.PHONY: test-e2e
test-e2e: ## Test against a real control plane. The first run builds it, which takes minutes.
	cd test/e2e && $(TEST_GO) vet ./... && $(TEST) $(LONG) ./...

# Minors besides the one that test-e2e has.
KUBERNETES ?= 1.35 1.36 1.38

.PHONY: test-kubernetes
test-kubernetes: ## Test against other control planes too (KUBERNETES="1.35 1.38"). Builds each first, which takes minutes.
	cd test/e2e && for minor in $(KUBERNETES); do \
		KEELSON_E2E_KUBERNETES=$$minor $(GO) test -count=1 $(LONG) . || exit 1; done

# The tests of processes have three tiers: make test, make test-integration, and make test-all. test/lint checks the names.
only = -run "^($$(echo $(1) | tr ' ' '|'))$$"

# make test has all tests of QUICK_PACKAGES that -short does not skip, and QUICK_TESTS of QUICK_OTHERS. The packages that
# take longest come first.
QUICK_PACKAGES = ./test/conformance ./etcdapi ./sqlstore/sqldb ./raftlog ./sqlstore ./test/model $(UNITS:%=./%/...) ./test/internal/runner ./test/ports
QUICK_OTHERS = ./test/guards ./test/migrate ./test/restore
QUICK_TESTS = TestStoredFormats TestTakeOver TestRestoreAt
QUICK_FAULTS = TestKill

# Many tests wait for elections and disks, so more packages run at once than there are processors.
PROCESSORS = $$(getconf _NPROCESSORS_ONLN)
AT_ONCE = $$(($(PROCESSORS) + 3))

# gotestsum makes one report of several go commands, and ends it with the tests that were skipped and those that have failed.
REPORT = $(TEST_GO) tool -modfile=test/harness/gotestsum/go.mod -n gotestsum

# The runner ends a package whose tests hang, and names those tests. So a package needs no limit on its total time, which would
# depend on the machine. make stress has the runner save the test binaries instead.
RUNNER = $(TEST_GO) tool -n runner
WATCHED = -timeout 0 -json -exec "$(LESS_GC) '$$($(RUNNER))' watch"

# The programs that most tests of processes run. They are built once, before the first test. A cached result counts only while its
# programs have the same modification times. go build renews those times even if it has nothing to do, and install -C does not.
TEST_PROGRAMS = $(CURDIR)/bin/test
check stress test test-integration test-race: export KEELSON_TEST_PROGRAMS = $(TEST_PROGRAMS)
BUILD_FOR_TESTS = $(TEST_GO) build -buildvcs=false -ldflags=-s

.PHONY: test-programs
test-programs:
	@$(BUILD_FOR_TESTS) -o bin/built/ $(PROGRAMS) go.etcd.io/etcd/etcdutl/v3 go.etcd.io/etcd/etcdctl/v3
	@$(BUILD_FOR_TESTS) -o bin/built/etcd go.etcd.io/etcd/server/v3
	@mkdir -p "$(TEST_PROGRAMS)" && install -C bin/built/* "$(TEST_PROGRAMS)"

.PHONY: test
test: ## Run the quick tests. They need nothing but Go and make.
	@echo "make test: compiling. The first time, this takes 4 to 15 minutes on two cores: it includes SQLite, etcd and Kubernetes' libraries."
	@$(TEST_GO) list -export -deps -test $(QUICK_PACKAGES) $(QUICK_OTHERS) ./test/cluster tool > /dev/null
	@$(MAKE) -s --no-print-directory test-programs
	@echo "make test: testing. This takes 3 to 15 minutes on two cores."
	@"$$($(REPORT))" --format=standard-quiet --raw-command -- $(MAKE) -s --no-print-directory -k -j2 quick-packages quick-processes
	@echo "Not run, because they need root, further programs or much time:"
	@echo "  make test-integration   the linters, the data of all releases, a real control plane, S3, partitions, power cuts,"
	@echo "                          the manual's commands, and more cases of the random tests, which were shortened here"
	@echo "  make test-race          the race detector, which needs a C compiler"
	@echo "  make test-all           those in their long form, the previous keelson, earlier releases of etcd, kubeadm, Helm, Prometheus, a browser"

# Go's cache has no test binaries, and linking them takes half as long as running them. If the results may not be reused, the
# binaries stay in bin/linked (2 GB), and the go command only links those that have changed.
KEEP_LINKED = $(if $(FRESH),-o bin/linked/)

.PHONY: quick-packages quick-processes quick-only
quick-packages:
	$(QUICK) $(WATCHED) $(KEEP_LINKED) -p $(AT_ONCE) $(QUICK_PACKAGES)
quick-processes:
	$(QUICK) $(WATCHED) -p 1 $(QUICK_OTHERS) $(call only,$(QUICK_TESTS))
	$(QUICK) $(WATCHED) ./test/cluster $(call only,$(QUICK_FAULTS)) -rounds 1
quick-only:
	$(QUICK) $(WATCHED) $(ONLY)

# ONLY replaces the quick tests by arguments of go test, such as ONLY='./etcdapi -run TestGateway'.
RUNS ?= 30
STRESS_DIR = $(CURDIR)/bin/stress

.PHONY: stress
stress: test-programs ## Look for flaky tests: run each quick test RUNS times, shuffled, with 1, 2 and 8 processors, on a busy CPU.
	@rm -rf "$(STRESS_DIR)" && mkdir -p "$(STRESS_DIR)"
	@echo "make stress: compiling"
	@$(MAKE) -s FRESH=1 WATCHED="-timeout 0 -exec \"'$$($(RUNNER))' keep '$(STRESS_DIR)'\"" \
		$(if $(ONLY),quick-only,quick-packages quick-processes) > /dev/null
	@$(TEST_GO) tool runner stress -runs $(RUNS) $(STRESS_FLAGS) "$(STRESS_DIR)"

INTEGRATION_PACKAGES = ./test/auth ./test/compat/rpc ./test/etcdwal ./test/migrate ./test/objects ./test/powercut ./test/restore \
	./test/security ./test/sim ./test/snapshots
INTEGRATION_TESTS = TestCallsAsEtcd TestMethods TestWithoutSettings TestGiveBack TestUndeleteNamespace TestRestore TestRehearse TestRecover \
	TestCopiesBesideProduction TestMixedClusterKnowsItsMembers TestContinuousBackup TestStandby TestOnlyMemberRestoresItself TestOldMembersWait \
	TestKeptSecretsAreMasked TestFallbackKeepsObjectsApart TestSeeds TestUndoFromWAL TestFilesOfOtherHistories TestBrokenWAL \
	TestTimesFromLeases TestUndoSavesFirst TestUndoLeavesRoom TestStaleDrill TestReplayOutOfStep TestStrayRevisions \
	TestSearchFindsTheBeginning TestLostBeginning TestIncidentsOnEtcd TestWrongIDs TestIncidentBesideCrowdedResource \
	TestObjectsElsewhere TestHintKeepsFlags TestKeysOfSeveralFiles TestLostFlushes TestSalvageKeepsAuth TestRefusedStart \
	TestGrownCluster TestUncheckedValuesAreNamed TestSignsOfLostBlocks TestSecretsStayInTheMember \
	TestWatchedSecretsStayInTheMember TestTopGetsNoSecrets TestCostDependsOnTheMistake TestDependentsThroughCRD
INTEGRATION_FAULTS = TestPartitions TestPower TestSickMember TestStreamsOutlastStall TestWatchesOutlastLostQuorum TestReserveOfOneMember \
	TestCorruptMemberServesSoundRows TestReadErrorReplacesNoMember
INTEGRATION_E2E = TestKubectl TestLeaderLoss TestUndoWithObstacles TestUndoPlan TestUndoByDefault TestUndoManual TestServe TestDelegated TestPlugin TestUndoUnderKMS \
	TestHistoryRights TestHistoryService
INTEGRATION_GUARDS = TestLint TestLintGuard TestRecordedData
# The pages of the manual whose commands run for each change.
INTEGRATION_DOCS = docs/backup.md docs/objects.md docs/reference/backups.md docs/restore.md docs/upgrade.md

# With -short, these tests go through only a part of their random cases.
SEARCH_PACKAGES = ./raftlog/disk ./server/start ./sqlstore/sqldb ./sqlstore
SEARCHES = TestPowerLoss TestKill TestFlippedBit TestPurgeBesideTheWriter TestRandomHistories TestSearch

.PHONY: test-integration
test-integration: test-programs ## Run the linter, and one real run of all else that a user relies on. Needs root and git.
	@cd test/e2e && $(TEST_GO) list -export -deps -test . ./undo ./cmd/demo > /dev/null # or two parts would both compile this
	$(MAKE) -k -j4 integration-kubernetes integration-undo integration-processes integration-sources

# Three of the four parts often wait: for servers, disks and elections. The last part keeps the processors busy meanwhile.
INSTALLED = cd test/e2e && KEELSON_E2E_KUBERNETES=installed $(TEST) -short $(LONG)

.PHONY: integration-kubernetes integration-undo integration-processes integration-sources
integration-kubernetes:
	$(INSTALLED) . $(call only,$(INTEGRATION_E2E))
integration-undo:
	$(INSTALLED) ./undo -seeds 8 -noisy 8 -owners 8
	$(INSTALLED) ./undo $(call only,TestMistakes)
	$(INSTALLED) ./cmd/demo
	$(TEST) -short $(LONG) ./test/docs -run "$$(echo $(INTEGRATION_DOCS:%=TestDocs/%) | tr ' ' '|')"
integration-processes:
	$(TEST) -short $(LONG) -p 1 -parallel 4 $(INTEGRATION_PACKAGES) $(call only,$(INTEGRATION_TESTS))
	$(TEST) -short $(LONG) ./test/cluster $(call only,$(INTEGRATION_FAULTS)) -cluster-rounds 1 -power-cuts 1 -sick-rounds 1
integration-sources:
	$(TEST) -short $(LONG) ./test/lint
	$(TEST) -short $(LONG) ./test/backups -seeds 12
	$(TEST) $(LONG) -exec "$(LESS_GC)" -p 1 $(SEARCH_PACKAGES) $(call only,$(SEARCHES))
	$(TEST) $(LONG) ./test/guards $(call only,$(INTEGRATION_GUARDS))

# The packages whose code or tests start goroutines. The others run under the race detector only in make test-unit.
CONCURRENT = $(sort $(dir $(shell grep -rlE --include='*.go' '^\s*go |\.Go\b|\.AfterFunc\b' $(UNITS:%=./%))))

.PHONY: test-race
test-race: test-programs ## Run the quick tests of the concurrent packages under the race detector.
	$(TEST) $(RACE) -short $(LONG) -exec "$(LESS_GC)" -p $$(($(PROCESSORS) + 1)) -skip '^($(NO_RACE))$$' \
		./etcdapi ./sqlstore/sqldb ./raftlog ./sqlstore $(CONCURRENT)

.PHONY: test-race-cluster
test-race-cluster: ## Run the tests of faults in real processes, with the race detector in the servers.
	KEELSON_RACE=1 $(TEST) $(LONG) -short ./test/cluster

# The server on which test-upstream runs: keelson, or etcd for comparison. UPSTREAM_FLAGS go to go test, such as -run or -rounds.
SERVER ?= keelson

.PHONY: test-upstream
test-upstream: ## Run test suites of etcd and Kubernetes on keelson, or on SERVER=etcd. Needs root.
	cd test/internal/upstream && $(TEST) -v -timeout 3h -server $(SERVER) $(UPSTREAM_FLAGS)

.PHONY: soak
soak: ## Let three members live through a month of compactions and faults, in an hour. Fails if memory, files or disk use grow.
	cd bench && $(GO) run . -peers keelson -soak 1h

.PHONY: vulncheck
vulncheck: ## Look for known vulnerabilities in the code that keelson and keelsonctl call. Asks Go's vulnerability database.
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 -tags $(TAGS) $(VULNCHECK_FLAGS) $(PROGRAMS)

# The nodes come first: no shorter tier has their tests, so they are the likeliest to fail. With -k, the others run all the same.
.PHONY: test-all
test-all: ## Run all of keelson's own tests: what to do before a release.
	$(MAKE) -k -j1 test-node test-others

# The other tests often wait. With the lowest priority, the long build of Kubernetes takes the time that they leave.
.PHONY: test-others prebuild-e2e test-in-turn
test-others:
	$(MAKE) -j2 prebuild-e2e test-in-turn
prebuild-e2e:
	cd test/e2e && nice -n 19 env $(TEST_GO) run ./cmd/prebuild
test-in-turn:
	$(MAKE) -j1 test-guards test-unit test-processes test-bench test-e2e

.PHONY: check
check: test-programs ## Vet everything, and run the rules of the source and the packages' quick tests: what to do before a commit.
	$(TEST_GO) vet ./...
	$(QUICK) $(LONG) ./test/lint $(UNITS:%=./%/...)

.PHONY: test-guards
test-guards: ## Open the data of all releases, upgrade from the previous one, and lint the new files.
	$(TEST) $(LONG) ./test/guards

.PHONY: record
record: ## Build the previous release, and write its data to test/guards/testdata.
	$(TEST) $(LONG) ./test/guards -run '^TestRecording$$' -record

.PHONY: test-unit
test-unit: ## Vet everything and test the packages under the race detector.
	$(TEST_GO) vet ./...
	$(TEST) $(RACE) $(LONG) -skip '^($(NO_RACE))$$' $(UNITS:%=./%/...)
	$(TEST) $(LONG) -run '^($(NO_RACE))$$' $(NO_RACE_PACKAGES)

.PHONY: test-processes
test-processes: ## Test server processes: conformance, model, etcdctl, crashes, and the rules of the source.
	cd test/clients/flannel && $(TEST_GO) vet ./...
	cd test/s3 && $(TEST_GO) vet ./...
	cd manifests/release && $(TEST_GO) vet ./... && $(TEST) $(LONG) ./...
	$(TEST) $(LONG) -parallel 6 $$($(GO) list ./test/... | grep -vE '/(guards|node|rig)$$') # they mostly wait: for servers, disks and elections

.PHONY: test-node
test-node: $(if $(KEELSON_DIST),,release) ## Install a release on nodes with systemd and kubeadm, and follow the manual. KEELSON_DIST names one that is built.
	KEELSON_DIST=$(or $(KEELSON_DIST),dist) "$$($(REPORT))" --format=testname --raw-command -- \
		$(MAKE) -s --no-print-directory node-tests

.PHONY: node-tests
node-tests:
	$(TEST) -json -timeout 90m -p 1 -parallel 2 ./test/internal/rig ./test/node

.PHONY: test-bench
test-bench: ## Run each row of the benchmark once with tiny sizes.
	cd bench && $(TEST_GO) vet ./... && $(TEST) $(LONG) -parallel 3 ./... # they mostly wait

.PHONY: bench-million
bench-million: ## Compare keelson with etcd when each has a million objects. Takes about 15 minutes, and 10 GB below /var/tmp.
	cd bench && $(GO) run . -peers etcd,keelson -rounds 1 -duration 3s -many-pods 1000000 \
		-rows '^(load|start|start-memory|disk|page-many|count-many|snapshot|snapshot-stall|join|defrag|compaction)$$'

.PHONY: bench-volume
bench-volume: ## Compare keelson with etcd when each has 2 GB on a cloud volume, under a memory limit. Needs root, and 10 GB below /var/tmp.
	cd bench && $(GO) run . -peers etcd,keelson -volume 2000

# How many Pods of 10.5 kB bench-huge stores.
HUGE_PODS ?= 2000000

.PHONY: bench-huge
bench-huge: ## Compare keelson with etcd when each has 2,000,000 Pods of real size (HUGE_PODS). Needs 68 GB below /var/tmp.
	cd bench && $(GO) run . -peers etcd,keelson -rounds 1 -duration 3s -huge-pods $(HUGE_PODS) -rows '^huge-'

.PHONY: proto
proto: ## Generate the Go files of keelson's own gRPC API. Needs protoc.
	GOBIN=$(CURDIR)/bin $(GO) install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
	GOBIN=$(CURDIR)/bin $(GO) install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
	PATH="$(CURDIR)/bin:$$PATH" protoc --go_out=. --go_opt=paths=source_relative \
		--go-grpc_out=. --go-grpc_opt=paths=source_relative etcdapi/objectspb/*.proto

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME, one after the other.
	@for file in $$(git ls-files '*_test.go' | xargs grep -l '^func Fuzz'); do \
		for target in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9_]*\)(.*/\1/p' $$file); do \
			echo "fuzz: $$(dirname $$file) $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5s -parallel $(FUZZPARALLEL) ./$$(dirname $$file) || exit 1; \
		done; \
	done
