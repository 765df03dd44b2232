//go:build e2e

package grpcxds

import (
	"crypto/tls"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/adsclient"
	"lictor/internal/test/kit/intentionmodel"
	"lictor/internal/test/kit/proccluster"
)

const callsPerPolicy = 40

func TestIntentions(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"tcp", "http", "grpc"} {
		for _, defaultPolicy := range []string{"allow", "deny"} {
			t.Run(protocol+","+defaultPolicy, func(t *testing.T) {
				t.Parallel()
				testIntentions(t, protocol, defaultPolicy)
			})
		}
	}
}

func testIntentions(t *testing.T, protocol, defaultPolicy string) {
	a := startAgent(t, defaultPolicy)
	// The service is always L7 and only the sidecar's protocol varies, so that a TCP listener also meets L7 intentions.
	a.writeConfig(t, configentry.ServiceDefaults, intentionmodel.Destination, object{"Protocol": "grpc"})
	proxy := a.startSidecar(t, object{
		"DestinationServiceName": intentionmodel.Destination, "LocalServicePort": startBackend(t, intentionmodel.Destination),
		"Config": object{"protocol": protocol},
	})
	stream, http := a.connectEnvoy(t), protocol != "tcp"
	proxyDenial := codes.PermissionDenied
	if !http {
		proxyDenial = codes.Unavailable // the connection is closed
	}

	forEachSeed(t, func(t *testing.T, r *rand.Rand, marker string) {
		policy, calls := intentionmodel.RandomStorablePolicy(r), randomCalls(r)
		policy.DefaultAllow = defaultPolicy == "allow"
		// One of two sources with opposite actions always differs from the wildcard or the default, and so appears in the rules.
		allowedMarker, deniedMarker := marker+"-allowed", marker+"-denied"
		a.writeIntentions(t, policy, "*")
		a.writeIntentions(t, policy, intentionmodel.Destination, object{"Name": allowedMarker, "Action": "allow"}, object{"Name": deniedMarker, "Action": "deny"})
		want := func(c intentionmodel.Call) bool { return policy.Allows(http, c) }

		t.Run("intention check", func(t *testing.T) { a.checkConnections(t, policy, calls) })
		t.Run("grpc-go", func(t *testing.T) {
			stream.await(t, "the intentions arrive", func() bool { return stream.Contains(adsclient.Listeners, marker) })
			address := startRBACServer(t, stream.rbacFilters(t), a.tlsConfig(t, intentionmodel.Destination))
			a.checkCalls(t, enforcer{address, codes.PermissionDenied}, calls, want)
		})
		t.Run("proxy", func(t *testing.T) {
			allowed, denied := a.tlsConfig(t, allowedMarker), a.tlsConfig(t, deniedMarker)
			probe := func(identity *tls.Config) codes.Code {
				conn := dial(t, proxy, identity)
				defer conn.Close()
				_, err := call{path: "/marker/probe"}.send(t, conn)
				return status.Code(err)
			}
			// Earlier intentions treat both sources alike.
			proccluster.Eventually(t, "the proxy has the intentions",
				proccluster.True(func() bool { return probe(allowed) == codes.OK && probe(denied) == proxyDenial }))
			a.checkCalls(t, enforcer{proxy, proxyDenial}, calls, want)
		})
		if t.Failed() {
			t.Logf("intentions: %s", policy)
		}
	})
}

// randomCalls returns the model's calls with what gRPC can send.
func randomCalls(r *rand.Rand) (calls []intentionmodel.Call) {
	for range callsPerPolicy {
		c := intentionmodel.RandomCall(r)
		calls = append(calls, intentionmodel.Call{Source: c.Source, Team: c.Team, Method: "POST", Path: pick(r, "/a/b", "/a/bc", "/b/b", "/b/a")})
	}
	return calls
}

// writeIntentions replaces the intentions of a destination with those of the policy and the extra sources.
func (a *agent) writeIntentions(t *testing.T, policy intentionmodel.Policy, destination string, sources ...object) {
	for _, i := range policy.Intentions {
		if i.DestinationName == destination {
			sources = append(sources, object{"Name": i.SourceName, "Peer": i.SourcePeer, "Action": i.Action, "Permissions": i.Permissions})
		}
	}
	if len(sources) == 0 {
		a.deleteConfig(t, configentry.ServiceIntentions, destination)
		return
	}
	a.writeConfig(t, configentry.ServiceIntentions, destination, object{"Sources": sources})
}

// checkConnections compares the endpoint behind `intention check`, which decides TCP connections, with the model.
func (a *agent) checkConnections(t *testing.T, policy intentionmodel.Policy, calls []intentionmodel.Call) {
	var checked []string
	for _, c := range calls {
		if slices.Contains(checked, c.Source) || strings.Contains(c.Source, "/") { // there, a slash follows a namespace
			continue
		}
		checked = append(checked, c.Source)
		var result struct{ Allowed bool }
		query := url.Values{"source": {c.Source}, "destination": {intentionmodel.Destination}}
		check(t, a.Call("GET", "/v1/connect/intentions/check?"+query.Encode(), nil, &result))
		if result.Allowed != policy.Allows(false, c) {
			t.Errorf("source %q: allowed = %t", c.Source, result.Allowed)
		}
	}
}

// An enforcer is a server that applies intentions.
type enforcer struct {
	address string
	denial  codes.Code
}

// checkCalls sends each call with its source's certificate, on one channel per source.
func (a *agent) checkCalls(t *testing.T, server enforcer, calls []intentionmodel.Call, allowed func(intentionmodel.Call) bool) {
	conns := map[string]*grpc.ClientConn{}
	for _, c := range calls {
		if conns[c.Source] == nil {
			conns[c.Source] = dial(t, server.address, a.tlsConfig(t, c.Source))
		}
		request := call{path: c.Path}
		if c.Team != "" {
			request.header = map[string]string{"team": c.Team}
		}
		want := server.denial
		if allowed(c) {
			want = codes.OK
		}
		if _, err := request.send(t, conns[c.Source]); status.Code(err) != want {
			t.Fatalf("%+v: got %v, want %v", c, err, want)
		}
	}
}
