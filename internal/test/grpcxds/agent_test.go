//go:build grpcxds

package grpcxds

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/adsclient"
	"lictor/internal/test/testport"
)

const (
	binary = "../../../bin/lictor"
	// patience limits each wait for a marker or a response. Only a failing test reaches it.
	patience = 30 * time.Second
)

var (
	seeds     = flag.Uint64("seeds", 15, "how many random configurations each agent gets")
	firstSeed = flag.Uint64("first-seed", 0, "the seed of the first configuration")
)

// forEachSeed runs a subtest per seed until one fails. The marker is a word that only this seed's configuration contains.
func forEachSeed(t *testing.T, test func(t *testing.T, r *rand.Rand, marker string)) {
	stream := uint64(crc32.ChecksumIEEE([]byte(t.Name()))) // each agent gets other configurations
	for seed := *firstSeed; seed < *firstSeed+*seeds && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, stream)), fmt.Sprintf("marker%dx", seed)) })
	}
}

type object = map[string]any

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func toJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// eventually polls until the condition holds.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline, poll := time.After(patience), time.Tick(5*time.Millisecond)
	for !holds() {
		select {
		case <-poll:
		case <-deadline:
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// start runs the binary until the test ends, and prints the end of its output if the test fails.
func start(t *testing.T, args ...string) {
	var output bytes.Buffer
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // killed with the context
		if t.Failed() {
			t.Logf("output of lictor %s:\n%s", args[0], output.Bytes()[max(0, output.Len()-2000):])
		}
	})
}

// An agent is a development server.
type agent struct{ http, grpc string }

func startAgent(t *testing.T, defaultPolicy string) *agent {
	p := testport.ReserveN(t, 5)
	a := &agent{http: fmt.Sprint("127.0.0.1:", p[0]), grpc: fmt.Sprint("127.0.0.1:", p[1])}
	start(t, "agent", "-dev", "-log-level=warn", "-hcl", fmt.Sprintf(`
		ports { http = %d, grpc = %d, server = %d, serf_lan = %d, serf_wan = %d, dns = -1, grpc_tls = -1 }
		connect { ca_config { csr_max_per_second = 0 } }
		default_intention_policy = %q`, p[0], p[1], p[2], p[3], p[4], defaultPolicy))
	eventually(t, "the agent signs certificates", func() bool { return a.request("GET", "agent/connect/ca/leaf/probe", nil, nil) == nil })
	return a
}

func (a *agent) request(method, path string, body, result any) error {
	var content io.Reader
	if body != nil {
		content = strings.NewReader(toJSON(body))
	}
	req, err := http.NewRequest(method, "http://"+a.http+"/v1/"+path, content)
	if err != nil {
		return err
	}
	resp, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s %s: %s: %s", method, path, toJSON(body), resp.Status, text)
	case result == nil:
		return nil
	}
	return json.Unmarshal(text, result)
}

// writeConfig writes a config entry. Its content is anything that encodes as a JSON object.
func (a *agent) writeConfig(t *testing.T, kind, name string, content any) {
	t.Helper()
	entry := object{"Kind": kind, "Name": name}
	check(t, json.Unmarshal([]byte(toJSON(content)), &entry))
	check(t, a.request("PUT", "config", entry, nil))
}

func (a *agent) deleteConfig(t *testing.T, kind, name string) {
	t.Helper()
	check(t, a.request("DELETE", "config/"+kind+"/"+url.PathEscape(name), nil, nil))
}

// tlsConfig presents a service's leaf certificate. It verifies no peer, because TLS is not under test.
func (a *agent) tlsConfig(t *testing.T, service string) *tls.Config {
	t.Helper()
	var leaf struct{ CertPEM, PrivateKeyPEM string }
	check(t, a.request("GET", "agent/connect/ca/leaf/"+url.PathEscape(service), nil, &leaf))
	cert, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	check(t, err)
	return &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{"h2"}, ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true}
}

const sidecarID = "sidecar"

// startSidecar registers a sidecar, runs the built-in proxy for it, and returns the address of its public listener.
func (a *agent) startSidecar(t *testing.T, proxy object) string {
	port := testport.Reserve(t)
	check(t, a.request("PUT", "agent/service/register",
		object{"Kind": "connect-proxy", "Name": sidecarID, "Address": "127.0.0.1", "Port": port, "Proxy": proxy}, nil))
	start(t, "connect", "proxy", "-http-addr", a.http, "-proxy-id", sidecarID)
	return fmt.Sprint("127.0.0.1:", port)
}

// An envoy is an incremental ADS stream of the sidecar.
type envoy struct {
	*adsclient.Client
	cancel context.CancelFunc
}

func (a *agent) connectEnvoy(t *testing.T) envoy {
	ctx, cancel := context.WithCancel(t.Context())
	return envoy{adsclient.Dial(ctx, t, adsclient.Options{Target: a.grpc, ID: sidecarID}), cancel}
}

// await receives resources until the condition holds.
func (e envoy) await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	defer time.AfterFunc(patience, e.cancel).Stop()
	if err := e.Until(holds); err != nil {
		t.Fatalf("the ADS stream ended while waiting until %s: %v", what, err)
	}
}
