package proxy

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/httprule"
	"lictor/internal/test/kit/intentioncases"
	"lictor/internal/test/kit/intentionmodel"
)

// A decideFunc answers /v1/agent/connect/authorize, from which the proxy reads the default policy.
type decideFunc func(w http.ResponseWriter, source, target string) (configentry.Verdict, error)

// authorizeClient returns a client of an agent that answers an error with status 403.
func authorizeClient(t *testing.T, decide decideFunc) *apiclient.Client {
	t.Helper()
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Target, ClientCertURI string }
		var verdict configentry.Verdict
		err := json.NewDecoder(r.Body).Decode(&request)
		if err == nil {
			verdict, err = decide(w, path.Base(request.ClientCertURI), request.Target)
		}
		if !r.URL.Query().Has("default-policy") {
			w.Header().Del("X-Lictor-Default-Intention-Policy")
		}
		if err == nil {
			err = json.NewEncoder(w).Encode(map[string]any{"Authorized": verdict.Allowed, "Reason": verdict.Reason})
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
		}
	}))
	t.Cleanup(agent.Close)
	cl, err := apiclient.New(apiclient.Config{Address: agent.URL})
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

// reportsDefault is a current agent behind a wildcard intention.
func reportsDefault(action string) decideFunc {
	return func(w http.ResponseWriter, _, _ string) (configentry.Verdict, error) {
		w.Header().Set("X-Lictor-Default-Intention-Policy", action)
		return configentry.Verdict{Allowed: action == "deny", Reason: "Matched L4 intention"}, nil
	}
}

// preparePolicy passes a list of intentions through JSON and the proxy's query.
func preparePolicy(t *testing.T, cl *apiclient.Client, service string, intentions any) (policy, error) {
	t.Helper()
	response, err := json.Marshal(map[string]any{service: intentions})
	if err != nil {
		t.Fatal(err)
	}
	var set intentionSet
	if err := json.Unmarshal(response, &set); err != nil {
		t.Fatal(err)
	}
	err = intentionsQuery(cl, service).prepare(t.Context(), &set)
	return policy{service: service, rules: set.rules, warnings: set.warnings}, err
}

// policyOfCase uses an agent that does not report the default policy, like Consul.
func policyOfCase(t *testing.T, c intentioncases.Case) policy {
	cl := authorizeClient(t, func(_ http.ResponseWriter, source, target string) (configentry.Verdict, error) {
		verdict, _, err := c.Service.Check(c.Tx, acl.AllowAll(), &configentry.CheckCall{Source: source, Destination: target})
		return verdict, err
	})
	p, err := preparePolicy(t, cl, intentioncases.Destination, c.Intentions)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestIntentionCasesInProxy(t *testing.T) {
	intentioncases.Run(t, func(t *testing.T, c intentioncases.Case) bool {
		return policyOfCase(t, c).authorize(intentioncases.Source, intentioncases.Destination, nil) == nil
	})
}

func TestIntentionCasesForRequestsInProxy(t *testing.T) {
	intentioncases.RunRequests(t, func(t *testing.T, c intentioncases.Case) bool {
		return policyOfCase(t, c).authorize(intentioncases.Source, intentioncases.Destination, &httprule.Request{Method: "GET", Path: "/"}) == nil
	})
}

func TestPolicyAgreesWithModel(t *testing.T) {
	const service = intentionmodel.Destination
	agents := map[bool]*apiclient.Client{true: authorizeClient(t, reportsDefault("allow")), false: authorizeClient(t, reportsDefault("deny"))}
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		model := intentionmodel.RandomPolicy(r)
		for _, i := range model.Intentions {
			for _, p := range i.Permissions {
				if p.JWT != nil { // the proxy does not read providers, so a missing one is like any other
					p.JWT.Providers[0].Name = "staff"
				}
			}
		}
		slices.SortStableFunc(model.Intentions, func(a, b *configentry.Intention) int {
			return cmp.Compare(configentry.Precedence(b.SourceName, b.DestinationName), configentry.Precedence(a.SourceName, a.DestinationName))
		})
		p, err := preparePolicy(t, agents[model.DefaultAllow], service, model.Intentions)
		if err != nil {
			t.Fatal(err)
		}
		for range 30 {
			c := intentionmodel.RandomCall(r)
			c.Provider = "" // the proxy verifies no JWT
			request := &httprule.Request{Method: c.Method, Path: c.Path, Query: intentionmodel.Pick(r, "", "?x=/b"), Header: http.Header{}}
			if c.Team != "" {
				request.Header.Set("team", c.Team)
			}
			for _, request := range []*httprule.Request{request, nil} {
				err := p.authorize(c.Source, service, request)
				if (err == nil) != model.Allows(request != nil, c) {
					t.Fatalf("seed %d, HTTP %t: got %v for %+v under %s", seed, request != nil, err, c, model)
				}
			}
		}
	}
}

