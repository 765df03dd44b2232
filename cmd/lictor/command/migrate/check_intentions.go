package migrate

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
	if opens && len(inv.proxyNodes) > 0 {
		k.block("acl.default_policy is deny, but ACLs are disabled. Consul's proxies deny traffic that matches no intention, and Lictor's would allow it.",
			`Give every Lictor agent default_intention_policy = "deny", and pass it here in an additional file. Consul 1.16 rejects the key in its files.`)
	}
}
