//go:build e2e

package grpcxds

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/url"
	"testing"
	"time"

	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// patience limits each wait for a response or a stream. Only a failing test reaches it.
const patience = 30 * time.Second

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

// An agent is a development server.
type agent struct{ *proccluster.Agent }

func startAgent(t *testing.T, defaultPolicy string) *agent {
	a := proccluster.NewDevAgent(t, fmt.Sprintf(`
		connect { ca_config { csr_max_per_second = 0 } }
		default_intention_policy = %q`, defaultPolicy))
	check(t, a.ReservePorts("grpc"))
	check(t, a.StartWithCA())
	return &agent{a}
}

// writeConfig writes a config entry. Its content is anything that encodes as a JSON object.
func (a *agent) writeConfig(t *testing.T, kind, name string, content any) {
	t.Helper()
	entry := object{"Kind": kind, "Name": name}
	check(t, json.Unmarshal([]byte(toJSON(content)), &entry))
	if err := a.Call("PUT", "/v1/config", entry, nil); err != nil {
		t.Fatalf("write %s: %v", toJSON(entry), err)
	}
}

func (a *agent) deleteConfig(t *testing.T, kind, name string) {
	t.Helper()
	check(t, a.Call("DELETE", "/v1/config/"+kind+"/"+url.PathEscape(name), nil, nil))
}

// tlsConfig presents a service's leaf certificate. It verifies no peer, because TLS is not under test.
func (a *agent) tlsConfig(t *testing.T, service string) *tls.Config {
	t.Helper()
	var leaf struct{ CertPEM, PrivateKeyPEM string }
	check(t, a.Call("GET", "/v1/agent/connect/ca/leaf/"+url.PathEscape(service), nil, &leaf))
	cert, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	check(t, err)
	return &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{"h2"}, ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true}
}

const sidecarID = "sidecar"

// startSidecar registers a sidecar, runs the built-in proxy for it, and returns the address of its public listener.
func (a *agent) startSidecar(t *testing.T, proxy object) string {
	port := testport.Reserve(t)
	check(t, a.Call("PUT", "/v1/agent/service/register",
		object{"Kind": "connect-proxy", "Name": sidecarID, "Address": "127.0.0.1", "Port": port, "Proxy": proxy}, nil))
	proccluster.StartProcess(t, "proxy", a.CLI("connect", "proxy", "-proxy-id", sidecarID))
	return fmt.Sprint("127.0.0.1:", port)
}

// An envoy is an incremental ADS stream of the sidecar.
type envoy struct {
	*adsclient.Client
	cancel context.CancelFunc
}

func (a *agent) connectEnvoy(t *testing.T) envoy {
	ctx, cancel := context.WithCancel(t.Context())
	return envoy{adsclient.Dial(ctx, t, adsclient.Options{Target: a.Addr("grpc"), ID: sidecarID}), cancel}
}

// await receives resources until the condition holds.
func (e envoy) await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	defer time.AfterFunc(patience, e.cancel).Stop()
	if err := e.Until(holds); err != nil {
		t.Fatalf("the ADS stream ended while waiting until %s: %v", what, err)
	}
}
