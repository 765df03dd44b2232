package agent

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/tinylib/msgp/msgp"

	"lictor/agent/router"
	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/view"
	"lictor/internal/view/rowset"
	"lictor/kv"
)

// An accessCase is one kind of access. Every path must agree with the request for a single name.
type accessCase struct {
	kind   string
	names  []string
	single func(token, name string) bool
	paths  map[string]func(token string) []string // returns the names that a token may read or change
}

// randomRules returns random exact and prefix rules for some names of each resource.
func randomRules(r *rand.Rand, names map[string][]string) string {
	var rules strings.Builder
	level := func() string { return []string{"deny", "read", "write"}[r.IntN(3)] }
	done := map[string]bool{}
	for _, resource := range []string{"key", "node", "service", "session", "query", "event"} {
		for range r.IntN(5) {
			name := names[resource][r.IntN(len(names[resource]))]
			kind := resource
			if r.IntN(2) == 0 {
				kind, name = resource+"_prefix", name[:r.IntN(len(name)+1)]
			}
			if rule := fmt.Sprintf("%s %q", kind, name); !done[rule] {
				done[rule] = true
				fmt.Fprintf(&rules, "%s { policy = %q", rule, level())
				if resource == "service" && r.IntN(2) == 0 {
					fmt.Fprintf(&rules, " intentions = %q", level())
				}
				rules.WriteString(" }\n")
			}
		}
	}
	if r.IntN(2) == 0 {
		fmt.Fprintf(&rules, "acl = %q\n", level())
	}
	return rules.String()
}

// allowed reports whether a request passes the ACL check.
func (r *aclAgent) allowed(token, method, path, body string) bool {
	r.t.Helper()
	status, text := r.callAs(token, method, path, body)
	return status != http.StatusForbidden && !strings.Contains(text, "Permission denied")
}

// allowedNames returns the names whose request passes the ACL check. NAME in path and body is replaced.
func (r *aclAgent) allowedNames(names []string, method, path, body string) func(token string) []string {
	return func(token string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !r.allowed(token, method, strings.ReplaceAll(path, "NAME", name), strings.ReplaceAll(body, "NAME", name))
		})
	}
}

// visibleNames returns the names that occur as JSON strings in the responses of the paths.
func (r *aclAgent) visibleNames(names []string, paths ...string) func(token string) []string {
	return func(token string) []string {
		var all strings.Builder
		for _, path := range paths {
			_, text := r.callAs(token, "GET", path, "")
			all.WriteString(text)
		}
		return namesIn(names, all.String())
	}
}

func namesIn(names []string, text string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.Contains(text, `"`+name+`"`) })
}

// sent returns the names that occur in a query's RPC response, both fetched and streamed.
func sent[A comparable, R any](r *aclAgent, q rpc.Query[A, R], names []string, all ...A) func(token string) []string {
	return func(token string) []string {
		var text strings.Builder
		for _, args := range all {
			w := encodeCall[A, R](r.t, args, requirement{})
			w.query = true
			reply, err := r.incoming(token, q.Name, &w, rpc.Peer{})
			if err != nil && rpc.CodeOf(err) != rpc.PermissionDenied {
				r.t.Fatal(err)
			}
			text.WriteString(reply)
		}
		return namesIn(names, text.String())
	}
}

// sentAsDeltas lists the names that occur anywhere in the patches of a list query, row keys included. It subscribes both
// without a result and with a summary that matches nothing.
func sentAsDeltas[A comparable, R any](r *aclAgent, q rpc.Query[A, R], names []string, all ...A) func(token string) []string {
	return func(token string) []string {
		var records []byte
		for _, args := range all {
			for _, summary := range []*rowset.Summary{nil, {Digests: []uint64{0}}} {
				ask := &view.Request{Query: q.Name, Args: encodeCall[A, R](r.t, args, requirement{}).args, Deltas: true, Summary: summary}
				records = append(records, r.firstPatch(token, ask)...)
			}
		}
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !bytes.Contains(records, msgp.AppendString(nil, name)) && !bytes.Contains(records, []byte(name+"\x00"))
		})
	}
}

