package catalog

import "slices"

// ProxyFieldsFeature stands for the proxy settings that DropUnsupported removes.
const ProxyFieldsFeature = "proxy-fields"

// dropEmptyFields makes a proxy with empty optional fields encode and compare like one without them.
func (p *Proxy) dropEmptyFields() {
	if p.AccessLogs.IsZero() {
		p.AccessLogs = nil
	}
	if len(p.EnvoyExtensions) == 0 {
		p.EnvoyExtensions = nil
	}
}

// DropUnsupported removes the proxy settings that version 0.1.0 cannot store, as long as such a server is a Raft peer.
// Otherwise servers would disagree on whether a write changed the row, and so on its ModifyIndex and on later
// check-and-set operations. Anti-entropy restores the settings after the upgrade.
func (s *Service) DropUnsupported(i *Instance) {
	p := &i.Proxy
	central := func(u Upstream) bool { return u.CentrallyConfigured }
	used := p.MutualTLSMode != "" || p.AccessLogs != nil || p.EnvoyExtensions != nil || slices.ContainsFunc(p.Upstreams, central)
	if used && s.PeersSupport != nil && !s.PeersSupport(ProxyFieldsFeature) {
		p.MutualTLSMode, p.AccessLogs, p.EnvoyExtensions = "", nil, nil
		p.Upstreams = slices.DeleteFunc(slices.Clone(p.Upstreams), central)
	}
}
