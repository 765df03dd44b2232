package migrate

import (
	"encoding/json"
	"fmt"

	"lictor/internal/mesh/configentry"
)

// intentionCoverage tells whether intentions leave any traffic to the default policy.
type intentionCoverage struct {
	matchesAll     bool // an intention has the source and destination "*"
	hasPermissions bool // a request that matches none of them gets the default policy, even so
}

func (c *intentionCoverage) addConfigEntry(row stateRow) error {
	if row.join("", "Kind") != configentry.ServiceIntentions {
		return nil
	}
	var entry configentry.Intentions
	if err := json.Unmarshal([]byte(row.join("", "Text")), &entry); err != nil {
		return fmt.Errorf("decode %s: %w", row.join("/", "Kind", "Name"), err)
	}
	for _, s := range entry.Sources {
		c.matchesAll = c.matchesAll || (row.join("", "Name") == "*" && s.Name == "*" && s.Peer == "" && s.SamenessGroup == "")
		c.hasPermissions = c.hasPermissions || len(s.Permissions) > 0
	}
	return nil
}

func (c intentionCoverage) usesDefault() bool { return !c.matchesAll || c.hasPermissions }

// agentDefaults is the part of an agent's DebugConfig that decides mesh traffic without a matching intention.
type agentDefaults struct {
	ACLsEnabled            bool
	ACLDefaultPolicy       string // older versions report it here
	ACLResolverSettings    struct{ ACLDefaultPolicy string }
	DefaultIntentionPolicy string
}

// checkDefaultDeny blocks a migration that would open the mesh: without ACLs, Consul applies acl.default_policy to Envoy, and Lictor
// does not. The running agent counts besides the files, which may be missing or incomplete.
func (k *clusterCheck) checkDefaultDeny(inv *inventory) {
	d := k.defaults
	opens := !d.ACLsEnabled && d.DefaultIntentionPolicy == "" && (d.ACLDefaultPolicy == "deny" || d.ACLResolverSettings.ACLDefaultPolicy == "deny")
	if c := k.config; c != nil {
		opens = c.MeshIgnoresDefaultDeny() || (opens && c.Mesh.Intentions == "")
	}
	if opens && len(inv.proxyNodes) > 0 && inv.intentions.usesDefault() {
		k.block("acl.default_policy is deny, but ACLs are disabled. Consul's proxies deny traffic that matches no intention, and Lictor's would allow it.",
			`Give every Lictor agent default_intention_policy = "deny", and pass it here in an additional file. Consul 1.16 rejects the key in its files.`)
	}
}
