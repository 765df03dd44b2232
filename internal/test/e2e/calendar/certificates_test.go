//go:build e2e && linux

package calendar

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/test/kit/adsclient"
)

// A mixedCluster has every kind of certificate that renews itself.
type mixedCluster struct {
	*cluster
	issuer                            *issuer
	enrolled, autoEncrypt, autoConfig *host       // the client agents
	gateways                          int         // how many are registered
	certificates                      []condition // the part of the checks that reads certificates

	// Checks require that the certificates from enrollment and from the mesh CA stay valid for this long.
	enrolledMargin, meshMargin time.Duration
}

// startMixed starts an enrolled cluster that also has an auto_encrypt and an auto_config client, between which web calls api.
// The enrolled client has an ingress and a mesh gateway. The latter gets a certificate only for HTTP exports, so there is also a peer.
func (s *site) startMixed(servers int, jwtLifetime time.Duration) *mixedCluster {
	grpc := object{"ports": object{"grpc_tls": 8503}, "addresses": object{"grpc_tls": "0.0.0.0"}}
	// gRPC dates the response to a keepalive ping by the wall clock, and closes the connection if that has gone back. Unlike Envoy, a gateway
	// of these tests does not reconnect, so its agent sends no ping.
	withoutPings := maps.Clone(grpc)
	withoutPings["performance"] = object{"grpc_keepalive_interval": "1h"}
	c := &mixedCluster{issuer: s.newIssuer()}
	c.cluster = s.startEnrolled(layout{servers: servers, clients: 1, serverSettings: c.issuer.serverSettings(), clientSettings: withoutPings})
	c.layout.clientSettings = nil
	c.enrolled, c.autoEncrypt, c.autoConfig = c.clients[0], c.addAutoEncryptClient(), c.addAutoConfigClient(c.issuer, jwtLifetime)
	c.autoConfig.configure("token", object{"acl": object{"tokens": object{"agent": c.newAgentToken(c.autoConfig)}}})
	s.eventually("the auto_config client has its agent token", func() error { return c.autoConfig.api().Call("PUT", "/v1/agent/reload", nil, nil) })
	c.startMesh(c.autoEncrypt, c.autoConfig)

	peer := s.startEnrolled(layout{datacenter: "east", servers: 1, serverSettings: grpc})
	token := peer.servers[0].sh("lictor peering generate-token -name=west -mesh 2>/dev/null")
	c.servers[0].sh("lictor peering establish -name=east -mesh -peering-token=" + token)
	c.call("PUT", "/v1/config", object{"Kind": "service-defaults", "Name": "shop", "Protocol": "http"}, nil)
	c.servers[0].sh("lictor services export -name=shop -consumer-peers=east")
	listener := object{"Port": 8444, "Protocol": "http", "Services": []object{{"Name": "shop", "Hosts": []string{"shop.example.com"}}}}
	c.call("PUT", "/v1/config", object{"Kind": "ingress-gateway", "Name": "ingress-gateway", "TLS": object{"Enabled": true}, "Listeners": []object{listener}}, nil)

	for _, h := range c.hosts() {
		margin := &c.enrolledMargin
		if h == c.autoEncrypt || h == c.autoConfig {
			margin = &c.meshMargin
			c.requireValid("the sidecar on "+h.name, margin, func() (*x509.Certificate, error) { return h.served(h.addr + ":21000") })
		}
		c.requireValid(h.name, margin, func() (*x509.Certificate, error) { return h.served("127.0.0.1:8501") })
	}
	for _, g := range c.registerGateways() {
		g.connect()
	}
	s.check("at the start")
	return c
}

func (c *mixedCluster) requireValid(holder string, margin *time.Duration, read func() (*x509.Certificate, error)) {
	c.require(holder+" has a valid certificate", func() error {
		cert, err := read()
		if err != nil {
			return err
		}
		return c.site.valid(cert.NotBefore, cert.NotAfter.Add(-*margin))
	})
	c.certificates = append(c.certificates, c.checks[len(c.checks)-1])
}

