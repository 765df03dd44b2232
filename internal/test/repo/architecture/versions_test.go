package architecture

import (
	"cmp"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Lictor relies on behaviour and private fields that these libraries do not promise, so even a minor release needs a review.
func TestRaftAndGossipLibrariesHaveReviewedVersions(t *testing.T) {
	const raftReview, gossipReview = `the "On upgrade" items in docs/internals/raft.md`, "the workarounds in gossip/DESIGN.md"
	for _, library := range []struct{ path, reviewed, review string }{
		{"github.com/hashicorp/raft", "v1.7.3", raftReview},
		{"github.com/hashicorp/raft-wal", "v0.4.2", raftReview},
		{"github.com/hashicorp/raft-boltdb/v2", "v2.3.1", raftReview},
		{"github.com/hashicorp/memberlist", "v0.6.0", gossipReview},
		{"github.com/hashicorp/serf", "v0.10.4", gossipReview},
	} {
		out, err := exec.Command("go", "list", "-m", "-f", "{{.Version}}{{with .Replace}} replaced by {{.}}{{end}}", library.path).Output()
		if err != nil {
			t.Fatalf("go list -m %s: %v", library.path, err)
		}
		if used := strings.TrimSpace(string(out)); used != library.reviewed {
			t.Errorf("%s is %s, but %s was reviewed: work through %s, then update this test", library.path, used, library.reviewed, library.review)
		}
	}
}

func TestCheckGo(t *testing.T) {
	for _, c := range []struct {
		version, says string
		fails         bool
	}{
		{version: "go1.26.12"}, {version: "go1.26.100 X:boringcrypto"}, {version: "go1.27.5-X:nojsonv2"},
		{version: "go1.26.8", says: "warning: .* go1.26.12 or later"},
		{version: "go1.27.0", says: "warning: .* go1.27.5 or later"},
		{version: "go1.27rc2", says: "warning: .* go1.27.5 or later"},
		{version: "go1.28.1", says: "not been reviewed", fails: true},
		{version: "go1.270.9", says: "not been reviewed", fails: true},
	} {
		out, err := exec.Command("../../../../dist/check-go", c.version).CombinedOutput()
		if (err != nil) != c.fails || !regexp.MustCompile(cmp.Or(c.says, "^$")).Match(out) {
			t.Errorf("%s: %v: %s", c.version, err, out)
		}
	}
}
