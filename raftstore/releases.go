package raftstore

import (
	"slices"
	"strings"

	"lictor/internal/foundation/release"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Feature is something that older releases cannot read or do.
type Feature struct {
	Name  string // is stored, and must never change
	Title string // is what the manual calls the feature
}

// A Release is a version of Lictor with the features that it introduced.
type Release struct {
	Version string
	// Explicit features are first used on request, and work as soon as every server supports them.
	Explicit []Feature
	// Automatic features would be used without any operator action, so they wait until the upgrade is finalized.
	Automatic []Feature
	// Unrecorded features are used whenever the peers support them, and are never required. New stored data must not be one.
	Unrecorded []Feature
	// Finalizable marks a release, from 0.3.0 on, that changes replicated data without an operator's action. Such a release has
	// the further feature "v" + Version, and requiring that feature finalizes the upgrade to it.
	Finalizable bool
}

const finalizationPrefix = "v"

func (r Release) finalization() string { return finalizationPrefix + r.Version }

// finalizedVersion returns the release that a feature finalizes, if it is such a feature. The release may be a later one.
func finalizedVersion(feature string) (version string, ok bool) {
	version, ok = strings.CutPrefix(feature, finalizationPrefix)
	return version, ok && release.Valid(version)
}

func (r Release) features() []Feature {
	features := slices.Concat(r.Explicit, r.Automatic, r.Unrecorded)
	if r.Finalizable {
		features = append(features, Feature{r.finalization(), "release " + r.Version})
	}
	return features
}

// Releases lists releases, oldest first. The last is the running one, and at least one is finalizable.
type Releases []Release

func (rs Releases) current() Release { return rs[len(rs)-1] }

// finalizable returns the releases that need a finalization, newest first.
func (rs Releases) finalizable() []Release {
	var found []Release
	for _, r := range slices.Backward(rs) {
		if r.Finalizable {
			found = append(found, r)
		}
	}
	return found
}

// finalizationTarget returns the release whose finalization completes an upgrade to the running one.
func (rs Releases) finalizationTarget() Release { return rs.finalizable()[0] }

// Supports reports whether an agent that runs the release version has a feature. It is the only place that decides this.
// An empty version has no features, and a version after the running one has all that this release knows.
func (rs Releases) Supports(version, feature string) bool {
	i, _, known := rs.find(feature)
	return known && release.AtLeast(version, rs[i].Version)
}

// find returns a feature and the position of the release that introduced it. An unknown feature gets the last position,
// and its name as the title.
func (rs Releases) find(name string) (position int, feature Feature, known bool) {
	for i, r := range rs {
		for _, f := range r.features() {
			if f.Name == name {
				return i, f, true
			}
		}
	}
	return len(rs) - 1, Feature{name, name}, false
}

// introduced returns the position of the release that introduced a feature.
func (rs Releases) introduced(feature string) int {
	i, _, _ := rs.find(feature)
	return i
}

func (rs Releases) title(feature string) string {
	_, f, _ := rs.find(feature)
	return f.Title
}

// oldest returns the position of the oldest release that has all the features.
func (rs Releases) oldest(features []string) int {
	oldest := 0
	for _, name := range features {
		oldest = max(oldest, rs.introduced(name))
	}
	return oldest
}

// pending lists the automatic features that wait for a finalization.
func (rs Releases) pending(tx *state.Tx) []string {
	var names []string
	for _, r := range rs {
		for _, f := range r.Automatic {
			if rs.allow(tx, f.Name) != nil {
				names = append(names, f.Name)
			}
		}
	}
	return names
}

// allow fails for an automatic feature that is not in use, unless its release or a later one is finalized.
func (rs Releases) allow(tx *state.Tx, name string) error {
	i, feature, _ := rs.find(name)
	finalized := func(r Release) bool { return RequiredFeatures.Get(tx, r.finalization()) != nil }
	if !slices.Contains(rs[i].Automatic, feature) || RequiredFeatures.Get(tx, name) != nil || slices.ContainsFunc(rs[i:], finalized) {
		return nil
	}
	return rpc.Errorf(rpc.Invalid, "%s is disabled until the upgrade is finalized: run lictor operator upgrade finalize", name)
}
