//go:build e2e

package vault

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// An agent is a real Lictor agent.
type agent struct {
	*proccluster.Agent
	t *testing.T
}

// newAgent configures a client agent, or whatever the given settings make of it.
func newAgent(t *testing.T, name string, settings ...object) *agent {
	defaults := object{
		"primary_datacenter": "dc1", "log_level": "debug", "retry_interval_wan": "1s", "connect": object{"enabled": true},
		// A busy machine must not fail a node, which would remove its services from the mesh.
		"gossip_lan": object{"suspicion_mult": 30},
	}
	a := proccluster.NewAgent(t, name, append([]object{defaults}, settings...)...)
	a.Env = isolatedEnv(t)
	return &agent{a, t}
}

func startAgent(t *testing.T, name string, settings ...object) *agent {
	t.Helper()
	a := newAgent(t, name, settings...)
	a.restart()
	return a
}

// singleServer are the settings of a datacenter's only server.
var singleServer = object{"server": true, "bootstrap": true}

func joins(agents ...*agent) object {
	var addresses []string
	for _, a := range agents {
		addresses = append(addresses, a.Addr("serf_lan"))
	}
	return object{"retry_join": addresses}
}

// vaultCA returns the settings for the Vault provider with the root mount "root".
func vaultCA(v *vaultServer, intermediate string, credentials object) object {
	config := object{"address": v.URL, "root_pki_path": "root", "intermediate_pki_path": intermediate}
	maps.Copy(config, credentials)
	return object{"connect": object{"enabled": true, "ca_provider": "vault", "ca_config": config}}
}

// restart kills the agent if it is running, starts it and waits until it listens.
func (a *agent) restart() {
	a.t.Helper()
	check(a.t, a.Restart())
	check(a.t, a.Await(proccluster.Timeout, func() error { return a.Call("GET", "/v1/agent/self", nil, nil) }))
}

func (a *agent) waitForKV() {
	a.t.Helper()
	proccluster.Eventually(a.t, a.Name+" can write", func() error { return a.Put("key", "value") })
}

type root struct {
	ID, RootCert, SigningKeyID string
}

func (a *agent) activeRoot() (active root) {
	a.t.Helper()
	proccluster.Eventually(a.t, a.Name+" has an active root", func() error {
		var roots struct {
			ActiveRootID string
			Roots        []root
		}
		if err := a.Call("GET", "/v1/connect/ca/roots", nil, &roots); err != nil {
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
	err := a.Call("GET", "/v1/agent/connect/ca/leaf/"+service, nil, &leaf)
	return leaf.CertPEM, err
}

var services atomic.Int64

// newLeaf requests a certificate that no agent has cached.
func (a *agent) newLeaf() (string, error) { return a.leaf(fmt.Sprint("service", services.Add(1))) }

// waitForSigning returns the first new leaf certificate that the agent gets, after checking that it leads to rootPEM.
func (a *agent) waitForSigning(rootPEM string) *x509.Certificate {
	a.t.Helper()
	var chain string
	proccluster.Eventually(a.t, a.Name+" gets a new certificate", func() (err error) {
		chain, err = a.newLeaf()
		return err
	})
	return verify(a.t, chain, rootPEM)
}

func (a *agent) setCA(provider string, config object) {
	a.t.Helper()
	check(a.t, a.Call("PUT", "/v1/connect/ca/configuration", object{"Provider": provider, "Config": config}, nil))
}

// checkHides fails if the agent's log or an endpoint that shows configuration contains secret.
func (a *agent) checkHides(secret string) {
	a.t.Helper()
	if strings.Contains(a.Log(), secret) {
		a.t.Errorf("the log of %s contains a Vault credential", a.Name)
	}
	for _, path := range []string{"agent/self", "connect/ca/configuration", "connect/ca/roots"} {
		var body []byte
		check(a.t, a.Call("GET", "/v1/"+path, nil, &body))
		if strings.Contains(string(body), secret) {
			a.t.Errorf("/v1/%s on %s contains a Vault credential", path, a.Name)
		}
	}
}
