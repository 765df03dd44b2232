//go:build e2e && linux

package gatewayfederation

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"testing"

	"lictor/internal/foundation/pki"
)

// TestThreeDatacenters uses everything that direct federation offers, and then restarts more and more of the federation.
func TestThreeDatacenters(t *testing.T) {
	t.Parallel()
	f := startFederation(t, fastGossip(), 3, 3, 1)
	f.startServices()
	f.run("Forwarding", func(f *federation) { f.must(checkForwarding(f.datacenters...)) })
	f.run("DNS", testDNS)
	f.run("PreparedQueryFailover", testPreparedQueryFailover)
	f.run("Replication", (*federation).checkReplication)
	f.run("MeshTraffic", (*federation).checkIntentions)
	f.run("IdleGossip", testIdleGossip)
	f.run("Snapshots", testSnapshots)
	f.run("Elections", testElections)
	f.run("EverythingRestarts", testEverythingRestarts)
	f.run("SecondariesRestartWithoutThePrimary", testSecondariesRestartWithoutThePrimary)
}

// registerExternal registers a service without an agent.
func (f *federation) registerExternal(d *datacenter, service, address, status string) {
	f.t.Helper()
	f.put(d, "catalog/register", object{"Node": "external", "Address": "192.0.2.250", "Service": object{"Service": service, "Address": address, "Port": 80},
		"Check": object{"Name": service, "ServiceID": service, "Status": status}})
}

// resolves fails unless the client agent's DNS interface responds with exactly this address.
func (d *datacenter) resolves(name, address string) error {
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return d.edge.dial(ctx, network, d.client.Addr("dns"))
	}}
	addresses, err := resolver.LookupIP(context.Background(), "ip4", name)
	return errors.Join(err, equal(name+" in "+d.name, addresses, []string{address}))
}

func testDNS(f *federation) {
	for i, to := range f.datacenters {
		address := fmt.Sprint("192.0.2.", i+1)
		f.registerExternal(to, "db", address, "passing")
		for _, from := range f.datacenters {
			f.eventually("the service resolves", func() error { return from.resolves("db.service."+to.name+".consul.", address) })
		}
	}
}

func testPreparedQueryFailover(f *federation) {
	query := object{"Name": "nearest-cache", "Service": object{"Service": "cache", "Failover": object{"Datacenters": []string{"dc3", "dc1"}}}}
	f.must(f.dc(2).client.Call("POST", "/v1/query", query, nil))
	for i, d := range f.datacenters {
		f.registerExternal(d, "cache", fmt.Sprint("192.0.2.", i+1), "passing")
	}
	for _, n := range []int{2, 3, 1} {
		address := fmt.Sprint("192.0.2.", n)
		f.eventually("the query selects "+f.dc(n).name, func() error { return f.dc(2).resolves("nearest-cache.query.consul.", address) })
		f.registerExternal(f.dc(n), "cache", address, "critical")
	}
}

// testSnapshots saves and restores a secondary through the primary, and the primary through a secondary.
func testSnapshots(f *federation) {
	for _, pair := range [][2]*datacenter{{f.dc(1), f.dc(2)}, {f.dc(3), f.dc(1)}} {
		from, to := pair[0], pair[1]
		f.must(to.client.Put("restored", "saved in "+to.name))
		var snapshot []byte
		f.must(from.client.Call("GET", "/v1/snapshot?dc="+to.name, nil, &snapshot))
		f.must(errors.Join(to.client.Put("restored", "later"), from.client.Put("restored", "later")))
		f.put(from, "snapshot?dc="+to.name, snapshot)
		for d, want := range map[*datacenter]string{to: "saved in " + to.name, from: "later"} {
			got, err := d.client.Get("restored")
			f.must(errors.Join(err, equal("the key in "+d.name, got, want)))
		}
	}
	f.awaitFederated()
	f.checkReplication()
}

// checkReplication writes a policy, a token and a config entry through a secondary, and waits until both secondaries have replicated
// them. It also checks that they sign certificates under the primary's root.
func (f *federation) checkReplication() {
	f.t.Helper()
	name, through := fmt.Sprint("replicated-", names.Add(1)), f.dc(3)
	var policy struct{ ID string }
	var token struct{ AccessorID, SecretID string }
	f.must(through.client.Call("PUT", "/v1/acl/policy", object{"Name": name, "Rules": `key "` + name + `" { policy = "write" }`}, &policy))
	f.must(through.client.Call("PUT", "/v1/acl/token", object{"Policies": []any{policy}}, &token))
	f.put(through, "config", object{"Kind": "service-defaults", "Name": name, "Protocol": "grpc"})
	for _, d := range f.datacenters[1:] {
		f.eventually(d.name+" has replicated the policy, token and config entry", func() error {
			var tokens []any
			err := errors.Join(
				d.client.Call("GET", "/v1/acl/policy/"+policy.ID+"?stale", nil, nil),
				d.client.Call("GET", "/v1/acl/tokens?stale&policy="+policy.ID, nil, &tokens),
				d.client.Call("GET", "/v1/config/service-defaults/"+name+"?stale", nil, nil))
			return errors.Join(err, equal("tokens with the policy", len(tokens), 1))
		})
		limited := d.client.WithToken(token.SecretID)
		f.must(limited.Put(name+"?dc=dc1", ""))
		f.must(hasStatus(limited.Put("another?dc=dc1", ""), http.StatusForbidden))
		root, err := f.dc(1).activeRoot()
		f.must(err)
		f.eventually(d.name+" signs under the primary's root", func() error { return d.signsUnder(root) })
	}
}

func (d *datacenter) activeRoot() (string, error) {
	var list struct {
		Roots []struct {
			RootCert string
			Active   bool
		}
	}
	err := d.client.Call("GET", "/v1/connect/ca/roots", nil, &list)
	for _, r := range list.Roots {
		if r.Active {
			return r.RootCert, nil
		}
	}
	return "", errors.Join(err, fmt.Errorf("%s has no active root", d.name))
}

// signsUnder fails unless the datacenter has this active root, and signs a new certificate that chains to it.
func (d *datacenter) signsUnder(root string) error {
	active, err := d.activeRoot()
	if err := errors.Join(err, equal("the active root of "+d.name, active, root)); err != nil {
		return err
	}
	var leaf struct{ CertPEM string }
	if err := d.client.Call("GET", fmt.Sprint("/v1/agent/connect/ca/leaf/new-", names.Add(1)), nil, &leaf); err != nil {
		return err
	}
	chain, err := pki.ParseChain(leaf.CertPEM)
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Roots.AppendCertsFromPEM([]byte(root))
	options.Intermediates.AppendCertsFromPEM([]byte(leaf.CertPEM))
	_, err = chain[0].Verify(options)
	return err
}
