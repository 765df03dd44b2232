package vault

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/sys/httptransport"
)

// probeTimeout limits the test of one route. Two tests leave time for the request itself.
const probeTimeout = 3 * time.Second

// routes is the transport of Vault's client. It uses the environment's TLS and proxy settings only if Vault is unreachable without
// them, so that a variable that is meant for another program cannot break a working configuration.
type routes struct {
	client *Client
	env    environment
	direct *http.Transport
	chosen atomic.Pointer[http.Transport] // nil at first and after a failure
}

func (c *Client) newTransport(env environment) *http.Transport {
	dialTLS := func(ctx context.Context, network, address string) (net.Conn, error) {
		return c.dialTLS(ctx, env, network, address)
	}
	t := httptransport.New(httptransport.Config{Timeout: requestTimeout, KeepAlive: true, Dial: c.dial, DialTLS: dialTLS})
	t.MaxConnsPerHost, t.MaxIdleConnsPerHost, t.IdleConnTimeout, t.MaxResponseHeaderBytes = 32, 8, time.Minute, 64<<10
	return t
}

// RoundTrip returns a response whose body is in memory.
func (rs *routes) RoundTrip(req *http.Request) (*http.Response, error) {
	transport, envErr := rs.choose(req)
	response, err := transport.RoundTrip(req)
	if err != nil {
		if !errors.Is(err, context.Canceled) && rs.chosen.CompareAndSwap(transport, nil) && transport != rs.direct {
			transport.CloseIdleConnections()
		}
		if envErr != nil {
			err = fmt.Errorf("%w (with the environment's TLS and proxy settings: %w)", err, envErr)
		}
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseSize+1))
	if err != nil {
		return nil, err
	}
	if len(body) > maxResponseSize {
		return nil, fmt.Errorf("the response is larger than %d bytes", maxResponseSize)
	}
	if envErr != nil && response.StatusCode == http.StatusOK {
		rs.chosen.CompareAndSwap(nil, transport) // only the probe was blocked
	}
	protected := req.URL.Scheme == "https" || rs.client.config.socket() != ""
	if location, err := response.Location(); err == nil && response.StatusCode/100 == 3 && protected && location.Scheme != "https" {
		return nil, errors.New("refused a redirect to plain HTTP")
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// choose returns the route for req. If no route works, it returns the direct one, and why the environment's failed.
func (rs *routes) choose(req *http.Request) (*http.Transport, error) {
	if chosen := rs.chosen.Load(); chosen != nil {
		return chosen, nil
	}
	env := rs.env
	env.skipVerify = env.skipVerify && !rs.client.options.MustVerify && !rs.client.config.RequiresVerification()
	proxyFor := env.proxy.ProxyFunc()
	proxy, _ := proxyFor(req.URL) // an invalid proxy is none
	env.proxy = environment{}.proxy
	if rs.client.config.socket() != "" {
		proxy = nil
	}
	if proxy == nil && (env == environment{} || req.URL.Scheme != "https") {
		return rs.direct, nil
	}
	if rs.probe(req, rs.direct) == nil {
		rs.chosen.Store(rs.direct)
		return rs.direct, nil
	}
	transport := rs.client.newTransport(env)
	if proxy != nil {
		// In a tunnel, net/http makes the handshake. Renewed TLS files are read when a failure ends this route.
		config, err := rs.client.tlsConfig(req.Context(), env)
		if err != nil {
			return rs.direct, err
		}
		transport.DialTLSContext, transport.TLSClientConfig = nil, config
		transport.Proxy = func(r *http.Request) (*url.URL, error) { return proxyFor(r.URL) }
	}
	if err := rs.probe(req, transport); err != nil {
		transport.CloseIdleConnections()
		return rs.direct, err
	}
	if env.skipVerify && req.URL.Scheme == "https" {
		rs.client.options.Logger.Warn("Vault's TLS certificate is not verified because VAULT_SKIP_VERIFY is set; set ca_file in the CA configuration")
	}
	rs.chosen.Store(transport)
	return transport, nil
}

// probe tests a route to the host of req with a request that has no credentials.
func (rs *routes) probe(req *http.Request, transport *http.Transport) error {
	ctx, cancel := context.WithTimeout(req.Context(), probeTimeout)
	defer cancel()
	probe, err := http.NewRequestWithContext(ctx, http.MethodGet, rs.client.url("sys/seal-status"), nil)
	if err != nil {
		return err
	}
	probe.URL.Scheme, probe.URL.Host, probe.Host, probe.Close = req.URL.Scheme, req.URL.Host, "", true
	probe.Header.Set("X-Vault-Request", "true")
	response, err := transport.RoundTrip(probe)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxResponseSize)) // a partial body is not valid JSON
	if response.StatusCode != http.StatusOK && !json.Valid(body) {
		return fmt.Errorf("status %d, and the response is not from Vault", response.StatusCode)
	}
	return nil
}

func (rs *routes) closeIdle() {
	rs.direct.CloseIdleConnections()
	if chosen := rs.chosen.Load(); chosen != nil {
		chosen.CloseIdleConnections()
	}
}