// certificatesAreValid returns an error for the first certificate of an agent, sidecar or gateway that is not.
func (c *mixedCluster) certificatesAreValid() error {
	for _, cond := range c.certificates {
		if err := cond.test(); err != nil {
			return fmt.Errorf("%s: %w", cond.description, err)
		}
	}
	return nil
}

// valid returns an error unless the site's true time is between two dates.
func (s *site) valid(from, to time.Time) error {
	return expect(s.now().After(from) && s.now().Before(to), "it is usable from %s to %s", from, to)
}

// served returns the certificate of a TLS listener, even if that demands one in return.
func (h *host) served(address string) (cert *x509.Certificate, err error) {
	ctx, cancel := context.WithTimeout(h.t.Context(), 5*time.Second)
	defer cancel()
	conn, err := h.dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	capture := func(state tls.ConnectionState) error { cert = state.PeerCertificates[0]; return nil }
	if err := tls.Client(conn, &tls.Config{InsecureSkipVerify: true, VerifyConnection: capture}).HandshakeContext(ctx); cert == nil {
		return nil, err
	}
	return cert, nil
}

// A gateway stands in for Envoy, which keeps the real clock. It never reconnects, so only renewal can change its certificate.
type gateway struct {
	cluster *mixedCluster
	id      string
	latest  atomic.Pointer[gatewayState]
}

type gatewayState struct {
	cert *x509.Certificate
	err  error
}

// registerGateways adds an ingress and a mesh gateway to the enrolled client. Their token is new, so they share no certificate with others.
func (c *mixedCluster) registerGateways() (gateways []*gateway) {
	api := c.enrolled.api().WithToken(c.newToken(object{"Policies": []object{{"Name": "global-management"}}}))
	for _, kind := range []string{"ingress-gateway", "mesh-gateway"} {
		c.gateways++
		g := &gateway{cluster: c, id: fmt.Sprint(kind, "-", c.gateways)}
		service := object{"Kind": kind, "ID": g.id, "Name": kind, "Address": c.enrolled.addr, "Port": 8400 + c.gateways}
		c.site.eventually(g.id+" is registered", func() error { return api.Call("PUT", "/v1/agent/service/register", service, nil) })
		gateways = append(gateways, g)
	}
	return gateways
}

// connect opens the xDS stream until the test ends, and returns the first certificate. Checks then require a valid one.
func (g *gateway) connect() (first *x509.Certificate) {
	h, done := g.cluster.enrolled, make(chan struct{})
	h.t.Cleanup(func() { <-done })
	g.latest.Store(&gatewayState{err: errors.New("it has received no certificate")})
	client := adsclient.Dial(h.t.Context(), h.t, adsclient.Options{Target: "127.0.0.1:8503", ID: g.id, Token: h.cluster.token,
		TLS:  &tls.Config{InsecureSkipVerify: true},
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return h.dial(ctx, "tcp", address) }})
	certificates := regexp.MustCompile(`(?s)-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----`)
	go func() {
		defer close(done)
		err := client.Until(func() bool {
			for _, listener := range client.Held[adsclient.Listeners] {
				for _, text := range certificates.FindAllString(listener, -1) {
					if cert, err := pki.ParseCertificate(text); err == nil && !cert.IsCA {
						g.latest.Store(&gatewayState{cert: cert})
					}
				}
			}
			return false
		})
		g.latest.Store(&gatewayState{err: fmt.Errorf("its stream has ended: %w", err)})
	}()
	h.site.eventually(g.id+" has a certificate", func() (err error) {
		first, err = g.certificate()
		return err
	})
	g.cluster.requireValid(g.id, &g.cluster.meshMargin, g.certificate)
	return first
}

// certificate returns the last certificate that came with a listener.
func (g *gateway) certificate() (*x509.Certificate, error) {
	state := g.latest.Load()
	return state.cert, state.err
}
