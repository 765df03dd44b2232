package httptransport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"
)

// silentServer returns a DialFunc for a server that only reads, and a channel that is closed when the client has closed its connection.
func silentServer() (DialFunc, <-chan struct{}) {
	released := make(chan struct{})
	return func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			_, _ = io.Copy(io.Discard, server)
			close(released)
		}()
		return client, nil
	}, released
}

func unreachableServer() (DialFunc, <-chan struct{}) {
	released := make(chan struct{})
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		close(released)
		return nil, ctx.Err()
	}, released
}

func TestConnectionAttemptEndsJustAfterItsRequest(t *testing.T) {
	const timeout = 5 * time.Second
	proxy := func(scheme string) func(*Config) {
		return func(c *Config) { c.Proxy = http.ProxyURL(&url.URL{Scheme: scheme, Host: "proxy.test:3128"}) }
	}
	keepAlive := func(c *Config) { c.KeepAlive = true }
	ownHandshake := func(c *Config) {
		dial := c.Dial
		c.DialTLS = func(ctx context.Context, network, address string) (net.Conn, error) {
			raw, _ := dial(ctx, network, address)
			conn := tls.Client(raw, &tls.Config{ServerName: "target.test"})
			return conn, conn.HandshakeContext(ctx)
		}
	}
	for name, c := range map[string]struct {
		server   func() (DialFunc, <-chan struct{})
		change   func(*Config)
		override time.Duration
	}{
		"dial":                      {server: unreachableServer},
		"dial with keep-alive":      {server: unreachableServer, change: keepAlive},
		"handshake":                 {server: silentServer},
		"handshake with keep-alive": {server: silentServer, change: keepAlive},
		"caller's handshake":        {server: silentServer, change: ownHandshake},
		"HTTP proxy":                {server: silentServer, change: proxy("http")},
		"SOCKS proxy":               {server: silentServer, change: proxy("socks5")},
		"shorter request":           {server: silentServer, override: time.Second},
		"longer request":            {server: silentServer, override: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dial, released := c.server()
				config, ctx, limit := Config{Timeout: timeout, Dial: dial}, context.Background(), timeout
				if c.change != nil {
					c.change(&config)
				}
				if c.override != 0 {
					ctx, limit = WithTimeout(ctx, c.override), c.override
				}
				started := time.Now()
				req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "https://target.test/", nil)
				if _, err := (&http.Client{Transport: New(config), Timeout: limit}).Do(req); err == nil || time.Since(started) != limit {
					t.Errorf("the request ended after %v with the error %v, want a failure after %v", time.Since(started), err, limit)
				}
				<-released
				if held := time.Since(started); held != limit+margin {
					t.Errorf("the connection attempt ended after %v, want %v", held, limit+margin)
				}
			})
		})
	}
}

func TestKeptConnectionOutlivesTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial, _ := silentServer()
		conn, err := New(Config{Timeout: time.Second, KeepAlive: true, Dial: dial}).DialContext(t.Context(), "tcp", "target.test:80")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		time.Sleep(time.Hour)
		if _, err := conn.Write([]byte("x")); err != nil {
			t.Error(err)
		}
	})
}
