package rpc

import (
	"context"
	"maps"
	"slices"
)

// A Registry holds the methods that a process serves. Z is the authorizer type. All methods must be registered before the first
// call.
type Registry[Z any] struct {
	methods map[string]*Endpoint[Z]
}

// An Endpoint is a registered method. Its functions take pointers to the arguments and the reply.
type Endpoint[Z any] struct {
	Traits Traits
	Types
	Run func(ctx context.Context, az Z, args, reply any) error
	// ToPrimary reports whether a request must be forwarded to the primary datacenter. Nil means never.
	ToPrimary func(ctx context.Context, h Header, args any) bool
}

// Handle registers fn for a method. fn receives the authorizer for the request's token. Handle panics if the name is already
// registered or the types cannot be encoded.
func Handle[Z, A, R any](r *Registry[Z], m Method[A, R], fn func(ctx context.Context, az Z, args *A) (R, error)) {
	r.add(Traits(m), TypesOf[A, R](m.Name), func(ctx context.Context, az Z, args, reply any) error {
		result, err := fn(ctx, az, args.(*A))
		if err == nil {
			*reply.(*R) = result
		}
		return err
	})
}

func (r *Registry[Z]) add(traits Traits, types Types, run func(ctx context.Context, az Z, args, reply any) error) {
	if r.methods == nil {
		r.methods = map[string]*Endpoint[Z]{}
	}
	if r.methods[traits.Name] != nil {
		panic("duplicate RPC method " + traits.Name)
	}
	r.methods[traits.Name] = &Endpoint[Z]{Traits: traits, Types: types, Run: run}
}

// RouteToPrimary sets the predicate that selects the requests of a method that must be forwarded to the primary datacenter. It
// panics if the method is not registered.
func RouteToPrimary[Z, A, R any](r *Registry[Z], m Method[A, R], predicate func(ctx context.Context, h Header, args *A) bool) {
	e, err := r.Find(m.Name)
	if err != nil {
		panic(err)
	}
	e.ToPrimary = func(ctx context.Context, h Header, args any) bool { return predicate(ctx, h, args.(*A)) }
}

// Find returns the named method.
func (r *Registry[Z]) Find(method string) (*Endpoint[Z], error) {
	if e := r.methods[method]; e != nil {
		return e, nil
	}
	return nil, Unknown("method", method)
}

// Dispatch calls the named method with pointers to its arguments and reply.
func (r *Registry[Z]) Dispatch(ctx context.Context, az Z, method string, args, reply any) error {
	e, err := r.Find(method)
	if err != nil {
		return err
	}
	return e.Run(ctx, az, args, reply)
}

// Traits returns the traits of a method, and false if it is not registered.
func (r *Registry[Z]) Traits(method string) (Traits, bool) {
	if e := r.methods[method]; e != nil {
		return e.Traits, true
	}
	return Traits{}, false
}

// Names lists the methods in alphabetical order.
func (r *Registry[Z]) Names() []string { return slices.Sorted(maps.Keys(r.methods)) }

// Types returns the argument and reply types of all methods, by name.
func (r *Registry[Z]) Types() map[string]Types {
	all := map[string]Types{}
	for name, e := range r.methods {
		all[name] = e.Types
	}
	return all
}
