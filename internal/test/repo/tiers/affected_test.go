//go:build linux

package tiers

import (
	"strings"
	"testing"
)

func TestTestFileAffectsOnlyStepsThatRunItsPackage(t *testing.T) {
	p := newProject(t)
	p.write("Makefile", `named:
	go test ./a
browser:
	npm test
filtered:
	.ci/race "$$(go list ./... | grep -v /b$$ | xargs)"
other:
	cd module && go test ./...
lint:
	.ci/lint .
fuzz:
	.ci/fuzz 10s
`)
	p.write("module/go.mod", "module other")
	p.write("module/code.go", "package other")
	p.commit()
	for _, c := range []struct{ file, text, want string }{
		{"a/a_test.go", "package a", "named filtered lint"},
		{"a/below/a_test.go", "package below", "filtered lint"},
		{"b/b_test.go", "package b\nfunc FuzzB()", "lint fuzz"},
		{"module/a/a_test.go", "package a", "other lint"},
		{"b/b.go", "package b", "named browser filtered other lint fuzz"},
	} {
		p.write(c.file, c.text)
		p.commit()
		affected := p.shell(0, `for step in named browser filtered other lint fuzz; do
			[ "$(.ci/affected HEAD~ "make $step")" = no ] || echo $step
		done | xargs`)
		if got := strings.TrimSpace(affected); got != c.want {
			t.Errorf("%s affects %q, want %q", c.file, got, c.want)
		}
	}
}
