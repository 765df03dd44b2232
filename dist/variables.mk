# The Makefile's variables: paths, the version, and the flags of every go command.
GO ?= go
BIN := bin/lictor
PREFIX ?= /usr/local
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 freebsd/amd64 windows/amd64
DISCOVER_PLATFORMS ?= $(PLATFORMS)
VERSION := $(shell sed -n 's/.*lictorVersion = "\(.*\)"/\1/p' cmd/lictor/buildinfo.go)
COMMIT := $(shell test -e .git && git rev-parse HEAD 2>/dev/null)
DATE := $(shell test -e .git && git log -1 --no-show-signature --format=%cI 2>/dev/null)
# If Go cannot download the toolchain in go.mod, it works only outside the module. A version that the user has named stays required.
ifeq ($(shell $(GO) version >/dev/null 2>&1 || $(GO) -C / env GOTOOLCHAIN 2>/dev/null),auto)
$(warning cannot download the Go version that go.mod names, so the installed Go is used)
export GOTOOLCHAIN := local
endif
# Aligning functions to 16 bytes instead of 32 saves half a megabyte on amd64.
GO_LDFLAGS = -s -w -funcalign=16 -X main.lictorVersion=$(VERSION) -X main.buildCommit=$(COMMIT) -X main.buildDate=$(DATE)
# Leave out the validation code of Envoy's types, which halves their size, and gRPC's request tracing.
TAGS := disable_pgv,grpcnotrace
# Every go command gets the same flags, so that each package is compiled once. Without debug information, which the binaries
# omit anyway, and with less garbage collection, the compiler needs a quarter less CPU.
BUILD_FLAGS := -tags=$(TAGS) -trimpath -gcflags=all=-dwarf=false '-toolexec=env GOGC=600'
export GOFLAGS := $(filter-out $(BUILD_FLAGS),$(shell $(GO) -C / env GOFLAGS 2>/dev/null)) $(BUILD_FLAGS)
export CGO_ENABLED := 0
WEB := httpapi/ui/web
WEB_DEPS := $(WEB)/node_modules/.package-lock.json
GO_TEST = $(GO) test -vet=off
# $(call list,PREFIX) FILE prints the targets that start with PREFIX and have a comment.
list = awk -F ':.* \#\# ' '/^\#\#@/ { print substr($$0, 5) } NF > 1 && /^[a-z0-9-]+:/ { sub(/^$(1)/, "", $$1); printf "  %-15s %s\n", $$1, $$2 }'
