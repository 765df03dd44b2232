package raftstore

import (
	"slices"
	"strings"

	"lictor/internal/foundation/release"
)

// A Feature is something that the previous release cannot read or do.
type Feature struct {
	Name  string // is stored, and must never change
	Title string // is what the manual calls the feature
}

// Releases describes the running release, and the previous one that may run beside it.
type Releases struct {
	Previous, Current string
	// Features are new in Current. They are first used on request, and work as soon as every server supports them.
	// A feature that is not listed is one that Previous has too.
	Features []Feature
	// Finalizable is set if Current changes replicated data without an operator's action. It then has the further feature
	// "v" + Current, and requiring that feature finalizes the upgrade.
	Finalizable bool
}

const finalizationPrefix = "v"

// finalization returns the feature that finalizes the upgrade to a release.
func finalization(version string) string { return finalizationPrefix + version }

// finalizedVersion returns the release that a feature finalizes, if it is such a feature.
func finalizedVersion(feature string) (version string, ok bool) {
	version, ok = strings.CutPrefix(feature, finalizationPrefix)
	return version, ok && release.Valid(version)
}

// Supports reports whether an agent that runs the release version has a feature. It is the only place that decides this.
// A version before Previous has no features, and a version after Current has all.
func (rs Releases) Supports(version, feature string) bool {
	return release.AtLeast(version, rs.introducedIn(feature))
}

// isNew reports whether the previous release lacks a feature.
func (rs Releases) isNew(feature string) bool {
	if rs.Finalizable && feature == finalization(rs.Current) {
		return true
	}
	return slices.ContainsFunc(rs.Features, func(f Feature) bool { return f.Name == feature })
}

// introducedIn returns the older of the two releases that has a feature.
func (rs Releases) introducedIn(feature string) string { return rs.oldest([]string{feature}) }

// oldest returns the older of the two releases that has all the features.
func (rs Releases) oldest(features []string) string {
	if slices.ContainsFunc(features, rs.isNew) {
		return rs.Current
	}
	return rs.Previous
}
