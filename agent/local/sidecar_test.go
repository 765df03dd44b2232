package local

import (
	"testing"

	"lictor/catalog"
)

const listeningCheck = "service:web-sidecar-proxy:1"

func webAt(address string, sidecar catalog.ServiceDefinition) *catalog.ServiceDefinition {
	sidecar.Port = 21000
	return &catalog.ServiceDefinition{Name: "web", Address: address, Port: 80, Connect: &catalog.ConnectDefinition{SidecarService: &sidecar}}
}

// expectDials compares the addresses that a running TCP check dials.
func (b *fixture) expectDials(id, first, second string) {
	b.t.Helper()
	b.runner.mu.Lock()
	c := b.runner.checks[id]
	b.runner.mu.Unlock()
	if c.TCPFallback == nil {
		b.t.Fatalf("%s is not a running TCP check", id)
	}
	if got := c.TCPFallback(); c.Definition.TCP != first || got != second {
		b.t.Errorf("%s dials %q and then %q, want %q and %q", id, c.Definition.TCP, got, first, second)
	}
}

func TestDefaultCheckFallback(t *testing.T) {
	const local = "127.0.0.1:21000"
	type definition = catalog.ServiceDefinition
	tcp := func(name string) *catalog.CheckDefinition {
		return &catalog.CheckDefinition{Name: name, TCP: local, Interval: sidecarInterval}
	}
	explicit := func(checks ...*catalog.CheckDefinition) *definition {
		return webAt("10.0.0.2", definition{Checks: checks})
	}
	gateway := func(address, check string) *definition {
		return &definition{Kind: catalog.MeshGatewayKind, Name: "gw", Address: address, Port: 21000, Check: tcp(check)}
	}
	socket := webAt("", definition{})
	socket.Port, socket.SocketPath = 0, "/run/web.sock"
	for name, c := range map[string]struct {
		def               *definition
		id, first, second string
	}{
		"IPv4":                   {webAt("10.0.0.2", definition{}), listeningCheck, local, "10.0.0.2:21000"},
		"IPv6":                   {webAt("fd00::2", definition{}), listeningCheck, local, "[fd00::2]:21000"},
		"IPv6 in brackets":       {webAt("[fd00::2]", definition{}), listeningCheck, local, "[fd00::2]:21000"},
		"host name":              {webAt("web.example", definition{}), listeningCheck, local, "web.example:21000"},
		"loopback":               {webAt("127.0.0.1", definition{}), listeningCheck, local, ""},
		"no address":             {webAt("", definition{}), listeningCheck, local, "10.0.0.1:21000"},
		"Unix socket":            {socket, listeningCheck, local, "10.0.0.1:21000"},
		"own address":            {webAt("10.0.0.2", definition{Address: "10.0.0.3"}), listeningCheck, "10.0.0.3:21000", ""},
		"own address, brackets":  {webAt("", definition{Address: "[fd00::3]"}), listeningCheck, "[fd00::3]:21000", ""},
		"explicit":               {explicit(tcp("mine"), ttl(1e9)), listeningCheck, local, ""},
		"explicit, default name": {explicit(tcp(sidecarCheckName)), "service:web-sidecar-proxy", local, ""},
		"gateway":                {gateway("", "mesh-gateway listening"), "service:gw", local, "10.0.0.1:21000"},
		"gateway, explicit":      {gateway("", "mine"), "service:gw", local, ""},
		"gateway with address":   {gateway("10.0.0.2", "mesh-gateway listening"), "service:gw", local, ""},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			persistent := func(c *Config) { c.DataDir = dir }
			b := open(t, persistent)
			b.register(c.def)
			b.expectDials(c.id, c.first, c.second)
			b.Stop()

			b = open(t, persistent)
			defer b.Stop()
			b.expectDials(c.id, c.first, c.second)
		})
	}
}

// The check's definition does not change, so the check is not restarted.
func TestDefaultCheckFollowsAddress(t *testing.T) {
	b := open(t, nil)
	defer b.Stop()
	at := func(address string) Definitions {
		return Definitions{Services: []*catalog.ServiceDefinition{webAt(address, catalog.ServiceDefinition{})}}
	}
	b.must(b.Reload(at("10.0.0.2"), Settings{}))
	b.expectDials(listeningCheck, "127.0.0.1:21000", "10.0.0.2:21000")
	b.must(b.Reload(at("10.0.0.3"), Settings{}))
	b.expectDials(listeningCheck, "127.0.0.1:21000", "10.0.0.3:21000")
}
