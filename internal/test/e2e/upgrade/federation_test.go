//go:build e2e

package upgrade

import (
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/test/kit/proccluster"
)

const caRoots = "/v1/connect/ca/roots"

// An authority issues the TLS certificates of a federation.
type authority struct {
	t    *testing.T
	pair tlsconfig.Pair
}

func newAuthority(t *testing.T) authority {
	pair, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: 24 * time.Hour})
	proccluster.Must(t, err)
	return authority{t, pair}
}

// config returns the settings of a "server" or "client" with mutual TLS, in a federation whose primary datacenter is dc1.
func (a authority) config(role, datacenter string) object {
	name := role + "." + datacenter + ".consul"
	leaf, err := tlsconfig.Issue(a.pair, tlsconfig.LeafOptions{CommonName: name, Names: []string{name}, Valid: 24 * time.Hour})
	proccluster.Must(a.t, err)
	dir := archive{"ca": a.pair.Cert, "cert": leaf.Cert, "key": leaf.Key}.extract(a.t)
	return object{"datacenter": datacenter, "primary_datacenter": "dc1", "tls": object{
		"defaults": object{"ca_file": filepath.Join(dir, "ca"), "cert_file": filepath.Join(dir, "cert"), "key_file": filepath.Join(dir, "key"),
			"verify_incoming": true, "verify_outgoing": true},
		"internal_rpc": object{"verify_server_hostname": true},
	}}
}

// newSecondary configures the only server of dc2, which replicates tokens from the given servers.
func newSecondary(dir string, a authority, primaries ...*agent) *agent {
	var join []string
	for _, s := range primaries {
		join = append(join, s.Addr("serf_wan"))
	}
	return newAgent(a.t, dir, "secondary", a.config("server", "dc2"), object{
		"server": true, "bootstrap": true, "retry_join_wan": join, "retry_interval_wan": "300ms",
		"acl": object{"enabled": true, "default_policy": "deny", "enable_token_replication": true,
			"tokens": object{"agent": rootToken, "replication": rootToken}},
	})
}

func (a *agent) trustDomain() string {
	a.t.Helper()
	a.waitFor(caRoots, "BEGIN CERTIFICATE")
	var roots struct{ TrustDomain string }
	a.get(caRoots, &roots)
	return `"TrustDomain":"` + roots.TrustDomain + `"`
}
