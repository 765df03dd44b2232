package proccluster

import (
	"regexp"
	"testing"

	"lictor/internal/foundation/release"
)

// The gate takes the last row, and the suites take all rows from a version on.
func TestReleasesAreInOrder(t *testing.T) {
	commit := regexp.MustCompile(`^[0-9a-f]{7,40}$`)
	var previous Release
	for _, r := range ReleasesFrom("0.1.0") {
		if !release.Valid(r.Version) || !commit.MatchString(r.Commit) || previous.AtLeast(r.Version) {
			t.Errorf("releases.txt: got %q, want a version after %q, one space and a commit", r, previous.Version)
		}
		previous = r
	}
}
