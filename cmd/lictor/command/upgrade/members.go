package upgrade

import (
	"net/url"
	"slices"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/release"
)

const consul = "Consul" // in place of a release

// A member is a gossip member with its release, which is empty if it is unknown.
type member struct {
	apiclient.Member
	Release string
}

// members returns the members of the datacenter that have not left.
func (k *cluster) members() ([]member, error) {
	members, err := get[[]member](k, "/v1/agent/members", url.Values{"releases": {""}})
	members = slices.DeleteFunc(members, func(m member) bool { return m.State() == "left" })
	for i, m := range members {
		if m.Name == k.self.Config.NodeName {
			members[i].Release = k.release
		} else if !release.Valid(m.Release) {
			members[i].Release = consul
		}
	}
	return members, err
}
