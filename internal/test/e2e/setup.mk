# What the steps in .ci/steps need. It is downloaded and built first, so that suites can run side by side and without a network.
.PHONY: modules web-deps api-clients skewable skewable-k8s

MODULES := $(LINTED_MODULES) cmd/lictor-discover
modules:
	for module in $(MODULES); do $(GO) mod download -C $$module || exit; done
web-deps: $(WEB_DEPS)
api-clients: build
	$(E2E) -run 'Client/./^$$' ./internal/test/e2e/apisuite
# An agent whose clocks a test can move. Its overlay of Go's library recompiles every package: see internal/test/kit/movedclock.
skewable:
	$(GO) run ./internal/test/kit/movedclock/overlay "$$($(GO) env GOROOT)" bin/overlay
	$(GO) build -overlay bin/overlay/overlay.json -ldflags '$(GO_LDFLAGS)' -o bin/lictor-skewable ./cmd/lictor
skewable-k8s: skewable
	$(GO) build -C cmd/lictor-k8s -overlay $(abspath bin/overlay/overlay.json) -ldflags '$(GO_LDFLAGS)' -o $(abspath bin/lictor-k8s-skewable) .

# cross-OS-ARCH fills the build cache for a platform.
cross-%:
	GOOS=$(firstword $(subst -, ,$*)) GOARCH=$(lastword $(subst -, ,$*)) $(GO) build -ldflags '-s -w' -o /dev/null ./cmd/lictor
