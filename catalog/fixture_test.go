package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

// A store is a Service on an in-memory log, with test helpers.
type store struct {
	t   testing.TB
	log *state.Local
	*Service
}

func newStore(t testing.TB) *store {
	t.Helper()
	log, err := state.NewLocal(10, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	return &store{t, log, &Service{Log: log, Datacenter: "dc1"}}
}

func (s *store) register(r Register) {
	s.t.Helper()
	if _, err := s.Register(context.Background(), acl.AllowAll(), cloneRegister(s.t, &r)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *store) deregister(d Deregister) {
	s.t.Helper()
	if _, err := s.Deregister(context.Background(), acl.AllowAll(), &d); err != nil {
		s.t.Fatal(err)
	}
}

// cloneRegister copies a command, because the Service modifies its argument.
func cloneRegister(t testing.TB, r *Register) *Register {
	t.Helper()
	b, err := r.MarshalMsg(nil)
	if err != nil {
		t.Fatal(err)
	}
	var c Register
	if _, err := c.UnmarshalMsg(b); err != nil {
		t.Fatal(err)
	}
	return &c
}

// registration returns a request that registers an instance on a node.
func registration(node, id, service string, checks ...*Check) Register {
	return Register{Node: node, Address: "10.0.0.1", Service: &Instance{ID: id, Service: service, Port: 80}, Checks: checks}
}

func check(id, status, serviceID string) *Check {
	return &Check{CheckID: id, Name: id, Status: status, ServiceID: serviceID}
}

// A testQuery is a query with its arguments.
type testQuery struct {
	name string
	run  func(s *store, tx *state.Tx, az acl.Authorizer) (any, uint64, error)
}

func newTestQuery[A comparable, R any](name string, eval func(*Service, *state.Tx, acl.Authorizer, *A) (R, uint64, error), args A) testQuery {
	return testQuery{name, func(s *store, tx *state.Tx, az acl.Authorizer) (any, uint64, error) {
		return eval(s.Service, tx, az, &args)
	}}
}

// allQueries returns the queries with varied arguments, for nodes a to c and services x to z.
func allQueries() []testQuery {
	return []testQuery{
		newTestQuery("nodes", evaluated((*Service).Nodes), Nodes{}),
		newTestQuery("nodes with metadata", evaluated((*Service).Nodes), Nodes{NodeMeta: PairsOf(map[string]string{"k": "v"}), Filter: "Node != b"}),
		newTestQuery("node a", (*Service).Node, OnNode{Node: "a"}),
		newTestQuery("services on b", (*Service).NodeServices, OnNode{Node: "B", Filter: "Service == x"}),
		newTestQuery("services", evaluated((*Service).Services), Services{}),
		newTestQuery("services with metadata", evaluated((*Service).Services), Services{NodeMeta: PairsOf(map[string]string{"k": "v"})}),
		newTestQuery("instances of x", evaluated((*Service).ServiceNodes), ServiceNodes{Service: "x"}),
		newTestQuery("tagged instances of y", evaluated((*Service).ServiceNodes), ServiceNodes{Service: "Y", Tags: ListOf("T1")}),
		newTestQuery("mesh endpoints of x", evaluated((*Service).ServiceNodes), ServiceNodes{Service: "x", Connect: true}),
		newTestQuery("health of x", evaluated((*Service).ServiceHealth), ServiceHealth{Service: "x"}),
		newTestQuery("passing y", evaluated((*Service).ServiceHealth), ServiceHealth{Service: "y", Passing: true}),
		newTestQuery("health of mesh endpoints of y", evaluated((*Service).ServiceHealth), ServiceHealth{Service: "y", Connect: true}),
		newTestQuery("checks of a", evaluated((*Service).NodeChecks), NodeChecks{Node: "a"}),
		newTestQuery("checks of z", evaluated((*Service).ServiceChecks), ServiceChecks{Service: "z"}),
		newTestQuery("critical checks", evaluated((*Service).ChecksInState), ChecksInState{State: Critical}),
		newTestQuery("all checks", evaluated((*Service).ChecksInState), ChecksInState{State: AnyState}),
		newTestQuery("warnings by metadata", evaluated((*Service).ChecksInState), ChecksInState{State: Warning, NodeMeta: PairsOf(map[string]string{"k": "v"})}),
		newTestQuery("owners of an address", (*Service).AtAddress, AtAddress{Address: "10.0.0.2"}),
		newTestQuery("virtual address", (*Service).VirtualAddress, VirtualAddress{Service: "x"}),
		newTestQuery("usage", (*Service).Usage, Count{}),
	}
}

// A queryResult is the outcome of a testQuery, with its index and watch set.
type queryResult struct {
	json  string
	index uint64
	watch *state.WatchSet
}

func (s *store) runQuery(q testQuery) queryResult {
	s.t.Helper()
	tx := s.log.DB().Read()
	value, index, err := q.run(s, tx, acl.AllowAll())
	if err != nil {
		s.t.Fatalf("%s: %v", q.name, err)
	}
	b, err := json.Marshal(value)
	if err != nil {
		s.t.Fatal(err)
	}
	return queryResult{string(b), max(index, 1), tx.Watch()}
}

func (s *store) runAllQueries() map[string]queryResult {
	all := map[string]queryResult{}
	for _, q := range allQueries() {
		all[q.name] = s.runQuery(q)
	}
	return all
}

// dump encodes the contents of the tables.
func (s *store) dump() string {
	tx := s.log.DB().Read()
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	encode := func(row any) {
		if err := e.Encode(row); err != nil {
			s.t.Fatal(err)
		}
	}
	for n := range nodes.All(tx) {
		encode(n)
	}
	for i := range instances.All(tx) {
		encode([]any{i.Node, i})
	}
	for c := range checks.All(tx) {
		encode(c)
	}
	for v := range virtualIPs.All(tx) {
		encode(v)
	}
	for f := range freeVirtualIPs.All(tx) {
		encode(f)
	}
	return b.String()
}

// A prefixAuthorizer allows any access to names of one resource with a prefix.
type prefixAuthorizer struct {
	acl.Authorizer
	resource acl.Resource
	prefix   string
}

func (o prefixAuthorizer) Allow(r acl.Resource, name string, _ acl.Access) bool {
	return r == o.resource && len(name) >= len(o.prefix) && name[:len(o.prefix)] == o.prefix
}

// A unionAuthorizer allows an access if any of its authorizers does.
type unionAuthorizer struct {
	acl.Authorizer
	all []acl.Authorizer
}

func (e unionAuthorizer) Allow(r acl.Resource, name string, a acl.Access) bool {
	for _, az := range e.all {
		if az.Allow(r, name, a) {
			return true
		}
	}
	return false
}

func token(all ...acl.Authorizer) acl.Authorizer { return unionAuthorizer{acl.DenyAll(), all} }

func allowPrefix(r acl.Resource, prefix string) acl.Authorizer {
	return prefixAuthorizer{acl.DenyAll(), r, prefix}
}

// evaluated turns the definition of a list query into its evaluator.
func evaluated[A any, T rowset.Value, R any](define func(*Service) list.Query[A, T, R]) func(*Service, *state.Tx, acl.Authorizer, *A) (R, uint64, error) {
	return func(s *Service, tx *state.Tx, az acl.Authorizer, args *A) (R, uint64, error) {
		return define(s).Evaluate(tx, az, args)
	}
}
