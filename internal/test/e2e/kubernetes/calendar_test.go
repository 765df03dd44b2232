//go:build e2e && linux

package kubernetes

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/movedclock"
)

// TestCalendar lets eleven years pass in the chart's pods. The controller must renew the certificates, and the servers must load
// them without a restart. The control plane keeps the real clock.
func TestCalendar(t *testing.T) {
	r := newRelease(t, "calendar")
	file := filepath.Join(t.TempDir(), "clock")
	clock := movedclock.New(t, file, 0)
	kube.kubelet.setClock(r.namespace, file)
	r.install(t)
	servers := r.servers(t)

	for _, jump := range []struct {
		name string
		days time.Duration
	}{
		{"the certificates are due", 250},
		{"the first certificates have ended", 250},
		{"the current certificates have ended, and the CA is due", 6 * 365},
		{"the first CA certificate has ended", 4 * 365},
	} {
		step(t, jump.name, func(t *testing.T) {
			must(t, clock.Advance(jump.days*24*time.Hour))
			config := r.waitForRenewal(t, clock)
			r.connect(t, r.config.Address, r.config.Token, config)
			waitFor(t, "a write", func() error {
				_, err := r.lictor.KV().Put(&api.KVPair{Key: "calendar", Value: []byte(jump.name)}, nil)
				return err
			})
		})
	}
	for _, p := range r.servers(t) {
		if !containsPod(servers, p) || p.restarts() > 0 {
			t.Errorf("%s was replaced or restarted", p.Metadata.Name)
		}
	}
}

// waitForRenewal waits until each server has a certificate with most of its year left, from the CA that is published for
// applications. It returns a configuration that trusts that CA by the moved clock.
func (r *release) waitForRenewal(t *testing.T, clock *movedclock.Clock) (config *tls.Config) {
	t.Helper()
	waitFor(t, "new certificates", func() error {
		secrets := r.secrets(t)
		ca := secrets["lictor-ca-cert"]["ca.crt"]
		if !bytes.Equal(ca, secrets["lictor-credentials"]["ca.crt"]) {
			return fmt.Errorf("the published CA is not the current one:\n%s", ca)
		}
		config = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "server.dc1.consul", Time: clock.Now}
		config.RootCAs.AppendCertsFromPEM(ca)
		for _, p := range r.servers(t) {
			conn, err := tls.DialWithDialer(&net.Dialer{Timeout: 5 * time.Second}, "tcp", p.Status.PodIP+":8501", config)
			if err != nil {
				return fmt.Errorf("%s: %w", p.Metadata.Name, err)
			}
			end := conn.ConnectionState().PeerCertificates[0].NotAfter
			conn.Close()
			if end.Before(clock.Now().AddDate(0, 11, 0)) {
				return fmt.Errorf("the certificate of %s ends at %s", p.Metadata.Name, end)
			}
		}
		return nil
	})
	return config
}
