package raftstore

import (
	"slices"
	"strings"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Release is a version of Lictor with the server features that it introduced.
type Release struct {
	Version string
	// Explicit features are first used on request, and work as soon as every server supports them.
	Explicit []string
	// Automatic features would be used without any operator action, so they wait until the upgrade is finalized.
	Automatic []string
	// Finalizable is set from 0.3.0 on. Such a release has the further feature "v" + Version, and requiring that feature
	// finalizes the upgrade to it.
	Finalizable bool
}

const finalizationPrefix = "v"

func (r Release) finalization() string { return finalizationPrefix + r.Version }

// finalizedVersion returns the release that a feature finalizes, if it is such a feature. The release may be a later one.
func finalizedVersion(feature string) (version string, ok bool) {
	version, ok = strings.CutPrefix(feature, finalizationPrefix)
	return version, ok && version != "" && '0' <= version[0] && version[0] <= '9'
}

func (r Release) features() []string {
	names := slices.Concat(r.Explicit, r.Automatic)
	if r.Finalizable {
		names = append(names, r.finalization())
	}
	return names
}

// Releases lists releases, oldest first. The last is the running one.
type Releases []Release

func (rs Releases) current() Release { return rs[len(rs)-1] }

// Features lists the features of all releases, oldest first.
func (rs Releases) Features() []string {
	var names []string
	for _, r := range rs {
		names = append(names, r.features()...)
	}
	return names
}

// introduced returns the position of the release that introduced a feature. For an unknown feature it returns the last.
func (rs Releases) introduced(feature string) int {
	if i := slices.IndexFunc(rs, func(r Release) bool { return slices.Contains(r.features(), feature) }); i >= 0 {
		return i
	}
	return len(rs) - 1
}

// oldest returns the position of the oldest release that has all the features.
func (rs Releases) oldest(features []string) int {
	oldest := 0
	for _, name := range features {
		oldest = max(oldest, rs.introduced(name))
	}
	return oldest
}

// versionOf returns the release of a server that advertises these features.
func (rs Releases) versionOf(advertised []string) string {
	for _, name := range slices.Backward(advertised) {
		if version, ok := finalizedVersion(name); ok {
			return version
		}
	}
	version := rs[0].Version
	for _, r := range rs {
		if !slices.ContainsFunc(r.features(), func(name string) bool { return !slices.Contains(advertised, name) }) {
			version = r.Version
		}
	}
	return version
}

// allow fails for an automatic feature that is not in use, unless its release or a later one is finalized.
func (rs Releases) allow(tx *state.Tx, feature string) error {
	i := slices.IndexFunc(rs, func(r Release) bool { return slices.Contains(r.Automatic, feature) })
	finalized := func(r Release) bool { return RequiredFeatures.Get(tx, r.finalization()) != nil }
	if i < 0 || RequiredFeatures.Get(tx, feature) != nil || slices.ContainsFunc(rs[i:], finalized) {
		return nil
	}
	return rpc.Errorf(rpc.Invalid, "%s is disabled until the upgrade is finalized: run lictor operator upgrade finalize", feature)
}
