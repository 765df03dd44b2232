package proxystate

func buildSidecar(b *builder) {
	proxy := &b.Service.Proxy
	b.Leaf = b.leaf(proxy.DestinationServiceName).required()
	b.Intentions = b.intentions(proxy.DestinationServiceName)
	b.JWTProviders = b.jwtProviders(proxy.DestinationServiceName)
	b.PeerCallers = b.peerCallers(proxy.DestinationServiceName)
	for _, u := range proxy.Upstreams {
		if u.CentrallyConfigured || u.DestinationName == "*" {
			continue
		}
		if up := b.upstream(u); up != nil {
			b.Upstreams = append(b.Upstreams, up)
		}
	}
	if proxy.Mode == "transparent" {
		b.implicitUpstreams()
		b.importedUpstreams()
		b.putAliasesLast()
		b.markOptionalTargets()
		b.virtualIPs()
		b.passthroughAddresses()
		b.destinations()
	}
	for _, key := range b.watch.kept {
		b.endpoints(key)
	}
}
