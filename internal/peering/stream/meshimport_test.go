package stream

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/peering"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A peerMesh is what a test's peer says about its mesh.
type peerMesh struct {
	trust    catalog.PeerTrust
	gateways []catalog.PeerGateway
	services []catalog.PeerService
}

// meshSync returns a valid full sync with the service "web", after edit.
func meshSync(edit func(*peerMesh)) *update {
	address := catalog.ServiceAddress{Address: "192.0.2.1", Port: 443}
	m := peerMesh{
		catalog.PeerTrust{TrustDomains: []string{"far.consul"}, Datacenter: "dc2", LocalName: "near",
			Roots: []string{string(must(os.ReadFile("../testdata/roots/rsa.pem")))}},
		[]catalog.PeerGateway{{Node: "n", LAN: address, WAN: address, Status: catalog.Passing}},
		[]catalog.PeerService{{Service: "web", Protocol: "tcp", Healthy: true}},
	}
	if edit != nil {
		edit(&m)
	}
	u := fullSync(1, nil)
	u.Mesh = &meshUpdate{HasPeer: true, Trust: must(m.trust.MarshalMsg(nil))}
	for _, g := range m.gateways {
		u.Mesh.Gateways = append(u.Mesh.Gateways, must(g.MarshalMsg(nil)))
	}
	for _, s := range m.services {
		u.Mesh.Put = append(u.Mesh.Put, must(s.MarshalMsg(nil)))
	}
	return u
}

// connectMesh establishes a peering with mesh traffic, or establishes it again, and starts its stream.
func connectMesh(t *testing.T, log state.Log, name string) *importer {
	must(log.Apply(t.Context(), &peering.Establish{Peering: peering.Peering{ID: name, Name: name, PeerID: name, Mesh: true}, StreamSecret: "secret"}))
	return newImporter(log, must(log.Apply(t.Context(), &peering.Connect{ID: name, StreamHash: peering.Hash("secret")})).(*peering.Peering))
}

func mustApply(t *testing.T, in *importer, u *update) {
	t.Helper()
	if err := in.apply(t.Context(), u); err != nil {
		t.Fatal(err)
	}
}

func meshServices(log state.Log, peer string) (names []string) {
	services, _ := catalog.PeerServices(log.DB().Read(), peer)
	for s := range services {
		names = append(names, strings.ToLower(s.Service))
	}
	return names
}

func invalidMeshUpdates() map[string]*update {
	return map[string]*update{
		"invalid peering name":        meshSync(func(m *peerMesh) { m.trust.LocalName = "a.b" }),
		"0 trust domains":             meshSync(func(m *peerMesh) { m.trust.TrustDomains = nil }),
		"invalid trust domain":        meshSync(func(m *peerMesh) { m.trust.TrustDomains[0] = "*.consul" }),
		"invalid datacenter":          meshSync(func(m *peerMesh) { m.trust.Datacenter = "dc1/svc" }),
		"roots are missing":           meshSync(func(m *peerMesh) { m.trust.Roots = nil }),
		"invalid CA root":             meshSync(func(m *peerMesh) { m.trust.Roots = append(m.trust.Roots, "text") }),
		"exceeds the limit of 131072": meshSync(func(m *peerMesh) { m.trust.Roots = slices.Repeat(m.trust.Roots, 200) }),
		"invalid address":             meshSync(func(m *peerMesh) { m.gateways[0].WAN.Address = "fe80::1%eth0" }),
		"port 0":                      meshSync(func(m *peerMesh) { m.gateways[0].LAN.Port = 0 }),
		`status "fine"`:               meshSync(func(m *peerMesh) { m.gateways[0].Status = "fine" }),
		"128 mesh gateways":           meshSync(func(m *peerMesh) { m.gateways = slices.Repeat(m.gateways, 129) }),
		`name "*" must be a DNS name`: meshSync(func(m *peerMesh) { m.services[0].Service = "*" }),
		`name "" must be a DNS name`:  meshSync(func(m *peerMesh) { m.services[0].Targets = []string{""} }),
		"unknown protocol":            meshSync(func(m *peerMesh) { m.services[0].Protocol = "udp" }),
		"exceeds the limit of 2048":   meshSync(func(m *peerMesh) { m.services[0].Targets = slices.Repeat([]string{"db"}, 1000) }),
		"duplicate service": meshSync(func(m *peerMesh) {
			m.services = append(m.services, catalog.PeerService{Service: "WEB", Protocol: "tcp"})
		}),
		"10000 mesh services": meshSync(func(m *peerMesh) {
			for i := range maxServices {
				m.services = append(m.services, catalog.PeerService{Service: fmt.Sprint(i), Protocol: "tcp"})
			}
		}),
		"without CA roots":             {Mesh: &meshUpdate{HasPeer: true, Put: meshSync(nil).Mesh.Put}},
		"more gateways than addresses": {Gateways: 1},
	}
}

