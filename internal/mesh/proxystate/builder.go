package proxystate

import (
	"context"
	"encoding/json"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// builders completes the snapshot of each proxy kind, after builder.common.
var builders = map[string]func(*builder){
	catalog.ConnectProxy:       buildSidecar,
	catalog.IngressGateway:     buildIngressGateway,
	catalog.TerminatingGateway: buildTerminatingGateway,
	catalog.MeshGatewayKind:    buildMeshGateway,
	catalog.APIGateway:         buildAPIGateway,
}

// A builder fills one Snapshot. Reading an input subscribes to it, and any change of an input runs the build again. Reads never
// block: a missing input yields a zero value, so a build function must tolerate those.
type builder struct {
	*Snapshot
	watch        *Watch
	registered   *catalog.Instance // Service without central configuration
	token        string
	stream       acl.Authorizer // of the token that the proxy presented, which can differ from token
	incomplete   bool           // the snapshot must not be published
	tokenUnknown bool           // some input was read with the proxy's own token instead
	denial       error          // why the token cannot read a required input
}

// A result is the state of an input.
type result[T any] struct {
	b      *builder
	value  T // the last one received
	former T // the last one of the registration's token, if value was read with the proxy's own
	ok     bool
	err    error // may accompany an older value
}

// required holds the snapshot back until the input has a value.
func (r result[T]) required() T {
	r.b.incomplete = r.b.incomplete || !r.ok
	if !r.ok && denied(r.err) {
		r.b.denial = r.err
	}
	return r.value
}

// optional holds the snapshot back until the servers answer, but not if they reject the query.
func (r result[T]) optional() T {
	r.b.incomplete = r.b.incomplete || !r.ok && unanswered(r.err)
	return r.value
}

// read returns the state of an input whose feed publishes values of type T. Feeds with equal keys must be interchangeable.
func read[T any](b *builder, key sourceKey, run feed) result[T] {
	w := b.watch
	in := w.inputs[key]
	if in == nil {
		in = &input{source: w.manager.acquire(w, key, run)}
		w.inputs[key] = in
	}
	in.lastBuild = w.build
	value, err := in.get()
	typed, ok := value.(T)
	return result[T]{b: b, value: typed, ok: ok, err: err}
}

// query reads a view of the local datacenter. decode runs once per change for all proxies. The same query, arguments and type T
// must always be decoded alike.
func query[A comparable, R, T any](b *builder, q rpc.Query[A, R], args A, decode func(R) (T, error)) result[T] {
	return queryIn(b, b.Datacenter, q, args, decode)
}

// typedArgs separates the sources that decode one query into different types.
type typedArgs[A comparable, T any] struct{ Args A }

// queryIn is query for any datacenter.
func queryIn[A comparable, R, T any](b *builder, datacenter string, q rpc.Query[A, R], args A, decode func(R) (T, error)) result[T] {
	return readWithToken[T](b, sourceKey{name: q.Name, datacenter: datacenter, args: typedArgs[A, T]{args}}, func(header rpc.Header) feed {
		return queryFeed(b.watch.manager.Views, header, q, args, decode)
	})
}

// queryFeed returns the feed that subscribes to a query.
func queryFeed[A comparable, R, T any](views *view.Views, header rpc.Header, q rpc.Query[A, R], args A, decode func(R) (T, error)) feed {
	return func(ctx context.Context, publish func(any)) error {
		ctx, cancel := context.WithCancelCause(ctx)
		cancel(view.Subscribe(ctx, views, q, view.Options{Header: header}, args, func(a view.Answer[R]) {
			if value, err := decode(a.Value()); err != nil {
				cancel(rpc.Errorf(rpc.Invalid, "%v", err))
			} else {
				publish(value)
			}
		}))
		return subscriptionError(views, header, context.Cause(ctx))
	}
}

// subscriptionError marks the error of a query that this server evaluated as a rejection, because it is not a network error.
func subscriptionError(views *view.Views, header rpc.Header, err error) error {
	if views.Log != nil && header.Datacenter == "" && rpc.CodeOf(err) == rpc.Internal {
		return rpc.Errorf(rpc.Internal, "%v", err)
	}
	return err
}

func (b *builder) header(key sourceKey) rpc.Header {
	if key.datacenter == b.Datacenter {
		key.datacenter = ""
	}
	return rpc.Header{Token: key.token, Datacenter: key.datacenter}
}

func unchanged[T any](value T) (T, error) { return value, nil }

func rows[T any](l catalog.Listing[T]) ([]T, error) { return l.Rows, nil }

func fromJSON[T any](d configentry.Document) (value T, err error) {
	err = json.Unmarshal([]byte(d.Text), &value)
	return value, err
}
