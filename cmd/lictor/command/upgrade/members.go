package upgrade

import (
	"net/url"
	"slices"
	"strings"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/release"
)

const (
	firstRelease = "0.1.0"
	consul       = "Consul" // in place of a release

	// showsReleases is the first release with /v1/agent/members?releases.
	showsReleases = "0.4.0"
)

// A member is a gossip member with its release, which is empty if it is unknown.
type member struct {
	apiclient.Member
	Release string
}

// members returns the members of the datacenter that have not left.
func (k *cluster) members() ([]member, error) {
	members, err := k.pool(url.Values{"releases": {""}})
	for i, m := range members {
		switch {
		case m.Name == k.self.Config.NodeName:
			members[i].Release = k.release
		case m.Release == "" && m.IsServer():
			members[i].Release = k.serverRelease(m.Name)
		}
	}
	return members, err
}

func (k *cluster) pool(query url.Values) ([]member, error) {
	members, err := get[[]member](k, "/v1/agent/members", query)
	members = slices.DeleteFunc(members, func(m member) bool { return m.State() == "left" })
	for i, m := range members {
		if !release.Valid(m.Release) {
			members[i].Release = k.releaseOfBuild(m.Tags["build"])
		}
	}
	return members, err
}

// releaseOfBuild derives a release from the tag "VERSION:COMMIT" of a member for which the agent shows none.
func (k *cluster) releaseOfBuild(build string) string {
	version, commit, _ := strings.Cut(build, ":")
	switch {
	case version != k.self.Config.Version: // all releases claim the same version of Consul
		return consul
	case strings.HasPrefix(commit, "ef655cd"):
		return firstRelease
	case release.AtLeast(k.release, showsReleases) && commit == "":
		return firstRelease
	case release.AtLeast(k.release, showsReleases):
		return consul
	case commit != "" && build == k.self.Member.Tags["build"]:
		return k.release
	case commit == "" && k.release == firstRelease: // a later release would not change the starting point
		return firstRelease
	}
	return map[string]string{
		"8fc11c4e": "0.2.0", "835bec73": "0.3.0", "86ab8eb5": "0.4.0", "04431816": "0.5.0", "134a1fa1": "0.6.0", "c60bc282": "0.7.0",
		"00f0ddca": "0.7.1", "d42d4e5d": "0.7.2", "9ca6b006": "0.8.0", "812f6334": "0.9.0", "81696d58": "0.10.0", "ee94c603": "0.11.0",
	}[commit]
}

// upgradeStatus is the response of /v1/operator/upgrade, which 0.3.0 introduced.
type upgradeStatus struct {
	Release   string
	Finalized bool
	Pending   []string // features of 0.3.0 and 0.4.0
	Servers   []struct{ Name, Release string }
}

// serverRelease returns the release of a server according to the upgrade status, or "" if that is not available.
func (k *cluster) serverRelease(name string) string {
	status, _ := get[upgradeStatus](k, "/v1/operator/upgrade", nil)
	for _, s := range status.Servers {
		if s.Name == name && release.Valid(s.Release) {
			return s.Release
		}
	}
	return ""
}

// hasServerBefore reports whether a live server is known to run a release before version.
func (k *cluster) hasServerBefore(version string) bool {
	members, _ := k.members()
	return slices.ContainsFunc(members, func(m member) bool {
		return m.IsServer() && m.State() == "alive" && release.Valid(m.Release) && !release.AtLeast(m.Release, version)
	})
}
