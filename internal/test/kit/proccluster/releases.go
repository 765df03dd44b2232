package proccluster

import (
	_ "embed"
	"slices"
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

// ReleasesFrom returns the release with the given version and all later ones, oldest first. It panics if the version is not listed.
func ReleasesFrom(version string) []Release {
	all := Releases()
	i := slices.IndexFunc(all, func(r Release) bool { return r.Version == version })
	if i < 0 {
		panic("releases.txt does not list " + version)
	}
	return all[i:]
}

// Released returns the release with the given version. It panics if the version is not listed.
func Released(version string) Release { return ReleasesFrom(version)[0] }

// Binary returns the absolute path at which the Makefile builds the release.
func (r Release) Binary() string { return Bin("lictor-" + r.Commit) }

// AtLeast reports whether r is the given version or a later one.
func (r Release) AtLeast(version string) bool { return release.AtLeast(r.Version, version) }
