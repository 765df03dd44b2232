package proccluster

import (
	"regexp"
	"testing"

	"lictor/internal/foundation/release"
)

// The Makefile and the suites take the last row as the previous release.
func TestReleasesAreInOrder(t *testing.T) {
	commit := regexp.MustCompile(`^[0-9a-f]{7,40}$`)
	var previous Release
	for _, r := range Releases() {
		if !release.Valid(r.Version) || !commit.MatchString(r.Commit) || previous.AtLeast(r.Version) {
			t.Errorf("releases.txt: got %q, want a version after %q, one space and a commit", r, previous.Version)
		}
		previous = r
	}
}
