package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"lictor/internal/mesh/configentry"
)

const peeringRemedy = "Lictor peers only with Lictor, so all connected peers must move together, and calls between them fail meanwhile. " +
	"Run consul peering delete, migrate the clusters and all their agents, then peer them again under the same names, with -mesh for mesh traffic. " +
	"Config entries carry over, but imported virtual IPs change. See docs/reference/migration.md#cluster-peerings."

// peerDenies finds the local "*" denies of a cluster that exports to peers. It reads config entries, which outlast the peerings that
// must be deleted before a migration.
type peerDenies struct {
	consumers []string            // the peers in exported-services
	denies    map[string][]string // by destination: the peers that have a "*" source of their own there
}

func (p *peerDenies) addConfigEntry(row stateRow) error {
	var entry struct {
		Services []struct{ Consumers []struct{ Peer string } }
		Sources  []intentionSource
	}
	if kind := row.join("", "Kind"); kind != configentry.ExportedServices && kind != configentry.ServiceIntentions {
		return nil
	}
	if err := json.Unmarshal([]byte(row.join("", "Text")), &entry); err != nil {
		return fmt.Errorf("decode %s: %w", row.join("/", "Kind", "Name"), err)
	}
	for _, s := range entry.Services {
		for _, c := range s.Consumers {
			if c.Peer != "" {
				p.consumers = append(p.consumers, c.Peer)
			}
		}
	}
	if slices.ContainsFunc(entry.Sources, intentionSource.isLocalWildcardDeny) {
		var decided []string
		for _, s := range entry.Sources {
			if s.Name == "*" {
				decided = append(decided, s.Peer)
			}
		}
		if p.denies == nil {
			p.denies = map[string][]string{}
		}
		p.denies[row.join("", "Name")] = decided
	}
	return nil
}

type intentionSource struct {
	Name, Peer, SamenessGroup, Action string
	Permissions                       []struct{ Action string }
}

func (s intentionSource) isLocalWildcardDeny() bool {
	denies := s.Action == configentry.Deny || slices.Contains(s.Permissions, struct{ Action string }{configentry.Deny})
	return denies && s.Name == "*" && s.Peer == "" && s.SamenessGroup == ""
}

// checkPeerDenies warns of calls that Consul admits under default allow, because a local "*" never matches a peer there.
func (k *clusterCheck) checkPeerDenies(p peerDenies) {
	d := k.defaults
	if cmp.Or(d.DefaultIntentionPolicy, d.ACLDefaultPolicy, d.ACLResolverSettings.ACLDefaultPolicy) == configentry.Deny {
		return
	}
	var destinations []string
	for destination, decided := range p.denies {
		if slices.ContainsFunc(p.consumers, func(peer string) bool { return !slices.Contains(decided, peer) }) {
			destinations = append(destinations, destination)
		}
	}
	reportNames(k.warn, destinations, `Intentions with the source "*" deny only local callers in Consul, but also those of peers in Lictor. Their destinations`,
		"Before you peer again with -mesh, add a source with Peer for each service of a peer that must keep its access.")
}
