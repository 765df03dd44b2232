package local

import (
	"slices"
	"testing"
	"time"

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

func TestSidecarGetsAnAliasOfItsService(t *testing.T) {
	const own, added = "service:web-sidecar-proxy", "service:web-sidecar-proxy:alias"
	for name, tt := range map[string]struct {
		check *catalog.CheckDefinition
		want  []string
	}{
		"default checks":          {nil, []string{own + ":1", own + ":2"}},
		"own check":               {ttl(time.Hour), []string{own, added}},
		"own alias":               {&catalog.CheckDefinition{AliasService: "web"}, []string{own}},
		"own alias with the node": {&catalog.CheckDefinition{AliasService: "web", AliasNode: "node1"}, []string{own}},
		"alias of another node":   {&catalog.CheckDefinition{AliasService: "web", AliasNode: "other"}, []string{own, added}},
		"alias of a database":     {&catalog.CheckDefinition{AliasService: "db"}, []string{own, added}},
	} {
		b := open(t, nil)
		b.register(webAt("", catalog.ServiceDefinition{Check: tt.check}))
		if got := sortedKeys(b.Checks()); !slices.Equal(got, tt.want) {
			t.Errorf("%s: the checks are %v, want %v", name, got, tt.want)
		}
		b.Stop()
	}
}

func TestSidecarWithOwnCheckFollowsItsService(t *testing.T) {
	const sidecar = "web-sidecar-proxy"
	for _, mutual := range []bool{false, true} {
		withLiveAgent(t, func(a *liveAgent) {
			d := webAt("", catalog.ServiceDefinition{Check: &catalog.CheckDefinition{TCP: "proxy:1", Interval: sidecarInterval}})
			d.Check = probe("", "web:1")
			if mutual {
				d.Checks = []*catalog.CheckDefinition{{AliasService: sidecar}}
			}
			a.register(d)
			a.expect(sidecar, 15*time.Second, true)
			for _, target := range []string{"web:1", "proxy:1"} {
				a.down.Store(target, true)
				a.expect(sidecar, 15*time.Second, false)
				a.expect("web", 0, target == "proxy:1" && !mutual)
				a.down.Delete(target)
				a.expect(sidecar, 15*time.Second, true)
				a.expect("web", 0, true)
			}
			a.must(a.SetServiceMaintenance(a.t.Context(), "web", true, "", ""))
			a.expect(sidecar, 0, false)
		})
	}
}
