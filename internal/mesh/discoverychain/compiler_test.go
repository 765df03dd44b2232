package discoverychain

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

// summarize formats the start node, nodes and targets of a chain, omitting defaults, namespaces and partitions.
func summarize(c *Chain) string {
	lines := []string{strings.TrimSpace(fmt.Sprint(c.Protocol, " ", c.StartNode, map[bool]string{true: " default"}[c.Default], " ", c.CustomizationHash))}
	for _, key := range slices.Sorted(maps.Keys(c.Nodes)) {
		n := c.Nodes[key]
		line := "  " + key
		for _, r := range n.Routes {
			line += " [" + r.NextNode + "]"
		}
		for _, s := range n.Splits {
			line += fmt.Sprintf(" %v%%[%s]", s.Weight, s.NextNode)
		}
		if r := n.Resolver; r != nil {
			if r.Default {
				line += " default"
			}
			if r.ConnectTimeout != defaultConnectTimeout || r.RequestTimeout != 0 {
				line += fmt.Sprint(" ", r.ConnectTimeout, "/", catalog.Duration(r.RequestTimeout))
			}
			if r.Failover != nil {
				line += fmt.Sprint(" or ", r.Failover.Targets)
			}
		}
		if n.LoadBalancer != nil {
			line += " " + n.LoadBalancer.Policy
		}
		lines = append(lines, line)
	}
	for _, id := range slices.Sorted(maps.Keys(c.Targets)) {
		t := c.Targets[id]
		line := "  > " + id
		if t.Subset.Filter != "" {
			line += " " + t.Subset.Filter
		}
		if t.MeshGateway.Mode != "" {
			line += " by " + t.MeshGateway.Mode
		}
		if t.SNI != t.Name {
			line += " as " + t.SNI
		}
		lines = append(lines, line)
	}
	return strings.ReplaceAll(strings.Join(lines, "\n"), ".default.default", "")
}

const (
	allHTTP = `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`
	webHTTP = `{"Kind":"service-defaults","Name":"web","Protocol":"http"}`
)

