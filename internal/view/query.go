package view

import (
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// An Evaluator computes a query's result for the permissions az, and the Raft index at which that result last changed, as narrowly
// as the query allows. It must read all its inputs through tx.
//
// Any lookup in tx may wait for a turn, or panic to unwind a canceled evaluation, and the Evaluator may then run again (see
// fairqueue.Queue.Do). So it must have no side effects, must not recover, and must not use tx under a sync.Mutex or in a sync.Once.
type Evaluator[A comparable, R any] func(tx *state.Tx, az acl.Authorizer, args *A) (R, uint64, error)

// Personal is implemented by the arguments of a query whose result depends on the token's identity, not only on its permissions.
// Such results are shared only among requests with the same token.
type Personal[A any] interface {
	// By returns the arguments for the token with this accessor ID, which is "" if there is no token.
	By(accessor string) A
}

// A query is a registered query without its type parameters.
type query struct {
	traits rpc.Traits
	name   string
	types  rpc.Types
	eval   func(tx *state.Tx, az acl.Authorizer, args any) (value any, index uint64, err error) // not used for a list
	// personalize is Personal.By, and nil for other arguments.
	personalize func(args any, accessor string) any

	encodeArgs func(args any) ([]byte, error)
	decodeArgs func(body []byte) (any, error)
	encode     func(value any) ([]byte, error)
	decode     func(body []byte) (any, error)
	// observe is set by Observe.
	observe func(args any, rows int)
	list    *listQuery  // set by HandleList
	recent  *recentKeys // set by HandleLookup and HandleList

	contents contentTable // of remote results

	throttled bool // set by HandleThrottled
	summary   bool // see Revised
}

// Handle registers a query. It panics if the name is taken or the types have no RPC encoding. Client agents register their queries
// too, for the types, and never call eval.
func Handle[A comparable, R any](v *Views, q rpc.Query[A, R], eval Evaluator[A, R]) {
	if v.queries[q.Name] != nil {
		panic("duplicate query name " + q.Name)
	}
	def := &query{name: q.Name, types: rpc.TypesOf[A, R](q.Name), traits: rpc.QueryTraits(q.Name, q.Feature, q.Class)}
	def.eval = func(tx *state.Tx, az acl.Authorizer, args any) (any, uint64, error) {
		return eval(tx, az, new(args.(A)))
	}
	if _, ok := any(*new(A)).(Personal[A]); ok {
		def.personalize = func(args any, accessor string) any { return args.(Personal[A]).By(accessor) }
	}
	_, def.summary = any(*new(R)).(Revised)
	def.encodeArgs, def.decodeArgs = encodeAs[A], decodeAs[A]
	def.encode, def.decode = encodeAs[R], decodeAs[R]
	v.queries[q.Name] = def
}

func encodeAs[T any](value any) ([]byte, error) { return rpc.Append(nil, new(value.(T))) }

func decodeAs[T any](body []byte) (any, error) {
	var value T
	err := rpc.Decode(body, &value)
	return value, err
}

// Observe reports the arguments and row count of each read of a list query from local state, and of each new stream. Call it before
// the first read. report must be quick.
func Observe[A comparable, R any](v *Views, q rpc.Query[A, R], report func(args A, rows int)) {
	v.queries[q.Name].observe = func(args any, rows int) { report(args.(A), rows) }
}

// observe counts a read. r is nil if it failed.
func (e *localEntry) observe(r *Result) {
	e.views.Metrics.Query.Inc()
	if r != nil && e.query.observe != nil {
		e.query.observe(e.key.args, r.Len())
	}
}

// find returns the registered query with this name.
func (v *Views) find(name string) (*query, error) {
	if def := v.queries[name]; def != nil {
		return def, nil
	}
	return nil, rpc.Unknown("query", name)
}

// Traits returns the traits and types of a query, or nil if it is not registered.
func (v *Views) Traits(name string) (*rpc.Traits, rpc.Types) {
	if def := v.queries[name]; def != nil {
		return &def.traits, def.types
	}
	return nil, rpc.Types{}
}

// Types returns the argument and result types of all queries by name, for protocol checks.
func (v *Views) Types() map[string]rpc.Types {
	all := map[string]rpc.Types{}
	for name, q := range v.queries {
		all[name] = q.types
	}
	return all
}
