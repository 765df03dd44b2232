package catalog

// dropEmptyFields makes a proxy with empty optional fields encode and compare like one without them.
func (p *Proxy) dropEmptyFields() {
	if p.AccessLogs.IsZero() {
		p.AccessLogs = nil
	}
	if len(p.EnvoyExtensions) == 0 {
		p.EnvoyExtensions = nil
	}
}
