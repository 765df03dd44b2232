package view

import (
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// An Evaluator computes a query's result for the permissions az, and the Raft index at which that result last changed, as narrowly
// as the query allows. It must read all its inputs through tx.
type Evaluator[A comparable, R any] func(tx *state.Tx, az acl.Authorizer, args *A) (R, uint64, error)

// Personal is implemented by the arguments of a query whose result depends on the token's identity, not only on its permissions.
// Such results are shared only among requests with the same token.
type Personal[A any] interface {
	// By returns the arguments for the token with this accessor ID, which is "" if there is no token.
	By(accessor string) A
}

// A query is a registered query without its type parameters.
type query struct {
	name       string
	eval       any // an Evaluator
	types      rpc.Types
	isPersonal bool                                                                             // its arguments are Personal
	entry      func(v *Views, az acl.Authorizer, args []byte, oneOff bool) (*localEntry, error) // returns the entry for encoded arguments
	encodeArgs func(args any) ([]byte, error)
	decodeArgs func(body []byte) (any, error)
	encode     func(value any) ([]byte, error)
	decode     func(body []byte) (any, error)
	// observe is set by Observe.
	observe func(args any, rows int)
	list    *listQuery  // set by HandleList
	recent  *recentKeys // set by HandleLookup

	throttled bool // set by HandleThrottled
}

// Handle registers a query. It panics if the name is taken or the types have no RPC encoding. Client agents register their queries
// too, for the types, and never call eval.
func Handle[A comparable, R any](v *Views, q rpc.Query[A, R], eval Evaluator[A, R]) {
	if v.queries[q.Name] != nil {
		panic("duplicate query name " + q.Name)
	}
	var args any = *new(A)
	_, personal := args.(Personal[A])
	def := &query{name: q.Name, eval: eval, types: rpc.TypesOf[A, R](q.Name), isPersonal: personal}
	def.entry = func(v *Views, az acl.Authorizer, b []byte, oneOff bool) (*localEntry, error) {
		var args A
		if err := rpc.Decode(b, &args); err != nil {
			return nil, err
		}
		return entryOf[A, R](v, def, az, &args, oneOff), nil
	}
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

// personalize binds the arguments to the caller's token. Inlined in entryOf, it would grow the stack of each read beyond its
// initial size.
//
//go:noinline
func personalize[A any](args *A, az acl.Authorizer) {
	*args = any(*args).(Personal[A]).By(az.Accessor())
}

// boxed returns *args as an interface. Inlined in entryOf, its temporary copy would stay on the stack during the cache lookup.
//
//go:noinline
func boxed[A any](args *A) any { return *args }

// entryOf returns the entry of a query, and creates it if needed. oneOff means that the caller will not wait. args is a pointer to
// keep the stack of a blocking query within 4 KiB.
func entryOf[A comparable, R any](v *Views, def *query, az acl.Authorizer, args *A, oneOff bool) *localEntry {
	if def.isPersonal {
		personalize(args, az)
	}
	k := key{def.name, az.ID(), "", boxed(args)}
	if found, ok := v.entries.Load(k); ok {
		e := found.(*localEntry)
		e.markUsed()
		return e
	}
	return newEntry[A, R](v, def, az, k, oneOff)
}

func newEntry[A comparable, R any](v *Views, def *query, az acl.Authorizer, k key, oneOff bool) *localEntry {
	e := &localEntry{slot: slot{views: v, key: k, query: def, evicted: oneOff && def.skipsCache(k)}}
	if def.list != nil {
		e.shared = v.acquireList(def.list, az, k)
		e.eval = e.shared.evaluator(az)
	} else {
		e.eval = wholeEvaluator(def.eval.(Evaluator[A, R]), az, k.args.(A), !e.evicted)
	}
	if e.evicted {
		return e
	}
	e.keySize = k.size()
	winner := v.add(k, e, e.keySize).(*localEntry)
	if winner != e && e.shared != nil {
		e.shared.unref()
	}
	return winner
}

// wholeEvaluator returns an evaluation that computes the whole result. An unwatched result is never fresh, and leaves no
// watch channel in the state.
func wholeEvaluator[A comparable, R any](eval Evaluator[A, R], az acl.Authorizer, args A, watched bool) func(*Result) error {
	return func(r *Result) error {
		tx, version := r.views.beginEvaluation()
		if !watched {
			tx = tx.Unwatched()
		}
		value, index, err := eval(tx, az, &args)
		r.value, r.index, r.watch, r.version = value, max(index, tx.Floor(), 1), tx.Watch(), version
		r.applied.Store(tx.Applied())
		return err
	}
}

// find returns the registered query with this name.
func (v *Views) find(name string) (*query, error) {
	if def := v.queries[name]; def != nil {
		return def, nil
	}
	return nil, rpc.Errorf(rpc.NotImplemented, "unknown query %q", name)
}

// Has reports whether a query is registered.
func (v *Views) Has(name string) bool { return v.queries[name] != nil }

// Types returns the argument and result types of all queries by name, for protocol checks.
func (v *Views) Types() map[string]rpc.Types {
	all := map[string]rpc.Types{}
	for name, q := range v.queries {
		all[name] = q.types
	}
	return all
}
