package apidoc

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"lictor/httpapi/spec"
	"lictor/internal/foundation/tlsconfig"
)

// unexercised lists the operations that the scenario never completes, each with the reason.
var unexercised = map[string]string{
	"GET /v1/agent/metrics/stream":           "the first object takes ten seconds; GET /v1/agent/metrics returns the same type",
	"PUT /v1/agent/restart":                  "replaces the process; only its permission and its error are checked",
	"PUT /v1/agent/bootstrap":                "needs a server without a cluster; only its permission and its error are checked",
	"DELETE /v1/operator/raft/peer":          "needs a second server; only its permission and its error are checked",
	"POST /v1/operator/raft/transfer-leader": "needs a second server; only its permission and its error are checked",

	"DELETE /v1/operator/cluster/host/{node}":     "needs an enrolled host; only its permission and its error are checked",
	"PUT /v1/operator/cluster/datacenter/join":    "needs a second datacenter; only its permission and its error are checked",
	"PUT /v1/operator/cluster/datacenter/retire":  "needs a second datacenter; only its permission and its error are checked",
	"PUT /v1/operator/cluster/datacenter/promote": "needs a federation; only its permission and its error are checked",
	"PUT /v1/operator/cluster/rotate-wan-key":     "needs a federation; only its permission and its error are checked",
	"POST /v1/operator/gateway-federation/enable": "needs a datacenter with server certificates; only its permission and its error are checked",
	"POST /v1/operator/accept-source":             "needs a rebuilt datacenter; only its permission and its error are checked",
}

// Every operation behaves as the route table declares, and its requests and responses match the OpenAPI file.
func TestOperationsMatchTheirDeclarations(t *testing.T) {
	ca, trust := trustedCA(t)
	c := &contract{
		server: startServer(t, serverConfig+trust+fakePrometheus(t)), ca: ca, validator: newValidator(t),
		vars: map[string]string{}, tokens: map[string]string{}, completed: map[string]bool{}, bodiesChecked: map[string]bool{},
	}
	c.runScenario()
	c.requireAllBodiesChecked()
	federated := &contract{
		server: startServer(t, serverConfig+trust+" connect { enable_mesh_gateway_wan_federation = true }"), validator: c.validator,
		vars: map[string]string{}, tokens: map[string]string{}, completed: c.completed, bodiesChecked: c.bodiesChecked,
	}
	federated.federationStates()
	for _, o := range operations() {
		switch exempt := unexercised[o.String()] != ""; {
		case !c.completed[o.String()] && !exempt:
			t.Errorf("%v: add a successful request to scenario_test.go, or a reason to unexercised", o)
		case c.completed[o.String()] && exempt:
			t.Errorf("%v: remove it from unexercised", o)
		}
	}
}

// A contract sends requests to a server and checks each against its operation.
type contract struct {
	*server
	validator *validator
	ca        tlsconfig.Pair    // the server trusts it
	vars      map[string]string // for $name in requests
	tokens    map[string]string // secrets, by the rules of their policy
	completed map[string]bool   // by operation

	bodiesChecked map[string]bool // by operation
}

// do sends a request such as "GET /v1/kv/a", which must succeed, with only the permissions that its operation declares.
func (c *contract) do(line string, body ...string) response {
	c.t.Helper()
	return c.expect(http.StatusOK, c.request(line, body...))
}

// request builds a request, and replaces $name with saved values.
func (c *contract) request(line string, body ...string) request {
	expand := func(text string) string { return os.Expand(text, func(name string) string { return c.vars[name] }) }
	method, target, _ := strings.Cut(expand(line), " ")
	return request{method: method, target: target, body: expand(strings.Join(body, ""))}
}

// save stores a field of a response as $name.
func (c *contract) save(name, field string, got response) {
	c.t.Helper()
	var fields map[string]any
	if err := json.Unmarshal([]byte(got.body), &fields); err != nil || fields[field] == nil {
		c.t.Fatalf("no field %s in %v", field, got)
	}
	c.vars[name] = fmt.Sprint(fields[field])
}

// expect is do for any status. It keeps the request's token if it has one.
func (c *contract) expect(status int, r request) response {
	c.t.Helper()
	o, _ := c.validator.match(r)
	if o.path == "" {
		c.t.Fatalf("%s %s matches no operation", r.method, r.target)
	}
	if r.token == "" {
		r.token = c.tokenWith(firstSentence(o.Permission))
	}
	var withoutPermission response
	if o.Permission != "" {
		withoutPermission = c.send(r.as(c.tokenWith("")))
	}
	c.checkLostValues(o, r)
	c.checkWriteConditions(o, r)
	got := c.sendCheckingDatacenter(o, r)
	if got.status != status {
		c.t.Errorf("%s %s: want status %d, got %v", r.method, r.target, status, got)
		return got
	}
	if err := c.validator.check(c.t.Context(), r, got); err != nil {
		c.t.Errorf("%s %s: %.1500v\n%v", r.method, r.target, err, got)
	}
	if o.Permission != "" && !isRefused(o, withoutPermission, got) {
		c.t.Errorf("%s %s needs %q, but a token without permissions got %v", r.method, r.target, o.Permission, withoutPermission)
	}
	if status == http.StatusOK {
		c.checkFilter(o, r, got)
	}
	isFirstSuccess := status == http.StatusOK && !c.completed[o.String()]
	if isFirstSuccess && (o.method == "GET" || o.Features.Has(spec.Blocking)) {
		c.checkReadFeatures(o, r, got)
	}
	if status == http.StatusOK || o.Features.Has(spec.NotImplemented) {
		c.completed[o.String()] = true
	}
	return got
}