func TestCompile(t *testing.T) {
	for _, c := range []struct {
		name    string
		entries []string
		req     Request
		want    string
	}{
		{"no entries", nil, Request{Service: "web"}, `
tcp resolver:web.dc1 default
  resolver:web.dc1 default
  > web.dc1`},
		{"failover to other datacenters", []string{`{"Kind":"service-resolver","Name":"web","ConnectTimeout":"15s","RequestTimeout":"3s","Failover":{"*":{"Datacenters":["dc1","dc3","dc4","dc3"]}}}`},
			Request{Service: "web"}, `
tcp resolver:web.dc1
  resolver:web.dc1 15s/3s or [web.dc3 web.dc4]
  > web.dc1
  > web.dc3
  > web.dc4`},
		{"a redirect to another datacenter, with overrides", []string{`{"Kind":"service-resolver","Name":"web","Redirect":{"Datacenter":"dc2"}}`},
			Request{Service: "web", Protocol: "grpc", MeshGateway: "remote", ConnectTimeout: 7e9}, `
grpc resolver:web.dc2 b94f529a
  resolver:web.dc2 7s/0s
  > web.dc2 by remote`},
		{"overrides that change nothing", []string{`{"Kind":"service-resolver","Name":"web","ConnectTimeout":"7s"}`, `{"Kind":"service-defaults","Name":"web","MeshGateway":{"Mode":"local"}}`},
			Request{Service: "web", Protocol: "tcp", MeshGateway: "local", ConnectTimeout: 7e9}, `
tcp resolver:web.dc1
  resolver:web.dc1 7s/0s
  > web.dc1 by local`},
		{"a split by version in another datacenter", []string{webHTTP,
			`{"Kind":"service-resolver","Name":"web","DefaultSubset":"v1","Subsets":{"v1":{"Filter":"Service.Meta.v == 1"},"v2":{"Filter":"Service.Meta.v == 2"}}}`,
			`{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":90},{"Weight":10,"ServiceSubset":"v2"}]}`},
			Request{Service: "web", Datacenter: "dc2"}, `
http splitter:web
  resolver:v1.web.dc2
  resolver:v2.web.dc2
  splitter:web 90%[resolver:v1.web.dc2] 10%[resolver:v2.web.dc2]
  > v1.web.dc2 Service.Meta.v == 1
  > v2.web.dc2 Service.Meta.v == 2`},
		{"routes by path and header", []string{allHTTP, `{"Kind":"service-resolver","Name":"web","Subsets":{"canary":{}}}`,
			`{"Kind":"service-router","Name":"web","Routes":[{"Match":{"HTTP":{"PathPrefix":"/admin"}},"Destination":{"Service":"admin"}},{"Destination":{"ServiceSubset":"canary"}},{}]}`},
			Request{Service: "web"}, `
http router:web
  resolver:admin.dc1 default
  resolver:canary.web.dc1
  resolver:web.dc1
  router:web [resolver:admin.dc1] [resolver:canary.web.dc1] [resolver:web.dc1] [resolver:web.dc1]
  > admin.dc1
  > canary.web.dc1
  > web.dc1`},
		{"a subset of a service that another one stands for", []string{allHTTP, `{"Kind":"service-resolver","Name":"old","Redirect":{"Service":"new"}}`,
			`{"Kind":"service-router","Name":"web","Routes":[{"Destination":{"Service":"old","ServiceSubset":"v1"}}]}`},
			Request{Service: "web"}, `
http router:web
  resolver:new.dc1 default
  resolver:web.dc1 default
  router:web [resolver:new.dc1] [resolver:web.dc1]
  > new.dc1
  > web.dc1`},
		{"routers and splitters do not count for another protocol", []string{webHTTP, `{"Kind":"service-router","Name":"web"}`, `{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":100}]}`},
			Request{Service: "web", Protocol: "tcp"}, `
tcp resolver:web.dc1 default 96f2c150
  resolver:web.dc1 default
  > web.dc1`},
		{"splits of splits are shared out at once, by the first load balancer that hashes", []string{allHTTP,
			`{"Kind":"service-resolver","Name":"c","LoadBalancer":{"Policy":"least_request"}}`,
			`{"Kind":"service-resolver","Name":"d","LoadBalancer":{"Policy":"maglev"}}`,
			`{"Kind":"service-splitter","Name":"b","Splits":[{"Weight":33.33,"Service":"c"},{"Weight":66.67,"Service":"d"}]}`,
			`{"Kind":"service-splitter","Name":"a","Splits":[{"Weight":50},{"Weight":50,"Service":"B"}]}`},
			Request{Service: "a"}, `
http splitter:a
  resolver:a.dc1 default
  resolver:c.dc1 least_request
  resolver:d.dc1 maglev
  splitter:a 50%[resolver:a.dc1] 16.67%[resolver:c.dc1] 33.33%[resolver:d.dc1] maglev
  > a.dc1
  > c.dc1
  > d.dc1`},
		{"a redirect to a subset, and its failover", []string{
			`{"Kind":"service-resolver","Name":"web","DefaultSubset":"v1","Subsets":{"v1":{},"v2":{}},"Failover":{"v2":{"Datacenters":["dc2"]},"*":{"ServiceSubset":"v2"}}}`,
			`{"Kind":"service-resolver","Name":"old","Redirect":{"Service":"web","ServiceSubset":"v2"}}`},
			Request{Service: "old"}, `
tcp resolver:v2.web.dc1
  resolver:v2.web.dc1 or [v2.web.dc2]
  > v2.web.dc1
  > v2.web.dc2`},
		{"failover to services that are redirected themselves", []string{
			`{"Kind":"service-resolver","Name":"spare","Redirect":{"Service":"last","Datacenter":"dc3"}}`,
			`{"Kind":"service-resolver","Name":"web","Failover":{"*":{"Targets":[{"Service":"spare"},{"Datacenter":"dc2"},{"Service":"web"},{"Peer":"east"}]}}}`},
			Request{Service: "web"}, `
tcp resolver:web.dc1
  resolver:web.dc1 or [last.dc3 web.dc2 web.external.east]
  > last.dc3
  > web.dc1
  > web.dc2
  > web.external.east`},
		{"a service outside of the mesh, timeouts for all", []string{
			`{"Kind":"service-defaults","Name":"web","ExternalSNI":"web.example","Protocol":"tcp"}`,
			`{"Kind":"proxy-defaults","Name":"global","MeshGateway":{"Mode":"remote"}}`,
			`{"Kind":"service-resolver","Name":"*","ConnectTimeout":"1s"}`},
			Request{Service: "web"}, `
tcp resolver:web.dc1 default
  resolver:web.dc1 default 1s/0s
  > web.dc1 as web.example`},
	} {
		s := newFixture(t)
		for _, e := range c.entries {
			if err := s.write(t, e); err != "" {
				t.Fatalf("%s: %s: %s", c.name, e, err)
			}
		}
		if c.req.Datacenter == "" {
			c.req.Datacenter = "dc1"
		}
		chain, err := Compile(configentry.NewLookup(s.Log.DB().Read()), c.req, "x.consul")
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if d := cmp.Diff(strings.TrimSpace(c.want), summarize(chain)); d != "" {
			t.Errorf("%s: -want +got\n%s", c.name, d)
		}
	}
}

