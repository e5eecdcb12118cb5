# Everything here is a plain go command; make only remembers the flags.
SHELL := /bin/bash
FUZZTIME ?= 60s
RUN ?= .
PREFIX ?= /usr/local
DIST ?= dist

compile = echo 'Compiling NodeDB. The first build takes a few minutes.' && go build -o bin/nodedb ./cmd/nodedb

.PHONY: help run test record build install package gen lint bench fuzz soak ci clean

help: ## show this list
	@awk -F':.*## ' '/^[a-z]+:.*## /{printf "  make %-7s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

run: ## start NodeDB on 127.0.0.1:6432, data in ./nodedb-data
	@$(compile)
	@exec bin/nodedb start

test: ## run the quick tests; make ci runs all of them; needs only Go
	@.ci/peers
	.ci/test -timeout 10m

record: ## record PostgreSQL's answers to the SQL test scripts; RUN=regexp selects a subset
	go test ./test/sqldiff -run '^TestScripts$$/$(RUN)' -record

build: ## build everything; the binary is bin/nodedb
	go build work
	go build -o bin/nodedb ./cmd/nodedb

# Under sudo, go is often not on the PATH. The binary from make build is installed then.
install: ## install nodedb into PREFIX/bin (/usr/local/bin)
	@if command -v go >/dev/null || [ ! -x bin/nodedb ]; then $(compile); fi
	install -d '$(DESTDIR)$(PREFIX)/bin'
	install -m 0755 bin/nodedb '$(DESTDIR)$(PREFIX)/bin/nodedb'

package: ## build Debian packages and archives into DIST; SYSTEMS=linux/amd64 selects the targets
	DIST='$(DIST)' .ci/package $(SYSTEMS)

gen: ## regenerate the protobuf code and the reference pages
	.ci/gen

lint: ## run gofmt, go vet and staticcheck
	.ci/lint

bench: ## run the benchmarks and their reference baselines; RUN=regexp selects a subset
	go run ./test/bench -run '$(RUN)'

fuzz: ## run every fuzzer for FUZZTIME (60s)
	.ci/fuzz $(FUZZTIME)

soak: ## run the long versions of the randomised tests
	NODEDB_TEST_SOAK=1 go test -timeout 4h work

ci: ## run all CI checks
	.ci/run

clean: ## remove built files; data directories stay
	rm -rf bin dist
