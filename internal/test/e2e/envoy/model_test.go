//go:build e2e && linux

package envoy

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/intentionmodel"
	"lictor/internal/test/kit/proccluster"
)

var policySeeds = flag.Uint64("policies", 15, "number of random policies for each proxy and default")

// TestProxiesFollowModel checks that what the intentions deny does not arrive, and that other requests arrive unchanged. Only the
// server has a default policy.
func TestProxiesFollowModel(t *testing.T) {
	type setup struct {
		builtIn       bool
		defaultPolicy string
	}
	forEach(t, map[string]setup{
		"envoy_allow": {false, "allow"}, "envoy_deny": {false, "deny"}, "built_in_allow": {true, "allow"}, "built_in_deny": {true, "deny"},
	}, func(t *testing.T, s setup) {
		m := startMesh(t, options{drain: shortDrain, configure: func(server, client *proccluster.Agent) {
			server.Set(object{"default_intention_policy": s.defaultPolicy})
			client.Set(object{"default_intention_policy": ""})
		}})
		api := &modelClient{mesh: m, callers: map[string]caller{}}
		api.proxy = m.startSidecar(instance{service: "api", port: startPathEcho(t), builtIn: s.builtIn})
		for seed := range *policySeeds {
			r := rand.New(rand.NewPCG(seed, 0))
			policy := intentionmodel.RandomStorablePolicy(r)
			policy.DefaultAllow = s.defaultPolicy == "allow"
			if seed%5 == 0 {
				putAllowListsAboveDeny(&policy)
			}
			api.enforce(policy, fmt.Sprint("marker-", seed))
			for range 100 {
				request := intentionmodel.RandomRequest(r)
				got, err := api.send(request)
				must(t, err)
				if want := policy.Decide(request); got != want && want != intentionmodel.Either {
					t.Fatalf("seed %d: got %q, want %q for %+v under %s", seed, got, want, request, policy)
				}
			}
		}
	})
}

// putAllowListsAboveDeny stages what few random policies have.
func putAllowListsAboveDeny(policy *intentionmodel.Policy) {
	policy.Intentions = slices.DeleteFunc(policy.Intentions, func(i *configentry.Intention) bool { return i.DestinationName == "*" })
	for _, i := range policy.Intentions {
		for _, permission := range i.Permissions {
			permission.Action = configentry.Allow
		}
	}
	policy.Intentions = append(policy.Intentions, &configentry.Intention{SourceName: "*", DestinationName: "*", Action: configentry.Deny})
}

// startPathEcho starts an application that responds with the target of each request, and returns its port.
func startPathEcho(t *testing.T) int {
	a := new(application)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.RequestURI) })}
	t.Cleanup(func() { server.Close() })
	go server.Serve(a.listen(t))
	return a.port
}

// A modelClient sends the model's requests to the service api, which stands for its destination.
type modelClient struct {
	*mesh
	proxy   *proxy
	callers map[string]caller // by source
}

// enforce writes the intentions of a policy, and waits for them. Earlier ones treat both of the marker's sources alike.
func (c *modelClient) enforce(policy intentionmodel.Policy, marker string) {
	c.t.Helper()
	sources := map[string][]object{
		"*":                        {{"Name": marker, "Action": "deny"}},
		intentionmodel.Destination: {{"Name": marker + "-allowed", "Action": "allow"}, {"Name": marker + "-denied", "Action": "deny"}},
	}
	for _, i := range policy.Intentions {
		source := object{"Name": i.SourceName, "Peer": i.SourcePeer, "Action": i.Action, "Permissions": i.Permissions}
		sources[i.DestinationName] = append(sources[i.DestinationName], source)
	}
	c.write("service-intentions", "*", object{"Sources": sources["*"]})
	c.write("service-intentions", "api", object{"Sources": sources[intentionmodel.Destination]})
	gets := func(source string, want intentionmodel.Verdict) bool {
		got, _ := c.send(intentionmodel.Request{Call: intentionmodel.Call{Source: source, Method: "GET"}, Target: "/", Forwarded: "/"})
		return got == want
	}
	eventually(c.t, "the proxy has the intentions", proccluster.True(func() bool {
		return gets(marker+"-denied", intentionmodel.Denied) && gets(marker+"-allowed", intentionmodel.Arrives) && gets(marker+"-denied", intentionmodel.Denied)
	}))
}

// send uses a new connection. It fails unless the request is denied, or arrives with the expected path.
func (c *modelClient) send(r intentionmodel.Request) (intentionmodel.Verdict, error) {
	if c.callers[r.Source] == nil {
		c.callers[r.Source] = c.native(r.Source, map[string]*proxy{"api": c.proxy})
	}
	var headers []string
	for _, line := range r.TeamLines() {
		headers = append(headers, "team: "+line)
	}
	switch status, path, err := sendRaw(c.callers[r.Source], r.Method+" "+r.Target, headers...); {
	case err != nil:
		return "", fmt.Errorf("%+v: %w", r, err)
	case status == http.StatusForbidden:
		return intentionmodel.Denied, nil
	case status != http.StatusOK || path != r.Forwarded:
		return "", fmt.Errorf("%+v: got status %d and %q", r, status, path)
	}
	return intentionmodel.Arrives, nil
}

// sendRaw sends a method, a target and header lines to api, exactly as they are written.
func sendRaw(dial caller, request string, headers ...string) (status int, body string, err error) {
	conn, err := dial("api")
	if err != nil {
		return 0, "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(proccluster.Timeout))
	text := request + " HTTP/1.1\r\nHost: api.example\r\nContent-Length: 0\r\n"
	for _, header := range headers {
		text += header + "\r\n"
	}
	if _, err := io.WriteString(conn, text+"\r\n"); err != nil {
		return 0, "", err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	return response.StatusCode, string(content), err
}

// A regular expression matches no invalid UTF-8, so the rules rely on Envoy to escape such a path before they see it.
func TestRawBytesEvadeNoPathRule(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	m.write("service-intentions", "api", object{"Sources": []object{{"Name": "web", "Permissions": []object{
		{"Action": "deny", "HTTP": object{"PathPrefix": "/admin"}}, {"Action": "allow", "HTTP": object{"PathPrefix": "/"}}}}}})
	web := m.native("web", map[string]*proxy{"api": m.startSidecar(instance{service: "api", port: startPathEcho(t)})})
	eventually(t, "an allowed request arrives", proccluster.True(func() bool {
		status, _, _ := sendRaw(web, "GET /")
		return status == http.StatusOK
	}))
	for _, path := range []string{"/admin/\xff", "/admin\xc3", "/\xff/..%2Fadmin", "/x%2F%2e%2e%2Fadmin", `/\admin`} {
		if status, _, err := sendRaw(web, "GET "+path); err != nil || (status != http.StatusForbidden && status != http.StatusBadRequest) {
			t.Errorf("%q: got status %d, %v", path, status, err)
		}
	}
}
