//go:build vault

package vault

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/internal/test/testport"
)

func lictor(t *testing.T) string { return must(filepath.Abs("../../../bin/lictor"))(t) }

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// An agent is a real Lictor agent.
type agent struct {
	t                   *testing.T
	name                string
	args                []string
	http, rpc, lan, wan string // addresses
	process             *process
	earlierLogs         string
}

// startAgent starts a client agent, or whatever the given settings make of it.
func startAgent(t *testing.T, name string, settings ...object) *agent {
	p := testport.ReserveN(t, 4)
	a := &agent{t: t, name: name, http: loopback(p[0]), rpc: loopback(p[1]), lan: loopback(p[2]), wan: loopback(p[3])}
	config := object{
		"node_name": name, "data_dir": t.TempDir(), "bind_addr": "127.0.0.1", "primary_datacenter": "dc1", "log_level": "debug",
		"ports":          object{"http": p[0], "server": p[1], "serf_lan": p[2], "serf_wan": p[3], "dns": -1, "grpc": -1, "grpc_tls": -1},
		"retry_interval": "1s", "retry_interval_wan": "1s", "connect": object{"enabled": true},
		// A busy machine must not fail a node, which would remove its services from the mesh.
		"gossip_lan": object{"suspicion_mult": 30},
	}
	a.args = []string{"agent"}
	for _, file := range append([]object{config}, settings...) {
		a.args = append(a.args, "-config-file", writeJSON(t, file))
	}
	a.start()
	return a
}

// singleServer are the settings of a datacenter's only server.
var singleServer = object{"server": true, "bootstrap": true}

func joins(agents ...*agent) object {
	var addresses []string
	for _, a := range agents {
		addresses = append(addresses, a.lan)
	}
	return object{"retry_join": addresses}
}

// vaultCA returns the settings for the Vault provider with the root mount "root".
func vaultCA(v *vaultServer, intermediate string, credentials object) object {
	config := object{"address": v.address, "root_pki_path": "root", "intermediate_pki_path": intermediate}
	maps.Copy(config, credentials)
	return object{"connect": object{"enabled": true, "ca_provider": "vault", "ca_config": config}}
}

func (a *agent) start() {
	a.t.Helper()
	a.process = start(a.t, a.name, lictor(a.t), a.args...)
	eventually(a.t, a.name+" listens", func() error { return a.call("GET", "agent/self", nil, nil) })
}

func (a *agent) restart() {
	a.t.Helper()
	a.process.kill()
	a.earlierLogs += a.process.output(a.t)
	a.start()
}

func (a *agent) call(method, path string, body, result any) error {
	return call(method, "http://"+a.http+"/v1/"+path, "", body, result)
}

func (a *agent) waitForKV() {
	a.t.Helper()
	eventually(a.t, a.name+" can write", func() error { return a.call("PUT", "kv/key", "value", nil) })
}

type root struct {
	ID, RootCert, SigningKeyID string
}

func (a *agent) activeRoot() (active root) {
	a.t.Helper()
	eventually(a.t, a.name+" has an active root", func() error {
		var roots struct {
			ActiveRootID string
			Roots        []root
		}
		if err := a.call("GET", "connect/ca/roots", nil, &roots); err != nil {
			return err
		}
		for _, active = range roots.Roots {
			if active.ID == roots.ActiveRootID {
				return nil
			}
		}
		return errors.New("no root is active")
	})
	return active
}

// leaf returns a service's certificate with its chain.
func (a *agent) leaf(service string) (string, error) {
	var leaf struct{ CertPEM string }
	err := a.call("GET", "agent/connect/ca/leaf/"+service, nil, &leaf)
	return leaf.CertPEM, err
}

var services atomic.Int64

// newLeaf requests a certificate that no agent has cached.
func (a *agent) newLeaf() (string, error) { return a.leaf(fmt.Sprint("service", services.Add(1))) }

// waitForSigning returns the first new leaf certificate that the agent gets, after checking that it leads to rootPEM.
func (a *agent) waitForSigning(rootPEM string) *x509.Certificate {
	a.t.Helper()
	var chain string
	eventually(a.t, a.name+" gets a new certificate", func() (err error) {
		chain, err = a.newLeaf()
		return err
	})
	return verify(a.t, chain, rootPEM)
}

func (a *agent) setCA(provider string, config object) {
	a.t.Helper()
	check(a.t, a.call("PUT", "connect/ca/configuration", object{"Provider": provider, "Config": config}, nil))
}

// checkHides fails if the agent's log or an endpoint that shows configuration contains secret.
func (a *agent) checkHides(secret string) {
	a.t.Helper()
	if strings.Contains(a.earlierLogs+a.process.output(a.t), secret) {
		a.t.Errorf("the log of %s contains a Vault credential", a.name)
	}
	for _, path := range []string{"agent/self", "connect/ca/configuration", "connect/ca/roots"} {
		var body []byte
		check(a.t, a.call("GET", path, nil, &body))
		if strings.Contains(string(body), secret) {
			a.t.Errorf("/v1/%s on %s contains a Vault credential", path, a.name)
		}
	}
}
