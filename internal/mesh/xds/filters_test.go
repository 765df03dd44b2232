package xds

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/mesh/xds/resources"
)

const (
	jwtFilter  = "envoy.filters.http.jwt_authn.intentions"
	rbacFilter = "envoy.filters.http.rbac"

	allowWeb = `{"SourceName":"web","Action":"allow"}`
	allowDB  = `{"SourceName":"db","Action":"allow"}`
	badRule  = `{"SourceName":"ui","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/rejected"}}]}`
)

// A guardedProxy is an Envoy 1.40 in front of an HTTP service. It outlives its streams, and rejects filters that contain a text.
type guardedProxy struct {
	t          *testing.T
	delta      *deltaState
	now        time.Time
	intentions string
	rejects    string

	versions map[string]map[string]string // by type and name
	last     map[string]string            // like Envoy, it ignores a filter that equals the last one, even if it rejected that
	rules    string                       // the encoded RBAC filter
	listener string                       // encoded
	drains   int
	exposed  bool // a new filter chain has taken effect while the filters were older
}

func newGuardedProxy(t *testing.T, intentions ...string) *guardedProxy {
	p := &guardedProxy{t: t, now: time.Unix(1, 0), rejects: "/rejected", versions: map[string]map[string]string{listenerType: {}, filterType: {}}}
	p.intentions, p.last = strings.Join(intentions, ","), map[string]string{}
	p.connect()
	return p
}

func (p *guardedProxy) generate() {
	snap := &proxystate.Snapshot{Config: proxystate.Config{
		Datacenter: "dc1", Central: &serviceconfig.Resolved{}, Mesh: &configentry.MeshSettings{}, Roots: &ca.Roots{TrustDomain: "td"}, Leaf: &ca.Leaf{},
		Service: &catalog.Instance{Kind: catalog.ConnectProxy, Port: 21000, Proxy: catalog.Proxy{LocalServicePort: 80, Config: map[string]any{"protocol": "http"}}},
	}}
	if err := json.Unmarshal([]byte("["+p.intentions+"]"), &snap.Intentions); err != nil {
		p.t.Fatal(err)
	}
	set, err := new(resources.Proxy).Generate(snap, 40, nil)
	if err == nil {
		err = p.delta.setAll(set)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *guardedProxy) set(intentions ...string) {
	p.intentions = strings.Join(intentions, ",")
	p.generate()
}

func (p *guardedProxy) request(req *request) {
	if p.delta.filters.resume(req) {
		p.generate()
	}
	if _, err := p.delta.receive(req); err != nil {
		p.t.Fatal(err)
	}
}

// connect opens a stream to an agent that knows nothing of earlier ones. Like Envoy, it asks for listeners before filters.
func (p *guardedProxy) connect() {
	p.delta = newDeltaState()
	p.request(&request{TypeUrl: clusterType, InitialResourceVersions: map[string]string{"local_app": ""}})
	p.generate()
	p.request(&request{TypeUrl: listenerType, InitialResourceVersions: maps.Clone(p.versions[listenerType])})
	p.settle("")
	p.request(&request{TypeUrl: filterType, ResourceNamesSubscribe: []string{jwtFilter, rbacFilter}, InitialResourceVersions: maps.Clone(p.versions[filterType])})
	p.settle("")
}

// resubscribe opens a stream that asks only for filters, and answers nothing yet.
func (p *guardedProxy) resubscribe() {
	p.delta = newDeltaState()
	p.generate()
	p.request(&request{TypeUrl: filterType, ResourceNamesSubscribe: []string{jwtFilter, rbacFilter}, InitialResourceVersions: maps.Clone(p.versions[filterType])})
}

// settle answers responses until there are none, or until the stream breaks before one of the given type.
func (p *guardedProxy) settle(breakBefore string) {
	for queue := p.delta.responses(p.now); len(queue) > 0 && queue[0].TypeUrl != breakBefore; queue = append(queue[1:], p.delta.responses(p.now)...) {
		p.request(p.apply(queue[0]))
	}
}

func (p *guardedProxy) apply(r *response) *request {
	reply := &request{TypeUrl: r.TypeUrl, ResponseNonce: r.Nonce}
	for _, x := range r.Resources {
		switch body := string(x.Resource.Value); {
		case r.TypeUrl == filterType && body == p.last[x.Name]:
		case r.TypeUrl == filterType && strings.Contains(body, p.rejects):
			p.last[x.Name] = body
			reply.ErrorDetail = status.New(codes.Internal, "no").Proto()
			return reply
		case x.Name == rbacFilter:
			p.rules, p.last[x.Name] = body, body
		case r.TypeUrl == listenerType:
			if p.listener != "" && p.listener != body {
				p.drains++
				p.exposed = p.exposed || !strings.Contains(body, parseFilterVersion(p.versions[filterType][rbacFilter]).epoch)
			}
			p.listener = body
		}
	}
	for _, x := range r.Resources {
		if versions := p.versions[r.TypeUrl]; versions != nil {
			versions[x.Name] = x.Version
		}
	}
	return reply
}

// expect settles the stream, and checks the admitted sources and whether the filter chain was drained since the last call.
func (p *guardedProxy) expect(admitted string, drained bool) {
	p.t.Helper()
	p.settle("")
	var got []string
	for _, source := range []string{"db", "ui", "web"} {
		if strings.Contains(p.rules, "/svc/"+source+"$") {
			got = append(got, source)
		}
	}
	if strings.Join(got, " ") != admitted || (p.drains > 0) != drained || p.exposed {
		p.t.Fatalf("admitted %q with %d drains, want %q and drained = %t; exposed = %t", got, p.drains, admitted, drained, p.exposed)
	}
	p.drains = 0
}

func TestOnlyRevocationDrains(t *testing.T) {
	p := newGuardedProxy(t, allowWeb)
	p.expect("web", false)
	p.set(allowWeb, allowDB)
	p.expect("db web", false)
	p.connect()
	p.expect("db web", false)
	p.set(allowWeb)
	p.expect("web", true)
	p.connect()
	p.expect("web", false)
}

func TestRevocationDrainsAcrossBrokenStream(t *testing.T) {
	for name, lose := range map[string]func(p *guardedProxy){
		"while disconnected":  func(p *guardedProxy) { p.intentions = allowWeb },
		"before the filter":   func(p *guardedProxy) { p.set(allowWeb); p.settle(filterType) },
		"before the listener": func(p *guardedProxy) { p.set(allowWeb); p.settle(listenerType) },
		"after a new allow": func(p *guardedProxy) {
			p.set(allowWeb)
			p.expect("web", true)
			p.set(allowWeb, allowDB)
			p.settle(listenerType)
			p.intentions = allowWeb
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newGuardedProxy(t, allowWeb, allowDB)
			lose(p)
			p.connect()
			p.expect("web", true)
		})
	}
}