// firstPatch returns the decompressed first patch of a stream, or nil if the token is refused.
func (r *aclAgent) firstPatch(token string, ask *view.Request) (records []byte) {
	args, err := ask.MarshalMsg(nil)
	if err != nil {
		r.t.Fatal(err)
	}
	var p view.Response
	request := &rpc.Request{Header: rpc.Header{Token: token}, Method: router.FollowMethod, Args: args}
	err = r.server.Handler.Stream(timeoutCtx(r.t), request, func(message []byte) error { return cmp.Or(rpc.Decode(message, &p), io.EOF) })
	if rpc.CodeOf(err) == rpc.PermissionDenied {
		return nil
	}
	if p.Delta == nil {
		r.t.Fatalf("%s sent no delta: %v", ask.Query, err)
	}
	for _, block := range p.Delta.Patch {
		decoded, err := s2.Decode(nil, block)
		if err != nil {
			r.t.Fatal(err)
		}
		records = append(records, decoded...)
	}
	return records
}

// authorized returns a function that checks an access through /v1/internal/acl/authorize.
func (r *aclAgent) authorized(resource, access string) func(token, name string) bool {
	return func(token, name string) bool {
		_, text := r.callAs(token, "POST", "/v1/internal/acl/authorize", fmt.Sprintf(`[{"Resource": %q, "Segment": %q, "Access": %q}]`, resource, name, access))
		return strings.Contains(text, `"Allow":true`)
	}
}

func (r *aclAgent) eachAuthorized(names []string, resource, access string) func(token string) []string {
	isAuthorized := r.authorized(resource, access)
	return func(token string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isAuthorized(token, name) })
	}
}

func (r *aclAgent) single(method, path string) func(token, name string) bool {
	return func(token, name string) bool {
		return r.allowed(token, method, strings.ReplaceAll(path, "NAME", name), "")
	}
}

