package xds

import (
	"maps"
	"sync"

	"lictor/internal/foundation/telemetry"
)

// presence reports the proxies of this agent that had a configured stream and now have none. It never learns of a built-in proxy.
type presence struct {
	isRegistered func(id string) bool

	mu      sync.Mutex
	streams map[string]int // by service ID; an entry of 0 stays until the proxy is deregistered
}

func (p *presence) add(id string, streams int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.streams[id] += streams; p.streams[id] == 0 {
		p.removeDeregistered()
	}
}

func (p *presence) removeDeregistered() {
	maps.DeleteFunc(p.streams, func(id string, streams int) bool { return streams == 0 && !p.isRegistered(id) })
}

func (p *presence) collect(emit telemetry.Emit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removeDeregistered()
	for id, streams := range p.streams {
		if streams == 0 {
			emit("xds.server.proxyDisconnected", 1, telemetry.Label{Name: "proxy", Value: id})
		}
	}
}
