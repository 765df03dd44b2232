package architecture

import (
	"go/version"
	"os/exec"
	"runtime"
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

// The built-in proxy relies on how net/http frames and encodes HTTP/2, which depends on the toolchain and not on go.mod.
func TestGoHasReviewedMinorVersion(t *testing.T) {
	const reviewed = "go1.26"
	toolchain, _, _ := strings.Cut(runtime.Version(), " ") // experiments may follow the version
	if version.Lang(toolchain) != reviewed {
		t.Errorf("Go is %s, but %s was reviewed: work through %q in docs/internals/architecture.md, then update this test",
			runtime.Version(), reviewed, "Code underneath libraries")
	}
}
