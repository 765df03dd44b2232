package health

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/internal/foundation/sys/httptransport"
	"lictor/internal/foundation/sys/subprocess"
)

// An environment holds the configuration and resources that all checks share.
type environment struct {
	conf      Config
	transport *http.Transport     // for HTTP checks without their own TLS options
	systemctl string              // the systemctl command; tests replace it
	drainer   *subprocess.Drainer // discards the output of scripts' background jobs

	cipherSuites []uint16 // used unless suites are configured; nil except in the second attempt of an rsaFallback
}

func newEnvironment(conf Config) environment {
	e := environment{conf: conf, systemctl: "systemctl", drainer: new(subprocess.Drainer)}
	e.transport = e.httpTransport(&catalog.CheckDefinition{})
	return e
}

// httpTransport returns a transport for HTTP checks. As in Consul, it honors the proxy environment variables. Proxied connections
// use the TLS configuration as of this call; direct ones reload it on every dial.
func (e environment) httpTransport(d *catalog.CheckDefinition) *http.Transport {
	dialer := e.dialer(d, "h2", "http/1.1")
	c := httptransport.Config{Timeout: DefaultTimeout, Dial: e.dial(), DialTLS: dialer.DialContext, TLS: dialer.config()}
	if e.conf.Dial == nil {
		c.Proxy = http.ProxyFromEnvironment
	}
	t := newTransport(c)
	t.ForceAttemptHTTP2 = true
	return t
}

// maxResponseHeaders limits the headers of a response, in bytes. It is net/http's default, which ordinary clients accept.
const maxResponseHeaders = 10 << 20

// newTransport returns a transport without keep-alives, so that each run tests a new connection and a removed check holds none.
func newTransport(c httptransport.Config) *http.Transport {
	t := httptransport.New(c)
	t.MaxResponseHeaderBytes = maxResponseHeaders
	return t
}

// dial returns the function that opens the connections of network checks.
func (e environment) dial() DialFunc {
	if e.conf.Dial != nil {
		return e.conf.Dial
	}
	return new(net.Dialer).DialContext
}

// tlsConfig returns a new TLS configuration for a check.
func (e environment) tlsConfig(d *catalog.CheckDefinition) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if e.conf.AgentTLS != nil {
		c = e.conf.AgentTLS().Clone()
	}
	if d.TLSServerName != "" {
		c.ServerName = d.TLSServerName
	}
	if c.CipherSuites == nil {
		c.CipherSuites = e.cipherSuites
	}
	c.InsecureSkipVerify = d.TLSSkipVerify
	return c
}

// A tlsDialer dials with a fresh TLS configuration each time, which picks up rotated certificates.
type tlsDialer struct {
	dial   DialFunc
	config func() *tls.Config
}

// dialer returns a check's TLS dialer, which offers the given ALPN protocols.
func (e environment) dialer(d *catalog.CheckDefinition, protocols ...string) tlsDialer {
	return tlsDialer{e.dial(), func() *tls.Config {
		c := e.tlsConfig(d)
		c.NextProtos = protocols
		return c
	}}
}

// DialContext connects and completes the TLS handshake.
func (d tlsDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	raw, err := d.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	config := d.config()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address) // valid, since the dial succeeded
	}
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		traceHandshake(httptrace.ContextClientTrace(ctx), err)
		return nil, err
	}
	return conn, nil
}

// outputLimit returns the maximum size of a check's output in bytes.
func (e environment) outputLimit(d *catalog.CheckDefinition) int {
	return checkrule.OutputLimit(e.conf.OutputMaxSize, d.OutputMaxSize)
}

// timeout returns the time limit for one run of a check.
func timeout(d *catalog.CheckDefinition, fallback time.Duration) time.Duration {
	if d.Timeout > 0 {
		return time.Duration(d.Timeout)
	}
	return fallback
}

// interval returns the time between runs, at least MinInterval.
func interval(d *catalog.CheckDefinition) time.Duration {
	return max(time.Duration(d.Interval), MinInterval)
}
