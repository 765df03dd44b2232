package migrate

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/federationstate"
	"lictor/internal/foundation/tlsconfig"
	"lictor/raftstore"
)

func TestCheckOfGatewayFederation(t *testing.T) {
	const key = `server = true connect { enabled = true enable_mesh_gateway_wan_federation = true } `
	const secondary = key + `primary_datacenter = "dc0" primary_gateways = ["192.0.2.1:8443"]`
	authority, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	both := []string{"server.dc1.consul", "s1.server.dc1.consul"}
	for name, c := range map[string]struct {
		settings string
		names    []string
		usages   []x509.ExtKeyUsage
		blocker  string
	}{
		"primary":           {settings: key, names: both},
		"secondary":         {settings: secondary, names: both},
		"wildcard":          {settings: key, names: []string{both[0], "*." + both[0]}},
		"capitals and dots": {settings: key + `node_name = "S1.Rack"`, names: []string{both[0], "s1.rack." + both[0]}},
		"client":            {names: both},
		"no key":            {settings: "server = true", names: both, blocker: "would not federate"},
		"retry_join_wan":    {settings: key + `retry_join_wan = ["192.0.2.1"]`, names: both, blocker: "would not federate"},
		"no node name":      {settings: key, names: both[:1], blocker: "lacks the name s1.server.dc1.consul"},
		"other domain":      {settings: key + `domain = "example"`, names: both, blocker: "lacks the name server.dc1.example"},
		"only for a server": {settings: key, names: both, usages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, blocker: "client authentication"},
	} {
		leaf, err := tlsconfig.Issue(authority, tlsconfig.LeafOptions{Names: c.names, Usages: c.usages, Valid: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		write := func(content []byte) string {
			file := filepath.Join(t.TempDir(), "file.hcl")
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
			return file
		}
		const common = `data_dir = "data" bind_addr = "127.0.0.1" node_name = "s1" tls { defaults { ca_file = %q cert_file = %q key_file = %q } }`
		k := clusterCheck{checkReport: &checkReport{}}
		certificates := write(fmt.Appendf(nil, common, write(authority.Cert), write(leaf.Cert), write(leaf.Key)))
		k.config = k.checkConfig([]string{certificates, write([]byte(c.settings))}).Config
		if k.checkGatewayFederation(); len(k.Blockers) > 0 || !strings.Contains(fmt.Sprint(k.Warnings), c.blocker) {
			t.Errorf("%s: a single datacenter has the blockers %v and the warnings %v", name, k.Blockers, k.Warnings)
		}
		k.federated = true
		k.checkGatewayFederation()
		if (len(k.Blockers) > 0) != (c.blocker != "") || !strings.Contains(fmt.Sprint(k.Blockers), c.blocker) {
			t.Errorf("%s: blockers %v, want %q", name, k.Blockers, c.blocker)
		}
	}
}

// The configuration may be that of another host, or the user may lack access to its files.
func TestUnreadableGatewayCertificateIsNoBlocker(t *testing.T) {
	dir := t.TempDir()
	file, absent := filepath.Join(dir, "server.hcl"), filepath.Join(dir, "absent.pem")
	const settings = `data_dir = "data" bind_addr = "127.0.0.1" server = true connect { enabled = true enable_mesh_gateway_wan_federation = true }
		tls { defaults { ca_file = %[1]q cert_file = %[1]q key_file = %[1]q } }`
	if err := os.WriteFile(file, fmt.Appendf(nil, settings, absent), 0o600); err != nil {
		t.Fatal(err)
	}
	k := clusterCheck{checkReport: &checkReport{}, federated: true}
	k.config = k.checkConfig([]string{file}).Config
	if k.checkGatewayFederation(); len(k.Blockers) > 0 || !strings.Contains(fmt.Sprint(k.Warnings), "was not checked: open "+absent) {
		t.Errorf("got the blockers %v and the warnings %v", k.Blockers, k.Warnings)
	}
}

func TestVerifyComparesFederationStatesOnlyWithTheFeature(t *testing.T) {
	saved := tableRow{"federation-states", &federationstate.State{Datacenter: "dc2", UpdatedAt: time.Unix(1e9, 0), ModifyIndex: 50}}
	feature := tableRow{"server-features", &raftstore.RequireFeature{Name: federationstate.Feature}}
	for name, c := range map[string]struct {
		lictor     []tableRow
		same, lost int
	}{"imported": {[]tableRow{feature, saved}, 1, 0}, "missing": {[]tableRow{feature}, 0, 1}, "skipped": {}} {
		consul, lictor := inventoryOf(t, saved), inventoryOf(t, c.lictor...)
		consul.imported = &raftstore.Imported{}
		lictor.indexes["restored"], lictor.indexes["imported"] = 101, 100
		if report := compareInventories(consul, lictor); report.total(resultSame) != c.same || report.total(resultLost) != c.lost {
			t.Errorf("%s: got %v", name, report.Counts)
		}
	}
}