func TestInvalidMeshUpdatesWriteNothingAndSpareOtherPeers(t *testing.T) {
	for want, u := range invalidMeshUpdates() {
		log := newPeering(t)
		bad, good := connectMesh(t, log, "bad"), connectMesh(t, log, "good")
		mustApply(t, bad, meshSync(nil))
		before := log.DB().Read().Version()
		if err := bad.apply(t.Context(), u); err == nil || !strings.Contains(err.Error(), want) || log.DB().Read().Version() != before {
			t.Errorf("want %q and no write, got %v", want, err)
		}
		mustApply(t, good, meshSync(nil))
		if got := meshServices(log, ""); !slices.Equal(got, []string{"web", "web"}) {
			t.Errorf("after %q, the peers have %v", want, got)
		}
	}
}

func TestPeerCannotWriteAnotherPeersServices(t *testing.T) {
	log := newPeering(t)
	mustApply(t, connectMesh(t, log, "good"), meshSync(func(m *peerMesh) { m.services = nil }))
	mustApply(t, connectMesh(t, log, "bad"), meshSync(func(m *peerMesh) { m.services[0].Peer = "good" }))
	if good, bad := meshServices(log, "good"), meshServices(log, "bad"); len(good) != 0 || len(bad) != 1 {
		t.Errorf("good has %v, bad has %v", good, bad)
	}
}

func TestMeshResyncWritesOnlyDifferences(t *testing.T) {
	log := newPeering(t)
	mustApply(t, connectMesh(t, log, "a"), meshSync(func(m *peerMesh) {
		m.services = append(m.services, catalog.PeerService{Service: "db", Protocol: "tcp"})
	}))
	mesh := catalog.FindPeerMesh(log.DB().Read(), "a")
	web, _ := catalog.FindPeerService(log.DB().Read(), "a", "web")
	mustApply(t, connectMesh(t, log, "a"), meshSync(nil))
	if now, _ := catalog.FindPeerService(log.DB().Read(), "a", "web"); now != web || catalog.FindPeerMesh(log.DB().Read(), "a") != mesh {
		t.Error("unchanged rows were written")
	}
	if got := meshServices(log, "a"); !slices.Equal(got, []string{"web"}) {
		t.Errorf("services: %v", got)
	}
	mustApply(t, connectMesh(t, log, "a"), fullSync(1, nil)) // as from an older release
	virtual, _ := catalog.FindPeerVirtualIP(log.DB().Read(), "a", "web")
	if catalog.FindPeerMesh(log.DB().Read(), "a").Trust != nil || virtual != nil || len(meshServices(log, "a")) > 0 {
		t.Error("the peer's mesh outlasts a full sync without it")
	}
}

func TestPeeringWithoutMeshStoresTheSameWhateverThePeerSends(t *testing.T) {
	log := newPeering(t)
	u := meshSync(nil)
	u.Addresses, u.Gateways = []string{"gateway:1", "server:1"}, 1
	mustApply(t, connect(t, log), u)
	var snapshot bytes.Buffer
	must(log.DB().Snapshot().WriteTo(&snapshot))
	for _, added := range []string{"peer-mesh", "peering-routes", "virtual-ips", "\xa4Mesh", "\xa8Gateways"} {
		if bytes.Contains(snapshot.Bytes(), []byte(added)) {
			t.Errorf("the state contains %q", added)
		}
	}
	if !bytes.Contains(snapshot.Bytes(), []byte("gateway:1")) {
		t.Error("the update was not stored")
	}
}

// Whatever a peer sends, a refused update writes nothing, all stored values are valid, and the limit counts exactly the stored services.
func FuzzMeshUpdate(f *testing.F) {
	for _, u := range []*update{meshSync(nil), fullSync(1, nil), {Mesh: &meshUpdate{HasPeer: true}}, {Mesh: &meshUpdate{Delete: []string{"WEB"}}},
		{Names: &namesDelta{Add: []string{"db"}, Remove: []string{"web"}}}} {
		f.Add(must(u.MarshalMsg(nil)), true)
		f.Add(must(u.MarshalMsg(nil)), false)
	}
	f.Fuzz(func(t *testing.T, data []byte, reconnect bool) {
		var u update
		if rpc.Decode(data, &u) != nil {
			return
		}
		log := newPeering(t)
		in := connectMesh(t, log, "a")
		if mustApply(t, in, meshSync(nil)); reconnect {
			in = connectMesh(t, log, "a")
		}
		before := log.DB().Read().Version()
		if err := in.apply(t.Context(), &u); err != nil {
			if log.DB().Read().Version() != before {
				t.Errorf("a refused update was written: %v", err)
			}
			return
		}
		if counted, stored := slices.Sorted(maps.Keys(in.mesh.received)), meshServices(log, ""); !slices.Equal(counted, stored) {
			t.Errorf("counted %q, stored %q", counted, stored)
		}
		checkStoredMesh(t, log.DB().Read())
	})
}

func checkStoredMesh(t *testing.T, tx *state.Tx) {
	m := catalog.FindPeerMesh(tx, "a")
	if m.Trust != nil && peering.ValidateTrust(m.Trust) != nil {
		t.Errorf("stored %+v", m.Trust)
	}
	for _, g := range m.Gateways {
		if m.Trust == nil || peering.ValidateGateway(&g) != nil {
			t.Errorf("stored %+v", g)
		}
	}
	services, _ := catalog.PeerServices(tx, "")
	for s := range services {
		if m.Trust == nil || s.Peer != "a" || len(m.Trust.SNI(s.Service)) > 255 {
			t.Errorf("stored %+v", s)
		}
	}
}