// Header modifiers of nested splitters apply in the order that a request or response passes through them.
func TestNestedSplitHeaderOrder(t *testing.T) {
	s := newFixture(t)
	for _, e := range []string{allHTTP,
		`{"Kind":"service-splitter","Name":"b","Splits":[{"Weight":100,"RequestHeaders":{"Set":{"x":"b"},"Remove":["r"]},"ResponseHeaders":{"Set":{"x":"b"}}}]}`,
		`{"Kind":"service-splitter","Name":"a","Splits":[{"Weight":100,"Service":"b","RequestHeaders":{"Set":{"x":"a","y":"a"}},"ResponseHeaders":{"Set":{"x":"a"}}}]}`} {
		if err := s.write(t, e); err != "" {
			t.Fatal(err)
		}
	}
	chain, err := Compile(configentry.NewLookup(s.Log.DB().Read()), Request{Service: "a", Datacenter: "dc1"}, "")
	if err != nil {
		t.Fatal(err)
	}
	got, err := json.Marshal(chain.Nodes[chain.StartNode].Splits[0].Definition)
	if want := `{"Weight":100,"RequestHeaders":{"Set":{"x":"b","y":"a"},"Remove":["r"]},"ResponseHeaders":{"Set":{"x":"a"}}}`; err != nil || string(got) != want {
		t.Errorf("%s, not %s, %v", got, want, err)
	}
}

// Inconsistent stored entries produce a compile error.
func TestInconsistentEntriesFailToCompile(t *testing.T) {
	s := newFixture(t)
	for _, valid := range []string{allHTTP,
		`{"Kind":"service-defaults","Name":"tcp","Protocol":"tcp"}`,
		`{"Kind":"service-splitter","Name":"b","Splits":[{"Weight":100,"Service":"c"}]}`,
		`{"Kind":"service-splitter","Name":"c","Splits":[{"Weight":100,"Service":"d"}]}`,
		`{"Kind":"service-splitter","Name":"d","Splits":[{"Weight":100,"Service":"B"}]}`,
		`{"Kind":"service-resolver","Name":"r1","Redirect":{"Service":"r2","Datacenter":"dc2"}}`,
		`{"Kind":"service-resolver","Name":"r2","Redirect":{"Service":"r3"}}`,
		`{"Kind":"service-resolver","Name":"r3","Redirect":{"Service":"r1"}}`,
		`{"Kind":"service-resolver","Name":"x","Redirect":{"Service":"tcp","Datacenter":"dc2"}}`,
		`{"Kind":"service-resolver","Name":"y","Failover":{"*":{"Targets":[{"Service":"b","ServiceSubset":"v1"}]}}}`,
	} {
		if err := s.replay(t, valid); err != nil {
			t.Fatal(valid, err)
		}
	}
	s.mustWrite(t, `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http2"}}`, allHTTP) // broken chains block no other change
	for service, want := range map[string]string{
		"d":  "detected circular splits: [d -> b -> c -> d]",
		"r3": "detected circular resolver redirect: [r3 -> r1 -> r2 -> r3 -> r1 -> r2]",
		"x":  `service "tcp" has "tcp" which is not "http"`,
		"y":  `service "b" does not have a subset named "v1"`,
	} {
		_, err := Compile(configentry.NewLookup(s.Log.DB().Read()), Request{Service: service, Datacenter: "dc1"}, "")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, not %q", service, err, want)
		}
	}
}