// accessCases creates test data. It returns the cases and, by resource, the names for rules.
func (r *aclAgent) accessCases() ([]accessCase, map[string][]string) {
	r.t.Helper()
	keys := []string{"key/a", "key/ab", "key/a/b", "key/b", "other"}
	nodes := []string{"node-a", "node-ab", "node-b"}
	services := []string{"svc-a", "svc-ab", "svc-b"}
	events := []string{"event-a", "event-ab", "event-b"}
	var instances, sessions, queries, names, checks []string
	var ofNode, ofService, healths, executions, checked, onNode, sessionsOn []string
	for _, k := range keys {
		r.must("PUT", "/v1/kv/"+k, "x")
	}
	for _, n := range nodes {
		for i, s := range services {
			id := fmt.Sprintf("inst-%d-%s", i, n)
			instances = append(instances, id)
			r.must("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": %[1]q, "Address": "10.0.0.1", "Service": {"ID": %[2]q, "Service": %[3]q},
				"Checks": [{"Node": %[1]q, "CheckID": "of-%[2]s", "ServiceID": %[2]q, "Status": "passing"}, {"Node": %[1]q, "CheckID": "alive-%[1]s", "Status": "passing"}]}`, n, id, s))
		}
		r.must("PUT", "/v1/coordinate/update", `{"Node": "`+n+`", "Coord": {"Vec": [0,0,0,0,0,0,0,0], "Error": 1.5}}`)
		sessions = append(sessions, r.fields(r.must("PUT", "/v1/session/create", `{"Node": "`+n+`", "NodeChecks": []}`))["ID"].(string))
		ofNode, onNode = append(ofNode, "/v1/catalog/node/"+n), append(onNode, "/v1/health/node/"+n)
		sessionsOn = append(sessionsOn, "/v1/session/node/"+n)
		checks = append(checks, "alive-"+n)
	}
	for _, s := range services {
		r.must("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "`+s+`"}`)
		r.must("PUT", "/v1/config", `{"Kind": "service-intentions", "Name": "`+s+`", "Sources": [{"Name": "caller", "Action": "allow"}]}`)
		r.must("PUT", "/v1/agent/service/register", fmt.Sprintf(`{"ID": "%[1]s", "Name": %[1]q, "Check": {"CheckID": "check-%[1]s", "TTL": "1h"}}`, s))
		queries = append(queries, r.fields(r.must("POST", "/v1/query", fmt.Sprintf(`{"Name": "find-%[1]s", "Service": {"Service": %[1]q}}`, s)))["ID"].(string))
		names = append(names, "find-"+s)
		ofService, healths = append(ofService, "/v1/catalog/service/"+s), append(healths, "/v1/health/service/"+s)
		executions, checked = append(executions, "/v1/query/find-"+s+"/execute"), append(checked, "/v1/health/checks/"+s)
	}
	for _, e := range events {
		r.must("PUT", "/v1/event/fire/"+e, "")
		r.eventually(e, func() bool { return strings.Contains(r.must("GET", "/v1/event/list", ""), e) })
	}
	for _, n := range nodes {
		r.eventually(n, func() bool { return strings.Contains(r.must("GET", "/v1/coordinate/nodes", ""), `"`+n+`"`) })
	}
	nodeServices := func(token, id string) bool {
		_, node, _ := strings.Cut(strings.TrimPrefix(id, "inst-"), "-")
		return len(r.visibleNames([]string{id}, "/v1/catalog/node-services/"+node)(token)) > 0
	}
	waiting := func(path string) string { return path + "?index=1&wait=10ms" }
	each := func(paths []string, form func(string) string) []string {
		all := slices.Clone(paths)
		for i, p := range all {
			all[i] = form(p)
		}
		return all
	}
	lists := func(base string, names []string) map[string]func(string) []string {
		all := map[string]func(string) []string{}
		for _, params := range []string{"", "?stale", "?consistent", "?cached", "?index=1&wait=10ms"} {
			all[base+params] = r.visibleNames(names, base+params)
		}
		return all
	}
	seen := []accessCase{
		{"see a key", keys, r.single("GET", "/v1/kv/NAME"), map[string]func(string) []string{
			"recurse": r.visibleNames(keys, "/v1/kv/?recurse"), "keys": r.visibleNames(keys, "/v1/kv/?keys"), "blocking": r.visibleNames(keys, "/v1/kv/?recurse&index=1&wait=10ms"), "cached": r.visibleNames(keys, "/v1/kv/?keys&cached"),
			"get in a transaction": func(token string) []string {
				var all strings.Builder
				for _, key := range keys {
					_, text := r.callAs(token, "PUT", "/v1/txn", `[{"KV": {"Verb": "get", "Key": "`+key+`"}}]`)
					all.WriteString(text)
				}
				return namesIn(keys, all.String())
			},
			"tree in a transaction": func(token string) []string {
				_, text := r.callAs(token, "PUT", "/v1/txn", `[{"KV": {"Verb": "get-tree", "Key": "key"}}, {"KV": {"Verb": "get-tree", "Key": "o"}}]`)
				return namesIn(keys, text)
			},
			"deltas":         sentAsDeltas(r, kv.ListQuery, keys, kv.List{}),
			"stream of rows": sent(r, kv.ListQuery, keys, kv.List{}), "stream of names": sent(r, kv.KeysQuery, keys, kv.Keys{}), "stream of one": sent(r, kv.GetQuery, keys, gets(keys)...),
			"authorize": r.eachAuthorized(keys, "key", "read")}},
		{"write a key", keys, r.single("PUT", "/v1/kv/NAME?cas=999999999"), map[string]func(string) []string{
			"delete": r.allowedNames(keys, "DELETE", "/v1/kv/NAME?cas=999999999", ""), "acquire": r.allowedNames(keys, "PUT", "/v1/kv/NAME?acquire="+unknownID, ""),
			"cas in a transaction":    r.allowedNames(keys, "PUT", "/v1/txn", `[{"KV": {"Verb": "cas", "Key": "NAME", "Index": 999999999}}]`),
			"delete in a transaction": r.allowedNames(keys, "PUT", "/v1/txn", `[{"KV": {"Verb": "delete-cas", "Key": "NAME", "Index": 999999999}}]`),
			"lock in a transaction":   r.allowedNames(keys, "PUT", "/v1/txn", `[{"KV": {"Verb": "lock", "Key": "NAME", "Session": "`+unknownID+`"}}]`),
			"authorize":               r.eachAuthorized(keys, "key", "write")}},
		{"see a node", nodes, func(token, name string) bool {
			return len(r.visibleNames([]string{name}, "/v1/catalog/node/"+name)(token)) > 0
		}, merged(lists("/v1/catalog/nodes", nodes), map[string]func(string) []string{
			"deltas":      sentAsDeltas(r, catalog.NodesQuery, nodes, catalog.Nodes{}),
			"coordinates": r.visibleNames(nodes, "/v1/coordinate/nodes"), "coordinate": r.allowedNames(nodes, "GET", "/v1/coordinate/node/NAME", ""), "stream": sent(r, catalog.NodesQuery, nodes, catalog.Nodes{}),
			"get in a transaction": func(token string) []string {
				return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool {
					_, text := r.callAs(token, "PUT", "/v1/txn", `[{"Node": {"Verb": "get", "Node": {"Node": "`+node+`"}}}]`)
					return !strings.Contains(text, `"Node":"`+node+`"`)
				})
			},
			"authorize": r.eachAuthorized(nodes, "node", "read")})},
		{"see a check of a node", checks, func(token, name string) bool {
			return r.authorized("node", "read")(token, strings.TrimPrefix(name, "alive-"))
		}, map[string]func(string) []string{"health": r.visibleNames(checks, onNode...), "state": r.visibleNames(checks, "/v1/health/state/any"), "blocking": r.visibleNames(checks, waiting("/v1/health/state/passing"))}},
		{"list a service", services, func(token, name string) bool {
			return len(r.visibleNames([]string{name}, "/v1/catalog/service/"+name)(token)) > 0
		}, merged(lists("/v1/catalog/services", services), map[string]func(string) []string{
			"deltas": sentAsDeltas(r, catalog.ServicesQuery, services, catalog.Services{}),
			"stream": sent(r, catalog.ServicesQuery, services, catalog.Services{})})},
		{"see a service", services, r.authorized("service", "read"), map[string]func(string) []string{
			"of the agent": r.visibleNames(services, "/v1/agent/services"), "one of the agent": r.allowedNames(services, "GET", "/v1/agent/service/NAME", ""),
			"its health at the agent": r.allowedNames(services, "GET", "/v1/agent/health/service/id/NAME", ""), "by name": r.allowedNames(services, "GET", "/v1/agent/health/service/name/NAME", ""),
			"its check at the agent": r.visibleNames(services, "/v1/agent/checks"), "its settings": r.allowedNames(services, "GET", "/v1/config/service-defaults/NAME", ""), "all settings": r.visibleNames(services, "/v1/config/service-defaults")}},
		{"write a service", services, r.authorized("service", "write"), map[string]func(string) []string{
			"maintenance": r.allowedNames(services, "PUT", "/v1/agent/service/maintenance/NAME?enable=false", ""), "check": r.allowedNames(services, "PUT", "/v1/agent/check/pass/check-NAME", ""),
			"settings": r.allowedNames(services, "PUT", "/v1/config?cas=999999999", `{"Kind": "service-defaults", "Name": "NAME"}`)}},
		{"see an instance", instances, nodeServices, map[string]func(string) []string{
			"node": r.visibleNames(instances, ofNode...), "service": r.visibleNames(instances, ofService...), "health": r.visibleNames(instances, healths...), "blocking": r.visibleNames(instances, each(healths, waiting)...),
			"query": r.visibleNames(instances, executions...), "checks": r.visibleNames(instances, checked...), "checks of nodes": r.visibleNames(instances, onNode...), "state": r.visibleNames(instances, "/v1/health/state/any"),
			"check deltas": sentAsDeltas(r, catalog.ChecksInStateQuery, instances, catalog.ChecksInState{State: "any"}),
			"deltas":       sentAsDeltas(r, catalog.ServiceHealthQuery, instances, catalog.ServiceHealth{Service: "svc-a"}, catalog.ServiceHealth{Service: "svc-ab"}, catalog.ServiceHealth{Service: "svc-b"}),
			"stream":       sent(r, catalog.ServiceHealthQuery, instances, catalog.ServiceHealth{Service: "svc-a"}, catalog.ServiceHealth{Service: "svc-ab"}, catalog.ServiceHealth{Service: "svc-b"})}},
		{"see a session", sessions, func(token, id string) bool {
			return len(r.visibleNames([]string{id}, "/v1/session/info/"+id)(token)) > 0
		}, merged(lists("/v1/session/list", sessions), map[string]func(string) []string{
			"of nodes": r.visibleNames(sessions, sessionsOn...), "stream": sent(r, session.ListQuery, sessions, session.List{})})},
		{"see a query", names, func(token, name string) bool {
			return r.allowed(token, "GET", "/v1/query/"+queries[slices.Index(names, name)], "")
		}, map[string]func(string) []string{
			"list": r.visibleNames(names, "/v1/query"), "blocking": r.visibleNames(names, waiting("/v1/query")), "explain": r.allowedNames(names, "GET", "/v1/query/NAME/explain", "")}},
		{"see an event", events, r.authorized("event", "read"), lists("/v1/event/list", events)},
		{"see intentions", services, r.single("GET", "/v1/config/service-intentions/NAME"), map[string]func(string) []string{
			"all": r.visibleNames(services, "/v1/config/service-intentions"), "match": r.allowedNames(services, "GET", "/v1/connect/intentions/match?by=destination&name=NAME", ""),
			"check": r.allowedNames(services, "GET", "/v1/connect/intentions/check?source=caller&destination=NAME", ""), "exact": r.allowedNames(services, "GET", "/v1/connect/intentions/exact?source=caller&destination=NAME", "")}},
		{"take everything", []string{""}, r.authorized("acl", "write"), map[string]func(string) []string{"snapshot": r.allowedNames([]string{""}, "GET", "/v1/snapshot", "")}},
	}
	return seen, map[string][]string{"key": keys, "node": nodes, "service": services, "session": nodes, "query": names, "event": events}
}

