package xds

import (
	"maps"
	"sync"

	"lictor/internal/foundation/telemetry"
	"lictor/internal/mesh/xds/resources"
)

// presence reports the proxies of this agent that had a configured stream and now have none, and those that are closed.
// It never learns of a built-in proxy.
type presence struct {
	serial func(id string) uint64

	mu       sync.Mutex
	proxies  map[string]attendance // by service ID; an entry without streams stays until the proxy is deregistered
	closures map[*configuration][]resources.Closure
}

type attendance struct {
	streams int
	serial  uint64 // of the registration when the last stream ended
}

// setClosures records the traffic that a connected proxy denies because of its extensions.
func (p *presence) setClosures(c *configuration, closures []resources.Closure) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closures[c] = closures; len(closures) == 0 {
		delete(p.closures, c)
	}
}

func (p *presence) add(id string, streams int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.proxies[id] = attendance{p.proxies[id].streams + streams, p.serial(id)}
	if p.proxies[id].streams == 0 {
		p.removeDeregistered()
	}
}

func (p *presence) removeDeregistered() {
	maps.DeleteFunc(p.proxies, func(id string, a attendance) bool {
		return a.streams == 0 && (a.serial == 0 || a.serial != p.serial(id))
	})
}

func (p *presence) collect(emit telemetry.Emit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removeDeregistered()
	closed := map[[3]telemetry.Label]bool{} // a proxy has two streams during a hot restart
	for config, closures := range p.closures {
		for _, c := range closures {
			closed[[3]telemetry.Label{{Name: "proxy", Value: config.id.ID}, {Name: "direction", Value: c.Direction}, {Name: "extension", Value: c.Extension}}] = true
		}
	}
	for labels := range closed {
		emit("xds.server.proxyClosed", 1, labels[:]...)
	}
	for id, a := range p.proxies {
		if a.streams == 0 {
			emit("xds.server.proxyDisconnected", 1, telemetry.Label{Name: "proxy", Value: id})
		}
	}
}