func TestDefaultPolicyBehindWildcard(t *testing.T) {
	const intentions = `[
		{"SourceName": "web", "DestinationName": "db", "Permissions": [{"Action": "deny", "HTTP": {"PathPrefix": "/admin"}}]},
		{"SourceName": "*", "DestinationName": "db", "Action": "deny"}]`
	matched := configentry.Verdict{Allowed: true, Reason: "Matched L4 intention"}
	oldAgent := func(sidecar configentry.Verdict, err error) decideFunc {
		return func(_ http.ResponseWriter, _, target string) (configentry.Verdict, error) {
			if target == "db-sidecar-proxy" {
				return sidecar, err
			}
			return matched, nil
		}
	}
	for name, c := range map[string]struct {
		agent decideFunc
		want  error
	}{
		"reported allow":      {reportsDefault("allow"), nil},
		"reported deny":       {reportsDefault("deny"), errNoPermission},
		"probed allow":        {oldAgent(configentry.Verdict{Allowed: true, Reason: "Default behavior"}, nil), nil},
		"probed deny":         {oldAgent(configentry.Verdict{Reason: "Default behavior"}, nil), errNoPermission},
		"hidden by * => *":    {oldAgent(matched, nil), errUnknownDefault},
		"probe not permitted": {oldAgent(matched, errors.New("permission denied")), errUnknownDefault},
	} {
		p, err := preparePolicy(t, authorizeClient(t, c.agent), "db", json.RawMessage(intentions))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if err := p.authorize("web", "db", &httprule.Request{Path: "/"}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		if (len(p.warnings) > 0) != errors.Is(c.want, errUnknownDefault) {
			t.Errorf("%s: warnings are %q", name, p.warnings)
		}
	}
	if _, err := preparePolicy(t, authorizeClient(t, oldAgent(matched, nil)), "db", []*configentry.Intention{}); err == nil {
		t.Error("a wildcard intention that is missing from the list was taken for the default policy")
	}
}

func TestUnenforceableIntentionsDenyAndWarn(t *testing.T) {
	const jwt, rest = `"JWT": {"Providers": [{"Name": "idp"}]}`, `{"Action": "allow", "HTTP": {"PathPrefix": "/"}}`
	cl := authorizeClient(t, reportsDefault("allow"))
	for _, c := range []struct {
		fields, reason string
		allowsOthers   bool
	}{
		{`"Action": "allow", ` + jwt, "JWT requirement", false},
		{`"Permissions": [` + rest + `], ` + jwt, "JWT requirement", false},
		{`"Permissions": [{"Action": "allow", "HTTP": {"PathExact": "/a"}, ` + jwt + `}, ` + rest + `]`, "JWT requirement", true},
		{`"Permissions": [` + rest + `, {"Action": "deny", "HTTP": {"PathRegex": "("}}]`, `Permissions[1]: invalid regular expression "("`, false},
		{`"Permissions": [{"Action": "deny", "HTTP": {"Header": [{"Name": "a b", "Present": true}]}}]`, `invalid header name "a b"`, false},
	} {
		p, err := preparePolicy(t, cl, "db", json.RawMessage(`[{"SourceName": "web", "DestinationName": "db", `+c.fields+`}]`))
		if err != nil {
			t.Fatal(err)
		}
		if err := p.authorize("web", "db", &httprule.Request{Path: "/a"}); err == nil || !strings.Contains(err.Error(), c.reason) {
			t.Errorf("%s: got %v, want %s", c.fields, err, c.reason)
		}
		if err := p.authorize("web", "db", &httprule.Request{Path: "/b"}); (err == nil) != c.allowsOthers {
			t.Errorf("%s: got %v for another path", c.fields, err)
		}
		if err := p.authorize("api", "db", &httprule.Request{Path: "/a"}); err != nil {
			t.Errorf("%s: got %v for another source", c.fields, err)
		}
		if len(p.warnings) != 1 || !strings.Contains(p.warnings[0], c.reason) || !strings.Contains(p.warnings[0], "web => db") {
			t.Errorf("%s: warnings are %q", c.fields, p.warnings)
		}
	}
}