// gets returns a query for each key.
func gets(keys []string) []kv.Get {
	var all []kv.Get
	for _, k := range keys {
		all = append(all, kv.Get{Key: k})
	}
	return all
}

func merged(a, b map[string]func(string) []string) map[string]func(string) []string {
	maps.Copy(a, b)
	return a
}

// A token has the same permissions on every path, whatever its rules.
func TestAllPathsAllowTheSame(t *testing.T) {
	r := newACLAgent(t)
	cases, names := r.accessCases()
	covered := map[string]bool{} // kinds for which some token was allowed a name
	for seed := range uint64(8) {
		rules := randomRules(rand.New(rand.NewPCG(seed, 4)), names)
		token, _ := r.token(rules, 0)
		for _, s := range cases {
			want := slices.DeleteFunc(slices.Clone(s.names), func(name string) bool { return !s.single(token, name) })
			covered[s.kind] = covered[s.kind] || len(want) > 0
			for path, find := range s.paths {
				if got := find(token); !slices.Equal(got, want) {
					t.Errorf("seed %d: %s: single requests allow %q, but %s allows %q, with the rules\n%s", seed, s.kind, want, path, got, rules)
				}
			}
		}
	}
	for _, s := range cases {
		if !covered[s.kind] {
			t.Errorf("no token was allowed to %s: the test compares nothing", s.kind)
		}
	}
}
