package rpc

import (
	"context"
	"maps"
	"reflect"
	"slices"
)

// A Registry holds the methods that a process serves. Z is the authorizer type. All methods must be registered before the first
// call.
type Registry[Z any] struct {
	methods map[string]handler[Z]
}

// A handler is a registered method. call takes pointers to the arguments and reply; callEncoded takes and returns their encodings.
type handler[Z any] struct {
	call        func(ctx context.Context, az Z, args, reply any) error
	callEncoded func(ctx context.Context, az Z, args []byte) ([]byte, error)
	types       Types
	traits      Traits
	toPrimary   func(ctx context.Context, h Header, args any) (bool, error) // see RouteToPrimary; nil means never
}

// Traits are the properties of a Method that determine how it is routed and retried.
type Traits struct{ AnyServer, Idempotent, ServersOnly, Stateless bool }

// Types are the argument and reply types of a method or query.
type Types struct{ Args, Reply reflect.Type }

// TypesOf returns the Types of the named method or query. It panics if they cannot be encoded.
func TypesOf[A, R any](name string) Types {
	t := Types{reflect.TypeFor[A](), reflect.TypeFor[R]()}
	for _, typ := range []reflect.Type{t.Args, t.Reply} {
		if _, err := codecOf(typ); err != nil {
			panic(name + ": " + err.Error())
		}
	}
	return t
}

// Handle registers fn for a method. fn receives the authorizer for the request's token. Handle panics if the name is already
// registered or the types cannot be encoded.
func Handle[Z, A, R any](r *Registry[Z], m Method[A, R], fn func(ctx context.Context, az Z, args *A) (R, error)) {
	if r.methods == nil {
		r.methods = map[string]handler[Z]{}
	}
	if _, exists := r.methods[m.Name]; exists {
		panic("duplicate RPC method " + m.Name)
	}
	call := func(ctx context.Context, az Z, args, reply any) error {
		result, err := fn(ctx, az, args.(*A))
		if err == nil {
			*reply.(*R) = result
		}
		return err
	}
	callEncoded := func(ctx context.Context, az Z, args []byte) ([]byte, error) {
		var a A
		if err := Decode(args, &a); err != nil {
			return nil, err
		}
		reply, err := fn(ctx, az, &a)
		if err != nil {
			return nil, err
		}
		return Append(nil, &reply)
	}
	r.methods[m.Name] = handler[Z]{call, callEncoded, TypesOf[A, R](m.Name), Traits{m.AnyServer, m.Idempotent, m.ServersOnly, m.Stateless}, nil}
}

// RouteToPrimary sets the predicate that selects the requests of a method that must be forwarded to the primary datacenter. It
// panics if the method is not registered.
func RouteToPrimary[Z, A, R any](r *Registry[Z], m Method[A, R], predicate func(ctx context.Context, h Header, args *A) bool) {
	entry, err := r.find(m.Name)
	if err != nil {
		panic(err)
	}
	entry.toPrimary = func(ctx context.Context, h Header, args any) (bool, error) {
		if a, ok := args.(*A); ok {
			return predicate(ctx, h, a), nil
		}
		var a A
		if err := Decode(args.([]byte), &a); err != nil {
			return false, err
		}
		return predicate(ctx, h, &a), nil
	}
	r.methods[m.Name] = entry
}

// RoutesToPrimary reports whether a request must be forwarded to the primary datacenter. args is a pointer as for Dispatch, or
// encoded as for DispatchEncoded.
func (r *Registry[Z]) RoutesToPrimary(ctx context.Context, h Header, method string, args any) (bool, error) {
	if entry, ok := r.methods[method]; ok && entry.toPrimary != nil {
		return entry.toPrimary(ctx, h, args)
	}
	return false, nil
}

// Dispatch calls the named method with pointers to its arguments and reply.
func (r *Registry[Z]) Dispatch(ctx context.Context, az Z, method string, args, reply any) error {
	h, err := r.find(method)
	if err != nil {
		return err
	}
	return h.call(ctx, az, args, reply)
}

// DispatchEncoded calls the named method for a remote caller. The arguments and the reply are encoded as by Append.
func (r *Registry[Z]) DispatchEncoded(ctx context.Context, az Z, method string, args []byte) ([]byte, error) {
	h, err := r.find(method)
	if err != nil {
		return nil, err
	}
	return h.callEncoded(ctx, az, args)
}

func (r *Registry[Z]) find(method string) (handler[Z], error) {
	h, ok := r.methods[method]
	if !ok {
		return h, Unknown("method", method)
	}
	return h, nil
}

// Traits returns the traits of a method, and false if it is not registered.
func (r *Registry[Z]) Traits(method string) (Traits, bool) {
	h, ok := r.methods[method]
	return h.traits, ok
}

// Names lists the methods in alphabetical order.
func (r *Registry[Z]) Names() []string { return slices.Sorted(maps.Keys(r.methods)) }

// Types returns the argument and reply types of all methods, by name.
func (r *Registry[Z]) Types() map[string]Types {
	all := map[string]Types{}
	for name, h := range r.methods {
		all[name] = h.types
	}
	return all
}
