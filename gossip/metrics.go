package gossip

import metrics "github.com/armon/go-metrics"

// metricLabels returns the label that distinguishes LAN from WAN metrics.
func (p *Pool) metricLabels() []metrics.Label {
	if p.cfg.Kind == WAN {
		return []metrics.Label{{Name: "network", Value: "wan"}}
	}
	return []metrics.Label{{Name: "network", Value: "lan"}}
}

// udpCounter returns a function that counts received bytes. memberlist counts them only in its own transport.
func (p *Pool) udpCounter() func(bytes int) {
	name, labels := []string{"memberlist", "udp", "received"}, p.metricLabels()
	return func(bytes int) { metrics.IncrCounterWithLabels(name, float32(bytes), labels) }
}