// A blocking query wakes for the entries of the chain, but not for intentions.
func TestChainIsWatched(t *testing.T) {
	log, err := state.NewLocal(1, slices.Concat(configentry.Tables(), catalog.Tables(), ca.Tables())...)
	if err != nil {
		t.Fatal(err)
	}
	s, chains := &fixture{configentry.Service{Log: log}}, Service{Datacenter: "dc1"}
	if _, _, err := chains.Get(log.DB().Read(), acl.AllowAll(), &Request{Service: "web"}); !errors.Is(err, ca.ErrDisabled) {
		t.Errorf("without a CA: %v", err)
	}
	if _, err := log.Apply(t.Context(), &ca.Initialize{Authority: ca.Authority{ClusterID: "id"}}); err != nil {
		t.Fatal(err)
	}
	var last uint64
	read := func() (string, *state.Tx) {
		tx := log.DB().Read()
		d, index, err := chains.Get(tx, acl.AllowAll(), &Request{Service: "web"})
		if err != nil || index < last {
			t.Fatal(index, err)
		}
		last = index
		return d.Text, tx
	}
	if got, _ := read(); !strings.Contains(got, `"AutoVirtualIPs":null,"ManualVirtualIPs":null`) || !strings.Contains(got, `"SNI":"web.default.dc1.internal.id.consul"`) {
		t.Error(got)
	}
	for _, other := range []string{`{"Kind":"service-defaults","Name":"other","Protocol":"http"}`, `{"Kind":"service-router","Name":"other"}`,
		`{"Kind":"service-splitter","Name":"other","Splits":[{"Weight":100}]}`} { // so that there are entries of each kind
		if err := s.write(t, other); err != "" {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		entry string
		wakes bool
	}{
		{`{"Kind":"service-resolver","Name":"web","Failover":{"*":{"Service":"spare"}}}`, true},
		{`{"Kind":"service-resolver","Name":"spare","ConnectTimeout":"1s"}`, true},
		{`{"Kind":"service-defaults","Name":"web","Meta":{"a":"b"}}`, true},
		{`{"Kind":"proxy-defaults","Name":"global","MeshGateway":{"Mode":"local"}}`, true},
		{`{"Kind":"service-intentions","Name":"web","Sources":[{"Name":"a","Action":"deny"}]}`, false},
	} {
		before, tx := read()
		if err := s.write(t, c.entry); err != "" {
			t.Fatal(err)
		}
		at := last
		after, _ := read()
		if (before != after) != c.wakes || tx.Watch().Fired() != c.wakes || c.wakes && last == at {
			t.Errorf("%s: changed %v, woken %v, index %d after %d", c.entry, before != after, tx.Watch().Fired(), last, at)
		}
	}
	if got, _ := read(); !strings.Contains(got, `"AutoVirtualIPs":["240.0.0.2"],"ManualVirtualIPs":[]`) {
		t.Error(got)
	}
}

func TestChainRequestTimeoutIsANumber(t *testing.T) {
	s := newFixture(t)
	s.mustWrite(t, entryJSON(configentry.ServiceResolver, `"RequestTimeout":"2s"`))
	chain, err := Compile(configentry.NewLookup(s.Log.DB().Read()), Request{Service: "web"}, "")
	if err != nil {
		t.Fatal(err)
	}
	if text, err := json.Marshal(chain); err != nil || !strings.Contains(string(text), `"ConnectTimeout":"5s","RequestTimeout":2000000000`) {
		t.Errorf("%s, %v", text, err)
	}
}