// isRefused reports whether the response to a token without permissions is a denial or, if o says so, lacks results.
func isRefused(o operation, got, permitted response) bool {
	if strings.Contains(got.body, "Permission denied") {
		return true
	}
	mayFilter := strings.HasPrefix(o.Permission, "Filtered") || strings.Contains(o.Permission, "Lists are filtered")
	isResult := got.status == http.StatusOK || got.status == http.StatusNotFound
	return mayFilter && isResult && len(got.body) < len(permitted.body)
}

var permission = regexp.MustCompile("`(\\w+):(read|write)`")

// tokenWith returns a token that has the permissions named in text, on all names, and no others.
func (c *contract) tokenWith(text string) string {
	c.t.Helper()
	var rules string
	for _, match := range permission.FindAllStringSubmatch(text, -1) {
		switch resource, access := match[1], match[2]; resource {
		case "acl", "keyring", "mesh", "operator", "peering":
			rules += fmt.Sprintf("%s = %q\n", resource, access)
		case "intention":
			rules += fmt.Sprintf("service_prefix \"\" { policy = \"read\" intentions = %q }\n", access)
		default:
			rules += fmt.Sprintf("%s_prefix \"\" { policy = %q }\n", resource, access)
		}
	}
	if c.tokens[rules] == "" {
		name := fmt.Sprint("declared-", len(c.tokens))
		c.await(request{"PUT", "/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules), managementToken}, name)
		c.save("secret", "SecretID", c.send(request{"PUT", "/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name), managementToken}))
		c.tokens[rules] = c.vars["secret"]
	}
	return c.tokens[rules]
}

// sendCheckingDatacenter sends r so that it takes effect once. An unknown ?dc must fail if o declares it, and be ignored otherwise.
func (c *contract) sendCheckingDatacenter(o operation, r request) response {
	c.t.Helper()
	elsewhere := c.send(r.with("dc=unknown"))
	if !o.Features.Has(spec.Datacenter) {
		return elsewhere
	}
	if !strings.Contains(elsewhere.body, "No path to datacenter") {
		c.t.Errorf("%v declares ?dc, but an unknown datacenter gives %v", o, elsewhere)
	}
	return c.send(r)
}

// checkReadFeatures repeats a successful read with the parameters of each feature.
func (c *contract) checkReadFeatures(o operation, r request, plain response) {
	c.t.Helper()
	if got := c.send(r.with("filter=(")); o.Features.Has(spec.Filter) != (got.status != http.StatusOK) {
		c.t.Errorf("%v: support for ?filter is declared wrongly: an invalid one gives %v", o, got)
	}
	if o.Features.Has(spec.Consistency) {
		for mode, want := range map[string]int{"stale": http.StatusOK, "consistent": http.StatusOK, "stale&consistent": http.StatusBadRequest} {
			if got := c.send(r.with(mode)); got.status != want {
				c.t.Errorf("%v with ?%s: want status %d, got %v", o, mode, want, got)
			}
		}
	}
	if plain.header.Get("X-Cache") == "" && c.send(r.with("cached")).header.Get("X-Cache") != "" && !o.Features.Has(spec.Cached) {
		c.t.Errorf("%v supports ?cached, but does not declare it", o)
	}
	index := plain.header.Get("X-Consul-Index")
	switch {
	case o.Features.Has(spec.Blocking):
		c.checkBlocks(o, r, index)
	case index != "":
		c.send(r.with("wait=1m&index=" + index)) // times out if it blocks
	}
}

// checkBlocks checks that a read with the current index does not return before its wait time has passed.
func (c *contract) checkBlocks(o operation, r request, index string) {
	c.t.Helper()
	const wait = 20 * time.Millisecond
	for index != "" {
		start := time.Now()
		next := c.send(r.with(fmt.Sprintf("index=%s&wait=%v", index, wait))).header.Get("X-Consul-Index")
		if next == index {
			if elapsed := time.Since(start); elapsed < wait {
				c.t.Errorf("%v declares blocking queries, but returned an unchanged result after %v", o, elapsed)
			}
			return
		}
		index = next // a background task changed the result
	}
	c.t.Errorf("%v declares blocking queries, but sends no X-Consul-Index", o)
}

// awaitText waits until a read, with all permissions, returns text.
func (c *contract) awaitText(target, text string) {
	c.t.Helper()
	c.await(c.request("GET "+target).as(managementToken), text)
}