// The listener of an earlier release has its intentions inline, so the proxy asks for no filters until it gets a new one.
func TestListenerWithoutFiltersIsReplaced(t *testing.T) {
	p := newGuardedProxy(t, allowWeb)
	p.delta, p.listener = newDeltaState(), ""
	p.generate()
	p.request(&request{TypeUrl: listenerType, InitialResourceVersions: p.versions[listenerType]})
	p.settle("")
	p.now = p.now.Add(maxWait)
	if p.settle(""); p.listener == "" {
		t.Errorf("no listener after %s", maxWait)
	}
}

func TestRejectedFilterFailsClosed(t *testing.T) {
	goodRule := strings.Replace(badRule, "/rejected", "/", 1)
	retry := func(p *guardedProxy) { p.now = p.now.Add(maxRetryPause) }
	p := newGuardedProxy(t, allowWeb, goodRule)
	p.set(allowWeb, strings.Replace(badRule, `"ui"`, `"db"`, 1), goodRule)
	p.expect("ui web", false) // the old rules revoke nothing, so they stay
	p.set(allowDB, badRule)
	p.expect("db", true)
	for range 3 {
		retry(p)
		p.expect("db", false)
	}
	p.connect()
	p.expect("db", false)

	p.rejects = "nothing" // such as a missing file that appears
	retry(p)
	p.expect("db ui", false)

	p.rejects = "spiffe" // such as a low limit on regular expressions
	p.set(allowWeb)
	p.expect("", true)
}

func TestAllowArrivesBesideRejectedRule(t *testing.T) {
	p := newGuardedProxy(t, allowWeb)
	p.set(badRule)
	p.set(badRule, allowDB) // before the first update is answered
	p.expect("db", true)
	p.set(badRule, allowDB, allowWeb)
	p.expect("db web", false)
}

func TestStreamBreaksAfterRejection(t *testing.T) {
	p := newGuardedProxy(t, allowWeb)
	p.set(allowDB, badRule)
	for range 3 { // each stream ends before the proxy's first answer about a filter arrives
		for _, r := range p.delta.responses(p.now) {
			p.apply(r)
		}
		p.resubscribe()
	}
	p.connect()
	p.expect("db", true)
}

func TestReconnectNeverDeniesAllowedSource(t *testing.T) {
	goodRule := strings.Replace(badRule, "/rejected", "/", 1)
	p := newGuardedProxy(t, goodRule)
	p.set(goodRule, allowDB)
	p.resubscribe()
	for queue := p.delta.responses(p.now); len(queue) > 0; queue = append(queue[1:], p.delta.responses(p.now)...) {
		if p.request(p.apply(queue[0])); !strings.Contains(p.rules, "/svc/ui$") {
			t.Fatal("a filter after the reconnect denies an allowed source")
		}
	}
	p.expect("db ui", false)
}
