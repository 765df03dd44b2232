package proccluster

import (
	_ "embed"
	"strings"

	"lictor/internal/foundation/release"
)

//go:embed releases.txt
var releaseTable string

// A Release is a row of releases.txt.
type Release struct{ Version, Commit string }

// Releases returns every release, oldest first.
func Releases() []Release {
	var all []Release
	for line := range strings.Lines(releaseTable) {
		if version, commit, _ := strings.Cut(strings.TrimSpace(line), " "); version != "" && version != "#" {
			all = append(all, Release{version, commit})
		}
	}
	return all
}

// Previous returns the last release. It is the only one that tests run: the data of earlier ones comes from fixtures.
func Previous() Release {
	all := Releases()
	return all[len(all)-1]
}

// PreviousBinary returns the absolute path at which the Makefile builds the previous release.
func PreviousBinary() string { return Bin("lictor-" + Previous().Commit) }

// AtLeast reports whether r is the given version or a later one.
func (r Release) AtLeast(version string) bool { return release.AtLeast(r.Version, version) }
