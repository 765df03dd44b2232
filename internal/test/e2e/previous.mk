# The previous release, which suites upgrade from and compare with.
.PHONY: previous previous-k8s upgrade-fixtures

# It is the last row of this table, and is built from git history. In a checkout without it, copy its files to these paths.
PREVIOUS_COMMIT := $(shell sed -n '$$s/.* //p' internal/test/kit/proccluster/releases.txt)
PREVIOUS := bin/lictor-$(PREVIOUS_COMMIT)
PREVIOUS_K8S := bin/lictor-k8s-$(PREVIOUS_COMMIT)
PREVIOUS_CHART := bin/chart-$(PREVIOUS_COMMIT).tgz

previous: $(PREVIOUS)
previous-k8s: $(PREVIOUS_K8S)
upgrade-fixtures: $(PREVIOUS)
	$(UPGRADE_TEST) -run TestGenerateFixtures -generate

$(PREVIOUS):
	GO='$(GO)' TAGS=$(TAGS) .ci/build-release $(PREVIOUS_COMMIT) $@
$(PREVIOUS_K8S):
	GO='$(GO)' TAGS=$(TAGS) .ci/build-release $(PREVIOUS_COMMIT) $@ cmd/lictor-k8s
$(PREVIOUS_CHART):
	mkdir -p bin && git archive --prefix=lictor/ -o $@ $(PREVIOUS_COMMIT):dist/helm/lictor
