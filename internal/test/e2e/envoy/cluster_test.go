//go:build e2e && linux

package envoy

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
)

const (
	grpcTLSPort = 8502
	serverName  = "server.dc1.consul"
)

// subnets counts the clusters, each of which has loopback addresses of its own.
var subnets atomic.Int32

// A podCluster is three servers for consul-dataplane, without client agents. ACLs deny by default, and the only gRPC port has TLS.
type podCluster struct {
	*proccluster.Cluster

	t      *testing.T
	caFile string
	tls    *tls.Config
	issuer crypto.Signer // of the JWTs that pods log in with
}

// startPodCluster starts the servers, with more top-level settings, and allows web to call api.
// The tests choose each pod's server, so load balancing is off: it would move pods in any test that takes over 30 s.
func startPodCluster(t *testing.T, settings object) *podCluster {
	c := &podCluster{t: t, Cluster: proccluster.New(t, proccluster.Config{Servers: 3, Token: managementToken, Settings: with(object{
		"performance": object{"enable_xds_load_balancing": false},
		"connect":     object{"enabled": true},
		"acl":         object{"enabled": true, "default_policy": "deny", "tokens": object{"initial_management": managementToken, "agent": managementToken}},
	}, settings)})}
	subnet := subnets.Add(1)
	for i, s := range c.Servers {
		address := fmt.Sprintf("127.1.%d.%d", subnet, i+1)
		s.Set(object{"bind_addr": address, "client_addr": address})
		s.Ports["grpc_tls"] = grpcTLSPort
		s.API = proccluster.NewAPI("http://"+s.Addr("http"), nil).WithToken(managementToken)
	}
	c.enableTLS()
	c.Start()
	eventually(t, "all servers are voters", func() error {
		var health struct{ FailureTolerance int64 }
		if err := c.Server(0).Call("GET", "/v1/operator/autopilot/health", nil, &health); err != nil {
			return err
		}
		return atLeast(health.FailureTolerance, 1)
	})
	eventually(t, "the CA signs certificates", func() error { return c.Server(0).Call("GET", "/v1/agent/connect/ca/leaf/probe", nil, nil) })
	c.put("config", object{"Kind": "proxy-defaults", "Name": "global", "Config": object{"protocol": "http", "envoy_stats_config_json": envoyproc.NoMetricTags}})
	c.intend(c.Server(0), "allow")
	return c
}

func hostOf(server *proccluster.Agent) string { return server.Settings["bind_addr"].(string) }

// enableTLS gives all servers the same self-signed gRPC certificate.
func (c *podCluster) enableTLS() {
	key, keyPEM, err := pki.NewKey()
	must(c.t, err)
	template := &x509.Certificate{SerialNumber: pki.NewSerial(), Subject: pkix.Name{CommonName: serverName}, DNSNames: []string{serverName},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true}
	for _, s := range c.Servers {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(hostOf(s)))
	}
	cert, err := pki.Sign(template, template, key.Public(), key)
	must(c.t, err)
	c.caFile = filepath.Join(c.t.TempDir(), "tls.pem")
	must(c.t, os.WriteFile(c.caFile, []byte(cert), 0o600))
	must(c.t, os.WriteFile(c.caFile+".key", []byte(keyPEM), 0o600))
	c.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: serverName}
	c.tls.RootCAs.AppendCertsFromPEM([]byte(cert))
	for _, s := range c.Servers {
		s.Set(object{"tls": object{"grpc": object{"cert_file": c.caFile, "key_file": c.caFile + ".key"}}})
	}
}

func (c *podCluster) put(path string, body any) {
	c.t.Helper()
	must(c.t, c.Leader().Call("PUT", "/v1/"+path, body, nil))
}

// intend sets the intention from web to api, and waits for an election if necessary.
func (c *podCluster) intend(through *proccluster.Agent, action string) {
	c.t.Helper()
	entry := object{"Kind": "service-intentions", "Name": "api", "Sources": []object{{"Name": "web", "Action": action}}}
	eventually(c.t, "the intention is written", func() error { return through.Call("PUT", "/v1/config", entry, nil) })
}

// newToken creates a token with a service identity.
func (c *podCluster) newToken(service string) (created token) {
	c.t.Helper()
	must(c.t, c.Leader().Call("PUT", "/v1/acl/token", object{"ServiceIdentities": []object{{"ServiceName": service}}}, &created))
	return created
}

// other returns another server.
func (c *podCluster) other(server *proccluster.Agent) *proccluster.Agent {
	if server == c.Server(0) {
		return c.Server(1)
	}
	return c.Server(0)
}
